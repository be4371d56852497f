package transfer

import (
	"fmt"
	"math"
	"slices"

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
		"redoubt follow can copy them to Redis", &unsuited), nil
}

// forRedis gives RESTORE a payload that Redis can load. It leaves a damaged one, which the target refuses.
func (p *process) forRedis(c dbCommand) (_ dbCommand, err error) {
	if c.name() != "RESTORE" || len(c.args) < 4 {
		return c, nil
	}
	payload := []byte(c.args[3])
	v, _ := rdb.OpenAnyVersion(payload, math.MaxInt32)
	t, isSuited := typeToCheck(v), true
	if t == nil || v.ReadModule(func(r *rdb.ModuleReader) { isSuited = t.SuitsRedis(r) }) != nil || isSuited {
		return c, nil
	}
	work := longWork{process: p, what: "building the graph of a vector set for Redis"}
	defer func() {
		if err = work.err; err != nil {
			_ = recover() // that of Count
		}
	}()
	var out rdb.Writer
	v, _ = rdb.OpenAnyVersion(payload, math.MaxInt32)
	out.Module(v.Module, t.RDBVersion, math.MaxInt32, func(w *rdb.ModuleWriter) {
		_ = v.ReadModule(func(r *rdb.ModuleReader) { t.ForRedis(&work, r, w) }) // it has just been read
	})
	c.args = slices.Clone(c.args)
	c.args[3] = string(out.Payload())
	return c, nil
}

// longWork keeps the connections of a transfer alive while a type works. It ends that work with a panic.
type longWork struct {
	*process
	what  string
	steps int
	err   error
}

func (w *longWork) Allocate(int) {}

func (w *longWork) Count(steps int) {
	const stepsBetweenLooks = 100_000 // about 10 ms
	w.steps += steps
	if w.steps < stepsBetweenLooks {
		return
	}
	w.steps = 0
	w.err = w.step(func() string { return w.what })
	if w.err != nil {
		panic(w.err)
	}
}
