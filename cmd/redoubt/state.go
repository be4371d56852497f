package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica"
	"redoubt/wal"
)

const stateUsage = `Compare the states of two nodes, or give a node the state of another.

Usage: redoubt state diff STATE STATE
       redoubt state copy STATE DIR

A STATE is HOST:PORT of a running node, or a file that a node has saved in the folder
"diverged" of its data directory. Keep the name of such a file. The states are loaded
into memory. A running node needs a leader, unless it has the problem state_diverged.

diff lists the keys that differ, with the value in the first and in the second state.

copy replaces the state in the data directory DIR, whose node must not be running. The
node keeps its name and the log entries after the state.

Options follow the arguments:

%s
Exit code 0: equal, or copied. 1: an error, and the last line says why. 2: wrong usage.
3: the states differ.
`

func runState(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	const timeout = 30 * time.Second
	var t remote
	f := flag.NewFlagSet("state", flag.ContinueOnError)
	f.SetOutput(io.Discard)
	t.flags(f, timeout)
	words := 0
	for words < len(args) && !strings.HasPrefix(args[words], "-") {
		words++
	}
	if code, done := parseRemote(f, &t, args[words:], fmt.Sprintf(stateUsage, fmt.Sprintf(loginUsage, timeout)), stdout, stderr); done {
		return code
	}
	var err error
	switch {
	case words == 3 && args[0] == "diff":
		err = diffStates(ctx, t, args[1], args[2], stdout)
	case words == 3 && args[0] == "copy":
		err = copyState(ctx, t, args[1], args[2], stdout)
	default:
		return usageError(stderr, "state needs diff STATE STATE, or copy STATE DIR", "redoubt help state")
	}
	switch {
	case err == nil:
		return exitOK
	case err == errStatesDiffer:
		return exitRefused
	}
	fmt.Fprintf(stderr, "redoubt: %v\n", err)
	return exitError
}

var errStatesDiffer = errors.New("the states differ")

// loadedState is the state of one node.
type loadedState struct {
	cluster string
	meta    raft.SnapshotMeta
	store   *fsm.Store
	node    *backupSource // nil for a file
}

// loadState reads the state of a file or a running node.
func loadState(ctx context.Context, t remote, name string) (s *loadedState, err error) {
	s = &loadedState{}
	var file io.ReadCloser
	about, isFile := wal.ParseDiverged(filepath.Base(name))
	if isFile {
		if file, err = os.Open(name); err != nil {
			return nil, err
		}
	} else {
		if _, _, err := net.SplitHostPort(name); err != nil {
			return nil, fmt.Errorf("%s is neither HOST:PORT nor the name of a saved state", name)
		}
		t.addr = name
		s.node = &backupSource{remote: &t}
		stream, err := s.node.askState(ctx, "LOCAL")
		if err != nil {
			return nil, err
		}
		file, about = stream, wal.DivergedState{Hash: stream.State.Hash, ClusterID: stream.Cluster, Databases: stream.Databases}
	}
	defer file.Close()
	r, err := wal.ReadSnapshot(file, name)
	if err != nil {
		return nil, err
	}
	if s.store, err = fsm.Restore(r, fsm.Config{Databases: about.Databases}); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	if s.store.Hash() != about.Hash {
		return nil, fmt.Errorf("%s: the state has hash %016x, not %016x", name, s.store.Hash(), about.Hash)
	}
	s.cluster, s.meta = about.ClusterID, r.Meta()
	return s, nil
}

// catchUp applies the log of a running node, if there is one, until s has the index of newer.
func (s *loadedState) catchUp(ctx context.Context, newer *loadedState) error {
	node := cmp.Or(newer.node, s.node)
	if node == nil {
		return nil
	}
	defer node.close()
	applier := replica.NewApplier(s.store, s.meta.Index, s.meta.Term, 0, replica.ApplierHooks{})
	for ; s.meta.Index < newer.meta.Index; s.meta.Index = applier.Index() {
		page, err := node.After(ctx, s.meta.Index)
		if err != nil || len(page.Pack) == 0 {
			return err
		}
		entries, err := wal.UnpackEntries(node.addr, page.Pack)
		if err != nil {
			return err
		}
		if err := applier.Replay(entries[:min(uint64(len(entries)), newer.meta.Index-s.meta.Index)]...); err != nil {
			return err
		}
	}
	return nil
}

func diffStates(ctx context.Context, t remote, first, second string, w io.Writer) error {
	var states [2]*loadedState
	for i, name := range []string{first, second} {
		s, err := loadState(ctx, t, name)
		if err != nil {
			return err
		}
		fmt.Fprintf(w, "%s: index %d, hash %016x\n", name, s.meta.Index, s.store.Hash())
		states[i] = s
	}
	a, b := states[0], states[1]
	if a.cluster != b.cluster {
		return fmt.Errorf("the states belong to different clusters, %s and %s", a.cluster, b.cluster)
	}
	if err := cmp.Or(a.catchUp(ctx, b), b.catchUp(ctx, a)); err != nil {
		fmt.Fprintf(w, "The log between the states is not available: %v\n", err)
	}
	if a.meta.Index != b.meta.Index {
		fmt.Fprintln(w, "The states have different ages. Keys that were written in between are left out. Keys that were deleted in between are listed as missing.")
	}
	count := 0
	fsm.Diff(a.store, b.store, func(line string) {
		count++
		fmt.Fprintln(w, line)
	})
	switch {
	case count > 0:
		fmt.Fprintf(w, "Differences: %d\n", count)
	case a.meta.Index == b.meta.Index && a.store.Hash() != b.store.Hash():
		fmt.Fprintln(w, "All keys are equal. Only internal counters differ, so choose any of the two.")
	default:
		fmt.Fprintln(w, "No differences.")
		return nil
	}
	return errStatesDiffer
}

func copyState(ctx context.Context, t remote, from, dataDir string, w io.Writer) error {
	to, err := inspect(dataDir)
	if err != nil {
		return err
	}
	s, err := loadState(ctx, t, from)
	if err != nil {
		return err
	}
	// A cluster that was created again with the same settings has the same id, but other incarnations.
	isKnown := func(m raft.Member) bool {
		i, ok := to.member(m.ID)
		return ok && m.Incarnation != 0 && m.Incarnation == to.config.Members[i].Incarnation
	}
	if s.cluster != to.id.ClusterID || !slices.ContainsFunc(s.meta.Config.Members, isKnown) {
		return fmt.Errorf("%s has no state of the cluster that %s belongs to", from, dataDir)
	}
	if err := to.dir.ReplaceState(s.meta, randomUint64(), func(w io.Writer) error { return replica.Encode(w, s.store) }); err != nil {
		return err
	}
	fmt.Fprintf(w, "Node %s has the state of %s: index %d, hash %016x. Start it.\n", to.id.NodeID, from, s.meta.Index, s.store.Hash())
	return nil
}
