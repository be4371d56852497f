package tidy

import (
	"bytes"
	"errors"
	"fmt"
	"go/ast"
	"go/build"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// typedPackage is a package without its tests, with the types of its expressions.
type typedPackage struct {
	fset  *token.FileSet
	files []*ast.File
	info  types.Info
}

func (p *typedPackage) at(n ast.Node) token.Position { return p.fset.Position(n.Pos()) }

func pureDirectories() (dirs []string) {
	for _, pattern := range pure {
		found, _ := filepath.Glob(pattern) // the pattern is valid
		dirs = append(dirs, found...)
	}
	return dirs
}

// typed is the cache of loadTypes, by directory.
var typed = map[string]*typedPackage{}

// loadTypes type-checks the package in dir. The types of imported packages come from the export
// data of the compiler.
func loadTypes(t *testing.T, dir string) *typedPackage {
	t.Helper()
	if p := typed[dir]; p != nil {
		return p
	}
	list := exec.Command("go", "list", "-deps", "-export", "-f", "{{.ImportPath}} {{.Export}}", "./"+dir)
	var stderr bytes.Buffer
	list.Stderr = &stderr
	out, err := list.Output()
	if err != nil {
		t.Fatalf("%v: %v\n%s", list, err, stderr.Bytes())
	}
	exports := map[string]string{}
	for line := range strings.Lines(string(out)) {
		if path, file, ok := strings.Cut(strings.TrimSpace(line), " "); ok {
			exports[path] = file
		}
	}
	p := &typedPackage{fset: token.NewFileSet(), info: types.Info{
		Types: map[ast.Expr]types.TypeAndValue{}, Uses: map[*ast.Ident]types.Object{},
	}}
	names, err := filepath.Glob(dir + "/*.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		isForThisProcessor, err := build.Default.MatchFile(dir, filepath.Base(name))
		if err != nil {
			t.Fatal(err)
		}
		if !isForThisProcessor || strings.HasSuffix(name, "_test.go") {
			continue
		}
		f, err := parser.ParseFile(p.fset, name, nil, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		p.files = append(p.files, f)
	}
	lookup := func(path string) (io.ReadCloser, error) {
		if exports[path] == "" {
			return nil, errors.New("no export data for " + path)
		}
		return os.Open(exports[path])
	}
	conf := types.Config{Importer: importer.ForCompiler(p.fset, "gc", lookup)}
	if _, err := conf.Check("redoubt/"+dir, p.fset, p.files, &p.info); err != nil {
		t.Fatal(err)
	}
	typed[dir] = p
	return p
}

// Go iterates over maps in random order. In a pure package this order must not affect any output or
// decision. So a loop over a map must either collect values that are then sorted, or have a comment
// with the word "order" that explains why the order does not matter.
func TestNoOutputInTheOrderOfAMap(t *testing.T) {
	t.Chdir(root)
	for _, dir := range pureDirectories() {
		p := loadTypes(t, dir)
		for _, f := range p.files {
			explained := map[int]bool{} // the last line of each comment about order, and the line after it
			for _, c := range f.Comments {
				if strings.Contains(c.Text(), "order") {
					end := p.fset.Position(c.End()).Line
					explained[end], explained[end+1] = true, true
				}
			}
			ast.Inspect(f, func(n ast.Node) bool {
				loop, ok := n.(*ast.RangeStmt)
				if !ok || explained[p.at(loop).Line] {
					return true
				}
				if _, isMap := p.info.TypeOf(loop.X).Underlying().(*types.Map); isMap {
					t.Errorf("%s: a loop over a map in %s", p.at(loop), dir)
				}
				return true
			})
		}
	}
}

// A list that begins empty and grows in a command may get as long as the data. Each time it grows, the node needs the
// old and the new one, and must know that before. So commands use collect or appendWithRoom.
func TestListsOfCommandsAskForTheirMemory(t *testing.T) {
	t.Chdir(root)
	p := loadTypes(t, "fsm")
	for _, f := range p.files {
		name := filepath.Base(p.at(f).Filename)
		if !strings.HasPrefix(name, "type_") && !strings.HasPrefix(name, "cmd_") {
			continue
		}
		empty := variablesWithoutValue(f)
		ast.Inspect(f, func(n ast.Node) bool {
			call, ok := n.(*ast.CallExpr)
			if !ok || types.ExprString(call.Fun) != "append" || call.Ellipsis.IsValid() {
				return true
			}
			if list, ok := call.Args[0].(*ast.Ident); ok && empty[p.info.Uses[list].Pos()] {
				t.Errorf("%s: %s grows without asking for its memory", p.at(call), list.Name)
			}
			return true
		})
	}
}

// variablesWithoutValue returns the positions of the names in such declarations, and of named results.
func variablesWithoutValue(f *ast.File) map[token.Pos]bool {
	all := map[token.Pos]bool{}
	add := func(names []*ast.Ident) {
		for _, name := range names {
			all[name.Pos()] = true
		}
	}
	for n := range ast.Preorder(f) {
		if spec, ok := n.(*ast.ValueSpec); ok && spec.Values == nil {
			add(spec.Names)
		}
		if function, ok := n.(*ast.FuncType); ok && function.Results != nil {
			for _, result := range function.Results.List {
				add(result.Names)
			}
		}
	}
	return all
}

// A pure package has no global state. Its package-level variables are tables, and no code changes
// them.
func TestNoStateInPackageVariables(t *testing.T) {
	t.Chdir(root)
	for _, dir := range pureDirectories() {
		p := loadTypes(t, dir)
		isGlobal := func(e ast.Expr) bool {
			for {
				switch x := e.(type) {
				case *ast.IndexExpr:
					e = x.X
				case *ast.SelectorExpr:
					e = x.X
				case *ast.StarExpr:
					e = x.X
				case *ast.ParenExpr:
					e = x.X
				case *ast.Ident:
					v, ok := p.info.Uses[x].(*types.Var)
					return ok && v.Parent() != nil && v.Parent().Parent() == types.Universe
				default:
					return false
				}
			}
		}
		for _, f := range p.files {
			ast.Inspect(f, func(n ast.Node) bool {
				var written []ast.Expr
				switch s := n.(type) {
				case *ast.AssignStmt:
					written = s.Lhs
				case *ast.IncDecStmt:
					written = []ast.Expr{s.X}
				case *ast.UnaryExpr:
					if s.Op == token.AND {
						written = []ast.Expr{s.X}
					}
				}
				for _, e := range written {
					if isGlobal(e) {
						t.Errorf("%s: writes to, or takes the address of, a package-level variable", p.at(n))
					}
				}
				return true
			})
		}
	}
}

// What a command does must not depend on who listens or leads. Commands get an fsm.executor and not the Store.
// They may use its parts that belong to one node only by calls that return nothing. The compiler is
// an exception: its results depend only on the arguments. So is guard.go, which measures the effects.
func TestEntriesCannotReadLocalState(t *testing.T) {
	t.Chdir(root)
	p := loadTypes(t, "fsm")
	name := func(e ast.Expr) string {
		return strings.TrimPrefix(strings.TrimPrefix(fmt.Sprint(p.info.TypeOf(e)), "*"), "redoubt/fsm.")
	}
	local := []string{"Store", "Config", "Listener", "observer", "Stopwatch", "compiler", "round", "effectsReader"}
	outside := []string{"New", "newStore", "restoreStore", "RestoreWithoutKeys", "Diff"} // they create or get a Store
	for _, f := range p.files {
		if p.at(f).Filename == "fsm/guard.go" {
			continue
		}
		for _, d := range f.Decls {
			if fn, ok := d.(*ast.FuncDecl); ok && (fn.Recv == nil && slices.Contains(outside, fn.Name.Name) ||
				fn.Recv != nil && slices.Contains(local, name(fn.Recv.List[0].Type))) {
				continue
			}
			ast.Inspect(d, func(n ast.Node) bool {
				use, ok := n.(*ast.SelectorExpr)
				if !ok || !slices.Contains(local, name(use.X)) {
					return true
				}
				method, ok := p.info.Uses[use.Sel].(*types.Func)
				if !ok || name(use.X) == "Store" ||
					method.Signature().Results().Len() > 0 && name(use.X) != "compiler" {
					t.Errorf("%s: code of log entries reads %s.%s", p.at(n), name(use.X), use.Sel)
				}
				return true
			})
		}
	}
}
