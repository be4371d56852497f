package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"

	"redoubt/admin/backup"
	"redoubt/admin/convert"
	"redoubt/fsm"
	"redoubt/internal/heap"
	"redoubt/raft"
	"redoubt/replica"
	"redoubt/replica/applier"
	"redoubt/resp"
	"redoubt/wal"
)

// ErrStatesDiffer is the result of DiffStates if it has found differences.
var ErrStatesDiffer = errors.New("the states differ")

// State is the state of one node.
type State struct {
	cluster string
	Meta    raft.SnapshotMeta
	Store   *fsm.Store
	node    *backup.Nodes // nil for a file
}

// LoadState reads the state of a file or a running node. It does not use the addresses of login.
func LoadState(ctx context.Context, login resp.Servers, name string) (s *State, err error) {
	s = &State{}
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
		login.Addrs = []string{name}
		s.node = &backup.Nodes{Servers: login}
		stream, err := s.node.LocalState(ctx)
		if err != nil {
			return nil, err
		}
		file, about = stream, wal.DivergedState{
			Hash:      stream.State.Hash,
			ClusterID: stream.Cluster,
			Databases: stream.Databases,
		}
	}
	defer file.Close()
	r, err := wal.ReadSnapshot(file, name)
	if err != nil {
		return nil, err
	}
	config := fsm.Config{Databases: about.Databases}
	replica.NewScratch("", heap.LimitBytes()/2, &config) // a comparison holds two states
	if s.Store, err = fsm.Restore(r, config); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	if oldHash, isOld := s.Store.OldHash(); s.Store.Hash() != about.Hash && (!isOld || oldHash != about.Hash) {
		return nil, fmt.Errorf("%s: the state has hash %016x, not %016x", name, s.Store.Hash(), about.Hash)
	}
	s.cluster, s.Meta = about.ClusterID, r.Meta()
	return s, nil
}

// catchUp applies the log of a running node, if there is one, until s has the index of newer.
func (s *State) catchUp(ctx context.Context, newer *State) error {
	node := cmp.Or(newer.node, s.node)
	if node == nil {
		return nil
	}
	defer node.Close()
	a := applier.New(s.Store, s.Meta, 0, applier.Hooks{})
	for ; s.Meta.Index < newer.Meta.Index; s.Meta.Index = a.Index() {
		page, err := node.After(ctx, s.Meta.Index)
		if err != nil || len(page.Pack) == 0 {
			return err
		}
		entries, err := wal.UnpackEntries(node.Addrs[0], page.Pack)
		if err != nil {
			return err
		}
		if err := a.Replay(entries[:min(uint64(len(entries)), newer.Meta.Index-s.Meta.Index)]...); err != nil {
			return err
		}
	}
	return nil
}

// DiffStates lists the keys that differ between two states, which are named as for LoadState.
func DiffStates(ctx context.Context, login resp.Servers, first, second string, w io.Writer) error {
	var states [2]*State
	for i, name := range []string{first, second} {
		s, err := LoadState(ctx, login, name)
		if err != nil {
			return err
		}
		fmt.Fprintf(w, "%s: index %d, hash %016x\n", name, s.Meta.Index, s.Store.Hash())
		states[i] = s
	}
	a, b := states[0], states[1]
	if a.cluster != b.cluster {
		return fmt.Errorf("the states belong to different clusters, %s and %s", a.cluster, b.cluster)
	}
	if err := cmp.Or(a.catchUp(ctx, b), b.catchUp(ctx, a)); err != nil {
		fmt.Fprintf(w, "The log between the states is not available: %v\n", err)
	}
	if a.Meta.Index != b.Meta.Index {
		fmt.Fprintln(w, "The states have different ages. Keys that were written in between are left out. Keys that were deleted in between are listed as missing.")
	}
	count := 0
	fsm.Diff(a.Store, b.Store, func(line string) {
		count++
		fmt.Fprintln(w, line)
	})
	switch {
	case count > 0:
		fmt.Fprintf(w, "Differences: %d\n", count)
	case a.Meta.Index == b.Meta.Index && a.Store.Hash() != b.Store.Hash():
		fmt.Fprintln(w, "All keys are equal. Only internal counters differ, so choose any of the two.")
	default:
		fmt.Fprintln(w, "No differences.")
		return nil
	}
	return ErrStatesDiffer
}

// CopyState replaces the state in the data directory of a stopped node.
func CopyState(ctx context.Context, login resp.Servers, from, dataDir string, w io.Writer) error {
	to, err := inspect(dataDir)
	if err != nil {
		return err
	}
	if to.found.LostEnd != nil {
		return to.found.LostEnd
	}
	s, err := LoadState(ctx, login, from)
	if err != nil {
		return err
	}
	// A cluster that was created again with the same settings has the same id, but other incarnations.
	isKnown := func(m raft.Member) bool { return m.Incarnation != 0 && m.Incarnation == to.member(m.ID).Incarnation }
	if s.cluster != to.id.ClusterID || !slices.ContainsFunc(s.Meta.Config.Members, isKnown) {
		return fmt.Errorf("%s has no state of the cluster that %s belongs to", from, dataDir)
	}
	// The copy is at fsm.LevelEffects, and no converter executes commands after such a state.
	if isOld, err := convert.IsNeeded(to.dir, 0); err != nil {
		return err
	} else if isOld && to.index > s.Meta.Index {
		return fmt.Errorf("%s has a log of commands that goes on after the state: copy it with redoubt 0.4.0, "+
			"or with the release that has written it", dataDir)
	}
	write := func(w io.Writer) error { return replica.Encode(w, s.Store) }
	if err := to.dir.ReplaceState(s.Meta, rand.Uint64(), write); err != nil {
		return err
	}
	fmt.Fprintf(w, "Node %s has the state of %s: index %d, hash %016x. Start it.\n",
		to.id.NodeID, from, s.Meta.Index, s.Store.Hash())
	return nil
}
