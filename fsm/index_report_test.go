package fsm

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
)

func applyLines(t *testing.T, s *Store, lines ...string) {
	t.Helper()
	for _, line := range lines {
		batch := []Command{commandIn(0, strings.Fields(line)...)}
		if reply := s.ApplyBatch(s.Index()+1, entryOf(1000, 1, batch...), batch, nil).Replies; reply[0] == '-' {
			t.Fatalf("%s: %s", line, reply)
		}
	}
}

// An index of any size keeps its head in memory.
func TestStatsOfIndexesReadNothingCold(t *testing.T) {
	warm, cold := newest(Config{}), newest(withColdValues(Config{}))
	for _, s := range []*Store{warm, cold} {
		applyLines(t, s, "FT.CREATE empty PREFIX 1 x SCHEMA n NUMERIC", "FT.CREATE numbers SCHEMA n NUMERIC", "HSET k n one")
	}
	for documents := 1; documents <= 200; documents++ {
		for _, s := range []*Store{warm, cold} {
			applyLines(t, s, fmt.Sprint("HSET k", documents, " n ", documents))
		}
		if documents%2 == 0 {
			cold = restored(t, cold)
		}
		for cold.Spill() {
		}
		hash, waits, got := cold.Hash(), cold.space.Waits(), cold.Stats().Indexes
		if !slices.Equal(got, warm.Stats().Indexes) || cold.space.Waits() != waits || cold.Hash() != hash {
			t.Fatalf("after %d waits for the disk: %+v, want %+v", cold.space.Waits()-waits, got, warm.Stats().Indexes)
		}
		if x := got[1]; x.Documents != documents || x.Failures != 1 || x.PinnedBytes == 0 || x.RowBytes == 0 {
			t.Fatalf("with %d documents: %+v", documents, x)
		}
	}
}

func TestStatsShowABackfill(t *testing.T) {
	s := newest(Config{})
	for i := range 5000 {
		applyLines(t, s, fmt.Sprint("HSET k", i, " n 1"))
	}
	applyLines(t, s, "FT.CREATE numbers SCHEMA n NUMERIC")
	x := s.Stats().Indexes[0]
	if seen := 1 - x.ShareLeft; x.Backfills != 1 || seen == 0 || math.Abs(5000*seen-float64(x.Documents)) > 100 {
		t.Errorf("the numbers are %+v", x)
	}
}

func TestStatsNameOnlySomeIndexes(t *testing.T) {
	s := newest(Config{})
	applyLines(t, s, "HSET k n 1", "FT.CREATE "+strings.Repeat("a", maxIndexNameBytes+1)+" SCHEMA n NUMERIC")
	for i := range maxNamedIndexes + 2 {
		applyLines(t, s, fmt.Sprint("FT.CREATE i", i, " SCHEMA n NUMERIC"))
	}
	all := s.Stats().Indexes
	if last := all[len(all)-1]; len(all) != maxNamedIndexes+1 || last.Name != "" || last.Indexes != 3 || last.Documents != 3 {
		t.Errorf("the last of %d is %+v", len(all), last)
	}
}
