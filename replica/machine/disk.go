package machine

import (
	"cmp"
	"errors"
	"math"

	"redoubt/fsm"
	"redoubt/fsm/command"
	"redoubt/raft"
)

// The rules of a member for its DiskAccount:
//   - A snapshot is due when it would free more room than writes have left.
//   - A write needs room. If a snapshot will bring that, the write waits.
//   - Otherwise slow readers and followers lose what is kept for them.
//   - If that does not help, the disk is full. A leader then transfers its leadership, or refuses writes if no
//     majority has room.
//   - Writes that free room, and the entries of a leader, need none. They only wait for a snapshot that they would
//     crowd out. While no snapshot fits, they stop in the order of command.Freeing, see ownWindow and disksTake.
//   - No snapshot cuts entries that are not applied. So a member takes only as many as leave room to apply them.

const (
	// writeCopies: a write takes room in the log, and in the next snapshot or a value file.
	writeCopies = 2
	// roomyFraction: a full disk takes writes again when they have an eighth of min-free-bytes. Otherwise they would
	// stop and continue every second.
	roomyFraction = 8
	// freeingMs is how long a file system may take to show the room of deleted files.
	freeingMs = 1000
	// retrySnapshotMs is the pause after a snapshot that has failed although it should fit.
	retrySnapshotMs = 5000
	// maxDeletionBytes keeps one entry from taking the rest of a disk. A longer deletion counts as a consumer.
	maxDeletionBytes = 1 << 20
	// wasteFraction: while no snapshot fits, consumers may lose an eighth of the free space.
	wasteFraction = 8
	// rewriteFraction: while no snapshot fits, cold pages that are written again may take half of what they leave free.
	rewriteFraction = 2
	// backlogFraction: entries that are not applied may take a quarter of the room. Their data need as much again, and
	// the rest is for garbage.
	backlogFraction = 4
)

// DiskReport is one measurement of the disk.
type DiskReport struct {
	DiskAccount
	WriteSeq     uint64 // the newest write of the log that the figures include
	SpilledBytes int64  // written to the value files since the start of the process
	IsCleaning   bool   // files are being deleted or compacted after a snapshot
}

// diskState has what the machine knows about its disk.
type diskState struct {
	report     DiskReport
	isMeasured bool
	hasDelayed bool // the newest write had to wait for room
	// awaitsApplier is that of the core after the last turn. Within a turn, each report of the applier clears it.
	awaitsApplier bool

	// What the log has got, and the report does not include.
	unmeasured      []loggedWrite
	unmeasuredBytes int64 // their sum
	appendedBytes   int64 // in this turn

	dropped      droppedEntry
	refusedBytes int64 // of the newest entries from the leader, if the log had no room for them; otherwise 0

	limit   diskLimit
	windows byMember[logWindow] // of the followers

	coldBytes   int64
	keptBytes   int64 // what a snapshot has besides the keys
	handedBytes int64 // of all entries that the applier got, or of the deltas that have replaced them

	// A cycle is a snapshot and the deletions that follow it.
	begun, ended  diskMark  // the beginning of the newest cycle, and of the newest one that has ended well
	firstAttempt  diskMark  // the beginning of the first one of those that have failed in a row
	lastFit       spillMark // the newest moment at which a snapshot would have fit, or the start of the process
	isInCycle     bool
	mayFit        bool // the disk had about enough room when the newest snapshot began
	freeingEndsMs int64
}

type loggedWrite struct {
	seq   uint64
	bytes int64
}

// diskMark has the figures at the beginning of a snapshot.
type diskMark struct {
	account      DiskAccount
	handedBytes  int64
	spilledBytes int64
	garbageBytes int64 // that the cleaning may leave
}

// spillMark has the figures of the value files at one moment.
type spillMark struct{ spilledBytes, coldBytes int64 }

// DiskAccount returns the newest measurement, with the writes since then and the present size of the data.
func (m *Machine) DiskAccount() DiskAccount {
	d, a := &m.disk, m.measuredAccount()
	logged := d.unmeasuredBytes + d.appendedBytes + m.staging.bytes
	a.FreeBytes -= writeCopies * logged
	a.LogBytes += logged
	return a
}

func (m *Machine) measuredAccount() DiskAccount {
	a := m.disk.report.DiskAccount
	a.DataBytes, a.ColdBytes = int64(m.memory.data.used), m.disk.coldBytes
	a.NextSnapshotBytes = EstimateSnapshot(a.DataBytes, a.ColdBytes, int64(m.memory.pinned.used), m.disk.keptBytes)
	return a
}

