package replica

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"redoubt/fsm"
	"redoubt/metrics"
	"redoubt/raft"
	"redoubt/replica/memory"
	"redoubt/wal"
)

// directoryWith returns the settings of a stopped node whose log has these entries. Its snapshot covers
// the first of them, and its last frame is torn.
func directoryWith(t *testing.T, covered uint64, data ...[]byte) *Config {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	c := &Config{DataDir: newDir(t), Metrics: metrics.New(prometheus.NewRegistry()), Log: slog.New(slog.DiscardHandler)}
	c.Identity = wal.Identity{ClusterID: strings.Repeat("0", 32), NodeID: "n1", Incarnation: 1, Bootstrap: members(1)}
	must(c.DataDir.CreateIdentity(c.Identity))
	log, _, err := wal.Open(c.DataDir, c.Identity, wal.Options{NoSync: true, BallastBytes: -1, SegmentBytes: 4096})
	must(err)
	store := fsm.New(c.Store)
	for i, entry := range data {
		e := raft.Entry{Index: uint64(i + 1), Term: 1, Type: raft.EntryCommand, Data: entry}
		_, err := log.Append([]raft.Write{{HardState: raft.HardState{Term: 1}, Entries: []raft.Entry{e}, MustSync: true}})
		must(err)
		if level, ok := fsm.EntryLevel(entry); e.Index <= covered && ok {
			must(store.RaiseLevel(level))
		} else if e.Index <= covered {
			store.Apply(e.Index, entry, nil)
		}
	}
	if covered > 0 {
		meta := raft.SnapshotMeta{Index: covered, Term: 1, Config: members(1)}
		_, err := c.DataDir.WriteSnapshot(meta, 1, func(w io.Writer) error { return Encode(w, store) })
		must(err)
	}
	must(log.Close())
	segments, err := filepath.Glob(filepath.Join(c.DataDir.Path, "wal", "*"))
	must(err)
	tail, err := os.OpenFile(segments[len(segments)-1], os.O_WRONLY|os.O_APPEND, 0)
	must(err)
	_, err = tail.WriteString("torn")
	must(errors.Join(err, tail.Close()))
	return c
}

func filesOf(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := map[string]string{}
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := os.ReadFile(path)
		files[path] = string(content)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

func TestAStartWarnsBeforeItLoadsTheStateOfALargerNode(t *testing.T) {
	const earlierHeapBytes = 1 << 30
	limit := fsm.MaxPinnedEntry(fsm.PlanMemory(earlierHeapBytes).KeyBytes)
	for heapBytes, wantsWarning := range map[int64]bool{
		earlierHeapBytes / 8: true, earlierHeapBytes - 1<<20: false, 2 * earlierHeapBytes: false, 0: false,
	} {
		var lines strings.Builder
		c := directoryWith(t, 2, fsm.LevelEntry(fsm.HighestLevel), limit)
		c.Heap, c.Log = memory.NewHeap(heapBytes, nil), slog.New(slog.NewTextHandler(&lines, nil))
		log, _, _, err := (&storage{config: c}).load(&loading{})
		if err != nil {
			t.Fatal(err)
		}
		if err := log.Close(); err != nil {
			t.Fatal(err)
		}
		if strings.Contains(lines.String(), "event=less_memory") != wantsWarning {
			t.Errorf("a heap of %d bytes: want a warning: %t, the log has:\n%s", heapBytes, wantsWarning, &lines)
		}
	}
}

func TestWritesBelowTheLowestLevelAreRefusedAndNotTouched(t *testing.T) {
	entries := map[rune][]byte{
		't': fsm.AppendEntry(nil, nil), // the time
		'm': fsm.MaxMemoryEntry(1 << 30),
		'w': fsm.AppendEntry(nil, batchOf("SET a 1").Commands),
		'3': fsm.LevelEntry(3),
		'4': fsm.LevelEntry(4),
	}
	manySegments := strings.Repeat("t", 200)
	for _, tt := range []struct {
		log       string
		covered   uint64 // by the snapshot
		isRefused bool
	}{
		{"tm", 0, false},
		{"tm4w", 0, false},
		{"tm4w", 2, false},
		{"3tm4w", 0, false}, // the usual log of 0.2.0
		{"3tm4w", 3, false},
		{manySegments + "4w", 0, false},
		{"w", 0, true},
		{"w", 1, true},
		{"3w4", 0, true},
		{"3w4w", 1, true},
		{"3w4w", 2, true},
		{manySegments + "w4", 0, true},
		{"3w4w", 3, false}, // the way out
	} {
		name := fmt.Sprintf("%.8s with a snapshot at %d", tt.log, tt.covered)
		var data [][]byte
		for _, kind := range tt.log {
			data = append(data, entries[kind])
		}
		c := directoryWith(t, tt.covered, data...)
		before := filesOf(t, c.DataDir.Path)
		log, _, _, err := (&storage{config: c}).load(&loading{})
		if err == nil {
			err = log.Close()
		}
		if tt.isRefused != errors.Is(err, fsm.ErrOldLevel) || !tt.isRefused && err != nil {
			t.Errorf("%s: %v, want a refusal: %t", name, err, tt.isRefused)
		}
		if tt.isRefused && !maps.Equal(filesOf(t, c.DataDir.Path), before) {
			t.Errorf("%s: the files have changed", name)
		}
	}
}
