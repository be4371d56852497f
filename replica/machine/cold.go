package machine

import (
	"slices"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica/applier"
)

// maxLookAheadBytes limits the entries of LookAhead that wait for a busy applier. The windows of Raft do not.
const maxLookAheadBytes = 2 << 20

// lookAhead lets a follower fetch the values for entries while the majority answers, see applier/cold.go.
func (m *Machine) lookAhead(w *raft.Write) {
	isOfOtherNode := func(e raft.Entry) bool {
		origin, ok := fsm.EntryOrigin(e.Data)
		return ok && origin.Boot != m.boot
	}
	if !m.memory.hasColdValues || m.Leads() || !slices.ContainsFunc(w.Entries, isOfOtherNode) {
		return
	}
	for i := range w.Entries {
		m.memory.lookAheadBytes += len(w.Entries[i].Data)
	}
	if m.memory.lookAheadBytes <= maxLookAheadBytes {
		m.fx.Apply = append(m.fx.Apply, applier.LookAhead{Entries: w.Entries})
	}
}
