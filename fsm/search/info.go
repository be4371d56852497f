package search

import (
	"math"
	"slices"

	"redoubt/fsm/search/index"
	"redoubt/fsm/search/schema"
	"redoubt/fsm/search/text"
)

// The commands that describe indexes.

func list(c Call) {
	var names []any
	for _, d := range c.Indexes().Catalog.Definitions() {
		c.Count(1)
		if c.MayRead(d.Prefixes) {
			names = append(names, d.Name)
		}
	}
	replyTree(c, names)
}

// pairs are the names and values of a map.
type pairs []any

// replyTree replies texts, numbers and nil, and lists and pairs of these.
func replyTree(c Call, tree any) {
	switch v := tree.(type) {
	case nil:
		c.Null()
	case string:
		c.Bulk([]byte(v))
	case int:
		c.Int(int64(v))
	case float64:
		c.Double(v)
	case []string:
		c.Array(len(v))
		for _, s := range v {
			c.Bulk([]byte(s))
		}
	case []any:
		c.Array(len(v))
		replyEach(c, v)
	case pairs:
		c.Map(len(v) / 2)
		replyEach(c, v)
	default:
		panic("search: a reply of an unknown type")
	}
}

func replyEach(c Call, trees []any) {
	for _, tree := range trees {
		replyTree(c, tree)
	}
}

// info keeps the order of Redis, because some clients read the reply by position.
func info(c Call) {
	d := existing(c, errUnknownIndex)
	x := c.Indexes().Open(d)
	c.Allocate(2 * d.MemoryBytes())
	var attributes, statistics []any
	for _, f := range d.Fields {
		attributes = append(attributes, attributeInfo(f, c.IsRESP3()))
		statistics = append(statistics, pairs{
			"identifier", f.Identifier, "attribute", f.Name, "Index Errors", errorInfo(x.FieldStats(f)),
		})
	}
	reply := pairs{
		"index_name", d.Name, "index_options", d.Options, "index_definition", definitionInfo(d),
		"attributes", attributes,
	}
	reply = slices.Concat(reply, sizeInfo(x), progressInfo(x), unusedInfo())
	if d.HasOwnStopWords {
		reply = append(reply, "stopwords_list", d.StopWords)
	}
	replyTree(c, append(reply, "Index Errors", errorInfo(x.Stats), "field statistics", statistics, "aliases", d.Aliases))
}

func definitionInfo(d *schema.Definition) pairs {
	p := pairs{"key_type", d.KeyType(), "prefixes", d.Prefixes}
	optional := func(name, value string) {
		if value != "" {
			p = append(p, name, value)
		}
	}
	optional("filter", d.FilterText)
	if d.Language != text.English {
		p = append(p, "default_language", d.Language.String())
	}
	optional("language_field", d.LanguageField.Identifier)
	p = append(p, "default_score", d.Score)
	optional("score_field", d.ScoreField.Identifier)
	optional("payload_field", d.PayloadField.Identifier)
	return p
}

func attributeInfo(f *schema.Field, isRESP3 bool) any {
	p := pairs{"identifier", f.Identifier, "attribute", f.Name, "type", string(f.Type)}
	switch v := &f.Vector; f.Type {
	case schema.Text:
		p = append(p, "WEIGHT", f.Weight)
	case schema.Tag:
		p = append(p, "SEPARATOR", f.Separator)
	case schema.Embedding:
		p = append(p, "algorithm", v.Algorithm(), "data_type", v.Type.String(), "dim", v.Dimensions)
		p = append(p, "distance_metric", v.Metric.String())
		if v.IsHNSW {
			p = append(p, "M", v.M, "ef_construction", v.EFConstruction)
		}
	case schema.Shape:
		p = append(p, "coord_system", f.Coordinates())
	case schema.Numeric, schema.Geo:
	}
	if isRESP3 {
		return append(p, "flags", f.Flags.Names())
	}
	for _, flag := range f.Flags.Names() {
		p = append(p, flag)
	}
	return []any(p)
}

func sizeInfo(x *index.Index) pairs {
	const megabyte = 1 << 20
	size := index.SizeOf(x.Space, x.DB, x.Definition)
	pinned, rows := float64(size.PinnedBytes), float64(size.RowBytes)
	return pairs{
		"num_docs", x.Documents, "max_doc_id", int(x.LastID), "num_terms", x.Terms, "num_records", x.Postings,
		"inverted_sz_mb", pinned / megabyte, "vector_index_sz_mb", float64(x.CodeBytes()) / megabyte,
		"total_inverted_index_blocks", x.Blocks(), "offset_vectors_sz_mb", 0.0,
		"doc_table_size_mb", rows / megabyte, "sortable_values_size_mb", 0.0, "key_table_size_mb", 0.0,
		"tag_overhead_sz_mb", 0.0, "text_overhead_sz_mb", 0.0,
		"total_index_memory_sz_mb", (pinned + rows) / megabyte, "geoshapes_sz_mb", 0.0,
		"records_per_doc_avg", average(float64(x.Postings), x.Documents),
		"bytes_per_record_avg", average(pinned, x.Postings),
		"offsets_per_term_avg", average(0, x.Postings), "offset_bits_per_record_avg", average(0, x.Postings),
	}
}

// average is NaN for nothing, as in Redis.
func average(sum float64, count int) float64 {
	if count == 0 {
		return math.NaN()
	}
	return sum / float64(count)
}

func progressInfo(x *index.Index) pairs {
	indexing, share := 0, 1.0
	if cursor, isRunning := x.Catalog.Cursor(x.Name); isRunning {
		indexing, share = 1, float64(cursor)/(math.MaxUint32+1)
	}
	return pairs{
		"hash_indexing_failures", x.Failures, "total_indexing_time", 0.0,
		"indexing", indexing, "percent_indexed", share, "number_of_uses", 0, "cleaning", 0,
		"unindexed_docs", x.Unindexed(),
	}
}

// unusedInfo has what describes only Redis. Some clients fail without it.
func unusedInfo() pairs {
	return pairs{
		"gc_stats", pairs{
			"bytes_collected", 0.0, "total_ms_run", 0.0, "total_cycles", 0.0, "average_cycle_time_ms", math.NaN(),
			"last_run_time_ms", 0.0, "gc_numeric_trees_missed", 0.0, "gc_blocks_denied", 0.0,
		},
		"cursor_stats", pairs{"global_idle", 0, "global_total", 0, "index_capacity", 0, "index_total", 0},
		"dialect_stats", pairs{"dialect_1", 0, "dialect_2", 0, "dialect_3", 0, "dialect_4", 0},
	}
}

func errorInfo(x index.Stats) pairs {
	lastError, lastKey := "N/A", "N/A"
	if x.Failures > 0 {
		lastError, lastKey = x.LastError, x.LastErrorKey
	}
	return pairs{"indexing failures", x.Failures, "last indexing error", lastError, "last indexing error key", lastKey}
}

func tagValues(c Call) {
	d := existing(c, errUnknownIndex)
	f := d.FieldNamed(string(c.Args()[2]))
	c.RefuseIf(f == nil, "No such field")
	c.RefuseIf(f.Type != schema.Tag, "Not a tag field")
	tags := c.Indexes().Open(d).TagValues(f)
	c.Array(len(tags))
	for _, tag := range tags {
		c.Bulk(tag)
	}
}
