package mutant

import (
	"go/ast"
	"go/build"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"redoubt/internal/slow"
)

// A patch may still fit although its new lines use a name that no longer exists.
func TestMutantsCompile(t *testing.T) {
	slow.Test(t)
	c := newChecker(t)
	for _, m := range load(t) {
		changed, err := m.Apply(os.DirFS(root))
		if err != nil {
			continue // TestMutantsFit reports it
		}
		dirs := map[string]bool{}
		for name := range changed {
			dirs[path.Dir(name)] = true
		}
		for dir := range dirs {
			for _, err := range c.check(dir, changed) {
				t.Errorf("%s: %v", m.Name(), err)
			}
		}
	}
}

// checker checks the types in changed files. This is much faster than a build.
type checker struct {
	t        *testing.T
	fset     *token.FileSet
	importer types.Importer
	packages map[string]map[string]*ast.File // by directory and file name, without the bodies of functions
}

func newChecker(t *testing.T) *checker {
	list := exec.CommandContext(t.Context(), "go", "list", "-deps", "-export", "-f", "{{.ImportPath}} {{.Export}}", "./cmd/redoubt")
	list.Dir, list.Stderr = root, os.Stderr
	out, err := list.Output()
	if err != nil {
		t.Fatal(err)
	}
	exports := map[string]string{}
	for line := range strings.Lines(string(out)) {
		name, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		exports[name] = file
	}
	fset := token.NewFileSet()
	open := func(name string) (io.ReadCloser, error) { return os.Open(exports[name]) }
	return &checker{t, fset, importer.ForCompiler(fset, "gc", open), map[string]map[string]*ast.File{}}
}

// declarations returns the files of a package without the bodies of their functions.
func (c *checker) declarations(dir string) map[string]*ast.File {
	if c.packages[dir] == nil {
		c.packages[dir] = map[string]*ast.File{}
		p, err := build.ImportDir(filepath.Join(root, dir), 0)
		if err != nil {
			c.t.Fatal(err)
		}
		for _, name := range p.GoFiles {
			file, err := parser.ParseFile(c.fset, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
			if err != nil {
				c.t.Fatal(err)
			}
			for _, d := range file.Decls {
				if f, ok := d.(*ast.FuncDecl); ok {
					f.Body = nil
				}
			}
			c.packages[dir][path.Join(dir, name)] = file
		}
	}
	return c.packages[dir]
}

// check returns the errors in the changed files of one package.
func (c *checker) check(dir string, changed map[string]string) (errs []error) {
	var files []*ast.File
	for name, file := range c.declarations(dir) {
		if text, ok := changed[name]; ok {
			var err error
			if file, err = parser.ParseFile(c.fset, name, text, parser.SkipObjectResolution); err != nil {
				return []error{err}
			}
		}
		files = append(files, file)
	}
	config := types.Config{Importer: c.importer, Error: func(err error) {
		if _, ok := changed[c.fset.Position(err.(types.Error).Pos).Filename]; ok {
			errs = append(errs, err)
		}
	}}
	_, _ = config.Check(dir, c.fset, files, nil) // config.Error gets the errors
	return errs
}
