package replica

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"redoubt/fsm"
	"redoubt/fsm/registry"
	"redoubt/internal/await"
	"redoubt/metrics"
	"redoubt/raft"
	"redoubt/replica/memory"
	"redoubt/wal"
)

// directoryWith returns the settings of a stopped node whose snapshot has the state after entries of commands.
func directoryWith(t *testing.T, entries ...[]byte) *Config {
	t.Helper()
	c := &Config{DataDir: newDir(t), Metrics: metrics.New(prometheus.NewRegistry()), Log: slog.New(slog.DiscardHandler)}
	c.Identity = wal.Identity{ClusterID: strings.Repeat("0", 32), NodeID: "n1", Incarnation: 1, Bootstrap: members(1)}
	store := fsm.New(c.Store)
	for i, entry := range entries {
		store.Apply(uint64(i+1), entry, nil)
	}
	var state bytes.Buffer
	if err := errors.Join(c.DataDir.CreateIdentity(c.Identity), Encode(&state, store)); err != nil {
		t.Fatal(err)
	}
	writeOnlySnapshot(t, c, store.Index(), state.Bytes())
	return c
}

func TestAStartSaysHowMuchMemoryItsSnapshotNeeds(t *testing.T) {
	entries := [][]byte{fsm.MaxPinnedEntry(fsm.PlanMemory(1 << 30).KeyBytes)}
	for i := range 200 {
		args := [][]byte{[]byte("MSET")}
		for k := range 100 {
			args = append(args, fmt.Appendf(nil, "%500d%500d", i, k), nil)
		}
		entries = append(entries, fsm.AppendEntry(nil, []fsm.Command{{Spec: registry.Commands.LookupArgs(args), Proto: 2, Args: args}}))
	}
	load := func(megabytes int64) error {
		c := directoryWith(t, entries...)
		c.Heap = memory.NewHeap(megabytes<<20/10*9, nil)
		log, _, _, err := (&storage{config: c}).load(&loading{})
		if err != nil {
			return err
		}
		return log.Close()
	}
	_, advice, _ := strings.Cut(fmt.Sprint(load(32)), "the node has 32 MB, ")
	var megabytes int64
	if _, err := fmt.Sscanf(advice, "give it %d MB", &megabytes); err != nil || megabytes > 100 {
		t.Fatalf("20 MB of keys get the advice %q", advice)
	}
	if err := load(megabytes); err != nil {
		t.Errorf("with %d MB: %v", megabytes, err)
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
