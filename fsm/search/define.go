package search

import (
	"slices"

	"redoubt/fsm/search/index"
	"redoubt/fsm/search/schema"
	"redoubt/fsm/search/text"
	"redoubt/resp"
)

// The commands that change definitions.

func create(c Call) {
	c.RefuseIf(c.DB() != index.DocumentsDB, "Cannot create index on db != 0")
	c.RefuseIf(isTaken(c, c.Args()[1]), "Index already exists")
	d := schema.Parse(c, c.Args()[1:])
	if d.Filter != nil && d.Filter.Ambiguity() != nil {
		c.Refuse(d.Filter.Ambiguity().Error())
	}
	checkRights(c, d)
	if c.Indexes().Level >= schema.ExtendedLevel {
		d.WordRule = text.UnicodeRule
	}
	redefine(c, d, 0)
}

// redefine stores a definition with new fields.
func redefine(c Call, d *schema.Definition, firstNewField int) {
	c.RefuseIf(d.HasExtendedArgs() && c.Indexes().Level < schema.ExtendedLevel, resp.ErrLevel)
	d.CheckArgs(c)
	checkLevelOfPaths(c, d)
	c.Indexes().Define(d)
	if !d.SkipsScan {
		c.Indexes().BeginBackfill(d, firstNewField)
	}
	done(c)
}

// done ends a command that has the same effect on another server.
func done(c Call) {
	c.Changed(c.Args())
	c.OK()
}

func isTaken(c Call, name []byte) bool {
	c.Count(len(name) / 64)
	return c.Indexes().Catalog.Find(name) != nil
}

func createIfMissing(c Call) {
	if isTaken(c, c.Args()[1]) {
		c.OK()
	} else {
		create(c)
	}
}

// ifExists makes a command succeed if its first argument names no index.
func ifExists(run func(Call)) func(Call) {
	return func(c Call) {
		if isTaken(c, c.Args()[1]) {
			run(c)
		} else {
			c.OK()
		}
	}
}

// addedFields returns the arguments of FT.ALTER from the first field on.
func addedFields(c Call) (a *schema.Args, skipsScan bool) {
	a = argsFrom(c, 2)
	skipsScan = a.Option("SKIPINITIALSCAN")
	c.RefuseIf(!a.Option("SCHEMA"), "ALTER must be followed by SCHEMA")
	c.RefuseIf(!a.Option("ADD"), "Unknown action passed to ALTER SCHEMA")
	return a, skipsScan
}

func alter(c Call) {
	d := existing(c, errUnknownIndex)
	a, skipsScan := addedFields(c)
	altered := d.WithFields(a)
	altered.SkipsScan = skipsScan
	redefine(c, altered, len(d.Fields))
}

func alterIfMissing(c Call) {
	d := existing(c, errUnknownIndex)
	a, _ := addedFields(c)
	name := a.String("SCHEMA")
	if a.Option("AS") {
		name = a.String("AS")
	}
	if d.FieldNamed(name) != nil {
		c.OK()
	} else {
		alter(c)
	}
}

func dropIndex(c Call) {
	a := argsFrom(c, 2)
	deletes := a.Option("DD")
	a.Option("_FORCEKEEPDOCS") // Redis sends it to its replicas
	dropWith(c, a, deletes)
}

func drop(c Call) {
	a := argsFrom(c, 2)
	keeps := a.OneOf("KEEPDOCS", "_FORCEKEEPDOCS") != ""
	a.Option("") // some clients send it in place of KEEPDOCS
	dropWith(c, a, !keeps)
}

// dropWith gives the feed a DEL for each document. Another server may not have indexed all of them yet.
func dropWith(c Call, rest *schema.Args, deletes bool) {
	d := existing(c, "Unknown Index name")
	c.RefuseIf(rest.HasMore(), "Unknown argument")
	c.RefuseIf(deletes && !c.MayDelete(d.Prefixes), resp.ErrNoPermKey)
	var keys [][]byte
	if deletes {
		keys = c.Indexes().Open(d).Keys()
	}
	c.Indexes().Drop(d)
	c.Changed([][]byte{[]byte("FT.DROPINDEX"), []byte(d.Name)})
	for _, key := range keys {
		c.Delete(key)
	}
	c.OK()
}

// aliased returns the index that has an alias, or nil.
func aliased(c Call, alias []byte) *schema.Definition {
	d := lookup(c, alias)
	if d == nil || d.Name == string(alias) {
		return nil
	}
	return d
}

// aliasTarget returns the index that FT.ALIASADD or FT.ALIASUPDATE names.
func aliasTarget(c Call) *schema.Definition {
	name := c.Args()[2]
	d := lookup(c, name)
	c.RefuseIf(d == nil || d.Name != string(name), "Unknown index name (or name is an alias itself)")
	return d
}

func addAlias(c Call, d *schema.Definition) {
	changed := *d
	changed.Aliases = append(slices.Clone(d.Aliases), string(c.Args()[1]))
	c.Indexes().Define(&changed)
}

func removeAlias(c Call, d *schema.Definition) {
	changed := *d
	isRemoved := func(alias string) bool { return alias == string(c.Args()[1]) }
	changed.Aliases = slices.DeleteFunc(slices.Clone(d.Aliases), isRemoved)
	c.Indexes().Define(&changed)
}

const errAliasExists = "Alias already exists"

func aliasAdd(c Call) {
	d := aliasTarget(c)
	c.RefuseIf(isTaken(c, c.Args()[1]), errAliasExists)
	addAlias(c, d)
	done(c)
}

func aliasAddIfMissing(c Call) {
	if isTaken(c, c.Args()[1]) {
		c.OK()
	} else {
		aliasAdd(c)
	}
}

func aliasUpdate(c Call) {
	name, old := aliasTarget(c).Name, aliased(c, c.Args()[1])
	c.RefuseIf(old == nil && isTaken(c, c.Args()[1]), errAliasExists)
	if old != nil {
		removeAlias(c, old)
	}
	addAlias(c, c.Indexes().Catalog.Named(name))
	done(c)
}

func aliasDelete(c Call) {
	d := aliased(c, c.Args()[1])
	c.RefuseIf(d == nil, "Alias does not exist")
	removeAlias(c, d)
	done(c)
}
