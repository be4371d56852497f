package tidy

import (
	"go/ast"
	"go/token"
	"go/types"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"redoubt/fsm/registry"
)

// A list of names beside the table is wrong as soon as somebody adds a command, and the package of a data type cannot
// reach it. So a property of several commands stands in their rows.
func TestNoListsOfCommandNames(t *testing.T) {
	t.Chdir(root)
	checked := regexp.MustCompile(`^(fsm|replica|replica/(batch|applier|machine)|server|node|node/web|admin/backup|admin/transfer)$`)
	for _, s := range sources(t) {
		if s.isTest() || !checked.MatchString(s.dir) {
			continue
		}
		ast.Inspect(s.tree, func(n ast.Node) bool {
			names := commandNames(alternatives(n))
			if len(names) > 1 {
				t.Errorf("%s: give command.Spec a field for what %q have in common", s.at(n.Pos()), names)
			}
			return len(names) < 2
		})
	}
}

// alternatives returns the values that a node lists: in a case, in a slice, or as name == a || name == b.
func alternatives(n ast.Node) []ast.Expr {
	switch n := n.(type) {
	case *ast.SwitchStmt:
		var longest []ast.Expr
		for _, clause := range n.Body.List {
			if list := clause.(*ast.CaseClause).List; isNameOfCommand(n.Tag) && len(list) > len(longest) {
				longest = list
			}
		}
		return longest
	case *ast.CallExpr:
		if len(n.Args) == 2 && isNameOfCommand(n.Args[1]) && types.ExprString(n.Fun) == "slices.Contains" {
			if list, ok := n.Args[0].(*ast.CompositeLit); ok {
				return list.Elts
			}
		}
	case *ast.BinaryExpr:
		if n.Op == token.LOR || n.Op == token.LAND {
			return append(alternatives(n.X), alternatives(n.Y)...)
		}
		if isNameOfCommand(n.X) {
			return []ast.Expr{n.Y}
		}
	case *ast.ParenExpr:
		return alternatives(n.X)
	}
	return nil
}

func isNameOfCommand(e ast.Expr) bool {
	return e != nil && regexp.MustCompile(`\.Name$|^cmd\.name$`).MatchString(types.ExprString(e))
}

// commandNames returns the different names of rows among the values.
func commandNames(values []ast.Expr) (names []string) {
	seen := map[string]bool{}
	for _, value := range values {
		name, _ := strconv.Unquote(types.ExprString(value))
		if !seen[name] && name == strings.ToLower(name) && registry.Commands.LookupFullName([]byte(name)) != nil {
			seen[name], names = true, append(names, name)
		}
	}
	return names
}
