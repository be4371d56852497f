package tidy

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"unicode/utf8"
)

const (
	maxFileLines     = 1000
	maxFunctionLines = 80
	// Some lines are wider, because they hold one text that users search for, or one row of a table.
	maxColumns   = 120
	maxWideLines = 200
)

// layers lists the packages from the lowest to the highest. A package may import only those before it.
var layers = strings.Fields(`
	internal/await internal/slow internal/bigbytes internal/wire internal/glob internal/humanize internal/cgroup internal/heap
	internal/pace internal/shrink internal/progress internal/connlimit internal/typed internal/tlsconf internal/freeport internal/cli internal/tidy

	metrics

	raft

	resp resp/redistest

	wal

	fsm/keyspace fsm/rdb
	fsm/script/number fsm/script/pattern fsm/script/lua fsm/script/library fsm/script
	fsm/access fsm/acl fsm/syntax fsm/command fsm/geo fsm/murmur
	fsm/datatype fsm/document fsm/search/text fsm/search/vector fsm/search/partition fsm/types/*
	fsm/search/expr fsm/search/shape fsm/search/schema fsm/search/query fsm/search/index fsm/search
	fsm/registry fsm

	replica/memory replica/changes replica/valuefile replica/cold replica/peer
	replica/batch replica/applier replica/machine replica

	server/netpoll server/config server/pubsub server/stats server/status server

	admin/convert admin/backup admin/transfer admin/check admin/screen admin/monitor admin/monitor/monitortest admin/watch admin/client admin

	node/web node/tuning node/redisdir node node/nodetest

	lab/s3test lab/commandgen lab/traffic lab/instructions lab/sim lab/sim/sweep lab/sim/transfers lab/sim/mutant
	lab/cluster lab/cluster/testprogram
	lab/clients lab/kubernetes lab/upgrade lab/probe lab/chaos lab/prove lab/demo lab/e2e

	bench grafana/generate grafana deploy/image deploy docs/generate

	cmd/redoubt`)

// listed returns the name that a directory has in these lists. A new data type needs no line in them.
func listed(dir string) string {
	if path.Dir(dir) == "fsm/types" {
		return "fsm/types/*"
	}
	return dir
}

// libraryUsers lists the packages that may import an external module. cmd/redoubt may import all
// of these modules.
var libraryUsers = map[string][]string{
	"charm.land/bubbletea":                   {"admin/screen"},
	"charm.land/lipgloss":                    {"admin/screen", "admin/watch", "lab/demo"},
	"github.com/HdrHistogram":                {"bench"},
	"github.com/anishathalye":                {"lab/sim", "lab/probe"},
	"github.com/blevesearch/snowballstem":    {"fsm/search/text"},
	"github.com/cespare/xxhash":              {"fsm/keyspace", "replica/valuefile", "lab/sim", "admin/transfer"},
	"github.com/charmbracelet/x":             {"admin/screen", "admin/watch", "lab/demo"},
	"github.com/google/go-containerregistry": {"deploy/image"},
	"github.com/grafana":                     {"grafana/generate"},
	"github.com/minio/minio-go":              {"admin/backup"},
	"github.com/pbnjay/memory":               {"server/stats", "node/tuning"},
	"github.com/prometheus":                  {"metrics", "server/stats", "node", "lab/sim", "node/web", "internal/cgroup", "node/tuning"},
	"github.com/redis/go-redis":              {"bench"},
	"github.com/tidwall/redcon":              {"resp"},
	"github.com/tidwall/wal":                 {"replica/changes"},
	"github.com/zeebo/xxh3":                  {"fsm", "fsm/rdb"},
	"go.uber.org/goleak":                     {"lab/cluster/testprogram"},
	"golang.org/x/crypto/cryptobyte":         {"internal/tlsconf"},
	"golang.org/x/crypto/x509roots":          {},
	"golang.org/x/sync":                      {"internal/tlsconf", "admin/backup"},
	"gopkg.in/ini.v1":                        {"admin/backup"},
	"golang.org/x/text":                      {"internal/typed"},
	"golang.org/x/term":                      {"admin/client"},
	"golang.org/x/sys": {
		"wal", "server/netpoll", "server/config", "replica/peer", "node", "node/tuning", "lab/cluster", "bench",
		"fsm/search/vector", "fsm/search/partition", "admin/backup",
	},
}

