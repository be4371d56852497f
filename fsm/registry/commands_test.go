package registry

import (
	"cmp"
	"slices"
	"strings"
	"testing"

	"redoubt/fsm/command"
	"redoubt/fsm/syntax"
)

func TestTable(t *testing.T) {
	byName := func(a, b *command.Spec) int { return cmp.Compare(a.Name, b.Name) }
	if !slices.IsSortedFunc(Commands.Rows(), byName) {
		t.Error("the table is not sorted")
	}
	Commands.Each(func(s *command.Spec) {
		if !slices.IsSortedFunc(s.Subcommands, byName) {
			t.Errorf("%s: the subcommands are not sorted", s.Name)
		}
		if Commands.LookupFullName([]byte(s.Name)) != s || strings.ToLower(s.Name) != s.Name {
			t.Errorf("%s: Lookup cannot find the name", s.Name)
		}
		for what, text := range map[string]string{"summary": s.Summary, "complexity": s.Complexity, "since": s.Since, "group": s.Group} {
			if text == "" {
				t.Errorf("%s has no %s", s.Name, what)
			}
		}
		if s.Summary[len(s.Summary)-1] != '.' || s.Differences != "" && s.Differences[len(s.Differences)-1] != '.' {
			t.Errorf("%s: a sentence does not end with a stop", s.Name)
		}
		if s.Flags&command.FlagWrite != 0 && s.Class != command.Write && s.Name != "migrate" { // it sends commands that write
			t.Errorf("%s writes by its flags but not by its class", s.Name)
		}
		if s.Flags&command.FlagReadonly != 0 && s.Class != command.Read {
			t.Errorf("%s reads the keyspace by its flags but cannot be run", s.Name)
		}
	})
}

// TestSyntaxAgreesWithArity compares the number of required arguments in the syntax with the
// arity.
func TestSyntaxAgreesWithArity(t *testing.T) {
	Commands.Each(func(s *command.Spec) {
		// QUIT ignores its arguments. As in Redis, HOTKEYS START has its own error for a missing METRICS.
		if s.Container() || s.Name == "quit" || s.Name == "hotkeys|start" {
			return
		}
		least, open := countArguments(s.Arguments)
		arity := least + 1 + strings.Count(s.Name, "|")
		if open {
			arity = -arity
		}
		if arity != s.Arity {
			t.Errorf("%s has arity %d, its syntax %q says %d", s.Name, s.Arity, s.Syntax, arity)
		}
	})
}

func countArguments(args []syntax.Argument) (least int, open bool) {
	for _, a := range args {
		n, inner := countArgument(a)
		open = open || inner || a.Optional || a.Multiple
		if !a.Optional {
			least += n
		}
	}
	return least, open
}

func countArgument(a syntax.Argument) (least int, open bool) {
	switch {
	case a.Kind == "pure-token":
		return 1, false
	case a.Kind == "oneof":
		least, open = countArgument(a.Parts[0])
		for _, part := range a.Parts[1:] {
			n, o := countArgument(part)
			open = open || o || n != least
			least = min(least, n)
		}
	case a.Kind == "block":
		least, open = countArguments(a.Parts)
	default:
		least = 1
	}
	if a.Token != "" {
		least++
	}
	return least, open
}

func TestUsage(t *testing.T) {
	for name, want := range map[string]string{
		"get":            "GET key",
		"incrbyfloat":    "INCRBYFLOAT key increment",
		"mset":           "MSET <key value> ...",
		"object|freq":    "OBJECT FREQ key",
		"client|pause":   "CLIENT PAUSE timeout [WRITE | ALL]",
		"expire":         "EXPIRE key seconds [NX | XX | GT | LT]",
		"client|list":    "CLIENT LIST [TYPE <NORMAL | MASTER | REPLICA | PUBSUB>] [ID <client-id ...>] [NODE node-id]",
		"dbsize":         "DBSIZE",
		"memory|usage":   "MEMORY USAGE key [SAMPLES count]",
		"client|caching": "CLIENT CACHING <YES | NO>",
	} {
		if got := Commands.LookupFullName([]byte(name)).Usage(); got != want {
			t.Errorf("%s is used as %q, want %q", name, got, want)
		}
	}
}

func TestCategoriesAndFlagsHaveNames(t *testing.T) {
	if got := strings.Join((command.FlagAllowBusy | command.FlagWrite).Names(), " "); got != "write allow_busy" {
		t.Errorf("flags are named %q", got)
	}
	for _, category := range Commands.Categories() {
		names := Commands.CommandsOf(strings.ToUpper(category))
		if len(names) == 0 || !slices.Contains(Commands.LookupFullName([]byte(names[0])).CategoryNames(), category) {
			t.Errorf("category %s has the commands %q", category, names)
		}
	}
	if Commands.CommandsOf("nosuch") != nil {
		t.Error("a category was found that does not exist")
	}
}

// Redis takes a write without FlagDenyOOM when its memory is full. A full disk takes it too, unless it is named here.
func TestWritesThatFreeRoomAreMarked(t *testing.T) {
	freeNothing := strings.Fields("move rename renamenx swapdb persist acl|setuser redoubt|users redoubt|import")
	freeDespiteFlag := strings.Fields("lmove blmove rpoplpush brpoplpush hexpire hexpireat hpexpire hpexpireat")
	for _, container := range Commands.Rows() {
		for _, s := range append([]*command.Spec{container}, container.Subcommands...) {
			frees := s.Class == command.Write && s.Flags&command.FlagDenyOOM == 0 && !slices.Contains(freeNothing, s.Name)
			frees = frees || slices.Contains(freeDespiteFlag, s.Name)
			if frees != (s.Frees != command.Never) {
				t.Errorf("%s: Frees is %d; a write needs FlagDenyOOM, or Frees if it only removes data", s.Name, s.Frees)
			}
			if s.Flags&command.FlagDenyOOM != 0 && s.Frees >= command.Items {
				t.Errorf("%s: it may add data, so it does not free room at once", s.Name)
			}
		}
	}
}

// Rules that are copied from Redis 8 must allow the same here.
func TestCommandsOfModulesHaveTheCategoriesOfRedis(t *testing.T) {
	for categories, names := range map[string]string{
		"search":                      "ft.create ft.alter ft.info ft.aliasadd ft.aliasupdate ft.aliasdel ft._createifnx ft.dictadd ft.spellcheck",
		"write slow dangerous search": "ft.dropindex ft.drop ft._dropindexifx ft._dropifx",
		"read search":                 "ft.search ft.aggregate ft.cursor ft.mget ft.sugget ft.suglen",
		"read slow dangerous search":  "ft.tagvals",
		"admin slow search":           "ft._list",
		"admin search":                "ft.config",
		"write search":                "ft.sugadd ft.sugdel",
		"read json":                   "json.get json.debug",
		"write json":                  "json.set json.del",
		"read bloom":                  "bf.exists bf.scandump",
		"read fast bloom":             "bf.card bf.info",
		"write cuckoo":                "cf.add cf.del cf.compact",
		"read cuckoo":                 "cf.count",
		"write fast cms":              "cms.initbydim",
		"read tdigest":                "tdigest.trimmed_mean",
		"read fast topk":              "topk.info",
	} {
		for name := range strings.FieldsSeq(names) {
			if got := strings.Join(Commands.LookupFullName([]byte(name)).CategoryNames(), " "); got != categories {
				t.Errorf("%s is in %s, want %s", name, got, categories)
			}
		}
	}
}
