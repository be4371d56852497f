package cold

import (
	"cmp"
	"crypto/rand"
	"errors"
	"os"
	"sync/atomic"
	"time"

	"redoubt/fsm"
	"redoubt/replica/valuefile"
	"redoubt/wal"
)

// Options are all optional.
type Options struct {
	Files        valuefile.Options
	CacheBytes   int64 // until SetCacheBytes
	SegmentBytes int   // of the cache
	// Go runs a read beside its caller. nil: only the operating system reads side by side.
	Go func(read func())
	// Missed gets the duration of each read for a command. Any goroutine may call it.
	Missed func(took time.Duration)
	// Allocated is called when the cache or the reads have left about a segment of garbage. It may wait, and may call
	// SetCacheBytes.
	Allocated func()
}

// Store has the cold values of one node. It is safe for concurrent use.
type Store struct {
	Files *valuefile.Files
	// Failed is called for each read that has failed or is damaged, before the reader gets the error. It is also
	// called when a value is refused after a failed write. Set it before other goroutines use the Store.
	Failed func(error)

	options Options
	cache   cache
	queue   prefetchQueue
	misses  atomic.Uint64

	readBytes     atomic.Int64 // since the last report, see noteRead
	hasEndedScans atomic.Bool
}

// Open opens the value files of a data directory that the caller has locked.
func Open(dir wal.Dir, o Options) (*Store, error) {
	files, err := valuefile.Open(dir, o.Files)
	if err != nil {
		return nil, err
	}
	if o.Missed == nil {
		o.Missed = func(time.Duration) {}
	}
	if o.Allocated == nil {
		o.Allocated = func() {}
	}
	s := &Store{Files: files, Failed: func(error) {}, options: o}
	s.cache.segmentBytes, s.cache.maxBytes = cmp.Or(o.SegmentBytes, defaultSegmentBytes), o.CacheBytes
	s.cache.allocated = o.Allocated
	s.cache.clear()
	return s, nil
}

// Scratch is Open for a program that needs the values only while it runs. The files are in a directory, but have no
// names. They end with Files.Close, or when the Store is garbage.
//
// The default directory is $TMPDIR or else /var/tmp, because /tmp is often in memory.
func Scratch(directory string, o Options) *Store {
	dir := wal.Dir{Path: cmp.Or(directory, os.Getenv("TMPDIR"), "/var/tmp"), FS: wal.OS()}
	o.Files.ScratchName = ".redoubt-" + rand.Text() + "-"
	s, _ := Open(dir, o) // it reads nothing
	return s
}

// CacheBytes returns the memory of the cache.
func (s *Store) CacheBytes() int64 {
	s.cache.mu.Lock()
	defer s.cache.mu.Unlock()
	return s.cache.bytes()
}

// SetCacheBytes returns when the cache is within a new limit.
func (s *Store) SetCacheBytes(maxBytes int64) { s.cache.setLimit(maxBytes) }

// Use prepares the load of a snapshot, which replaces any other state. See valuefile.Files.Use.
func (s *Store) Use(snapshot wal.SnapshotFile) error {
	s.cache.clear()
	return s.Files.Use(snapshot)
}

// errScanEnded is no failure of the disk.
var errScanEnded = errors.New("the node is stopping")

// EndScans makes the views fail that read all their values. One key can have more than the disk reads in minutes.
func (s *Store) EndScans() { s.hasEndedScans.Store(true) }

// Stats are figures since the start of the process.
type Stats struct {
	valuefile.Stats
	CacheBytes   int64
	Hits, Misses uint64 // of commands in the cache
}

// Stats returns the current figures.
func (s *Store) Stats() Stats {
	stats := Stats{Stats: s.Files.Stats(), Misses: s.misses.Load()}
	s.cache.mu.Lock()
	defer s.cache.mu.Unlock()
	stats.CacheBytes, stats.Hits = s.cache.bytes(), s.cache.hits
	return stats
}

// Values returns the Store for a keyspace that changes.
func (s *Store) Values() fsm.Values { return values{store: s} }

// values implements fsm.Values.
type values struct {
	store *Store
	held  *valuefile.Set // nil: the current files
}

func (v values) files() *valuefile.Set {
	if v.held != nil {
		return v.held.Hold()
	}
	return v.store.Files.Hold()
}

// key returns the key of a value in the cache.
func (v values) key(a fsm.Address) uint64 {
	if v.held != nil {
		return v.held.Base() + a.Offset
	}
	return v.store.Files.Base() + a.Offset
}

