package replica

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"redoubt/fsm"
	"redoubt/internal/await"
	"redoubt/metrics"
	"redoubt/raft"
	"redoubt/replica/memory"
	"redoubt/wal"
)

// directoryWith returns the settings of a stopped node whose snapshot has the state after an entry of commands.
func directoryWith(t *testing.T, entry []byte) *Config {
	t.Helper()
	c := &Config{DataDir: newDir(t), Metrics: metrics.New(prometheus.NewRegistry()), Log: slog.New(slog.DiscardHandler)}
	c.Identity = wal.Identity{ClusterID: strings.Repeat("0", 32), NodeID: "n1", Incarnation: 1, Bootstrap: members(1)}
	store := fsm.New(c.Store)
	store.Apply(1, entry, nil)
	var state bytes.Buffer
	if err := errors.Join(c.DataDir.CreateIdentity(c.Identity), Encode(&state, store)); err != nil {
		t.Fatal(err)
	}
	writeOnlySnapshot(t, c, 1, state.Bytes())
	return c
}

func TestAStartWarnsBeforeItLoadsTheStateOfALargerNode(t *testing.T) {
	const earlierHeapBytes = 1 << 30
	limit := fsm.MaxPinnedEntry(fsm.PlanMemory(earlierHeapBytes).KeyBytes)
	for heapBytes, wantsWarning := range map[int64]bool{
		earlierHeapBytes / 8: true, earlierHeapBytes - 1<<20: false, 2 * earlierHeapBytes: false, 0: false,
	} {
		var lines strings.Builder
		c := directoryWith(t, limit)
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

// A conversion keeps the old snapshot. Here two nodes start from it, and the third one gets it.
func TestAnOldSnapshotIsLoadedAndSent(t *testing.T) {
	t.Parallel()
	for _, path := range []string{"level4/snapshot.gz", "level5/types_snapshot.gz"} {
		state := gunzipped(t, "../fsm/testdata/"+path)
		head, err := fsm.ReadHead(bytes.NewReader(state))
		if err != nil {
			t.Fatal(err)
		}
		g := newGroup(t, 3, func(c *Config) {
			patient(c)
			c.Store.Databases = head.Databases
			if c.Identity.NodeID != "n3" {
				writeOnlySnapshot(t, c, head.Index, state)
			}
		})
		g.want(2, "+OK\r\n", "SET after 1")
		if got := g.nodes[2].apply.installed.Load(); got != head.Index {
			t.Errorf("%s: n3 has got the snapshot of entry %d, want %d", path, got, head.Index)
		}
		await.Until(t, "equal states", func() bool {
			first, third := g.nodes[0].Status(), g.nodes[2].Status()
			return first.StateHash == third.StateHash && third.Level == fsm.HighestLevel && third.Store.Keys > 1
		})
	}
}

func gunzipped(t *testing.T, path string) []byte {
	file, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	r, err := gzip.NewReader(bytes.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}
	content, err := io.ReadAll(r)
	if err != nil {
		t.Fatal(err)
	}
	return content
}

// writeOnlySnapshot gives a new directory a snapshot and an empty log.
func writeOnlySnapshot(t *testing.T, c *Config, index uint64, state []byte) {
	meta := raft.SnapshotMeta{Index: index, Term: 1, Config: raft.Configuration{Members: slices.Clone(c.Identity.Bootstrap.Members)}}
	for i := range meta.Config.Members {
		meta.Config.Members[i].Incarnation = uint64(i + 1)
	}
	log, _, err := wal.Open(c.DataDir, c.Identity, wal.Options{NoSync: true, BallastBytes: -1})
	if err != nil {
		t.Fatal(err)
	}
	_, err = c.DataDir.WriteSnapshot(meta, 1, func(w io.Writer) error {
		_, err := w.Write(state)
		return err
	})
	if err == nil {
		_, err = log.Append([]raft.Write{{HardState: raft.HardState{Term: 1, Commit: index}, Snapshot: &meta, MustSync: true}})
	}
	if err := errors.Join(err, log.Close()); err != nil {
		t.Fatal(err)
	}
}
