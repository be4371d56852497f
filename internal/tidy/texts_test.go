package tidy

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// A script can store the text of an error. So the texts of commands and of Lua belong to the command
// level: a later level may use another text, but the old one must stay for the old levels.
func TestTextsThatScriptsSeeAreFrozen(t *testing.T) {
	t.Chdir(root)
	used := map[string]bool{} // names of package resp
	for _, pattern := range []string{"fsm/*.go", "fsm/*/*.go", "fsm/*/*/*.go"} {
		inspectFiles(t, pattern, func(n ast.Node) bool {
			if use, ok := n.(*ast.SelectorExpr); ok && isName(use.X, "resp") {
				used[use.Sel.Name] = true
			}
			return true
		})
	}
	var texts []string
	collect := func(n ast.Node) bool {
		if text, ok := n.(*ast.BasicLit); ok && text.Kind == token.STRING && strings.Contains(text.Value, " ") {
			texts = append(texts, strings.ReplaceAll(text.Value, "\n", " ")+"\n")
		}
		call, ok := n.(*ast.CallExpr)
		return !ok || !isName(call.Fun, "panic")
	}
	inspectFiles(t, "fsm/script/*.go", collect)
	inspectFiles(t, "fsm/script/*/*.go", collect)
	for _, pattern := range []string{"fsm/types/*/*.go", "fsm/search/*.go", "fsm/search/*/*.go"} {
		inspectFiles(t, pattern, collect, "type.go", "table.go") // their texts only describe commands
	}
	inspectFiles(t, "resp/errors*.go", func(n ast.Node) bool {
		switch d := n.(type) {
		case *ast.ValueSpec:
			return used[d.Names[0].Name]
		case *ast.FuncDecl:
			return used[d.Name.Name]
		}
		return collect(n)
	})
	slices.Sort(texts)
	levels, _ := filepath.Glob("fsm/testdata/level[45]") // later logs have effects, and no script runs again
	for _, level := range levels {
		frozen, err := os.ReadFile(level + "/texts.txt")
		if err != nil {
			t.Fatal(err)
		}
		for text := range strings.Lines(string(frozen)) {
			if !slices.Contains(texts, text) {
				t.Errorf("%s: this text has changed: %s", level, text)
			}
		}
	}
}

func isName(e ast.Expr, name string) bool {
	id, ok := e.(*ast.Ident)
	return ok && id.Name == name
}

// inspectFiles calls ast.Inspect for the files that match a pattern, except tests and the named files.
func inspectFiles(t *testing.T, pattern string, visit func(ast.Node) bool, except ...string) {
	names, _ := filepath.Glob(pattern) // the pattern is valid
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") || slices.Contains(except, filepath.Base(name)) {
			continue
		}
		f, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(f, visit)
	}
}