// Disk takes a measurement.
func (m *Machine) Disk(report DiskReport) {
	d := &m.disk
	d.report, d.isMeasured = report, true
	for len(d.unmeasured) > 0 && d.unmeasured[0].seq <= report.WriteSeq {
		d.unmeasuredBytes -= d.unmeasured[0].bytes
		d.unmeasured = d.unmeasured[1:]
	}
	if d.isInCycle && !m.snapshot.running && !report.IsCleaning && m.fx.Compact == 0 {
		m.endCycle()
	}
	m.followDisk()
	a := m.DiskAccount()
	if a.spareBytes() >= 0 {
		d.lastFit = spillMark{report.SpilledBytes, a.ColdBytes}
	}
	if !d.isInCycle || m.problems.Has(ProblemNoRoomForValues) { // the snapshot may wait behind the stuck entry
		m.takeRoomBack(&a)
	}
	full := a.RoomBytes() < 0 && !m.expectsRoom(&a, 0)
	if m.diskFull {
		full = a.RoomBytes() < a.MinFreeBytes/roomyFraction
	}
	if full && !m.diskFull && !d.isInCycle { // otherwise diskNeedsSnapshot decides after the cleaning
		m.snapshot.wanted = true
	}
	m.diskFull, m.diskClosed = full, report.isClosed()
	m.Core.SetLowDisk(m.diskFull)
	m.prepareCleaning(&a)
}

// takeRoomBack frees what is kept for slow readers and followers, before writes suffer from it.
func (m *Machine) takeRoomBack(a *DiskAccount) {
	d := &m.disk
	isStuck := m.problems.Has(ProblemNoRoomForValues) // within an entry, no snapshot frees anything
	isShort := isStuck || a.RoomBytes()+m.freeableBytes(a) < a.MinFreeBytes/2
	if a.HeldBytes > 0 && isShort {
		m.fx.EndReaders = true
		d.ended.garbageBytes = math.MaxInt64 // the cleaning has left their files alone
		d.freeingEndsMs = m.upMs() + freeingMs
	}
	if (isShort || a.RoomBytes() < 0) && m.dropKeptLog() {
		d.freeingEndsMs = m.upMs() + freeingMs
	}
}

// DiskFull reports whether the disk has no room for writes, and no snapshot will change that.
func (m *Machine) DiskFull() bool { return m.diskFull }

// NeedsDiskReport reports whether the newest measurement is too old for the next decisions.
func (m *Machine) NeedsDiskReport() bool {
	d, a := &m.disk, m.DiskAccount()
	isWaiting := a.RoomBytes() < 0 && !m.diskFull
	trustedBytes := min(a.RoomBytes()/16, cmp.Or(ClosedBytes(a.MinFreeBytes), math.MaxInt64)) // others may fill the disk
	return isWaiting || d.isInCycle || d.unmeasuredBytes > max(0, trustedBytes)
}

// logged records a write that goes to the log.
func (d *diskState) logged(w *raft.Write) {
	d.appendedBytes = 0
	if len(w.Entries) == 0 || !d.isMeasured {
		return
	}
	d.refusedBytes = 0 // the log goes on, perhaps with the entries of another leader
	var bytes int64
	for i := range w.Entries {
		bytes += loggedBytes(w.Entries[i].Data)
	}
	d.unmeasured = append(d.unmeasured, loggedWrite{w.Seq, bytes})
	d.unmeasuredBytes += bytes
}

func loggedBytes(entry []byte) int64 { return int64(len(entry)) + entryOverheadBytes }

// recovered assumes the worst about the garbage of the process before.
func (d *diskState) recovered(store *fsm.Store) {
	d.ended = diskMark{account: DiskAccount{DataBytes: store.MemoryBytes()}, garbageBytes: math.MaxInt64}
	d.coldBytes, d.keptBytes = store.ColdBytes(), store.KeptBytes()
	d.lastFit.coldBytes = d.coldBytes
}

// replayed is called while the entries of the process before are applied. They are no waste, see wastedBytes.
func (d *diskState) replayed(dataBytes int64) {
	d.firstAttempt.handedBytes, d.firstAttempt.account.DataBytes = d.handedBytes, dataBytes
}

func (m *Machine) beginCycle() {
	d, a := &m.disk, m.DiskAccount()
	d.begun = diskMark{a, d.handedBytes, d.report.SpilledBytes, a.KeptGarbageBytes()}
	if !m.snapshot.failed {
		d.firstAttempt = d.begun
	}
	measured := m.measuredAccount() // DiskAccount counts the newest entries up to three times
	d.isInCycle, d.mayFit = true, measured.spareBytes() >= -a.lastBytes()
}

