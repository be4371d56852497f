// Package index keeps the indexes of FT.CREATE, and finds documents with them. A document is a hash or a JSON value in
// database 0.
//
// Invariant: an index is replicated state. It lies in a hidden database of the keyspace, and changes in the same
// command as its documents. So undo, views, the state hash and snapshots cover it, and no start builds it again.
//
// Invariant: a search is never stale. It takes the documents that the index does not have yet from their keys, or
// refuses if these are very many (stale.go).
//
// # Rows and postings
//
// The row of a document is a copy of its indexed values. An update compares the new row with the old one, and changes
// the postings of the terms that differ. Only the row knows what to remove, because a hash changes in place and a
// document may be on the disk. Rows also serve phrases and SORTBY. They may be cold.
//
// A posting says that a document has a term in a field. A term is a word, a tag, or a number or place in a form that
// sorts as bytes. So one kind of list serves all these types. Postings are pinned: one write changes many of them at
// random places, and each would write a page to the disk again.
//
// # Keys of the hidden database
//
//	d + name           the definition: the rule of words, the aliases, then the arguments of FT.CREATE
//	r + name           the rows, by the ID of the document
//	p + name           the items below
//	x + field + name   the partitions of an HNSW field, see package partition
//	w + name           a dictionary
//	y + name           the synonyms
//	b                  the cursors of the backfills
//	v                  the names of the indexes whose vectors have to move
//
// An ID has 6 bytes, a field 2, both big endian. A term is escaped and ends with 0 and its language. A block of
// postings is named by the highest ID that it may have; the last one by 0xff.
//
//	0                      the head, see type Stats
//	0  field               the failures of a field, in the same form
//	1  hash of a key       the IDs of the keys with that hash
//	2  field term block    postings: the difference to the ID before, and a count
//	3  field stem term     nothing; the field has this form of the stem
//	4  field ID number     the code of a vector that is in no partition
//	5  block               postings of all documents; the count is their number of words
//	6  field block         postings of the documents that lack the field
//	7  place, hash of key  nothing; the document was too large for the limits, so each search reads it
//
// # Files
//
//	catalog.go   the definitions
//	backfill.go  their cursors
//	tree.go      the sorted map of the catalog
//	store.go     opens an index; its head and its IDs
//	document.go  reads the values of a document
//	row.go       rows and their terms
//	postings.go  lists of postings
//	synonyms.go  groups of words
//	update.go    follows the change of a key
//	vectors.go   the same for codes and partitions, and their work in the background
//	match.go     decides with a row alone; the reference for plan.go
//	plan.go      decides with postings
//	ids.go       sorts and finds IDs
//	stale.go     the documents that an index does not describe
//	search.go    joins these into a result
//	nearest.go   finds vectors
//	score.go     BM25 and the other scorers
//	rank.go      the scores of the hits, and the best ones
//	words.go     the words of the query in a hit, for highlights
//
// FT.SPELLCHECK uses vocabulary.go and dictionary.go, and FT.INFO failures.go.
package index
