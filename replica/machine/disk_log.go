package machine

import (
	"errors"
	"math"
	"slices"

	"redoubt/fsm"
	"redoubt/fsm/command"
	"redoubt/raft"
	"redoubt/replica/applier"
	"redoubt/replica/peer"
)

// A follower must take entries in order. An entry for which no majority has room would stay uncommitted, and no
// deletion could pass it. So the room in the logs has flow control, like the receive window of TCP: each follower
// reports its window, and the leader appends a write only if it fits the windows of a majority.
//
// Another program may take the room after a report. For that, see abandonStuckEntries.

// logWindow says how many more bytes the log of a member takes. The more an entry frees, the further it may go.
type logWindow struct {
	writeBytes    int64 // these leave room for their values and the next snapshot
	consumerBytes int64 // these leave the last bytes
	deletionBytes int64 // these leave room for a deletion of all data, see hasRoomForFlush
	itemBytes     int64 // the same for deletions of items, unless they make too much garbage
	isDiskFull    bool  // no snapshot will open the window
}

// openWindow is that of a member that has not reported one.
var openWindow = logWindow{math.MaxInt64, math.MaxInt64, math.MaxInt64, math.MaxInt64, false}

func (w logWindow) bytesFor(frees command.Freeing) int64 {
	switch frees {
	case command.Never:
		return w.writeBytes
	case command.Items:
		return w.itemBytes
	case command.AtOnce:
		return w.deletionBytes
	case command.All:
		return math.MaxInt64
	}
	return w.consumerBytes
}

// spareBytes is about DiskAccount.spareBytes of the member.
func (w logWindow) spareBytes() int64 {
	return writeCopies * min(w.writeBytes, w.consumerBytes/writeCopies)
}

func (m *Machine) ownWindow() logWindow {
	if !m.disk.isMeasured {
		return openWindow
	}
	a, w := m.DiskAccount(), logWindow{isDiskFull: m.diskFull}
	if !m.hasRoomForDeletions(&a) {
		return w
	}
	spare := a.spareBytes()
	if spare >= 0 && !m.snapshot.failed {
		spare += m.freeableBytes(&a) // a snapshot can free this room, see needsSnapshotBefore
	}
	w.deletionBytes = a.usableBytes() - ClosedBytes(a.MinFreeBytes)
	if !m.hasRoomForRewrites(&a) {
		return w
	}
	w.itemBytes = w.deletionBytes
	if a.ColdBytes > 0 { // the value files must still take the changed pages
		w.itemBytes -= a.LogReserveBytes() + a.BallastBytes
	}
	w.consumerBytes = a.usableBytes() - a.lastBytes()
	w.writeBytes = min(w.consumerBytes, spare/writeCopies)
	return w
}

// reportWindow completes the reply of a follower.
func (m *Machine) reportWindow(msg *peer.Message) {
	w := m.ownWindow()
	if w == openWindow {
		return
	}
	for i, bytes := range [...]int64{w.writeBytes, w.consumerBytes, w.deletionBytes, w.itemBytes} {
		msg.Windows[i] = uint64(max(1, bytes))
	}
}

// heardWindow is called for each message.
func (m *Machine) heardWindow(msg *peer.Message) {
	if !isFollowerReply(msg.Type) {
		return
	}
	bytes := func(i int) int64 { return int64(lower(msg.Windows[i], math.MaxInt64)) }
	m.disk.windows.set(msg.From, logWindow{bytes(0), bytes(1), bytes(2), bytes(3), msg.LowDisk})
}

func (m *Machine) windowOf(follower raft.NodeID) logWindow {
	if w, isKnown := m.disk.windows.find(follower); isKnown {
		return w
	}
	return openWindow
}

// roomInWindows returns nil if a majority can take the uncommitted entries, and then so many bytes of this kind.
// Otherwise it returns errAwaitsRoom or raft.ErrNoRoom. It does not look at the disk of the leader.
func (m *Machine) roomInWindows(bytes int64, frees command.Freeing) error {
	windowOf := func(id raft.NodeID) int64 { return m.windowOf(id).bytesFor(frees) }
	allBytes := int64(m.Core.UncommittedBytes()) + m.staging.bytes + bytes
	isShort := func(member raft.Member) bool { return windowOf(member.ID) < allBytes }
	if !slices.ContainsFunc(m.Core.Members(), isShort) {
		return nil
	}
	status := m.Core.Status()
	// Nobody knows how many bytes a late follower lacks. It counts again when it has caught up.
	fitsNow := func(p raft.PeerStatus) bool { return p.Match >= status.Commit && windowOf(p.ID) >= allBytes }
	mayFitSoon := func(p raft.PeerStatus) bool { return windowOf(p.ID) >= bytes || !m.windowOf(p.ID).isDiskFull }
	isAny := func(raft.PeerStatus) bool { return true }
	switch {
	case hasActiveQuorum(&status, fitsNow):
		return nil
	case hasActiveQuorum(&status, mayFitSoon), !hasActiveQuorum(&status, isAny):
		return errAwaitsRoom
	}
	return raft.ErrNoRoom
}

