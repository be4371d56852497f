package transfer

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"redoubt/fsm/rdb"
	"redoubt/fsm/registry"
	"redoubt/internal/glob"
)

// Patterns choose the keys of a transfer, in the syntax of KEYS. A key needs to match only one. No patterns choose all
// keys.
type Patterns []string

func (p Patterns) match(name string) bool {
	return len(p) == 0 || slices.ContainsFunc(p, func(pattern string) bool {
		return glob.Match([]byte(pattern), []byte(name))
	})
}

// id is stored in the mark, so that no transfer continues with other keys. It is "" without patterns.
func (p Patterns) id() string {
	if len(p) == 0 {
		return ""
	}
	return fmt.Sprintf("%x", hashOf(0, fmt.Appendf(nil, "%q", slices.Sorted(slices.Values(p)))))
}

// narrow returns the arguments that have the effect of c on the chosen keys, or nil if it has none. ok is false if that
// effect may depend on other keys. A command without keys stays as it is.
func (p Patterns) narrow(c dbCommand) (args []string, ok bool) {
	keys := c.keys()
	chosen := slices.DeleteFunc(slices.Clone(keys), func(k key) bool { return !p.match(k.name) })
	switch name := c.name(); {
	case len(chosen) == 0 && len(keys) > 0:
		return nil, true
	case name == "SORT" && !p.coversSort(c.args[2:]):
		return nil, false
	case len(chosen) == len(keys):
		return c.args, true
	case name == "DEL", name == "UNLINK":
		return p.narrowGroups(name, c.args[1:], 1), true
	case name == "MSET", name == "MSETNX": // a source sends MSETNX only if it has set all keys
		return p.narrowGroups("MSET", c.args[1:], 2), true
	case name == "JSON.MSET", name == "TS.MADD":
		return p.narrowGroups(name, c.args[1:], 3), true
	}
	return nil, false
}

// coversSort reports whether the options of SORT surely read only chosen keys.
func (p Patterns) coversSort(options []string) bool {
	for i := 0; i+1 < len(options); i++ {
		switch strings.ToUpper(options[i]) {
		case "STORE":
			i++
		case "BY", "GET":
			i++
			if prefix, _, readsKeys := strings.Cut(options[i], "*"); readsKeys && !p.coversPrefix(prefix) {
				return false
			}
		}
	}
	return true
}

// coversPrefix reports whether all names that begin with prefix are surely chosen.
func (p Patterns) coversPrefix(prefix string) bool {
	return slices.ContainsFunc(p, func(pattern string) bool {
		endsWithWildcard := strings.HasSuffix(pattern, "*") && !strings.ContainsAny(pattern, `\[`)
		return endsWithWildcard && glob.Match([]byte(pattern), []byte(prefix))
	})
}

// narrowGroups keeps the groups of arguments that begin with a chosen key.
func (p Patterns) narrowGroups(name string, groups []string, size int) []string {
	args := []string{name}
	for group := range slices.Chunk(groups, size) {
		if p.match(group[0]) {
			args = append(args, group...)
		}
	}
	return args
}

// narrow leaves out what commands do to keys that are not chosen. The result depends only on the commands, because the
// mark counts them.
func (r *live) narrow(commands []dbCommand) (narrowed []dbCommand, err error) {
	if len(r.Match) == 0 {
		return commands, nil
	}
	for _, c := range commands {
		args, ok := r.Match.narrow(c)
		if !ok {
			return nil, r.refuseCrossing(c)
		}
		if args != nil {
			narrowed = append(narrowed, dbCommand{c.db, args})
		}
	}
	return narrowed, nil
}

func (r *live) refuseCrossing(c dbCommand) error {
	h, err := r.target.survey(false)
	if err != nil {
		return err
	}
	return refuse("a client of the source has sent %.100q, which uses keys inside and outside of --match. "+
		"It would not work after the move either. Change that client or the patterns, "+
		"and copy everything again with --replace=%s", c.args[:min(len(c.args), 4)], r.target.nameOf(h))
}

// checkPartners refuses a chosen key that works together with one that is not chosen, such as the two of a rule.
func (s *snapshot) checkPartners(f *rdb.File, e *rdb.Entry) error {
	t := registry.Named(e.Value.Module)
	if len(s.match) == 0 || t == nil || t.Partners == nil {
		return nil
	}
	v, _ := rdb.OpenAnyVersion(e.Payload, math.MaxInt32)
	if e.Long() {
		v = f.Reread(s.file)
	}
	var partners [][]byte
	_ = v.ReadModule(func(r *rdb.ModuleReader) { partners = t.Partners(r) }) // damage is found where it is loaded
	for _, partner := range partners {
		if !s.match.match(string(partner)) {
			return refuse("the %s %.100q is linked with %.100q, which is outside of --match. "+
				"That would not work after the move. Remove the link, or add a pattern", t.Title, e.Key, partner)
		}
	}
	return nil
}