func (m *Machine) endCycle() {
	d, a := &m.disk, m.DiskAccount()
	d.isInCycle = false
	if m.snapshot.failed {
		return
	}
	if a.RoomBytes()+m.freeableBytes(&a) >= 0 {
		d.freeingEndsMs = m.upMs() + freeingMs
	}
	d.ended, d.lastFit = d.begun, spillMark{d.begun.spilledBytes, d.begun.account.ColdBytes}
}

// freeableBytes estimates how much more room there is after a cycle. It counts what has happened since the last one,
// so a wrong estimate costs only one snapshot.
func (m *Machine) freeableBytes(a *DiskAccount) int64 {
	d := &m.disk
	log := d.handedBytes - d.ended.handedBytes
	replaced := d.report.SpilledBytes - d.ended.spilledBytes + d.ended.account.DataBytes - a.DataBytes
	return log + max(0, replaced) + m.keptTooMuchBytes(a)
}

// keptTooMuchBytes returns the garbage that the last cleaning could leave, because the disk had more room then.
func (m *Machine) keptTooMuchBytes(a *DiskAccount) int64 {
	return max(0, min(a.garbageBytes(), m.disk.ended.garbageBytes)-a.KeptGarbageBytes())
}

// prepareCleaning appends an empty entry if the disk needs a cleaning, and the newest snapshot has all entries.
func (m *Machine) prepareCleaning(a *DiskAccount) {
	isDue := a.RoomBytes() < 0 && m.keptTooMuchBytes(a) > a.worthBytes() && !m.disk.isInCycle
	if isDue && m.Leads() && !m.diskClosed && m.Core.LastIndex() == m.snapshot.fullIndex {
		_, _ = m.append(fsm.AppendEntry(nil, nil)) // the next measurement tries again
	}
}

// diskNeedsSnapshot reports whether a snapshot is due because of the room.
func (m *Machine) diskNeedsSnapshot() bool {
	d, a := &m.disk, m.DiskAccount()
	switch {
	case !d.isMeasured || d.isInCycle:
		return false
	case m.freeableBytes(&a) <= max(a.RoomBytes(), a.worthBytes()):
		return false
	case !m.snapshot.failed:
		return true
	case a.spareBytes() > d.begun.account.spareBytes()+a.worthBytes():
		return true
	}
	mayFit := a.spareBytes() >= 0 || a.NextSnapshotBytes <= a.usableBytes()/2 // see replica.SnapshotWriter
	return mayFit && m.upMs()-m.snapshot.madeMs >= retrySnapshotMs
}

// expectsRoom reports whether writes will soon have a room of so many bytes.
func (m *Machine) expectsRoom(a *DiskAccount, bytes int64) bool {
	d, freeable := &m.disk, m.freeableBytes(a)
	if m.upMs() < d.freeingEndsMs {
		return true
	}
	if a.ClosingBytes > 0 && a.RoomBytes()+a.ClosingBytes >= bytes { // the room comes when deleted files are closed
		return true
	}
	if d.isInCycle { // for a moment, the new snapshot is complete and the old one is still there
		freeable += max(0, a.AllSnapshotsBytes-a.SnapshotBytes-a.WritingBytes)
	}
	isComing := d.isInCycle || freeable > a.worthBytes() && a.spareBytes() >= 0
	return isComing && !m.snapshot.failed && a.RoomBytes()+freeable+d.unmeasuredBytes*writeCopies >= bytes
}

// errAwaitsRoom means that a write can be proposed again soon.
var errAwaitsRoom = errors.New("machine: the write waits for room on the disk")

// roomFor returns the entry that this leader may append for a client's write now. After raft.ErrNoRoom it must refuse
// the write.
func (m *Machine) roomFor(entry []byte) ([]byte, error) {
	if m.hasLongBacklog() && m.Core.Room() == nil { // the clients of quicker members do not wait for this applier
		return nil, errAwaitsRoom
	}
	return m.roomOnDisks(entry, loggedBytes(entry))
}

