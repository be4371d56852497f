package transfer

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// The simulator can repeat a run only if clock, files, network and randomness come from the World.
func TestOnlySystemUsesTheMachine(t *testing.T) {
	machine := regexp.MustCompile(`\btime\.(Now|Since|Until|Sleep|After|NewT|Tick)|\bos\.[^E]|"(net|sync|crypto/rand|math/rand/v2)"`)
	names, err := filepath.Glob("*.go")
	if err != nil || len(names) == 0 {
		t.Fatalf("no files: %v", err)
	}
	for _, name := range names {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		if found := machine.Find(text); found != nil && name != "system.go" && !strings.HasSuffix(name, "_test.go") {
			t.Errorf("%s uses %s", name, found)
		}
	}
}
