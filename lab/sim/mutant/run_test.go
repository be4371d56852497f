package mutant

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
)

var (
	runFlag   = flag.Bool("mutants", false, "run the mutants and print how the simulator finds them")
	onlyFlag  = flag.String("only", "", "mutants to run, separated by commas (default: all)")
	seedsFlag = flag.Int("seeds", 20_000, "maximum number of seeds to find a mutant")
	aloneFlag = flag.Int("alone", 2000, "number of seeds in which no other oracle may find it")
)

// TestMutants checks that the simulator finds every mutant.
func TestMutants(t *testing.T) {
	if !*runFlag {
		t.Skip("takes hours: make mutants")
	}
	for _, m := range chosen(t) {
		t.Run(m.Name(), func(t *testing.T) { find(t, &m) })
	}
}

// chosen returns the mutants that -only names, or else all.
func chosen(t *testing.T) []Mutant {
	all := load(t)
	if *onlyFlag == "" {
		return all
	}
	var some []Mutant
	for name := range strings.SplitSeq(*onlyFlag, ",") {
		i := slices.IndexFunc(all, func(m Mutant) bool { return m.Name() == name })
		if i < 0 {
			t.Fatalf("there is no mutant %q", name)
		}
		some = append(some, all[i])
	}
	return some
}

// find runs the simulator with a mutant and prints the result.
func find(t *testing.T, m *Mutant) {
	o := newOverlay(t, m)
	oracle, seeds := o.simulate(m, *seedsFlag)
	if oracle == "" {
		t.Fatalf("%s survives %d seeds: %s", m.Name(), *seedsFlag, m.Title)
	}
	if !slices.Contains(m.Oracles, oracle) {
		unchanged := &overlay{t, t.TempDir(), o.root, nil}
		if oracle, seeds := unchanged.simulate(m, max(seeds, 1)); oracle != "" {
			t.Fatalf("the code fails without %s, too: %q, after %d seeds", m.Name(), oracle, seeds)
		}
		t.Logf("%s: expected was %q", m.Name(), m.Oracles)
	}
	if seeds == 0 {
		t.Logf("%s crashes the simulator with %q: %s", m.Name(), oracle, m.Title)
	} else {
		t.Logf("%s is found by %q at seed %d: %s", m.Name(), oracle, seeds, m.Title)
	}
	if m.Only != "" {
		o.silence(m.Only)
		if other, seeds := o.simulate(m, *aloneFlag); other != "" {
			t.Errorf("%s: not only %q finds it: %q does, after %d seeds", m.Name(), m.Only, other, seeds)
		}
	}
}

// overlay is a changed source in the format of the go command.
type overlay struct {
	t       *testing.T
	dir     string // for the changed files
	root    string
	changed map[string]string // content by file name
}

func newOverlay(t *testing.T, m *Mutant) *overlay {
	t.Helper()
	abs, err := filepath.Abs(root)
	if err != nil {
		t.Fatal(err)
	}
	changed, err := m.Apply(os.DirFS(root))
	if err != nil {
		t.Fatal(err)
	}
	return &overlay{t, t.TempDir(), abs, changed}
}

// silence makes the simulator ignore an oracle.
func (o *overlay) silence(oracle string) {
	o.t.Helper()
	e := Edit{
		File: "lab/sim/world.go",
		Old:  []string{"func (w *World) fail(oracle, format string, args ...any) {"},
		New:  []string{"func (w *World) fail(oracle, format string, args ...any) {", "	if oracle == " + strconv.Quote(oracle) + " {", "		return", "	}"},
	}
	text, err := (&Mutant{Edits: []Edit{e}}).Apply(os.DirFS(root))
	if err != nil {
		o.t.Fatal(err)
	}
	o.changed[e.File] = text[e.File]
}

// store writes the changed files and returns the name of the overlay file.
func (o *overlay) store() string {
	o.t.Helper()
	replace := map[string]string{}
	for name, text := range o.changed {
		file := filepath.Join(o.dir, strings.ReplaceAll(name, "/", "_"))
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			o.t.Fatal(err)
		}
		replace[filepath.Join(o.root, filepath.FromSlash(name))] = file
	}
	list, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		o.t.Fatal(err)
	}
	file := filepath.Join(o.dir, "overlay.json")
	if err := os.WriteFile(file, list, 0o600); err != nil {
		o.t.Fatal(err)
	}
	return file
}

// maxMemoryKB limits the address space of each process. Go reserves more than a gigabyte
// without using it. A mutant may make a queue grow without end, and a machine without free
// memory becomes unusable before it kills a process.
const maxMemoryKB = 4 << 20

// run runs a command in the root of the repository and returns its output. ok is false if the
// exit code is not 0.
func (o *overlay) run(command ...string) (output string, ok bool) {
	o.t.Helper()
	limited := fmt.Sprintf(`ulimit -v %d && exec "$@"`, maxMemoryKB)
	cmd := exec.CommandContext(o.t.Context(), "sh", append([]string{"-c", limited, "sh"}, command...)...)
	cmd.Dir = o.root
	out, err := cmd.CombinedOutput()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		o.t.Fatal(err)
	}
	return string(out), err == nil
}

// simulate runs seeds until an oracle reports a violation. If none does, oracle is "". After a
// crash, oracle is the fatal error and took is 0.
func (o *overlay) simulate(m *Mutant, seeds int) (oracle string, took int) {
	o.t.Helper()
	binary := filepath.Join(o.dir, "redoubt")
	if out, ok := o.run("go", "build", "-overlay", o.store(), "-o", binary, "./cmd/redoubt"); !ok {
		o.t.Fatalf("does not compile:\n%s", out)
	}
	command := []string{binary, "sim", "--seed", "1", "--seeds", strconv.Itoa(seeds), "--shrink", "0", "--workers", "1"}
	if path.Dir(m.Edits[0].File) == "admin/transfer" {
		command = append(command, "--transfers")
	}
	out, ok := o.run(command...)
	if ok {
		return "", 0
	}
	if why := crash(out); why != "" {
		return why, 0
	}
	violation := regexp.MustCompile(`(?m)^violation: ([^:]+):`).FindStringSubmatch(out)
	count := regexp.MustCompile(`(?m)^seeds (\d+),`).FindStringSubmatch(out)
	if violation == nil || count == nil {
		o.t.Fatalf("the simulator ends without a violation:\n%s", out)
	}
	took, _ = strconv.Atoi(count[1])
	return violation[1], took
}

// crash returns the fatal error of a process that Go's runtime has ended, for example because
// of missing memory. No oracle can report anything then, but the mutant counts as found.
func crash(output string) string {
	return regexp.MustCompile(`(?m)^fatal error: .*$`).FindString(output)
}

// A mutant that uses memory without end is stopped and counts as found.
func TestMemoryIsBounded(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("ulimit -v is Linux's")
	}
	o := &overlay{t: t, root: t.TempDir()}
	if out, _ := o.run("sh", "-c", "ulimit -v"); strings.TrimSpace(out) != strconv.Itoa(maxMemoryKB) {
		t.Errorf("the limit is %q, want %d", out, maxMemoryKB)
	}
	program := filepath.Join(o.root, "grow.go")
	const grow = "package main\n\nfunc main() {\n\tfor kept := [][]byte{}; ; {\n\t\tkept = append(kept, make([]byte, 1<<30))\n\t}\n}\n"
	if err := os.WriteFile(program, []byte(grow), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, ok := o.run("go", "run", program); ok || !strings.Contains(crash(out), "memory") {
		t.Errorf("a program that grows without end says %q", out)
	}
}
