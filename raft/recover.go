package raft

import (
	"fmt"
	"slices"
)

// Last returns index and term of the last entry. To compare two logs of one cluster: the later
// last term wins, then the longer log (§5.4.1).
func (st *State) Last() (index, term uint64) {
	if n := len(st.Entries); n > 0 {
		e := &st.Entries[n-1]
		return e.Index, e.Term
	}
	return st.Snapshot.Index, st.Snapshot.Term
}

// Config returns the configuration in force, which is the latest one in the log.
func (st *State) Config() (Configuration, error) {
	entries := st.Entries
	if st.older != nil {
		entries = append(slices.Clone(st.older.configs), entries...)
	}
	for i := range slices.Backward(entries) {
		e := &entries[i]
		if e.Type != EntryConfig {
			continue
		}
		config, err := DecodeConfiguration(e.Data)
		if err != nil {
			return config, fmt.Errorf("entry %d: %w", e.Index, err)
		}
		return config, nil
	}
	return st.Snapshot.Config.clone(), nil
}

// Alone returns the configuration of a new cluster whose only member is m and which keeps the
// log of the old cluster. All other ids become tombstones: a node that joins later reads the
// old configurations, and must not find its own id there with another incarnation.
//
// For the same reason Alone fails if the old cluster has removed m or has recorded another
// incarnation for it. Nodes that read the old log would ignore m.
func (c *Configuration) Alone(m Member) (Configuration, error) {
	if slices.Contains(c.Removed, m.ID) {
		return Configuration{}, fmt.Errorf("%w: %s", ErrRemoved, m.ID)
	}
	if old, ok := c.member(m.ID); ok && old.Incarnation != 0 && old.Incarnation != m.Incarnation {
		return Configuration{}, fmt.Errorf("raft: %s is recorded with incarnation %x, not %x",
			m.ID, old.Incarnation, m.Incarnation)
	}
	m.Role, m.Outgoing, m.Replaces = Voter, false, ""
	alone := Configuration{Members: []Member{m}, Removed: slices.Clone(c.Removed)}
	for _, other := range c.Members {
		if other.ID != m.ID {
			alone.Removed = append(alone.Removed, other.ID)
		}
	}
	slices.Sort(alone.Removed)
	return alone, alone.check()
}
