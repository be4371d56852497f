package mutant

import (
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const root = "../../.."

func load(t *testing.T) []Mutant {
	t.Helper()
	all, err := Load(os.DirFS("testdata"))
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// Every mutant must find its lines exactly once in the present code.
func TestMutantsFit(t *testing.T) {
	seen := map[int]bool{}
	for _, m := range load(t) {
		if seen[m.Number] {
			t.Errorf("%s exists twice", m.Name())
		}
		seen[m.Number] = true
		if _, err := m.Apply(os.DirFS(root)); err != nil {
			t.Error(err)
		}
		if len(m.Edits) == 0 {
			t.Errorf("%s changes nothing", m.Name())
		}
		if len(m.Oracles) == 0 {
			t.Errorf("%s does not name its oracles", m.Name())
		}
	}
}

// Every oracle that a mutant names must exist.
func TestOraclesExist(t *testing.T) {
	known := append(oracles(t, "lab/sim"), oracles(t, "lab/sim/transfers")...)
	for _, m := range load(t) {
		for _, name := range append(slices.Clone(m.Oracles), m.Only) {
			if name != "" && !slices.Contains(known, name) {
				t.Errorf("%s names the oracle %q, which the simulator does not have", m.Name(), name)
			}
		}
	}
}

// For each oracle there must be a mistake that no other oracle finds.
func TestEveryOracleIsNeeded(t *testing.T) {
	all := load(t)
	for _, name := range oracles(t, "lab/sim") {
		if !slices.ContainsFunc(all, func(m Mutant) bool { return m.Only == name }) {
			t.Errorf("no mutant is found by %q alone", name)
		}
	}
}

// oracles returns the names of all oracles, taken from the source of a simulator.
func oracles(t *testing.T, dir string) []string {
	t.Helper()
	files, err := fs.Glob(os.DirFS(root), dir+"/*.go")
	if err != nil {
		t.Fatal(err)
	}
	call := regexp.MustCompile(`\bw\.fail\("([^"]+)"`)
	var names []string
	for _, name := range files {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		text, err := fs.ReadFile(os.DirFS(root), name)
		if err != nil {
			t.Fatal(err)
		}
		for _, found := range call.FindAllStringSubmatch(string(text), -1) {
			names = append(names, found[1])
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func TestEdits(t *testing.T) {
	const text = "one\n\ttwo\n\tthree\ntwo\n"
	tests := []struct {
		edit Edit
		want string // "": an error
	}{
		{Edit{Old: []string{"\ttwo"}, New: []string{"2"}}, "one\n2\n\tthree\ntwo\n"},
		{Edit{Old: []string{"one", "\ttwo"}, New: []string{"one"}}, "one\n\tthree\ntwo\n"},
		{Edit{Old: []string{"one"}}, "\ttwo\n\tthree\ntwo\n"},
		{Edit{Old: []string{"three"}}, ""}, // only whole lines match
		{Edit{Old: []string{"four"}}, ""},
	}
	for _, test := range tests {
		got, err := test.edit.apply(text)
		if got != test.want || (err != nil) != (test.want == "") {
			t.Errorf("%+v: got %q, %v, want %q", test.edit, got, err, test.want)
		}
	}
	if _, err := (&Edit{Old: []string{"one"}}).apply(text + "one\n"); err == nil {
		t.Error("lines that exist twice were replaced")
	}
}
