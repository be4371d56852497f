// Package search has the commands FT.*: indexes on hashes and JSON documents. docs/SEARCH.md describes them for users.
//
//	FT.CREATE ──► schema.Definition ──► index.Store ◄── each change of a key (fsm/index.go)
//	                                         │
//	FT.SEARCH ──► query.Query ──────► index.Search ──► order, page, content     search.go
//	FT.AGGREGATE ─┤                          ├───────► stages, with package expr   aggregate.go, stage.go
//	FT.HYBRID ────┘                          └───────► two rankings, then stages   hybrid.go
//
// markup.go and summary.go have HIGHLIGHT and SUMMARIZE, cursor.go the pages of a cursor, and profile.go FT.PROFILE.
//
// FT.SPELLCHECK and its dictionaries are in spelling.go and dictionary.go. Suggestions are a data type, see
// fsm/types/suggest. FT.CONFIG is a command of package server.
//
// Package text finds words and stems, and package vector compares vectors.
//
// The rules of package datatype hold here too.
//
// No FT command names a key. So each one checks that its user may read all keys that the index can cover.
//
// The texts of errors are those of Redis Stack, because clients compare them.
package search
