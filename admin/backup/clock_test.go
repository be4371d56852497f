package backup

import (
	"testing"

	"redoubt/fsm"
	"redoubt/raft"
)

const (
	hourMs = 3_600_000
	yearMs = 365 * 24 * hourMs
)

// A time gives the same entry wherever the files end, although the clock was wrong for a moment.
func TestRestoreAroundAWrongClock(t *testing.T) {
	for seed := range uint64(60) {
		c, place := newCluster(seed), &memory{files: map[string][]byte{}}
		run, want := newRun(c, place), map[int64]uint64{}
		for i := range int64(12) {
			ms := 50*yearMs + i*10_000
			if i == 5 || i == 6 {
				ms += []int64{2 * hourMs, yearMs, -yearMs}[seed%3]
			} else if i < 11 && i != 4 {
				want[ms+1] = c.newest() + 1
			}
			entry := fsm.AppendEntry(nil, nil)
			fsm.Stamp(entry, ms, 1)
			c.append(raft.EntryCommand, entry)
			if i == 0 || i == 11 || c.rng.IntN(3) == 0 {
				run.StateEvery = 30e9
				backUp(t, run)
			}
		}
		b := reopened(t, place)
		if _, err := b.Verify(t.Context()); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		for ms, index := range want {
			r, err := b.At(t.Context(), Until{Ms: ms})
			if err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
			if r.Now().Index != index {
				t.Fatalf("seed %d: %s gives %v, want index %d", seed, FormatTime(ms), r.Now(), index)
			}
		}
	}
}

func TestRetentionWithWrongClocks(t *testing.T) {
	const year = yearMs / hourMs
	for _, tt := range []struct {
		name   string
		states []int64 // in hours; 10 are kept
		now    int64
		first  int
	}{
		{"right clocks", []int64{0, 5, 10, 16}, 16, 1},
		{"the cluster is ahead", []int64{0, 5, 10, 30}, 16, 1},
		{"the machine is ahead", []int64{0, 5, 10, 16}, year, 1},
		{"both are ahead", []int64{0, 5, 16, year}, year, 1},
		{"the cluster was behind", []int64{0, 10, -5, 16}, 16, 0},
		{"the cluster was ahead long ago", []int64{0, year, 2, 20, 31}, 31, 3},
	} {
		c := &Catalogue{}
		for i, hours := range tt.states {
			c.States = append(c.States, State{Point: Point{uint64(i + 1), 50*yearMs + hours*hourMs}})
		}
		if got := c.oldestNeeded(10*hourMs, 50*yearMs+tt.now*hourMs); got != tt.first {
			t.Errorf("%s: %d states are removed, want %d", tt.name, got, tt.first)
		}
	}
}
