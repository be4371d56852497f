package replica

import (
	"redoubt/metrics"
	"redoubt/raft"
	"redoubt/resp"
)

// The leader ends a large command if its heap has no room, or if another program fills its disk. The other members must
// play what has passed, so the command ends before the node is in danger, and before any client is closed for it.
//
// A follower may still need more memory for the effects than the leader did. It does not pass its limit either. It
// waits for a snapshot of the leader, which has the result. So does one whose memory is too small for the keys of an
// entry, or for the entry itself. If nobody can help a node in this way, it stops. Both say how much memory they need.

// guardEntry is called when the applier has asked for memory, and again and again during a long entry.
func (l *applyLoop) guardEntry(bytes int, fits bool) {
	if l.applier.IsInEntry() {
		l.progress.Add(1)
	}
	switch {
	case l.applier.ExecutesLargeCommand():
		l.endCommandIfShort(bytes, fits)
	case l.applier.IsInEntry() && l.applier.MemoryNeed().Check(l.config.Heap.Plan()) != nil:
		l.waitWhileStuck(l.follows)
		if !l.follows() {
			l.life.fence(l.applier.MemoryNeed().Shortage(l.config.Heap.Plan()))
		}
	case l.applier.PlaysLargeEffects() && !fits && l.follows():
		l.waitWhileStuck(func() bool { return l.follows() && !l.config.Heap.HasRoom(bytes) })
	}
}

func (l *applyLoop) follows() bool { return l.raft.recent.Load().Role != raft.Leader }

// allocateEntries returns the memory for entries of the own log that the applier needs. If they are longer than the
// plan expects and there is no room, it returns nil.
func (l *applyLoop) allocateEntries(bytes int) []byte {
	heap := l.config.Heap
	if !heap.AwaitRoom(bytes, nil) && int64(bytes) > heap.Plan().WithKeys(0).MaxEntryBytes() {
		l.refuseEntry(int64(bytes))
		return nil
	}
	return make([]byte, bytes)
}

// refusedEntry is one for which the node had no memory while its state had this index.
type refusedEntry struct {
	index uint64
	bytes int64
}

// refuseEntry may be called by any goroutine.
func (l *applyLoop) refuseEntry(bytes int64) {
	l.refused.Store(&refusedEntry{l.raft.recent.Load().Applied, bytes})
}

// refusedBytes returns the length of the entry that keeps the node from going on, or 0.
func (l *applyLoop) refusedBytes() int64 {
	if r := l.refused.Load(); r != nil && r.index == l.applier.Index() {
		return r.bytes
	}
	return 0
}

func (l *applyLoop) endCommandIfShort(bytes int, fits bool) {
	// The command allocates more than it knows, and must still be undone.
	fits = fits && l.config.Heap.HasRoom(bytes+int(l.config.Heap.Plan().GarbageBytes()/2))
	switch isFull := l.storage.values.Files.IsFull(); {
	case isFull && (l.diskHadRoom || !fits): // a deletion on a short disk may go on in memory
		l.applier.EndCommand(resp.ErrNoDiskOnLeader)
	case !fits:
		l.applier.EndCommand(resp.ErrNoMemoryOnLeader)
	}
}

// runningScript lets another goroutine meet a long script that may write. A flag would not do: the script could end by
// itself before it sees the flag, and be committed although its killer got OK.
type runningScript struct{ kill, ended chan struct{} }

// KillScript ends the script that this node executes as the leader, and reports whether there was one.
func (n *Node) KillScript(canceled <-chan struct{}) (isKilled bool) {
	s := n.apply.script.Load()
	if s == nil {
		return false
	}
	select {
	case s.kill <- struct{}{}:
		return true
	case <-s.ended:
	case <-canceled:
	}
	return false
}

// isScriptKilled is applier.Hooks.IsScriptKilled.
func (l *applyLoop) isScriptKilled() bool {
	if l.script.Load() == nil {
		l.script.Store(&runningScript{make(chan struct{}), make(chan struct{})})
	}
	select {
	case <-l.script.Load().kill:
		return true
	default:
		return false
	}
}

// scriptEnded is applier.Hooks.ScriptEnded.
func (l *applyLoop) scriptEnded() {
	if s := l.script.Load(); s != nil {
		l.script.Store(nil)
		close(s.ended)
	}
}

// countLargeCommand is applier.Hooks.LargeCommand.
func (l *applyLoop) countLargeCommand(errText string) {
	result := metrics.LargeOverLimit
	switch errText {
	case "":
		result = metrics.LargePassed
	case resp.ErrNoDiskOnLeader, resp.ErrNoMemoryOnLeader:
		result = metrics.LargeNoRoom
	}
	if result == metrics.LargeNoRoom || errText == resp.ErrTooSlowOnLeader {
		l.log.Warn("the leader has refused a large command", "event", "large_command", "err", errText)
	}
	l.metrics.Raft.LargeWrites(result).Inc()
}