func (v values) Hold() fsm.Values { return values{v.store, v.files()} }
func (v values) Release()         { v.held.Release() }

func (v values) Cached(a fsm.Address) []byte { return v.store.cache.get(v.key(a), true) }
func (v values) IsCached(a fsm.Address) bool { return v.store.cache.get(v.key(a), false) != nil }
func (v values) Forget(a fsm.Address)        { v.store.cache.forget(v.key(a)) }
func (v values) Inherit(heir, a fsm.Address) { v.store.cache.inherit(v.key(heir), v.key(a)) }

// Append also puts the value into the cache. It was written not long ago, so one read is enough to keep it.
func (v values) Append(b []byte) (fsm.Address, bool) {
	e, ok := v.store.Files.Append(b)
	if ok {
		v.store.cache.put(v.key(fsm.Address(e)), b, keptUses-1)
	} else if err := v.store.Files.Err(); err != nil { // the next Flush would tell it too late
		v.store.Failed(err)
	}
	return fsm.Address(e), ok
}

func (v values) Read(a fsm.Address, keeps bool) ([]byte, error) {
	if b := v.store.cache.get(v.key(a), false); b != nil {
		return b, nil
	}
	if !keeps && v.held != nil && v.store.hasEndedScans.Load() {
		return nil, errScanEnded
	}
	files := v.files()
	defer files.Release()
	if keeps {
		return v.store.fetch(files, a, 1)
	}
	return v.store.read(files, a)
}

// walkShare: one walk may fill the cache divided by this. So it leaves the hot values there.
const walkShare = 8

func (v values) ReadMany(addresses []fsm.Address, passedBytes int) ([][]byte, error) {
	s := v.store
	extents := make([]valuefile.Extent, len(addresses))
	for i, a := range addresses {
		extents[i] = valuefile.Extent(a)
		s.noteRead(a.Length)
	}
	files, began := v.files(), time.Now()
	defer files.Release()
	parts, err := files.ReadMany(extents)
	s.misses.Add(uint64(len(addresses)))
	s.options.Missed(time.Since(began))
	if err != nil {
		s.Failed(err)
		return nil, err
	}
	roomBytes := s.cache.limit()/walkShare - int64(passedBytes)
	for i := 0; i < len(parts) && roomBytes > 0; i++ {
		s.cache.put(v.key(addresses[i]), parts[i], 1)
		roomBytes -= int64(len(parts[i]))
	}
	return parts, nil
}

func (v values) ReadAhead(a fsm.Address) {
	if !v.IsCached(a) {
		files := v.files()
		defer files.Release()
		files.ReadAhead(valuefile.Extent(a))
	}
}

func (s *Store) read(files *valuefile.Set, a fsm.Address) ([]byte, error) {
	s.noteRead(a.Length)
	b, err := files.Read(valuefile.Extent(a))
	if err != nil {
		s.Failed(err)
	}
	return b, err
}

// noteRead counts the buffer of a read as garbage. Reads from the page cache are faster than the collector.
func (s *Store) noteRead(bytes int) {
	if s.readBytes.Add(int64(bytes)) >= defaultSegmentBytes {
		s.readBytes.Store(0)
		s.options.Allocated()
	}
}

// fetch reads a value into the cache.
func (s *Store) fetch(files *valuefile.Set, a fsm.Address, uses byte) ([]byte, error) {
	began := time.Now()
	b, err := s.read(files, a)
	if err == nil {
		s.cache.put(files.Base()+a.Offset, b, uses)
	}
	s.misses.Add(1)
	s.options.Missed(time.Since(began))
	return b, err
}

func (v values) NeedsSweep(bytes int64) bool { return v.store.Files.NeedsSweep(bytes) }

func (v values) Sweep(from uint64, mark func(visit func(fsm.Address))) (freedBytes int64, err error) {
	before := v.store.Files.Stats().FileBytes
	err = v.store.Files.SweepFrom(from, func(visit func(valuefile.Extent) error) (err error) {
		mark(func(a fsm.Address) { err = cmp.Or(err, visit(valuefile.Extent(a))) })
		return err
	})
	if err != nil {
		v.store.Failed(err)
	}
	return before - v.store.Files.Stats().FileBytes, err
}

func (v values) Damaged(a fsm.Address) error {
	files := v.files()
	defer files.Release()
	err := files.Damaged(valuefile.Extent(a), "the value, or its copy in memory, does not match the digest of its key")
	v.store.Failed(err)
	return err
}
