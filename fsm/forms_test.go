package fsm

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"redoubt/fsm/command"
	"redoubt/fsm/syntax"
)

// TestFormsMatchTheTable generates commands from every row. A command without special cases must
// match the arity, and its keys must be where the KeySpecs say.
func TestFormsMatchTheTable(t *testing.T) {
	forms := command.Forms()
	g := syntax.NewGenerator(rand.New(rand.NewPCG(1, 1)), syntax.Config{
		Forms: forms, Keys: []string{"key 1", "key 2", "key 3"}, Databases: 16,
		Value:      func() string { return "text" },
		DurationMs: func() int64 { return 1000 },
		MomentMs:   func() int64 { return 1000 },
	})
	for i := range forms {
		f := &forms[i]
		if names := f.Unmakeable(); names != nil {
			t.Errorf("%s: nobody knows what values the arguments %q take. Give them the names that Redis gives them "+
				"(COMMAND DOCS), or add a line to makers in fsm/syntax/values.go", f.Name, names)
			continue
		}
		for range 200 {
			args := g.Make(f)
			s, errText := command.Resolve(args)
			if errText != "" {
				t.Errorf("%s does not fit the arity: %s", quoteCommand(args), errText)
				break
			}
			if commands, _ := syntax.Scripted(args); commands != nil {
				continue // keys of nested commands are not keys of this command
			}
			if s.InnerAt > 0 {
				break
			}
			if slices.ContainsFunc(s.KeySpecs, func(k command.KeySpec) bool { return strings.Contains(k.Flags, "incomplete") }) {
				break
			}
			keys, err := s.Keys(args)
			made := slices.DeleteFunc(slices.Clone(args), func(arg []byte) bool { return !bytes.HasPrefix(arg, []byte("key ")) })
			if err != nil || !slices.EqualFunc(keys, made, bytes.Equal) {
				t.Errorf("%s: the syntax and the KeySpecs disagree about the keys: %q, %v", quoteCommand(args), keys, err)
				break
			}
		}
	}
}