// pure lists the packages without a clock, I/O, concurrency or randomness of their own. The same
// input gives the same output on every node.
var pure = strings.Fields(`
	internal/bigbytes internal/wire internal/glob
	raft
	fsm/keyspace fsm/rdb
	fsm/script/number fsm/script/pattern fsm/script/lua fsm/script/library fsm/script
	fsm/access fsm/acl fsm/syntax fsm/command fsm/geo fsm/murmur
	fsm/datatype fsm/document fsm/types/*
	fsm/search/text fsm/search/expr fsm/search/vector fsm/search/partition fsm/search/shape
	fsm/search/schema fsm/search/query fsm/search/index fsm/search
	fsm/registry fsm
	replica/batch replica/applier replica/machine`)

// allowedInPure lists the packages of the standard library that pure packages may import.
// math/rand/v2 is only allowed for its types, because the source of randomness is an argument.
var allowedInPure = strings.Fields(`bufio bytes cmp container/heap crypto/sha1 crypto/sha256 crypto/subtle
	encoding/binary encoding/hex encoding/json/jsontext errors fmt hash/crc32 hash/crc64 io iter maps math math/big
	math/bits math/rand/v2 regexp regexp/syntax slices sort strconv strings unicode unicode/utf8 unsafe`)

// mayStartGoroutines lists the directories that may contain go statements.
var mayStartGoroutines = strings.Fields(`
	replica replica/memory replica/peer server server/netpoll server/pubsub admin/client node node/nodetest
	lab/sim/sweep lab/cluster bench cmd/redoubt`)

// mayBeLong lists functions that may be longer than the limit, with the reason.
var mayBeLong = map[string]string{
	"fsm/script/lua/run.go: run": "the switch over Lua's instructions: one function call per instruction would take longer than most instructions",
}

// source is one parsed Go file.
type source struct {
	path, dir string
	text      []byte
	tree      *ast.File
	fset      *token.FileSet
}

func (s *source) isTest() bool { return strings.HasSuffix(s.path, "_test.go") }

func (s *source) line(p token.Pos) int { return s.fset.Position(p).Line }

func (s *source) at(p token.Pos) string { return s.path + ":" + strconv.Itoa(s.line(p)) }

// parsed is the cache of sources. No test changes a source.
var parsed []*source

