package sim

import (
	"slices"
	"strings"
	"testing"

	"redoubt/fsm/registry"
)

// generated returns the commands of 100 pipelines of three clients.
func generated(seed uint64) (commands [][][]byte) {
	g, authors := newGenerator(newRand(seed)), []author{{user: 0}, {user: 1}, {user: 2}}
	for i := range 100 {
		for _, group := range g.pipeline(&authors[i%3], epochMs+int64(i)) {
			commands = append(commands, group.commands...)
		}
	}
	return commands
}

// The output depends only on the seed, and no two commands write the same value.
func TestGeneratorIsRepeatable(t *testing.T) {
	for seed := range uint64(50) {
		commands, written := generated(seed), map[string]bool{}
		if !slices.EqualFunc(commands, generated(seed), sameCommand) {
			t.Fatalf("seed %d gives two different runs", seed)
		}
		for _, args := range commands {
			var values []string
			for _, arg := range args {
				if s := string(arg); strings.HasPrefix(s, "v") && strings.Contains(s, ";") {
					values = append(values, s)
				}
			}
			for _, v := range slices.Compact(values) {
				if written[v] {
					t.Fatalf("seed %d: %.40q is written twice", seed, v)
				}
				written[v] = true
			}
		}
	}
}

// Clients send every command that works on keys.
func TestGeneratorUsesTheCommandTable(t *testing.T) {
	sent := map[string]bool{}
	for seed := range uint64(50) {
		for _, args := range generated(seed) {
			spec, errText := registry.Commands.Resolve(args)
			if spec == nil {
				t.Fatalf("%q is refused before it runs: %s", args, errText)
			}
			sent[spec.Name] = true
		}
	}
	// The first changes a setting. Nodes may differ in the others, so only the scripts of evict.go call them.
	// The last two are RPCs, which the simulator does not have.
	elsewhere := []string{"redoubt|import", "object|freq", "object|idletime", "script|kill", "function|kill"}
	for _, f := range forms {
		if !sent[f.Name] && !slices.Contains(elsewhere, f.Name) {
			t.Errorf("no client sends %s", f.Name)
		}
	}
}
