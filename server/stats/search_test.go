package stats

import (
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
)

func TestEachIndexHasItsOwnLabel(t *testing.T) {
	reg := prometheus.NewPedanticRegistry()
	Register(reg, full)
	const name = "redoubt_index_backfill_progress_ratio"
	want := "# HELP " + name + " The share of the existing keys that an index has seen; 1 if no backfill runs.\n" +
		"# TYPE " + name + " gauge\n" +
		name + `{index="\\\\xff"} 1` + "\n" +
		name + `{index="\\xff"} 0.75` + "\n"
	if err := testutil.GatherAndCompare(reg, strings.NewReader(want), name); err != nil {
		t.Error(err)
	}
}

func TestInfoHasTheTotalsOfIndexes(t *testing.T) {
	f, _ := full()
	want := strings.ReplaceAll(`# Search
search_number_of_indexes:2
search_total_indexing:1
search_total_num_docs_in_indexes:30
search_unindexed_docs:1
search_errors_indexing_failures:3
search_used_memory_indexes:700
search_used_memory_indexes_human:700B
search_used_memory_pinned:300
search_used_memory_pinned_human:300B
`, "\n", "\r\n")
	if got := string(f.Info([][]byte{[]byte("search")}, false)); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}
