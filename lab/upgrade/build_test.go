package upgrade

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"redoubt/admin/convert"
	"redoubt/lab/cluster/testprogram"
	"redoubt/node"
)

// present is the binary of this version.
var present string

// builds is the directory for the binaries of releases.
var builds string

func TestMain(m *testing.M) {
	var err error
	if builds, err = os.MkdirTemp("", "redoubt-releases-"); err != nil {
		panic(err)
	}
	code := testprogram.Run(m, &present)
	_ = os.RemoveAll(builds) // it is a temporary directory
	os.Exit(code)
}

type release struct{ version, commit string }

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func releases(t *testing.T) []release { return parseReleases(t, readFile(t, "releases")) }

func newestRelease(t *testing.T) release {
	all := releases(t)
	return all[len(all)-1]
}

// previousRelease returns the newest release that has another number than this version.
func previousRelease(t *testing.T) release {
	all := slices.DeleteFunc(releases(t), func(r release) bool { return r.version == node.Version })
	return all[len(all)-1]
}

func releaseOf(t *testing.T, version string) release {
	all := releases(t)
	return all[slices.IndexFunc(all, func(r release) bool { return r.version == version })]
}

// bridge returns the release that executes commands and effects.
func bridge(t *testing.T) release {
	all := slices.DeleteFunc(releases(t), func(r release) bool { return !strings.HasPrefix(r.version, "0.4.") })
	return all[len(all)-1]
}

// level returns the highest command level of a release.
func (r release) level() uint64 {
	levels := map[string]uint64{"0.1": 3, "0.2": 4, "0.3": 5, "0.4": 6, "0.5": 7}
	return levels[r.version[:strings.LastIndex(r.version, ".")]]
}

func parseReleases(t *testing.T, text string) (all []release) {
	t.Helper()
	for line := range strings.Lines(text) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		words := strings.Fields(line)
		if len(words) != 2 {
			t.Fatalf("releases: %q is not a version and a commit", line)
		}
		all = append(all, release{words[0], words[1]})
	}
	return all
}

func run(t *testing.T, dir, name string, args ...string) string {
	t.Helper()
	cmd := exec.Command(name, args...)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, out)
	}
	return string(out)
}

const root = "../.."

func needHistory(t *testing.T) {
	t.Helper()
	if exec.Command("git", "-C", root, "rev-parse", "--verify", "HEAD").Run() != nil {
		t.Skip("this is not a git repository, so no release can be built")
	}
}

// build builds the binary of a release from its commit, once for all tests.
func (r release) build(t *testing.T) (program string) {
	t.Helper()
	if testing.Short() {
		t.Skip("builds releases: make nightly and make upgrade run it")
	}
	needHistory(t)
	if exec.Command("git", "-C", root, "cat-file", "-e", r.commit+"^{commit}").Run() != nil {
		t.Fatalf("this repository does not have commit %s of release %s. Is it a shallow clone?", r.commit, r.version)
	}
	dir := filepath.Join(builds, r.commit)
	program = filepath.Join(dir, "redoubt-"+r.version)
	if _, err := os.Stat(program); err == nil {
		return program
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	source := filepath.Join(dir, "source.tar")
	run(t, root, "git", "archive", "--format=tar", "--output="+source, r.commit)
	run(t, dir, "tar", "-xf", source)
	run(t, dir, "go", "build", "-trimpath", "-ldflags", "-X main.linkedRevision="+r.commit[:12], "-o", program, "./cmd/redoubt")
	if version := run(t, dir, program, "version"); !strings.HasPrefix(version, "redoubt "+r.version+" ") {
		t.Fatalf("the commit of release %s has version %s", r.version, version)
	}
	return program
}

// converter builds the pinned redoubt-convert, once for all tests. Without -short it is that of the packages.
func converter(t *testing.T) (program string) {
	t.Helper()
	program = filepath.Join(builds, convert.Name)
	if _, err := os.Stat(program); err != nil {
		needHistory(t)
		args := []string{builds}
		if testing.Short() {
			args = []string{"--for-tests", builds}
		}
		run(t, root, "deploy/converter.sh", args...)
	}
	return program
}

// install puts the directory of a program before PATH, until the test ends.
func install(t *testing.T, program string) {
	t.Setenv("PATH", filepath.Dir(program)+string(filepath.ListSeparator)+os.Getenv("PATH"))
}

// installScript puts a script of the shell in the place of the converter.
func installScript(t *testing.T, text string) {
	t.Helper()
	program := filepath.Join(t.TempDir(), convert.Name)
	must(t, os.WriteFile(program, []byte("#!/bin/sh\n"+text), 0o700))
	install(t, program)
}

// next builds this version with a higher command level, like a later release.
func next(t *testing.T) (program string, level uint64) {
	t.Helper()
	file, err := filepath.Abs("../../fsm/level.go")
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	line := regexp.MustCompile(`(?m)^const HighestLevel = (\d+)$`).FindSubmatch(text)
	if line == nil {
		t.Fatalf("%s does not say what HighestLevel is", file)
	}
	level, _ = strconv.ParseUint(string(line[1]), 10, 64) // the pattern matches only digits
	level++
	dir := t.TempDir()
	changed, overlay := filepath.Join(dir, "level.go"), filepath.Join(dir, "overlay.json")
	replaced := strings.Replace(string(text), string(line[0]), "const HighestLevel = "+strconv.FormatUint(level, 10), 1)
	list, err := json.Marshal(map[string]any{"Replace": map[string]string{file: changed}})
	if err != nil {
		t.Fatal(err)
	}
	for name, content := range map[string][]byte{changed: []byte(replaced), overlay: list} {
		if err := os.WriteFile(name, content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	program = filepath.Join(dir, "redoubt-next")
	run(t, "../..", "go", "build", "-overlay", overlay, "-o", program, "./cmd/redoubt")
	return program, level
}
