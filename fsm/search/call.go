package search

import (
	"redoubt/fsm/command"
	"redoubt/fsm/datatype"
	"redoubt/fsm/document"
	"redoubt/fsm/search/index"
	"redoubt/fsm/search/schema"
	"redoubt/resp"
)

// Call is one execution of a command.
type Call interface {
	datatype.Context

	// Indexes returns the same Store for the whole command.
	Indexes() *index.Store
	Defaults() Defaults
	// Set is Array for a set of RESP3.
	Set(length int)
	// DB returns the database of the client.
	DB() int
	// MayRead and MayDelete report whether the user has that right to each key that begins with one of the prefixes.
	MayRead(prefixes []string) bool
	MayDelete(prefixes []string) bool
	// Delete removes a document.
	Delete(key []byte)
	// Changed gives the feed a command that has the same effect on the definitions or the dictionaries.
	Changed(args [][]byte)
	// Steps returns a number that grows with the steps of the command.
	Steps() int64
	// Random returns the same number on all nodes.
	Random() uint64
}

// Command is a row of the command table with its function. The engine has checked the arity, and the right to the
// command.
type Command struct {
	command.Spec
	Run func(Call)
}

// Group is that of the commands, their ACL category, and the name of the module of Redis that has them.
const Group = "search"

// argsFrom returns the arguments from a position on. The name of the command has position 0.
func argsFrom(c Call, position int) *schema.Args {
	return &schema.Args{Context: c, Rest: c.Args()[position:]}
}

// lookup returns the index with a name or an alias, or nil. It refuses a user who may not read its documents.
func lookup(c Call, name []byte) *schema.Definition {
	c.Count(1 + len(name)/64)
	d := c.Indexes().Catalog.Find(name)
	if d != nil {
		checkRights(c, d)
	}
	return d
}

func checkRights(c Call, d *schema.Definition) { c.RefuseIf(!c.MayRead(d.Prefixes), resp.ErrNoPermKey) }

const errUnknownIndex = "Unknown index name"

// existing is lookup for the first argument. It refuses an unknown name.
func existing(c Call, errText string) *schema.Definition {
	d := lookup(c, c.Args()[1])
	c.RefuseIf(d == nil, errText)
	return d
}

// queried is existing for a query.
func queried(c Call) *schema.Definition { return existing(c, NoSuchIndex(c.Args()[1])) }

// NoSuchIndex returns the error of a query for an unknown name.
func NoSuchIndex(name []byte) string { return schema.Quoted(name) + ": no such index" }

// checkLevelOfPaths refuses a definition that some member could not parse.
func checkLevelOfPaths(c Call, d *schema.Definition) {
	const extendedPathsLevel = 7
	paths := []*document.Path{d.LanguageField.Path, d.ScoreField.Path, d.PayloadField.Path}
	for _, f := range d.Fields {
		paths = append(paths, f.Path)
	}
	for _, p := range paths {
		c.RefuseIf(p != nil && p.IsExtended && c.Indexes().Level < extendedPathsLevel, resp.ErrLevel)
	}
}