func sources(t *testing.T) []*source {
	t.Helper()
	if parsed != nil {
		return parsed
	}
	var out []*source
	for _, name := range files(t, ".go") {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		fset := token.NewFileSet()
		tree, err := parser.ParseFile(fset, name, text, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		out = append(out, &source{path: name, dir: path.Dir(name), text: text, tree: tree, fset: fset})
	}
	parsed = out
	return out
}

// files lists the files whose name has one of the endings, with slashes.
func files(t *testing.T, endings ...string) []string {
	t.Helper()
	var out []string
	err := filepath.WalkDir(".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (name != "." && strings.HasPrefix(d.Name(), ".") || slices.Contains([]string{"testdata", "dist", "node_modules"}, d.Name())):
			return fs.SkipDir
		case !d.IsDir() && slices.ContainsFunc(endings, func(e string) bool { return strings.HasSuffix(name, e) }):
			out = append(out, filepath.ToSlash(name))
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func TestImportsPointDownwards(t *testing.T) {
	t.Chdir(root)
	for _, s := range sources(t) {
		layer := slices.Index(layers, listed(s.dir))
		if s.isTest() {
			continue
		}
		if layer < 0 {
			t.Errorf("%s: the directory is missing in layers", s.path)
		}
		for _, spec := range s.tree.Imports {
			imported, _ := strconv.Unquote(spec.Path.Value)
			dir, isOurs := strings.CutPrefix(imported, "redoubt/")
			switch isStd := !strings.Contains(strings.SplitN(imported, "/", 2)[0], "."); {
			case isOurs:
				if below := slices.Index(layers, listed(dir)); below < 0 || below >= layer {
					t.Errorf("%s: %s must not import %s, which is above it", s.at(spec.Pos()), s.dir, dir)
				}
			case isStd:
				if slices.Contains(pure, listed(s.dir)) && !slices.Contains(allowedInPure, imported) {
					t.Errorf("%s: %s is pure and must not import %q", s.at(spec.Pos()), s.path, imported)
				}
			case !mayUseLibrary(s.dir, imported):
				t.Errorf("%s: %s must not import %q", s.at(spec.Pos()), s.dir, imported)
			}
		}
	}
}

// A subdirectory is a part of the directory at the root, so it lies below that package. As with
// net/http/httptest, a package that supports tests lies above.
func TestPartsLieBelowTheirDirectory(t *testing.T) {
	t.Chdir(root)
	var seen []string
	for i, dir := range layers {
		root, _, isPart := strings.Cut(dir, "/")
		if slices.Contains(seen, root) && seen[len(seen)-1] != root {
			t.Errorf("the packages of %s are not one layer", root)
		}
		seen = append(seen, root)
		if isPart && slices.Contains(layers[:i], root) && !strings.HasSuffix(dir, "test") {
			t.Errorf("%s lies above %s", dir, root)
		}
	}
}

func mayUseLibrary(dir, imported string) bool {
	for module, users := range libraryUsers {
		if strings.HasPrefix(imported, module+"/") || imported == module {
			return dir == "cmd/redoubt" || slices.Contains(users, dir)
		}
	}
	return false
}

// A pure package gets its source of randomness as an argument. It must not use the functions of
// math/rand/v2 that draw from the hidden global source.
func TestRandomnessIsPassedIn(t *testing.T) {
	t.Chdir(root)
	allowed := []string{"Rand", "Source"}
	for _, s := range sources(t) {
		if s.isTest() || !slices.Contains(pure, listed(s.dir)) || !strings.Contains(string(s.text), `"math/rand/v2"`) {
			continue
		}
		ast.Inspect(s.tree, func(n ast.Node) bool {
			sel, ok := n.(*ast.SelectorExpr)
			if !ok {
				return true
			}
			if x, ok := sel.X.(*ast.Ident); ok && x.Name == "rand" && !slices.Contains(allowed, sel.Sel.Name) {
				t.Errorf("%s: rand.%s uses the global source", s.at(sel.Pos()), sel.Sel.Name)
			}
			return true
		})
	}
}

func TestGoStatementsAreOnlyWhereAllowed(t *testing.T) {
	t.Chdir(root)
	for _, s := range sources(t) {
		if s.isTest() || slices.Contains(mayStartGoroutines, s.dir) {
			continue
		}
		ast.Inspect(s.tree, func(n ast.Node) bool {
			if g, ok := n.(*ast.GoStmt); ok {
				t.Errorf("%s: %s must not start goroutines", s.at(g.Pos()), s.dir)
			}
			return true
		})
	}
}

func TestFilesAndFunctionsAreShort(t *testing.T) {
	t.Chdir(root)
	for _, s := range sources(t) {
		if s.isTest() {
			continue
		}
		if n := strings.Count(string(s.text), "\n"); n > maxFileLines {
			t.Errorf("%s has %d lines, more than %d", s.path, n, maxFileLines)
		}
		for _, d := range s.tree.Decls {
			if f, ok := d.(*ast.FuncDecl); ok {
				if n := s.line(f.End()) - s.line(f.Pos()) + 1; n > maxFunctionLines && mayBeLong[s.path+": "+f.Name.Name] == "" {
					t.Errorf("%s: %s has %d lines, more than %d", s.at(f.Pos()), f.Name.Name, n, maxFunctionLines)
				}
			}
		}
	}
}

func TestFewLinesAreWide(t *testing.T) {
	t.Chdir(root)
	var wide []string
	for _, s := range sources(t) {
		if s.isTest() || s.path == "server/config/settings.go" {
			continue
		}
		for i, line := range strings.Split(string(s.text), "\n") {
			if utf8.RuneCountInString(strings.ReplaceAll(line, "\t", "    ")) > maxColumns {
				wide = append(wide, s.path+":"+strconv.Itoa(i+1))
			}
		}
	}
	if len(wide) > maxWideLines {
		t.Errorf("%d lines are wider than %d columns, more than %d: %s", len(wide), maxColumns, maxWideLines, wide)
	}
}

func TestNoInitFunctions(t *testing.T) {
	t.Chdir(root)
	for _, s := range sources(t) {
		for _, d := range s.tree.Decls {
			if f, ok := d.(*ast.FuncDecl); ok && f.Name.Name == "init" && f.Recv == nil {
				t.Errorf("%s: an init function", s.at(f.Pos()))
			}
		}
	}
}

// A test that sleeps is either slow or flaky. Package await waits for what a test needs.
func TestTestsDoNotSleep(t *testing.T) {
	t.Chdir(root)
	for _, s := range sources(t) {
		if !s.isTest() {
			continue
		}
		ast.Inspect(s.tree, func(n ast.Node) bool {
			sel, ok := n.(*ast.SelectorExpr)
			if !ok || sel.Sel.Name != "Sleep" {
				return true
			}
			if x, ok := sel.X.(*ast.Ident); ok && x.Name == "time" {
				t.Errorf("%s: a test sleeps", s.at(sel.Pos()))
			}
			return true
		})
	}
}

// slices.Grow clears new memory in one step that Go cannot interrupt (see package bigbytes). Package
// keyspace may use it, because its pages are short. The simulator may use it, because a simulated
// node has no real time.
func TestSlicesGrowInPieces(t *testing.T) {
	t.Chdir(root)
	for _, s := range sources(t) {
		if s.isTest() || slices.Contains([]string{"internal/bigbytes", "fsm/keyspace", "lab/sim"}, s.dir) {
			continue
		}
		ast.Inspect(s.tree, func(n ast.Node) bool {
			if sel, ok := n.(*ast.SelectorExpr); ok && sel.Sel.Name == "Grow" {
				if x, ok := sel.X.(*ast.Ident); ok && x.Name == "slices" {
					t.Errorf("%s: use bigbytes.Grow instead of slices.Grow", s.at(sel.Pos()))
				}
			}
			return true
		})
	}
}

// An index must see each change of a key. So only one file may change the keyspace.
func TestKeysChangeInOnePlace(t *testing.T) {
	t.Chdir(root)
	change := regexp.MustCompile(`\bspace\.(Put|Remove|Flush|Swap)\(`)
	for _, s := range sources(t) {
		if s.dir == "fsm" && !s.isTest() && s.path != "fsm/keys.go" && change.Match(s.text) {
			t.Errorf("%s: use the methods of fsm/keys.go in place of %s", s.path, change.Find(s.text))
		}
	}
}

func TestEveryPackageHasADocFile(t *testing.T) {
	t.Chdir(root)
	seen := map[string]bool{}
	for _, s := range sources(t) {
		if seen[s.dir] {
			continue
		}
		seen[s.dir] = true
		doc, err := parser.ParseFile(token.NewFileSet(), s.dir+"/doc.go", nil, parser.ParseComments)
		if err != nil {
			t.Errorf("%s has no doc.go: %v", s.dir, err)
		} else if doc.Doc == nil || len(doc.Decls) > 0 {
			t.Errorf("%s/doc.go is not the package's documentation and nothing else", s.dir)
		}
	}
}

func TestNames(t *testing.T) {
	t.Chdir(root)
	drawer := regexp.MustCompile(`(?i)^(util|utils|common|helper|helpers|misc|base|manager)(_test)?\.go$|/(util|utils|common|helper|helpers|misc|base|manager)/`)
	for _, name := range files(t, ".go") {
		if drawer.MatchString(path.Base(name)) || drawer.MatchString(name) {
			t.Errorf("%s: the name does not describe the content", name)
		}
	}
}

func TestNoNotesForLater(t *testing.T) {
	t.Chdir(root)
	later := regexp.MustCompile(`\b(TO` + `DO|FIX` + `ME|X` + `XX|HA` + `CK)\b`)
	for _, name := range files(t, ".go", ".md", "Makefile", ".sh") {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		if at := later.FindIndex(text); at != nil {
			t.Errorf("%s:%d: %s", name, 1+strings.Count(string(text[:at[0]]), "\n"), text[at[0]:at[1]])
		}
	}
}

// Relative links in the documents must have an existing target, including anchors.
func TestLinksHaveTargets(t *testing.T) {
	t.Chdir(root)
	link := regexp.MustCompile(`\]\(([^)\s]+)\)`)
	for _, name := range files(t, ".md", "llms.txt") {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range link.FindAllStringSubmatch(string(text), -1) {
			target, anchor, _ := strings.Cut(m[1], "#")
			if strings.Contains(target, "://") {
				continue
			}
			full := path.Join(path.Dir(name), target)
			if target == "" {
				full = name
			}
			linked, err := os.ReadFile(full)
			if info, statErr := os.Stat(full); statErr == nil && info.IsDir() {
				continue
			}
			if err != nil {
				t.Errorf("%s: %s does not exist", name, m[1])
			} else if anchor != "" && !slices.Contains(anchors(string(linked)), anchor) {
				t.Errorf("%s: %s has no such heading", name, m[1])
			}
		}
	}
}

func TestPagesNameTestsThatExist(t *testing.T) {
	t.Chdir(root)
	defined := map[string]bool{}
	for _, name := range files(t, "_test.go", ".md") { // a page may show a whole test
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range regexp.MustCompile(`(?m)^func (Test\w+)`).FindAllStringSubmatch(string(text), -1) {
			defined[m[1]] = true
		}
	}
	for _, name := range files(t, ".md", "llms.txt") {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, test := range regexp.MustCompile(`\bTest[A-Z]\w+`).FindAllString(string(text), -1) {
			if !defined[test] {
				t.Errorf("%s: there is no %s", name, test)
			}
		}
	}
}

// anchors returns the fragment names of a document's headings, as GitHub generates them.
func anchors(text string) []string {
	drop := regexp.MustCompile(`[^\p{L}\p{N}\- _]`)
	var out []string
	for line := range strings.Lines(text) {
		if title := strings.TrimLeft(line, "#"); title != line {
			title = drop.ReplaceAllString(strings.ToLower(strings.TrimSpace(title)), "")
			out = append(out, strings.ReplaceAll(title, " ", "-"))
		}
	}
	return out
}

// One step a line: the head of an if or a switch may declare variables, or assign the error or the ok that
// its condition tests. Any other statement there is an effect that a reader overlooks.
func TestNoEffectsInTheHeadOfACondition(t *testing.T) {
	t.Chdir(root)
	for _, s := range sources(t) {
		ast.Inspect(s.tree, func(n ast.Node) bool {
			var head ast.Stmt
			var condition ast.Expr
			switch n := n.(type) {
			case *ast.IfStmt:
				head, condition = n.Init, n.Cond
			case *ast.SwitchStmt:
				head, condition = n.Init, n.Tag
			}
			if head != nil && !prepares(head, condition) {
				t.Errorf("%s: this statement needs a line of its own", s.at(head.Pos()))
			}
			return true
		})
	}
}

func prepares(head ast.Stmt, condition ast.Expr) bool {
	assign, ok := head.(*ast.AssignStmt)
	if !ok || assign.Tok == token.DEFINE {
		return ok
	}
	result := types.ExprString(assign.Lhs[len(assign.Lhs)-1])
	if condition == nil || len(assign.Rhs) > 1 || result != "err" && result != "ok" {
		return false
	}
	for n := range ast.Preorder(condition) {
		if name, ok := n.(*ast.Ident); ok && name.Name == result {
			return true
		}
	}
	return false
}
