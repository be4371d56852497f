package search

import (
	"slices"

	"redoubt/fsm/command"
)

const (
	since = "8.0.0"

	readFlags  = command.FlagReadonly
	writeFlags = command.FlagWrite | command.FlagDenyOOM

	// The categories are those of Redis 8, which gives most commands on indexes none but @search. It leaves FT._DROPIFX
	// out of @dangerous, although that deletes the same documents.
	dropCategories = command.CategoryWrite | command.CategorySlow | command.CategoryDangerous
)

// Commands returns the rows of the commands.
func Commands() []Command {
	all := slices.Concat(
		definitionCommands(),
		synonymCommands(),
		explainCommands(),
		idempotentCommands(),
		queryCommands(),
		documentCommands(),
		settingCommands(),
		spellingCommands(),
	)
	for i := range all {
		all[i].Since = since
	}
	return all
}

const (
	fieldSyntax = "identifier [AS attribute] <TEXT [NOSTEM] [WEIGHT weight:double] | " +
		"TAG [SEPARATOR separator] [CASESENSITIVE] | NUMERIC | GEO | GEOSHAPE [FLAT | SPHERICAL] | " +
		"VECTOR <FLAT | HNSW> six TYPE element-type DIM dimensions:integer DISTANCE_METRIC metric> " +
		"[INDEXMISSING] [SORTABLE [UNF]] [NOINDEX]"
	createSyntax = "index [ON <HASH | JSON>] [PREFIX one prefix] [FILTER expression] [LANGUAGE language] " +
		"[SCORE_FIELD score-field] [STOPWORDS one word] [SKIPINITIALSCAN] SCHEMA <" + fieldSyntax + "> ..."
	alterSyntax = "index [SKIPINITIALSCAN] SCHEMA ADD <" + fieldSyntax + "> ..."

	ofBackfill = "O(1). The existing keys are indexed in the background"
	ofCatalog  = "O(N), N being the number of indexes"
	ofDeletion = "O(N), N being the number of documents"
	ofDrop     = "O(1); with DD " + ofDeletion
	ofAlias    = "O(A), A being the number of aliases of the index"
)

func definitionCommands() []Command {
	return []Command{
		{Run: create, Spec: command.Spec{
			Name: "ft.create", Arity: -5, Class: command.Write, Flags: writeFlags,
			Complexity: ofBackfill, Syntax: createSyntax, Summary: "Creates an index on hashes or JSON documents.",
			Differences: "A search is complete or refused while the existing keys are indexed. An HNSW field has " +
				"partitions in place of a graph. TEMPORARY, PHONETIC and SVS-VAMANA are refused.",
		}},
		{Run: alter, Spec: command.Spec{
			Name: "ft.alter", Arity: -6, Class: command.Write, Flags: writeFlags,
			Complexity: ofBackfill, Syntax: alterSyntax, Summary: "Adds fields to an index.",
		}},
		{Run: dropIndex, Spec: command.Spec{
			Name: "ft.dropindex", Arity: -2, Class: command.Write, Flags: command.FlagWrite, Frees: command.AtOnce,
			Categories: dropCategories,
			Complexity: ofDrop, Syntax: "index [DD]",
			Summary: "Removes an index, and with DD its documents.",
		}},
		{Run: drop, Spec: command.Spec{
			Name: "ft.drop", Arity: -2, Class: command.Write, Flags: command.FlagWrite, Frees: command.AtOnce,
			Categories: dropCategories,
			Complexity: ofDeletion, Syntax: "index [KEEPDOCS]",
			Summary: "Removes an index and its documents.", DeprecatedSince: since, ReplacedBy: "FT.DROPINDEX",
		}},
		{Run: aliasAdd, Spec: command.Spec{
			Name: "ft.aliasadd", Arity: 3, Class: command.Write, Flags: writeFlags,
			Complexity: ofAlias, Syntax: "alias index", Summary: "Gives an index another name.",
		}},
		{Run: aliasUpdate, Spec: command.Spec{
			Name: "ft.aliasupdate", Arity: 3, Class: command.Write, Flags: writeFlags,
			Complexity: ofAlias, Syntax: "alias index", Summary: "Gives an index an alias that another one may have.",
		}},
		{Run: aliasDelete, Spec: command.Spec{
			Name: "ft.aliasdel", Arity: 2, Class: command.Write, Flags: command.FlagWrite, Frees: command.AtOnce,
			Complexity: ofAlias, Syntax: "alias", Summary: "Removes an alias.",
		}},
		{Run: list, Spec: command.Spec{
			Name: "ft._list", Arity: 1, Class: command.Read, Flags: readFlags,
			Categories: command.CategoryAdmin | command.CategorySlow,
			Complexity: ofCatalog, Summary: "Lists the indexes whose documents the user may read.",
		}},
		{Run: info, Spec: command.Spec{
			Name: "ft.info", Arity: 2, Class: command.Read, Flags: readFlags,
			Complexity: "O(F), F being the number of fields", Syntax: "index",
			Summary: "Describes an index.",
			Differences: "Numbers about time, uses, offsets, overheads, the garbage collector, cursors and dialects " +
				"are 0 or nan.",
		}},
	}
}

