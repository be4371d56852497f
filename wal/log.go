package wal

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"

	"redoubt/internal/bigbytes"
	"redoubt/raft"
)

const (
	defaultSegmentBytes = 8 << 20
	minSegmentBytes     = 256
	maxSegmentBytes     = 512 << 20
	defaultBallastBytes = 16 << 20
)

// DefaultFrameBytes is the default of Options.FrameBytes.
const DefaultFrameBytes = 4 << 20

// Options of a Log. The zero value is the default.
type Options struct {
	// SegmentBytes is the size at which a segment is full; 0: 8 MB, or less on a small volume.
	SegmentBytes int
	// FrameBytes is the maximum size of a frame with several entries, without its hard state.
	// It also determines the size of the frame buffer; 0: 4 MB.
	FrameBytes int
	// LongEntryBytes is the length above which an entry gets a long frame; 0: 64 MB, which is also the maximum.
	// Only tests set it. A long frame raises the level of the log to 6, see NoteLevel.
	LongEntryBytes int
	// CacheBytes is about how much of the log Open returns as entries; 0:
	// raft.DefaultCacheBytes. Entries that may be uncommitted are always returned.
	CacheBytes int
	// NoSync leaves it to the operating system when frames reach the disk. A crash of the
	// machine then loses acknowledged writes and votes, and may leave a log that Open refuses.
	NoSync bool
	// HighestLevel is the highest command level that the owner supports, see NoteLevel; 0: it
	// applies no entries.
	HighestLevel uint64
	// Accept is called by Open when it has read the log, and before it changes any file. An error ends
	// Open. Accept may call only Entries of the log. Optional.
	Accept func(log *Log, snapshot *SnapshotFile) error
	// CheckLong is called by Open before it reads the log, with the size of the longest segment that has a long entry,
	// or 0. It will take so much memory. An error ends Open. Optional.
	CheckLong func(bytes int64) error
	// BallastBytes is the size of the ballast file; 0: 16 MB, or less on a small volume; negative: no ballast.
	BallastBytes int64
}

func (o Options) withDefaults(d Dir) (Options, error) {
	o.SegmentBytes = cmp.Or(o.SegmentBytes, int(d.SegmentBytes()))
	o.FrameBytes = cmp.Or(o.FrameBytes, DefaultFrameBytes)
	o.LongEntryBytes = min(cmp.Or(o.LongEntryBytes, maxShortEntryBytes), maxShortEntryBytes)
	o.CacheBytes = cmp.Or(o.CacheBytes, raft.DefaultCacheBytes)
	o.BallastBytes = max(cmp.Or(o.BallastBytes, d.Scaled(defaultBallastBytes)), 0)
	if o.SegmentBytes < minSegmentBytes || o.SegmentBytes > maxSegmentBytes {
		return o, fmt.Errorf("wal: segments of %d bytes: allowed are %d to %d",
			o.SegmentBytes, minSegmentBytes, maxSegmentBytes)
	}
	return o, nil
}

// Recovered is the result of Open.
type Recovered struct {
	// State is the start state of a raft.Core. If there is no snapshot, Snapshot has Index 0
	// and the bootstrap configuration. The Data of the Entries is part of the segment buffers.
	raft.State
	// SnapshotFile is nil if there is no snapshot.
	SnapshotFile *SnapshotFile
	// TornBytes is the size of the unfinished frame that Open has cut off. TornFile is a copy
	// of it, or "" if the disk had no room.
	TornBytes int64
	TornFile  string
	// Clean reports whether the log was closed properly, not by a crash.
	Clean bool
	// Runs is the content of RUNS. Its Ended includes the last run.
	Runs Runs
	// LostEnd is a *CorruptError if the log lacks its last frames. Open refuses such a log.
	LostEnd error

	highTerm uint64 // of HIGHWATER
}

// Log is an open write-ahead log. It belongs to one goroutine. Only Stats, Entries and
// RemoveDetached are safe for concurrent use.
type Log struct {
	dir   Dir
	o     Options
	seed  uint32
	lock  io.Closer
	file  segmentFile
	frame bigbytes.Chain // the frame being built; its buffer is reused

	segments  segments
	detached  detached
	index     *index         // positions of the entries, for readers
	added     added          // entries of the frame being built
	seq       uint64         // number of the newest frame
	hardState raft.HardState // the newest one passed to Append
	durable   raft.HardState // hard state of the newest frame
	base      uint64         // index of the snapshot before the log; entries up to it are never replaced
	lastIndex uint64
	lastTerm  uint64
	level     uint64    // the command level that the entries need
	highWater highWater // the stored one
	converted converted // it does not change after Open

	awaitRoom func() bool // may be nil

	err error // the first disk error, wrapping ErrPoisoned; or ErrClosed

	statsMu   sync.Mutex
	firstSeqs []uint64 // of the segments
	stats     Stats
}

