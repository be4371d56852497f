package command

import (
	"cmp"
	"slices"
	"strings"

	"redoubt/fsm/syntax"
)

// table contains every command, sorted by name. tableByName finds commands by name. Both are
// built once and never change.
var (
	table       = buildTable()
	tableByName = indexByName(table)
)

// Table lists the commands, sorted by name. Containers contain their subcommands. The caller
// must not change the list.
func Table() []*Spec { return table }

// Names lists the wanted commands and subcommands.
func Names(wanted func(*Spec) bool) (names []string) {
	Each(func(s *Spec) {
		if wanted(s) {
			names = append(names, s.Name)
		}
	})
	return names
}

// Each visits all commands. A container comes before its subcommands.
func Each(visit func(*Spec)) {
	for _, s := range table {
		visit(s)
		for _, sub := range s.Subcommands {
			visit(sub)
		}
	}
}

// Categories lists the names of the command categories. The caller must not change the list.
func Categories() []string { return categoryNames[:] }

// CommandsOf lists the commands and subcommands of a category. It returns nil for an unknown
// category.
func CommandsOf(category string) []string {
	bit, _ := categoryNamed(category)
	return Names(func(s *Spec) bool { return s.Categories&bit != 0 })
}

// Forms describes the commands on the keyspace for generators of random commands
// (syntax.Generator).
func Forms() (forms []syntax.Form) {
	Each(func(s *Spec) {
		if s.Class != Session {
			forms = append(forms, syntax.Form{
				Name: s.Name, Group: s.Group, Arity: s.Arity, Arguments: s.Arguments,
				Sweeping: s.Flags&FlagWrite != 0 && len(s.KeySpecs) == 0,
			})
		}
	})
	return forms
}

func buildTable() []*Spec {
	rows := slices.Concat(
		family("connection", CategoryConnection, connectionCommands...),
		family("string", CategoryString, stringCommands...),
		family("bitmap", CategoryBitmap, bitmapCommands...),
		family("list", CategoryList, listCommands...),
		family("hash", CategoryHash, slices.Concat(hashCommands, hashExpiryCommands)...),
		family("set", CategorySet, setCommands...),
		family("hyperloglog", CategoryHyperLogLog, hyperLogLogCommands...),
		family("stream", CategoryStream, streamCommands...),
		family("sorted-set", CategorySortedSet, zsetCommands...),
		family("geo", CategoryGeo, geoCommands...),
		family("generic", CategoryKeyspace, genericCommands...),
		family("generic", 0, slices.Concat(sortCommands, waitCommands)...),
		family("transactions", CategoryTransaction, transactionCommands...),
		family("pubsub", 0, pubsubCommands...),
		family("scripting", CategoryScripting, scriptingCommands...),
		family("server", CategoryConnection, commandCommand),
		family("server", 0, slices.Concat(serverCommands, introspectionCommands, replicationCommands)...),
		family("cluster", 0, clusterCommands...),
		family("sentinel", 0, sentinelCommand),
	)
	sortByName(rows)
	number := 0
	for _, s := range rows {
		for _, s := range append([]*Spec{s}, s.Subcommands...) {
			s.number = number
			number++
		}
	}
	return rows
}

// family adds to the rows of one group the values that follow from other fields. All rows except
// containers get the categories.
func family(group string, categories Category, rows ...*Spec) []*Spec {
	for _, s := range rows {
		s.complete(group)
		if !s.Container() {
			s.Categories |= categories
		}
		for _, sub := range family(group, categories, s.Subcommands...) {
			sub.Name = s.Name + "|" + sub.Name
		}
		sortByName(s.Subcommands)
	}
	return rows
}

// container returns the row of a command that only groups subcommands.
func container(name, since, summary string, subcommands []*Spec) *Spec {
	return &Spec{
		Name: name, Arity: -2, Since: since, Complexity: "Depends on the subcommand",
		Summary: summary, Subcommands: subcommands,
	}
}

func sortByName(rows []*Spec) {
	slices.SortFunc(rows, func(a, b *Spec) int { return cmp.Compare(a.Name, b.Name) })
}

func indexByName(rows []*Spec) *nameIndex {
	x := new(nameIndex)
	if len(rows) > len(x)/2 {
		panic("command: the index of names is too small")
	}
	for _, s := range rows {
		slot := x.slot([]byte(s.Name))
		if *slot != nil {
			panic("command: two rows for command " + s.Name)
		}
		*slot = s
	}
	return x
}

func (s *Spec) complete(group string) {
	s.Group, s.Arguments = group, syntax.Parse(s.Syntax)
	s.Class = cmp.Or(s.Class, Session)
	s.Categories |= impliedCategories(s.Flags)
	if group == "scripting" { // as in Redis: the effect of a script depends on its commands
		s.Categories &^= CategoryRead
	}
	s.FirstKey, s.LastKey, s.Step = legacyRange(s.KeySpecs)
	for _, k := range s.KeySpecs {
		if k.Keyword != "" || k.Counted || k.IsUnknown() || strings.Contains(k.Flags, "incomplete") {
			s.Flags |= FlagMovableKeys
		}
	}
}

// impliedCategories are the categories that Redis derives from flags.
func impliedCategories(f Flags) Category {
	var c Category
	for _, rule := range []struct {
		flag Flags
		then Category
	}{
		{FlagWrite, CategoryWrite},
		{FlagReadonly, CategoryRead},
		{FlagAdmin, CategoryAdmin | CategoryDangerous},
		{FlagPubSub, CategoryPubSub},
		{FlagBlocking, CategoryBlocking},
		{FlagFast, CategoryFast},
	} {
		if f&rule.flag != 0 {
			c |= rule.then
		}
	}
	if f&FlagFast == 0 {
		c |= CategorySlow
	}
	return c
}

// legacyRange combines key specs into one range, for clients that do not support key specs. It
// can only combine ranges at fixed positions.
func legacyRange(specs []KeySpec) (first, last, step int) {
	for _, k := range specs {
		if k.Keyword != "" || k.Counted || k.IsUnknown() {
			continue
		}
		end := k.Last
		if end >= 0 {
			end += k.Index
		}
		if first == 0 {
			first, last, step = k.Index, end, k.Step
			continue
		}
		step = 1
		if last >= 0 && (end < 0 || end > last) {
			last = end
		}
	}
	return first, last, step
}

// oneKey describes one key directly after the command name.
func oneKey(flags string) []KeySpec { return keyAt(1, flags) }

func keyAt(index int, flags string) []KeySpec {
	return []KeySpec{{Flags: flags, Index: index, Step: 1}}
}

// keysEvery describes keys from the first argument to the last, with distance step.
func keysEvery(step int, flags string) []KeySpec {
	return []KeySpec{{Flags: flags, Index: 1, Last: -1, Step: step}}
}
