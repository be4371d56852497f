package wal

import (
	"cmp"
	"errors"
	"io"
	"math"
	"os"
	"path/filepath"

	"redoubt/raft"
)

// A conversion replaces the data of the entries after the newest snapshot, and drops the others.
//
//  1. It writes the new log into wal/converting/. Its frames continue the numbers of the old ones. So the two logs have
//     no name in common, and no frame that RUNS names is ever missing.
//  2. It replaces HIGHWATER. This one rename decides. The file names the new frames, and a level that older versions
//     refuse.
//  3. It deletes the old segments, and moves the new ones to their place. After a crash, Open does that.

const convertingName = "converting"

var errSwitching = errors.New("wal: the conversion of the log was interrupted: run redoubt-convert again")

// converted is the part of HIGHWATER that describes a conversion. It stays for ever.
type converted struct {
	First, Last uint64 // the frames that it has written
	Run         uint64 // Runs.Current at that time
}

// writtenBy returns the frames of a run that has ended, without those of a conversion. With these, an old copy of the
// directory could seem to have the versions that the original has reached since.
func (c converted) writtenBy(run, frames uint64) uint64 {
	if c.First == 0 || c.Run != run {
		return frames
	}
	return frames - (c.Last + 1 - c.First)
}

// LogLevel is what a directory says about its log.
type LogLevel struct {
	Exists      bool
	Level       uint64 // see Log.NoteLevel
	IsConverted bool
	IsSwitching bool // a conversion has decided, and has not put its segments in their place
}

// LogLevel reads one small file, and changes none.
func (d Dir) LogLevel() (l LogLevel, err error) {
	var h highWater
	if l.Exists, err = d.load(highWaterName, &h); err != nil {
		return l, err
	}
	l.Level, l.IsConverted = h.Level, h.Converted.First > 0
	if l.IsConverted {
		l.IsSwitching, err = d.isConverting()
	}
	return l, wrap(err)
}

// IsConverted reports whether Convert has written this log, or one that it continues. It is safe for concurrent use.
func (l *Log) IsConverted() bool { return l.converted.First > 0 }

// Stored is the log of a node that does not run. Nothing can be written to it.
type Stored struct {
	Identity  Identity
	Snapshot  *SnapshotFile // nil: there is none
	HardState raft.HardState

	log         *Log
	after, last uint64 // its entries
	lastFrame   uint64
	run         uint64
}

// ReadLog reads and checks the log as Open does, but takes no lock and changes no file. highestLevel is as in Options.
func (d Dir) ReadLog(highestLevel uint64) (*Stored, error) {
	id, err := d.identity()
	if err != nil {
		return nil, err
	}
	o, _ := Options{HighestLevel: highestLevel, CacheBytes: 1}.withDefaults(d)
	l := &Log{dir: d, o: o, seed: frameSeed(id.Incarnation)}
	s, rec, _, err := l.read(id)
	if err := cmp.Or(rec.LostEnd, err); err != nil {
		return nil, err
	}
	l.index = s.index
	return &Stored{
		Identity: id, Snapshot: rec.SnapshotFile, HardState: s.replay.hardState,
		log: l, after: rec.Snapshot.Index, last: s.replay.log.Last(), lastFrame: s.frames(), run: rec.Runs.Current,
	}, nil
}

// Each passes all entries after the snapshot to visit, some at a time, until that fails.
func (s *Stored) Each(visit func([]raft.Entry) error) error {
	for after := s.after; after < s.last; {
		entries, err := s.log.Entries(after)
		if len(entries) == 0 {
			return cmp.Or(err, corrupt(s.log.dir.path(segmentsName), 0, "entry %d is missing", after+1))
		}
		after += uint64(len(entries))
		if err := visit(entries); err != nil {
			return err
		}
	}
	return nil
}

// Conversion says what Convert does. scratch is a directory for temporary files.
type Conversion struct {
	// Level is the command level of the new log, and the highest one that the old log may have.
	Level uint64
	// IsNeeded is called when the directory is locked.
	IsNeeded func() (bool, error)
	// Write must call add for each entry of the old log, in order, with its index and term.
	Write func(old *Stored, scratch Dir, add func(raft.Entry) error) error
	// Check gets the new log from the disk, before it replaces the old one.
	Check func(written *Stored, scratch Dir) error
}

// Convert replaces the log of a node that does not run. After an error or a crash, the directory has either the old
// log or the new one. If the disk is full, Convert frees the room that the node has held, and begins again.
func (d Dir) Convert(c Conversion) error {
	id, err := d.identity() // before the lock creates a file in somebody's directory
	if err != nil {
		return err
	}
	return d.WhileLocked(func() error {
		if err := d.finishRecovery(id); err != nil {
			return wrap(err)
		}
		err := d.convert(c)
		if IsFull(err) && d.freeReserve() == nil && d.ReleaseBallast() == nil {
			err = d.convert(c)
		}
		return err
	})
}

