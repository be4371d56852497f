package wal

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"

	"redoubt/raft"
)

// Recovery is part of the identity of a node that Recover made the only member of a new
// cluster. It describes the first entry of that cluster and its hard state. Open adds both if
// the log has an earlier term.
type Recovery struct {
	FromClusterID string
	Term          uint64 // higher than any term in the directory; 0 after RecoverFrom
	Config        raft.Configuration
}

// ErrChanged: the directory has changed since it was inspected.
var ErrChanged = errors.New("wal: the data directory has changed meanwhile")

// Inspect reads the whole data directory of a node that is not running, and changes nothing. It
// returns the same results and errors as Open. If there is no identity, the error is
// ErrIdentity. If the error is Recovered.LostEnd, the results are valid, and Recover accepts them.
func (d Dir) Inspect() (Identity, Recovered, error) {
	if _, _, err := d.FS.Stat(d.path(lockName)); err == nil {
		held, err := d.lock(d.path(lockName))
		if err != nil {
			return Identity{}, Recovered{}, err
		}
		defer held.Close()
	} else if !errors.Is(err, fs.ErrNotExist) { // no lock file: the log was never opened
		return Identity{}, Recovered{}, wrap(err)
	}
	return d.inspect()
}

func (d Dir) inspect() (Identity, Recovered, error) {
	id, err := d.identity()
	if err != nil {
		return id, Recovered{}, err
	}
	if _, waits, err := d.stagedSnapshot(id); err != nil || waits {
		return id, Recovered{}, cmp.Or(err, errUnfinished)
	}
	if level, err := d.LogLevel(); err != nil || level.IsSwitching {
		return id, Recovered{}, cmp.Or(err, errSwitching)
	}
	o, _ := Options{}.withDefaults(Dir{})
	l := &Log{dir: d, o: o, seed: frameSeed(id.Incarnation)}
	s, rec, _, err := l.read(id)
	if err != nil {
		return id, Recovered{}, err
	}
	if rec.SnapshotFile != nil {
		if err := d.checkChain(*rec.SnapshotFile); err != nil {
			return id, Recovered{}, err
		}
	}
	if s.torn != nil {
		rec.TornBytes = int64(len(s.torn.bytes))
	}
	rec.Clean = s.clean
	s.replay.recover(&id)
	rec.State = s.replay.log.State(s.replay.hardState, rec.Snapshot)
	return id, rec, rec.LostEnd
}

// Recover makes the node the only member of a new cluster with the configuration config. All
// entries of its log count as committed. seen is the result of Inspect on which the decision
// was based; if the directory has changed since, the error is ErrChanged. Recover returns the
// new identity.
//
// The rename of IDENTITY is the only step that matters, because the file contains both the new
// cluster id and the first entry. Before it, nothing has changed. After it, Open appends the
// entry: at the end of this call, or at the next start. With two separate steps, a crash could
// leave a wrong state between them:
//
//   - If the entry came first, the node would decide alone under the old cluster id, and other
//     nodes of the old cluster could still talk to it.
//   - If the new id came first, the node would belong to a cluster without a majority, and
//     could not go back.
//
// The incarnation does not change, because the checksums of all frames depend on it. This is
// safe: no other node has it, and the new cluster receives none of the old cluster's messages.
func (d Dir) Recover(seen Recovered, clusterID string, config raft.Configuration) (Identity, error) {
	term := max(seen.HardState.Term, seen.highTerm) + 1 // a lost end may have had a later term
	return d.recover(seen, clusterID, Recovery{Term: term, Config: config})
}

func (d Dir) recover(seen Recovered, clusterID string, r Recovery) (Identity, error) {
	id, err := d.replaceIdentity(seen, clusterID, r)
	if err != nil {
		return id, err
	}
	l, _, err := Open(d, id, Options{})
	if err != nil {
		return id, fmt.Errorf("the new identity is written, but its first entry is not; the next start writes it: %w",
			err)
	}
	return id, l.Close()
}

func (d Dir) replaceIdentity(seen Recovered, clusterID string, r Recovery) (Identity, error) {
	held, err := d.lock(d.path(lockName))
	if err != nil {
		return Identity{}, err
	}
	defer held.Close()
	id, rec, err := d.inspect()
	if err != nil && (rec.LostEnd == nil || seen.LostEnd == nil) {
		return id, err
	}
	index, term := rec.Last()
	if seenIndex, seenTerm := seen.Last(); rec.HardState != seen.HardState || index != seenIndex || term != seenTerm {
		return id, ErrChanged
	}
	r.FromClusterID, id.Recovery = id.ClusterID, &r
	id.ClusterID = clusterID
	if err := id.validate(); err != nil {
		return id, err
	}
	return id, wrap(d.withBallast(func() error { return d.store(identityName, id) }))
}

// recover adds the entry and the hard state of id.Recovery to r and returns them as a write. It
// returns nil if there is nothing to add.
func (r *replay) recover(id *Identity) *raft.Write {
	if id.Recovery == nil || r.hardState.Term >= id.Recovery.Term {
		return nil
	}
	e := raft.Entry{
		Index: r.log.Last() + 1,
		Term:  id.Recovery.Term,
		Type:  raft.EntryConfig,
		Data:  id.Recovery.Config.Append(nil),
	}
	r.hardState = raft.HardState{Term: e.Term, Vote: id.NodeID, Commit: e.Index}
	r.log.Add(e)
	return &raft.Write{HardState: r.hardState, Entries: []raft.Entry{e}, MustSync: true}
}