// roomOnDisks is roomFor for an entry of commands that takes so many bytes of the log, as it is or as effects.
func (m *Machine) roomOnDisks(entry []byte, bytes int64) ([]byte, error) {
	err := m.Core.Room()
	if err == nil && m.disk.isMeasured {
		err = m.ownRoomFor(bytes)
		// The disk is not full yet. A long deletion may free nothing, so it must leave the room for the snapshot.
		if err != nil && len(entry) > maxDeletionBytes {
			return nil, err
		}
	}
	if err == nil {
		err = m.roomInWindows(bytes, command.Never)
	}
	isFull := errors.Is(err, raft.ErrNoRoom)
	if !isFull && !errors.Is(err, errAwaitsRoom) {
		return entry, err
	}
	if len(entry) > maxDeletionBytes && !isFull { // it can wait, and then leaves the room for the snapshot
		return nil, err
	}
	frees := m.freesWithoutRoom(entry)
	isTaken := frees >= command.Later
	if frees == command.Perhaps && isFull { // otherwise the script can wait for room, and do all that it wants
		entry, isTaken = fsm.ForFullDisk(entry), true
	}
	switch {
	case !isTaken:
		return nil, err
	case m.ProtectsSnapshot(), frees <= command.Items && m.awaitsRewrites():
		return nil, errAwaitsRoom
	case frees < command.All && m.awaitsNextSnapshot(bytes):
		return nil, errAwaitsRoom
	case len(entry) > maxDeletionBytes && m.crowdsOutSnapshot(bytes):
		return nil, err
	case bytes <= m.ownWindow().bytesFor(frees):
		return entry, m.roomInWindows(bytes, frees)
	case m.disk.unmeasuredBytes+m.disk.appendedBytes+m.staging.bytes > 0: // they count twice until they are measured
		return nil, errAwaitsRoom
	}
	return nil, err
}

func (m *Machine) ownRoomFor(bytes int64) error {
	a := m.DiskAccount()
	// A long entry may take a part of min-free-bytes.
	needed := max(0, writeCopies*bytes-a.MinFreeBytes/2)
	switch {
	case a.RoomBytes() >= needed+m.withheldBytes(&a):
		return nil
	case a.RoomBytes() < 0 || m.snapshot.running: // a later measurement decides
		return errAwaitsRoom
	case !m.expectsRoom(&a, needed):
		return raft.ErrNoRoom
	}
	if !m.disk.isInCycle && m.freeableBytes(&a) > a.worthBytes() {
		m.snapshot.wanted = true
	}
	return errAwaitsRoom
}

// withheldBytes returns the room that writes must leave while a snapshot runs. This snapshot does not free what they
// take. So they get only half of the room that there will be, and the next one can run beside writes too. They get
// it step by step, so they wait often and briefly.
func (m *Machine) withheldBytes(a *DiskAccount) int64 {
	if !m.snapshot.running || m.snapshot.isDelta {
		return 0
	}
	begun := &m.disk.begun.account
	allowed := min(begun.RoomBytes(), (begun.roomAfterSnapshotBytes()+begun.garbageBytes())/2)
	written := min(1, float64(a.WritingBytes)/float64(begun.NextSnapshotBytes+1))
	return max(0, begun.RoomBytes()-int64(float64(allowed)*(1+3*written)/4))
}

// freesWithoutRoom is fsm.EntryFrees, or Never if the disk is too short even for that.
func (m *Machine) freesWithoutRoom(entry []byte) command.Freeing {
	a, frees := m.DiskAccount(), fsm.EntryFrees(entry, m.limits.Databases)
	if len(entry) > maxDeletionBytes {
		if frees < command.Items {
			return command.Never
		}
		frees = command.Later
	}
	if frees == command.Rest { // a flood of these must not use up the bytes for FLUSHALL
		frees = command.AtOnce
		if a.DataBytes < ClosedBytes(a.MinFreeBytes)/8 {
			frees = command.All
		}
	}
	switch {
	case m.diskClosed && (frees < command.All || !a.hasRoomForFlush(loggedBytes(entry))):
		return command.Never
	case frees < command.Items && !m.hasRoomForConsumers(&a), frees < command.All && !m.hasRoomForDeletions(&a):
		return command.Never
	}
	return frees
}

// hasRoomForConsumers keeps the way out open, because consumers can go on without end. The last bytes are only for
// deletions. While no snapshot fits, consumers must also remove about as much data as they add to the log.
func (m *Machine) hasRoomForConsumers(a *DiskAccount) bool {
	switch {
	case a.usableBytes() < a.lastBytes():
		return false
	case !m.snapshot.failed || a.spareBytes() >= 0:
		return true
	}
	return m.wastedBytes(a) <= a.usableBytes()/wasteFraction
}