// idempotentCommands are those that Redis sends to its replicas and writes to its append-only file.
func idempotentCommands() []Command {
	return []Command{
		{Run: createIfMissing, Spec: command.Spec{
			Name: "ft._createifnx", Arity: -5, Class: command.Write, Flags: writeFlags,
			Complexity: ofBackfill, Syntax: createSyntax, Summary: "FT.CREATE, unless the index exists.",
		}},
		{Run: alterIfMissing, Spec: command.Spec{
			Name: "ft._alterifnx", Arity: -6, Class: command.Write, Flags: writeFlags,
			Complexity: ofBackfill, Syntax: alterSyntax, Summary: "FT.ALTER, unless the first field exists.",
		}},
		{Run: ifExists(dropIndex), Spec: command.Spec{
			Name: "ft._dropindexifx", Arity: -2, Class: command.Write, Flags: command.FlagWrite, Frees: command.AtOnce,
			Categories: dropCategories,
			Complexity: ofDrop, Syntax: "index [DD]", Summary: "FT.DROPINDEX, if the index exists.",
		}},
		{Run: ifExists(drop), Spec: command.Spec{
			Name: "ft._dropifx", Arity: -2, Class: command.Write, Flags: command.FlagWrite, Frees: command.AtOnce,
			Categories: dropCategories,
			Complexity: ofDeletion, Syntax: "index [KEEPDOCS]", Summary: "FT.DROP, if the index exists.",
		}},
		{Run: aliasAddIfMissing, Spec: command.Spec{
			Name: "ft._aliasaddifnx", Arity: 3, Class: command.Write, Flags: writeFlags,
			Complexity: ofAlias, Syntax: "alias index", Summary: "FT.ALIASADD, unless the alias exists.",
		}},
		{Run: ifExists(aliasDelete), Spec: command.Spec{
			Name: "ft._aliasdelifx", Arity: 2, Class: command.Write, Flags: command.FlagWrite, Frees: command.AtOnce,
			Complexity: ofAlias, Syntax: "alias", Summary: "FT.ALIASDEL, if the alias exists.",
		}},
	}
}

func queryCommands() []Command {
	const (
		ofQuery = "O(N), N being the number of postings of the terms, or of vectors"
		options = "[TIMEOUT timeout-ms:integer] [PARAMS two name param-value] [DIALECT dialect:integer]"
	)
	return []Command{
		{Run: search, Spec: command.Spec{
			Name: "ft.search", Arity: -3, Class: command.Read, Flags: readFlags, Complexity: ofQuery,
			Categories: command.CategoryRead,
			Syntax: "index query [NOCONTENT] [VERBATIM] [NOSTOPWORDS] [WITHSCORES [EXPLAINSCORE]] " +
				"[WITHPAYLOADS] [WITHSORTKEYS] " +
				"[INKEYS one document] [INFIELDS one attribute] [RETURN one attribute] [SLOP slop:integer] [INORDER] " +
				"[LANGUAGE language] [SCORER scorer] [SORTBY attribute [ASC | DESC]] " +
				"[SUMMARIZE [FIELDS one attribute] [FRAGS count:integer] [LEN count:integer] [SEPARATOR separator]] " +
				"[HIGHLIGHT [FIELDS one attribute] [TAGS word word]] [LIMIT first:integer count:integer] " + options,
			Summary: "Finds documents.",
			Differences: "The result is never stale and never a part of the whole. TIMEOUT counts work, and gives an " +
				"error. The hits of KNN are sorted by distance. EXPLAINSCORE has other texts.",
		}},
		{Run: aggregate, Spec: command.Spec{
			Name: "ft.aggregate", Arity: -3, Class: command.Read, Flags: readFlags, Complexity: ofQuery,
			Categories: command.CategoryRead,
			Syntax: "index query [VERBATIM] [ADDSCORES] [LOAD <* | one property>] " +
				"[GROUPBY one property [REDUCE reducer one property [AS name]]] [APPLY expression AS name] " +
				"[FILTER expression] [SORTBY one property [MAX count:integer]] [LIMIT first:integer count:integer] " +
				"[WITHCURSOR [COUNT count:integer] [MAXIDLE idle-ms:integer]] " + options,
			Summary: "Finds documents, and groups, computes and sorts their values.",
			Differences: "A cursor lives on the node that has made it. In a transaction or a script, the first reply " +
				"has all rows. The reducers HLL, HLL_SUM and COLLECT and the function matched_terms are refused.",
		}},
		{Run: hybrid, Spec: command.Spec{
			Name: "ft.hybrid", Arity: -7, Level: 7, Class: command.Read, Flags: readFlags, Complexity: ofQuery,
			Categories: command.CategoryRead,
			Syntax: "index SEARCH query [SCORER scorer] [YIELD_SCORE_AS name] VSIM property vector-param " +
				"[KNN two K count:integer | RANGE two RADIUS radius:double] [FILTER query] [YIELD_SCORE_AS name] " +
				"[COMBINE <RRF | LINEAR> two WINDOW count:integer] [LOAD <* | one property>] " +
				"[GROUPBY one property [REDUCE reducer one property [AS name]]] [APPLY expression AS name] " +
				"[SORTBY one property | NOSORT] [FILTER expression] [LIMIT first:integer count:integer] " +
				"[TIMEOUT timeout-ms:integer] [PARAMS two name param-value]",
			Summary: "Joins the best hits of a query with the nearest vectors.",
			Differences: "The result is always whole: TIMEOUT only adds a warning. The time is computed from steps. " +
				"WITHCURSOR is refused.",
		}},
		{Run: runProfile, Spec: command.Spec{
			Name: "ft.profile", Arity: -5, Level: 7, Class: command.Read, Flags: readFlags,
			Complexity: "That of the query, and of each of its parts alone", Categories: command.CategoryRead,
			Syntax:  "index <SEARCH | AGGREGATE | HYBRID> [LIMITED] QUERY query",
			Summary: "Runs a query, and says where its work went.",
			Differences: "Times are computed from steps, as for TIMEOUT. An iterator shows what its part of " +
				"the query finds and costs alone.",
		}},
		{Run: tagValues, Spec: command.Spec{
			Name: "ft.tagvals", Arity: 3, Class: command.Read, Flags: readFlags,
			Categories: command.CategoryRead | command.CategorySlow | command.CategoryDangerous,
			Complexity: "O(N), N being the number of postings of the field", Syntax: "index attribute",
			Summary: "Returns the different tags of a field.",
		}},
		{Spec: command.Spec{
			Name: "ft.cursor", Arity: -4, Flags: command.FlagNoScript, Categories: command.CategoryRead,
			Complexity: "O(N), N being the number of rows returned",
			Syntax:     "<READ | DEL> index cursor:integer [COUNT count:integer]",
			Summary:    "Returns more rows of FT.AGGREGATE, or drops the rest.",
			Differences: "Only the user who has made a cursor can use it, with the same node, name of the index and " +
				"protocol. Cursors count for maxmemory-clients. Each page with rows repeats the total.",
		}},
	}
}

