package wal

import (
	"os"
	"reflect"
	"testing"

	"redoubt/raft"
)

func TestRuns(t *testing.T) {
	dir := newDir(t)
	l, _ := mustOpen(t, dir, small)
	defer mustClose(t, l)
	mustAppend(t, l, write(raft.HardState{Term: 2}, entries(1, 1, 2)...))
	// These names are the format.
	file, _ := Seal(map[string]any{
		"ClusterID": "a", "Current": uint64(2<<32 | 7), "Saves": 10, "Frames": 1, "Stale": "n2",
		"Ended": []any{map[string]uint64{"Run": 1 << 32, "Writes": 3}}, "Seen": map[string]any{"9": map[string]int{"Run": 4, "Writes": 5}},
	})
	if err := os.WriteFile(dir.path(runsName), file, filePerm); err != nil {
		t.Fatal(err)
	}
	begin := func(cluster string) Runs {
		r, err := l.BeginRun(cluster, 0, 8)
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
	r, want := begin("a"), Runs{
		ClusterID: "a", Current: 3<<32 | 8, Saves: 10, Ended: []Version{{1 << 32, 3}, {2<<32 | 7, 11}},
		Frames: 1, Seen: map[uint64]Version{9: {4, 5}}, Stale: "n2",
	}
	if !reflect.DeepEqual(r, want) {
		t.Errorf("got %+v, want %+v", r, want)
	}
	for range keptRuns {
		r = begin("a")
	}
	if _, ok := r.End(Version{2<<32 | 7, 12}); ok {
		t.Error("many restarts have cleared a stale directory")
	}
	r.Stale = ""
	if _, ok := r.End(want.Ended[1]); !ok || len(r.Ended) != keptRuns {
		t.Errorf("%d runs are kept; an older one counts as ended: %t", len(r.Ended), ok)
	}
	for _, at := range [][2]int64{{-5, 0}, {1000, 1000}, {1 << 40, maxRunSeconds}, {1 << 40, 0}} {
		seconds, want := at[0], uint64(at[1])
		next, err := l.BeginRun("a", seconds, 8)
		if err != nil || next.Current>>32 != max(want, r.Current>>32+1) {
			t.Errorf("at second %d, run %x follows %x: %v", seconds, next.Current, r.Current, err)
		}
		r = next
	}
	if _, ok := (&Runs{Ended: []Version{{9 << 32, 1}}}).End(Version{8 << 32, 1}); ok {
		t.Error("a directory that has forgotten no run takes an unknown one for its own")
	}
	r = begin("b")
	if r.Stale != "" || len(r.Ended)+len(r.Seen) > 0 {
		t.Errorf("a recovered cluster begins with %+v", r)
	}
}
