package stats

import (
	"strconv"

	"redoubt/fsm"
)

// infoSearch has only totals, because a user may run INFO without the right to any index.
func infoSearch(p *page) {
	var all fsm.IndexStats
	for _, x := range p.Node.Store.Indexes {
		all.Add(x)
	}
	p.field("search_number_of_indexes", all.Indexes)
	p.field("search_total_indexing", all.Backfills)
	p.field("search_total_num_docs_in_indexes", all.Documents)
	p.field("search_unindexed_docs", all.Unindexed)
	p.field("search_errors_indexing_failures", all.Failures)
	p.bytes("search_used_memory_indexes", uint64(all.PinnedBytes+all.RowBytes))
	p.bytes("search_used_memory_pinned", uint64(all.PinnedBytes))
}

func (t *table) indexes(all []fsm.IndexStats) {
	const label = "index"
	documents := t.series("redoubt_index_documents",
		"Documents in an index. Indexes beyond the first 100, or with very long names, share the empty label.", label)
	pinned := t.series("redoubt_index_pinned_bytes", "Postings and codes of vectors. They must stay in memory.", label)
	rows := t.series("redoubt_index_row_bytes", "Copies of the indexed values. They may be on the disk.", label)
	failures := t.series("redoubt_index_failures_total",
		"Writes that have left a document out of an index, because it had a wrong value.", label)
	unindexed := t.series("redoubt_index_unindexed_documents",
		"Documents that were too large for the limits. Each search reads them.", label)
	progress := t.series("redoubt_index_backfill_progress_ratio",
		"The share of the existing keys that an index has seen; 1 if no backfill runs.", label)
	for _, x := range all {
		name := labelOf(x.Name)
		documents.Add(float64(x.Documents), name)
		pinned.Add(float64(x.PinnedBytes), name)
		rows.Add(float64(x.RowBytes), name)
		failures.Add(float64(x.Failures), name)
		unindexed.Add(float64(x.Unindexed), name)
		progress.Add(1-x.ShareLeft, name)
	}
}

// labelOf escapes a name, because a label must be UTF-8. Different names get different labels.
func labelOf(name string) string {
	quoted := strconv.Quote(name)
	return quoted[1 : len(quoted)-1]
}