// disksTake reports whether the leader may append an own entry of this kind. It is false if the leader or its majority
// would refuse such a write from a client, and no snapshot will change that.
func (m *Machine) disksTake(bytes int64, frees command.Freeing) bool {
	if m.diskFull {
		a := m.DiskAccount()
		if bytes > m.ownWindow().bytesFor(frees) || frees == command.Later && !m.hasRoomForConsumers(&a) {
			return false
		}
	}
	return !errors.Is(m.roomInWindows(bytes, frees), raft.ErrNoRoom)
}

// hasActiveQuorum reports whether a leader has a majority with the active followers that count.
func hasActiveQuorum(status *raft.Status, counts func(raft.PeerStatus) bool) bool {
	return status.Config.HasQuorum(func(member raft.Member) bool {
		isCounted := func(p raft.PeerStatus) bool { return p.ID == member.ID && p.Active && counts(p) }
		return member.ID == status.Leader || slices.ContainsFunc(status.Peers, isCounted)
	})
}

// takesEntries reports whether a follower may add entries with writes to its log now. A write that fails halfway would
// leave it no byte for its way out. A closed log still takes a deletion of all data, and the entries before it.
func (m *Machine) takesEntries(entries []raft.Entry) bool {
	var bytes int64
	for i := range entries {
		bytes += loggedBytes(entries[i].Data)
	}
	return m.takesBytes(bytes, entries)
}

// takesBytes is takesEntries for entries of a known size. They only matter if one of them may be a flush.
func (m *Machine) takesBytes(bytes int64, entries []raft.Entry) bool {
	needsSnapshot := m.needsSnapshotBefore(bytes)
	if needsSnapshot && !m.disk.isInCycle {
		m.snapshot.wanted = true
	}
	m.disk.refusedBytes = bytes
	if m.isLogFull() {
		a := m.DiskAccount()
		isFlush := func(e raft.Entry) bool { return applier.IsWrite(e) && m.isFlush(e.Data) }
		return a.hasRoomForFlush(bytes) && slices.ContainsFunc(entries, isFlush)
	}
	m.disk.refusedBytes = 0
	return !needsSnapshot && !m.ProtectsSnapshot() && !m.hasLongBacklog()
}

// droppedEntry is the newest long entry that a follower has not taken.
type droppedEntry struct {
	leaderTerm, index uint64
	bytes, atMs       int64
}

func (m *Machine) noteDropped(msg *peer.Message) {
	if e := &msg.Entries[0]; len(e.Data) > longEntryBytes {
		m.disk.dropped = droppedEntry{msg.Term, e.Index, loggedBytes(e.Data), m.upMs()}
	}
}

// hidesDropped reports whether a follower ignores the append with which the leader asks for a dropped long entry. After
// a refusal the leader would send it again at once, and in vain. The silence ends after stuckMs, because only a refusal
// gets this node a snapshot.
func (m *Machine) hidesDropped(msg *peer.Message) bool {
	d := &m.disk.dropped
	asksForIt := d.index > m.Core.LastIndex() && msg.Term == d.leaderTerm && msg.LogIndex >= d.index
	return asksForIt && m.upMs()-d.atMs < stuckMs && !m.takesBytes(d.bytes, nil)
}

// needsSnapshotBefore reports whether so many bytes of the log would take the room of a snapshot that can free more.
func (m *Machine) needsSnapshotBefore(bytes int64) bool {
	d := &m.disk
	isPossible := d.isInCycle || m.handed > m.snapshot.fullIndex
	if !d.isMeasured || !isPossible || m.snapshot.failed || m.LacksState() {
		return false
	}
	a := m.DiskAccount()
	return a.spareBytes() < bytes && m.freeableBytes(&a) > a.worthBytes()
}

// isLogFull reports whether the log is closed, or has no room for the entries that it has refused last.
func (m *Machine) isLogFull() bool {
	d := &m.disk
	if m.diskClosed || !d.isMeasured || d.refusedBytes == 0 {
		return m.diskClosed
	}
	a := m.measuredAccount()
	return a.usableBytes()-d.unmeasuredBytes-d.refusedBytes < ClosedBytes(a.MinFreeBytes)/2
}

func (m *Machine) isFlush(entry []byte) bool {
	return len(entry) <= maxDeletionBytes && fsm.EntryFrees(entry, m.limits.Databases) >= command.Rest
}
