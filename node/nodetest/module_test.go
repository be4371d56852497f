package nodetest_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func goCommand(t *testing.T, dir string, args ...string) string {
	t.Helper()
	command := exec.CommandContext(t.Context(), "go", args...)
	command.Dir, command.Env = dir, append(os.Environ(), "GOWORK=off")
	output, err := command.CombinedOutput()
	if err != nil {
		t.Fatalf("go %s: %v\n%s", strings.Join(args, " "), err, output)
	}
	return string(output)
}

// A program with a node gets nothing that only the program redoubt needs.
func TestDependencies(t *testing.T) {
	t.Parallel()
	unwanted := regexp.MustCompile(`minio|charm|porcupine|net/http/pprof|redoubt/(lab|node/tuning)`)
	for line := range strings.Lines(goCommand(t, ".", "list", "-deps", "-f", "{{.ImportPath}} {{.Imports}}")) {
		name, imports, _ := strings.Cut(line, " ")
		if unwanted.MatchString(name) {
			t.Errorf("nodetest depends on %s", name)
		}
		if strings.Contains(imports, "os/signal") {
			t.Errorf("%s may handle signals", name)
		}
	}
}

// The code of docs/CLIENTS.md works in a module of its own.
func TestAnotherModule(t *testing.T) {
	if testing.Short() {
		t.Skip("builds a module")
	}
	t.Parallel()
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	read := func(name string) string {
		text, err := os.ReadFile(filepath.Join(root, name))
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	_, sections, _ := strings.Cut(read("docs/CLIENTS.md"), "\n## In Go tests\n")
	blocks := regexp.MustCompile("(?s)```\\w*\n(.*?)```").FindAllStringSubmatch(sections, 3)
	if len(blocks) < 3 {
		t.Fatal("the page does not have the lines for go.mod, a test and a program")
	}
	// go mod tidy would find the same requirements, but it needs the network for modules that no build uses.
	module := strings.Replace(read("go.mod"), "module redoubt", "module shop", 1)
	dir := t.TempDir()
	for name, text := range map[string]string{
		"go.mod":                module + strings.Replace(blocks[0][1], "../redoubt", root, 1),
		"go.sum":                read("go.sum"),
		"orders/orders_test.go": blocks[1][1],
		"main.go":               blocks[2][1],
	} {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	goCommand(t, dir, "build", ".")
	goCommand(t, dir, "test", "-vet=off", "-count=1", "./orders")
}
