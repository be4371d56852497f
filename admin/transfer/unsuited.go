package transfer

import (
	"fmt"

	"redoubt/fsm/datatype"
	"redoubt/fsm/rdb"
	"redoubt/fsm/registry"
)

// typeToCheck returns the type of a value if Redis may refuse it, and otherwise nil.
func typeToCheck(v *rdb.Value) *datatype.Type {
	if v == nil || v.Module == "" {
		return nil
	}
	if t := registry.Named(v.Module); t != nil && t.SuitsRedis != nil {
		return t
	}
	return nil
}

// describeUnsuited names the keys that only redoubt can load, or returns "". It reads the file again if there may be
// such keys.
func (s *snapshot) describeUnsuited() (string, error) {
	if !s.mayNotSuitRedis {
		return "", nil
	}
	var unsuited names
	err := s.each(func(f *rdb.File, e *rdb.Entry) error {
		if e != nil && typeToCheck(e.Value) != nil {
			// Damage is found where the value is loaded.
			_ = e.Value.ReadModule(func(r *rdb.ModuleReader) {
				if !typeToCheck(e.Value).SuitsRedis(r) {
					unsuited.add("%s", key{e.DB, string(e.Key)})
				}
			})
		}
		return s.process.step(func() string { return fmt.Sprintf("%3d%%  checking vector sets", s.percent(f)) })
	})
	if err != nil || unsuited.count == 0 {
		return "", err
	}
	return fmt.Sprintf("only redoubt can load these vector sets, which are too large to get the graph of Redis: %s. "+
		"Copy them with VRANGE, VEMB and VADD", &unsuited), nil
}

// checkForRedis refuses a snapshot with keys that only redoubt can load.
func (s *snapshot) checkForRedis() error {
	text, err := s.describeUnsuited()
	if text != "" {
		return refuse("%s", text)
	}
	return err
}