// Stats contains the current figures of a log.
type Stats struct {
	Segments  int
	Bytes     int64  // of all frames on disk
	FirstSeq  uint64 // oldest frame on disk
	LastSeq   uint64 // newest frame
	LastIndex uint64 // last log entry
}

// Stats returns the figures of the log. It is safe for concurrent use.
func (l *Log) Stats() Stats {
	l.statsMu.Lock()
	defer l.statsMu.Unlock()
	return l.stats
}

func (l *Log) publish() {
	st := Stats{Segments: len(l.segments), FirstSeq: l.segments[0].first, LastSeq: l.seq, LastIndex: l.lastIndex}
	for _, s := range l.segments {
		st.Bytes += s.bytes
	}
	l.statsMu.Lock()
	defer l.statsMu.Unlock()
	l.stats, l.firstSeqs = st, l.firstSeqs[:0]
	for _, s := range l.segments {
		l.firstSeqs = append(l.firstSeqs, s.first)
	}
}

// Open locks the data directory d and recovers its log. It repairs the effects of a crash. If
// it finds other damage, it changes nothing and returns a *CorruptError. Other errors are
// ErrLocked, ErrIdentity and those of the file system.
func Open(d Dir, id Identity, o Options) (*Log, Recovered, error) {
	o, err := o.withDefaults(d)
	if err != nil {
		return nil, Recovered{}, err
	}
	if _, err := d.identity(); err != nil { // before the lock creates a file in somebody's directory
		return nil, Recovered{}, err
	}
	held, err := d.lock(d.path(lockName))
	if err != nil {
		return nil, Recovered{}, err
	}
	l := &Log{dir: d, o: o, lock: held, seed: frameSeed(id.Incarnation)}
	rec, err := l.open(id)
	if err != nil {
		if l.file.File != nil {
			l.file.Close() // report the first error
		}
		held.Close()
		return nil, Recovered{}, err
	}
	return l, rec, nil
}

func (l *Log) open(want Identity) (Recovered, error) {
	id, _, err := l.dir.LoadIdentity()
	if err != nil {
		return Recovered{}, err
	}
	if err := id.check(l.dir.Path, want); err != nil {
		return Recovered{}, err
	}
	if err := l.dir.finishRecovery(id); err != nil {
		return Recovered{}, fmt.Errorf("wal: recovery: %w", err)
	}
	if err := l.dir.finishConversion(); err != nil {
		return Recovered{}, fmt.Errorf("wal: conversion: %w", err)
	}
	s, rec, needMark, err := l.read(id)
	if err := cmp.Or(rec.LostEnd, err); err != nil {
		return Recovered{}, err
	}
	l.index = s.index
	if l.o.Accept != nil {
		if err := l.o.Accept(l, rec.SnapshotFile); err != nil {
			return Recovered{}, err
		}
	}
	// Nothing was changed so far. From here on the directory is known to be undamaged.
	if err := l.repair(s, &rec); err != nil {
		return Recovered{}, fmt.Errorf("wal: repair: %w", err)
	}
	if err := l.start(s); err != nil {
		return Recovered{}, err
	}
	if needMark {
		w := raft.Write{HardState: s.replay.hardState, Snapshot: &rec.Snapshot, MustSync: true}
		if _, err := l.Append([]raft.Write{w}); err != nil {
			return Recovered{}, err
		}
	}
	if w := s.replay.recover(&id); w != nil {
		if _, err := l.Append([]raft.Write{*w}); err != nil {
			return Recovered{}, err
		}
	}
	if err := l.dir.layBallast(l.o.BallastBytes); err != nil {
		return Recovered{}, err
	}
	rec.State = s.replay.log.State(s.replay.hardState, rec.Snapshot)
	return rec, nil
}

