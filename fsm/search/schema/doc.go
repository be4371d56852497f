// Package schema has the definition of an index: which keys it covers, and which of their fields.
//
// A definition is stored as the arguments of the FT.CREATE that makes it. So there is one parser for clients, snapshots
// and imports, and it belongs to the command level. The aliases, the rule of words and the synonyms are stored beside
// the arguments.
//
//	definition.go  the types, and the arguments of a definition
//	parse.go       FT.CREATE and FT.ALTER
//	synonyms.go    the groups of FT.SYNUPDATE
//	args.go        reads the arguments of any FT command
//	rdb.go         reads the form that Redis has in RDB files
//	rdb_write.go   writes it
package schema