func (d Dir) convert(c Conversion) (err error) {
	if err := d.finishConversion(); err != nil {
		return wrap(err)
	}
	if isNeeded, err := c.IsNeeded(); err != nil || !isNeeded {
		return err
	}
	old, err := d.ReadLog(c.Level)
	if err != nil {
		return err
	}
	defer func() { err = cmp.Or(err, wrap(d.finishConversion())) }()
	log, err := d.converting().beginLog(old)
	if err != nil {
		return wrap(err)
	}
	if err := errors.Join(log.fill(old, c), log.Close()); err != nil {
		return err
	}
	written := *old
	written.log = log
	if err := c.Check(&written, log.dir); err != nil {
		return err
	}
	return wrap(d.switchLog(old, log, c.Level))
}

func (d Dir) converting() Dir {
	d.Path = d.path(segmentsName, convertingName)
	return d
}

func (d Dir) isConverting() (bool, error) {
	_, _, err := d.FS.Stat(d.converting().Path)
	return err == nil, ignoreMissing(err)
}

// beginLog creates an empty log that begins where the entries of old do, and where its frames end.
func (d Dir) beginLog(old *Stored) (*Log, error) {
	first := segment{first: old.lastFrame + 1}
	for _, name := range []string{segmentsName, snapshotsName} {
		if err := MakeDir(d.FS, d.path(name)); err != nil {
			return nil, err
		}
	}
	if err := writeSynced(d.FS, d.path(segmentsName, first.name()), nil); err != nil {
		return nil, err
	}
	s := &scan{segments: segments{first}, replay: replay{cacheBytes: math.MaxInt, hardState: old.HardState}}
	s.replay.begin(old.after, 0)
	l := &Log{
		dir: d, o: old.log.o, seed: old.log.seed, lock: io.NopCloser(nil),
		index: &index{spanBytes: old.log.index.spanBytes},
	}
	l.o.NoSync = true // until Close
	err := l.start(s)
	if err != nil && l.file.File != nil {
		l.file.Close() // report the first error
	}
	return l, err
}

// fill writes at least one frame, which has the hard state.
func (l *Log) fill(old *Stored, c Conversion) error {
	w, bytes := raft.Write{HardState: old.HardState, MustSync: true}, 0
	flush := func() error {
		_, err := l.Append([]raft.Write{w})
		w.Entries, bytes = nil, 0
		return err
	}
	err := c.Write(old, l.dir, func(e raft.Entry) error {
		w.Entries, bytes = append(w.Entries, e), bytes+recordHeaderBytes+entryHeaderBytes+len(e.Data)
		if int64(bytes) < l.index.spanBytes {
			return nil
		}
		return flush()
	})
	if err != nil {
		return err
	}
	if err := flush(); err != nil || l.lastIndex == old.last {
		return err
	}
	return errors.New("wal: the conversion has left out entries")
}

// switchLog is the step that decides.
func (d Dir) switchLog(old *Stored, l *Log, level uint64) error {
	var h highWater
	if _, err := d.load(highWaterName, &h); err != nil {
		return err
	}
	if err := d.SyncSnapshots(); err != nil { // the node may have ended before its sync
		return err
	}
	return d.store(highWaterName, highWater{
		Seq: l.seq, Term: l.durable.Term, Vote: l.durable.Vote, Level: level,
		Clean:     h.Clean && h.Seq == old.lastFrame,
		Converted: converted{First: old.lastFrame + 1, Last: l.seq, Run: old.run},
	})
}

// finishConversion completes a conversion that has decided, and removes the files of any other. It may be interrupted
// and repeated.
func (d Dir) finishConversion() error {
	if is, err := d.isConverting(); !is {
		return err
	}
	var h highWater
	if _, err := d.load(highWaterName, &h); err != nil {
		return err
	}
	if first := h.Converted.First; first > 0 {
		if err := d.replaceSegments(segment{first: first}.name()); err != nil {
			return err
		}
	}
	if err := removeTree(d.FS, d.converting().Path); err != nil {
		return err
	}
	return d.FS.SyncDir(d.path(segmentsName))
}

func (d Dir) replaceSegments(firstNew string) error {
	from, to := Dir{Path: d.converting().path(segmentsName), FS: d.FS}, Dir{Path: d.path(segmentsName), FS: d.FS}
	if err := d.FS.SyncDir(d.Path); err != nil { // the new HIGHWATER must be durable first
		return err
	}
	names, err := d.FS.ReadDir(to.Path)
	for i := 0; i < len(names) && err == nil; i++ {
		if holdsState(names[i]) && names[i] < firstNew {
			err = d.FS.Remove(to.path(names[i]))
		}
	}
	if err == nil {
		names, err = ListDir(d.FS, from.Path)
	}
	for i := 0; i < len(names) && err == nil; i++ {
		err = move(from, to, names[i])
	}
	if err != nil {
		return err
	}
	return d.FS.SyncDir(to.Path) // also if an earlier process has moved the last one
}

// removeTree removes a file, or a directory with all that it has. It follows no link.
func removeTree(f FS, path string) error {
	if err := f.Remove(path); !errors.Is(err, os.ErrExist) { // a directory that is not empty matches it
		return err
	}
	names, err := f.ReadDir(path)
	for i := 0; i < len(names) && err == nil; i++ {
		err = removeTree(f, filepath.Join(path, names[i]))
	}
	if err != nil {
		return err
	}
	return f.Remove(path)
}