// hasRoomForDeletions does not decide while the first snapshot runs. Writes wait for it then, see ProtectsSnapshot.
func (m *Machine) hasRoomForDeletions(a *DiskAccount) bool {
	return !m.snapshot.failed || !m.isUsedUp(a)
}

// hasRoomForRewrites reports whether commands may go on to change cold pages. Each change leaves garbage, and only a
// snapshot frees that. While none fits, most of the room must stay: for the deletion of keys, and for the replay after
// a restart, which may write more than the first run. That replay counts too, or each restart would allow more.
func (m *Machine) hasRoomForRewrites(a *DiskAccount) bool {
	if !m.snapshot.failed || a.spareBytes() >= 0 {
		return true
	}
	since := m.disk.lastFit
	rewrittenBytes := m.disk.report.SpilledBytes - since.spilledBytes - max(0, a.ColdBytes-since.coldBytes)
	return rewrittenBytes <= a.usableBytes()/rewriteFraction
}

// awaitsRewrites reports whether an entry that may change cold pages must wait for those before it. Only the applier
// learns what an entry writes. So hasRoomForRewrites can bound only one entry at a time. The rule begins while a
// snapshot still fits, because the first entry may change that.
func (m *Machine) awaitsRewrites() bool {
	_, term := m.Core.Leader()
	a := m.DiskAccount()
	return a.ColdBytes > 0 && a.spareBytes() < a.lastBytes() && m.stamp.term == term && m.applied < m.stamp.index
}

// isUsedUp reports whether deletions have used up the disk and have freed less, as those of missing keys do. Then the
// rest stays for FLUSHALL and the snapshot after it, which still has scripts, users and the like.
func (m *Machine) isUsedUp(a *DiskAccount) bool {
	return a.usableBytes() < a.lastBytes()+m.disk.keptBytes && m.wastedBytes(a) > a.lastBytes()/wasteFraction
}

// wastedBytes returns what the log has grown more than the data have shrunk, since snapshots began to fail.
func (m *Machine) wastedBytes(a *DiskAccount) int64 {
	first := &m.disk.firstAttempt
	return m.disk.handedBytes - first.handedBytes + a.DataBytes - first.account.DataBytes
}

// ProtectsSnapshot reports whether the log and the values must not grow now, because the running cycle needs the rest
// of the disk. That includes a margin, because the measurement lags, and the cleaning needs room too.
func (m *Machine) ProtectsSnapshot() bool {
	d := &m.disk
	if !d.isMeasured || !d.isInCycle {
		return false
	}
	a := m.DiskAccount()
	isWritten := !m.snapshot.running && !m.snapshot.failed // but the log is not cut yet
	if !d.mayFit && a.WritingBytes == 0 && !isWritten {
		return !m.snapshot.failed && m.isUsedUp(&a)
	}
	return a.spareBytes() < max(0, min(d.begun.account.spareBytes(), a.MinFreeBytes)/2)
}

// crowdsOutSnapshot reports whether so many bytes of the log would take the room of the next snapshot.
func (m *Machine) crowdsOutSnapshot(bytes int64) bool {
	a := m.DiskAccount()
	return m.disk.isMeasured && !m.snapshot.failed && a.spareBytes() < bytes
}

// awaitsNextSnapshot reports whether a write must wait for a snapshot that has not begun. It requests that snapshot if
// the log is long enough. Entries that are not applied count too, because all waiting writes come at once when a cycle
// ends. No write waits for a snapshot that would free too little. During a cycle, ProtectsSnapshot decides.
func (m *Machine) awaitsNextSnapshot(bytes int64) bool {
	a := m.DiskAccount()
	marginBytes := a.MinFreeBytes / 2 // a short entry of a consumer can add much to the data
	if m.disk.isInCycle || !m.crowdsOutSnapshot(bytes+marginBytes) {
		return false
	}
	var freeable int64
	if m.handed > m.snapshot.fullIndex {
		freeable = m.freeableBytes(&a)
	}
	if freeable > a.worthBytes() {
		m.snapshot.wanted = true
	}
	return freeable+int64(m.Core.UncommittedBytes()+m.Core.UnappliedBytes()) > a.worthBytes()
}

func (m *Machine) hasLongBacklog() bool {
	d := &m.disk
	if !d.isMeasured || !d.awaitsApplier {
		return false
	}
	a := m.DiskAccount()
	appliedBytes := min(a.LogBytes, d.handedBytes-d.ended.handedBytes)
	return a.LogBytes-appliedBytes > (a.RoomBytes()+a.LogBytes+a.garbageBytes())/backlogFraction
}
