package tidy

import (
	"go/ast"
	"go/token"
	"go/types"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// A number that is stored, or sent to another node, must be written out. If it follows from a position in a list,
// one more line in that list makes the data of users unreadable.

// storedNumbers has a line for each such constant: its directory, its name and its value. Lines are only added.
const storedNumbers = "internal/tidy/testdata/stored_numbers.txt"

// withFormats lists the packages that define the bytes of files, entries or messages.
var withFormats = strings.Fields(`raft wal fsm/keyspace fsm/access fsm/acl fsm
	replica/changes replica/valuefile replica/cold replica/peer replica/applier replica/machine server/pubsub admin/backup`)

// onlyInMemory lists the types in these packages whose numbers never leave the process. Only they may use iota.
var onlyInMemory = map[string]string{
	"raft":         "Role outcome",
	"fsm/keyspace": "savedForm Subset undoKind",
	"fsm/acl":      "Access Reason",
	"fsm": `aggregation combinationOptions direction evictionOrder geoOptions optionSet
		rangeBy references scoreLayout settingForm touchMode`,
	"replica/changes": "GapReason",
	"replica/peer":    "Affiliation lane",
	"server/pubsub":   "outcome",
}

// eachConstant calls visit for the constants of the packages with formats.
func eachConstant(t *testing.T, visit func(s *source, c *ast.ValueSpec)) {
	for _, s := range sources(t) {
		if s.isTest() || !slices.Contains(withFormats, s.dir) {
			continue
		}
		ast.Inspect(s.tree, func(n ast.Node) bool {
			if d, ok := n.(*ast.GenDecl); ok && d.Tok == token.CONST {
				for _, spec := range d.Specs {
					visit(s, spec.(*ast.ValueSpec))
				}
			}
			return true
		})
	}
}

func valueText(c *ast.ValueSpec) string {
	if len(c.Values) == 0 {
		return ""
	}
	return types.ExprString(c.Values[0])
}

func TestIotaNumbersNothingThatIsStored(t *testing.T) {
	t.Chdir(root)
	hasIota := regexp.MustCompile(`\biota\b`)
	eachConstant(t, func(s *source, c *ast.ValueSpec) {
		isListed := c.Type != nil && slices.Contains(strings.Fields(onlyInMemory[s.dir]), types.ExprString(c.Type))
		if hasIota.MatchString(valueText(c)) && !isListed {
			t.Errorf("%s: write out these numbers and add them to %s, or add their type to onlyInMemory",
				s.at(c.Pos()), storedNumbers)
		}
	})
}

func TestStoredNumbersNeverChange(t *testing.T) {
	t.Chdir(root)
	declared := map[string]bool{}
	eachConstant(t, func(s *source, c *ast.ValueSpec) {
		declared[s.dir+" "+c.Names[0].Name+" "+valueText(c)+"\n"] = true
	})
	frozen, err := os.ReadFile(storedNumbers)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(frozen)) {
		if !declared[line] {
			t.Errorf("files or other nodes have this number, but no constant is written like it: %s", line)
		}
	}
}