func documentCommands() []Command {
	const ofDocuments = "O(N), N being the size of the documents"
	return []Command{
		{Run: getDocuments, Spec: command.Spec{
			Name: "ft.mget", Arity: -3, Class: command.Read, Flags: readFlags,
			Categories: command.CategoryRead,
			Complexity: ofDocuments, Syntax: "index document ...", Summary: "Returns hashes of an index.",
			DeprecatedSince: since, ReplacedBy: "HGETALL",
		}},
		{Run: deleteDocument, Spec: command.Spec{
			Name: "ft.del", Arity: -3, Class: command.Write, Flags: command.FlagWrite, Frees: command.AtOnce,
			Categories: command.CategoryWrite,
			Complexity: ofDocuments, Syntax: "index document [DD]", Summary: "Deletes a document of an index.",
			DeprecatedSince: since, ReplacedBy: "DEL", Differences: "It deletes no key that is not in the index.",
		}},
	}
}

// Samples has usual values for random tests, by the name of an argument in a syntax.
func Samples() map[string][]string {
	return map[string][]string{
		"index": {"i1", "i1", "i2", "other"}, "alias": {"other", "i2"}, "prefix": {"", "k", "h"},
		"one": {"1"}, "two": {"2"}, "six": {"6"},
		"identifier": {"a", "b", "c", "1"}, "attribute": {"a", "b", "c", "1"}, "score-field": {"2"},
		"synonym-group": {"g", "h"},
		"separator":     {",", "1"}, "weight": {"1", "2.5"}, "word": {"a", "b"}, "language": {"english", "german"},
		"element-type": {"INT8", "FLOAT16"}, "dimensions": {"1", "2"}, "metric": {"L2", "IP", "COSINE"},
		"option": {"*", "TIMEOUT"}, "setting": {"0"},
		"query": {
			"*", "*", "b", "c*", "-d", "@a:{b|c}", "@b:[-5 5]", "@c:(%b% | \"c d\")", "*=>[KNN 2 @c $p]",
			"ismissing(@a)",
		},
		"document": {"k1", "k2"}, "slop": {"0", "1"}, "scorer": {"BM25STD", "TFIDF"}, "first": {"0", "0", "1"},
		"timeout-ms": {"0", "1000"}, "name": {"p", "q"}, "param-value": {"b", "12"}, "dialect": {"1", "2", "2", "3"},
		"property": {"@a", "@b", "@__key"}, "reducer": {"SUM", "TOLIST", "MAX", "COUNT_DISTINCT"},
		"expression": {"1", "exists(@a)", "@b > 0", "upper(@__key)"}, "idle-ms": {"1000"},
		"vector-param": {"$p", "$q"}, "radius": {"0.5", "100"},
	}
}
