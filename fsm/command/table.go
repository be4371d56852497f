package command

import (
	"cmp"
	"slices"
	"strings"

	"redoubt/fsm/syntax"
)

// Table has all commands. It never changes.
type Table struct {
	rows       []*Spec // sorted by name
	byName     nameIndex
	categories []string                       // the name of each bit of a Category
	samples    map[string]map[string][]string // of each Family
}

// Family is a group of commands that this package does not have.
type Family struct {
	Group    string
	Category string // for ACL rules; "": the group
	Rows     []*Spec
	Samples  map[string][]string // usual values for generated commands, by the name of an argument
}

// NewTable returns a table with the rows of this package and those of the families. It copies the rows.
func NewTable(families ...Family) *Table {
	t := &Table{rows: ownRows(), categories: slices.Clone(categoryNames[:])}
	t.samples = map[string]map[string][]string{}
	for _, f := range families {
		category := cmp.Or(f.Category, f.Group)
		if !slices.Contains(t.categories, category) {
			t.categories = append(t.categories, category)
		}
		bit := Category(1) << slices.Index(t.categories, category)
		for i, s := range family(f.Group, 0, f.Rows...) {
			s.Categories = f.Rows[i].Categories | bit // Redis derives none from the flags of a module
			t.rows = append(t.rows, s)
		}
		t.samples[f.Group] = f.Samples
	}
	sortByName(t.rows)
	t.byName.fill(t.rows)
	number := 0
	t.Each(func(s *Spec) {
		s.table, s.number = t, number
		number++
	})
	return t
}

// Rows lists the commands, sorted by name. Containers contain their subcommands. The caller
// must not change the list.
func (t *Table) Rows() []*Spec { return t.rows }

// Names lists the wanted commands and subcommands.
func (t *Table) Names(wanted func(*Spec) bool) (names []string) {
	t.Each(func(s *Spec) {
		if wanted(s) {
			names = append(names, s.Name)
		}
	})
	return names
}

// Each visits all commands. A container comes before its subcommands.
func (t *Table) Each(visit func(*Spec)) {
	for _, s := range t.rows {
		visit(s)
		for _, sub := range s.Subcommands {
			visit(sub)
		}
	}
}

// Categories lists the names of the command categories. The caller must not change the list.
func (t *Table) Categories() []string { return t.categories }

// CommandsOf lists the commands and subcommands of a category, ignoring case. It returns nil for an unknown
// category.
func (t *Table) CommandsOf(category string) []string {
	i := slices.IndexFunc(t.categories, func(name string) bool { return strings.EqualFold(name, category) })
	return t.Names(func(s *Spec) bool { return i >= 0 && s.Categories&(1<<i) != 0 })
}

// Forms describes the commands on the keyspace for generators of random commands
// (lab/commandgen).
func (t *Table) Forms() (forms []syntax.Form) {
	t.Each(func(s *Spec) {
		if s.Class != Session {
			forms = append(forms, syntax.Form{
				Name: s.Name, Group: s.Group, Arity: s.Arity, Arguments: s.Arguments, Samples: t.samples[s.Group],
				Sweeping: s.Flags&FlagWrite != 0 && len(s.KeySpecs) == 0,
			})
		}
	})
	return forms
}

func ownRows() []*Spec {
	return slices.Concat(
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
}

// family returns copies of the rows of one group, with the values that follow from other fields. All rows except
// containers get the categories.
func family(group string, categories Category, rows ...*Spec) (copies []*Spec) {
	for _, row := range rows {
		s := new(*row)
		s.complete(group)
		if !s.Container() {
			s.Categories |= categories
		}
		s.Subcommands = family(group, categories, s.Subcommands...)
		for _, sub := range s.Subcommands {
			sub.Name = s.Name + "|" + sub.Name
		}
		sortByName(s.Subcommands)
		copies = append(copies, s)
	}
	return copies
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

func (x *nameIndex) fill(rows []*Spec) {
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

// OneKey describes one key directly after the command name. For flags, see KeySpec.
func OneKey(flags string) []KeySpec { return keyAt(1, flags) }

func keyAt(index int, flags string) []KeySpec {
	return []KeySpec{{Flags: flags, Index: index, Step: 1}}
}

// keysEvery describes keys from the first argument to the last, with distance step.
func keysEvery(step int, flags string) []KeySpec {
	return []KeySpec{{Flags: flags, Index: 1, Last: -1, Step: step}}
}