// read reads the log of id, and compares it with the snapshot, HIGHWATER and RUNS. It changes nothing.
// For needMark see reconcile.
func (l *Log) read(id Identity) (s *scan, rec Recovered, needMark bool, err error) {
	rec.Snapshot.Config = id.Bootstrap
	file, exists, err := l.dir.LatestSnapshot()
	if err != nil {
		return nil, rec, false, err
	}
	if exists {
		rec.Snapshot, rec.SnapshotFile = file.Meta, &file
	}
	var high highWater
	exists, err = l.dir.load(highWaterName, &high)
	if err != nil {
		return nil, rec, false, err
	}
	l.level, l.converted = high.Level, high.Converted
	if l.o.HighestLevel > 0 && l.level > l.o.HighestLevel {
		return nil, rec, false, fmt.Errorf(
			"wal: %w: the cluster is at command level %d, and this version has no level above %d",
			ErrNewer, l.level, l.o.HighestLevel)
	}
	s, err = scanSegments(l.dir, l.seed, l.o, rec.Snapshot.Index)
	if err != nil {
		return nil, rec, false, err
	}
	if err := high.check(l.dir, exists, s); err != nil {
		return nil, rec, false, err
	}
	if rec.Runs, err = l.endedRuns(id.ClusterID, s.frames()); err != nil {
		return nil, rec, false, err
	}
	durableFrames := high.durableFrames(&id, &rec.Runs)
	rec.LostEnd, rec.highTerm = s.lostEnd(durableFrames), high.Term
	s.isSynced = s.frames() == durableFrames
	firstSeq := uint64(1)
	if len(s.segments) > 0 {
		firstSeq = s.segments[0].first
	}
	if firstSeq == high.Converted.First { // no earlier frame is missing
		firstSeq = 1
	}
	if firstSeq == 1 && s.replay.log == nil {
		s.replay.begin(0, 0)
	}
	s.durable = s.replay.hardState
	needMark, reason := s.replay.reconcile(rec.Snapshot, firstSeq)
	if reason != "" {
		return nil, rec, false, corrupt(filepath.Join(s.dir, segment{first: firstSeq}.name()), 0, "%s", reason)
	}
	s.clean = high.Clean && s.torn == nil && s.segments.tail().next() == high.Seq+1
	return s, rec, needMark, nil
}

// start opens the repaired log for writing.
func (l *Log) start(s *scan) error {
	l.segments = s.segments
	flag := 0
	if len(l.segments) == 0 {
		l.segments, flag = segments{{first: 1}}, os.O_CREATE|os.O_EXCL
	}
	tail := l.segments.tail()
	l.file.zeros = zeroAhead[:min(zeroAheadBytes, l.o.SegmentBytes)]
	l.file.limit, l.file.filled = int64(l.o.SegmentBytes), s.filled
	l.seq = tail.next() - 1
	l.hardState, l.durable = s.replay.hardState, s.durable
	l.base, l.lastIndex = s.replay.log.Base(), s.replay.log.Last()
	l.lastTerm = s.replay.log.Term(l.lastIndex)
	l.publish()
	if err := l.file.open(l.dir, *tail, flag); err != nil {
		return wrap(err)
	}
	return wrap(l.dir.withBallast(l.syncNames))
}

// syncNames makes the names of segments and snapshots durable and then updates HIGHWATER. The
// previous process may have stopped between a rename and its sync, and Compact relies on the
// snapshot.
func (l *Log) syncNames() error {
	for _, name := range []string{segmentsName, snapshotsName} {
		if err := l.dir.FS.SyncDir(l.dir.path(name)); err != nil {
			return err
		}
	}
	return l.storeHighWater(false)
}

func (l *Log) storeHighWater(clean bool) error {
	l.highWater = highWater{Seq: l.seq, Term: l.durable.Term, Vote: l.durable.Vote, Level: l.level, Clean: clean}
	l.highWater.Converted = l.converted
	return l.dir.store(highWaterName, l.highWater)
}

// NoteLevel records durably that the following entries need a command level. Open then refuses an
// owner that does not support it, before it changes anything.
func (l *Log) NoteLevel(level uint64) error {
	if l.err != nil || level <= l.level {
		return l.err
	}
	l.level, l.highWater.Level = level, level // the frame stays the same: with NoSync the newest may not be durable
	if err := l.dir.withBallast(func() error { return l.dir.store(highWaterName, l.highWater) }); err != nil {
		return l.poison(err)
	}
	return nil
}

// AwaitRoom sets a function that Append calls if the disk has no room for the next frame and
// the ballast is released already. The frame is not a part of the log at that time. If f returns
// true, Append tries again; if it returns false, Append fails. f may call Compact.
func (l *Log) AwaitRoom(f func() bool) { l.awaitRoom = f }

// Close writes a delayed hard state, marks the log as cleanly closed and unlocks the directory.
// If the log is poisoned, Close writes nothing and returns the error that poisoned it.
func (l *Log) Close() error {
	if errors.Is(l.err, ErrClosed) {
		return nil
	}
	err := l.err
	if err == nil && l.hardState != l.durable {
		if err = l.beginFrame(); err == nil {
			err = l.endFrame(&AppendStats{})
		}
	}
	if err == nil && l.o.NoSync {
		err = l.file.Datasync()
	}
	err = errors.Join(err, l.file.Close())
	if err == nil {
		err = l.dir.withBallast(func() error { return l.storeHighWater(true) })
	}
	l.err = ErrClosed
	return errors.Join(err, l.lock.Close())
}

// poison makes all later calls return err. After a failed fsync, a successful one proves
// nothing. Only a restart can find out what is on the disk.
func (l *Log) poison(err error) error {
	l.err = fmt.Errorf("%w: %w", ErrPoisoned, err)
	return l.err
}
