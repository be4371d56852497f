package keyspace

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
)

// Address says where Values keeps some bytes. The offset is never 0, and is higher than all earlier ones.
type Address struct {
	Offset uint64
	Length int
}

// Values keeps bytes outside of the Space, usually in files behind a cache. It is private to a node: no result of a
// command depends on what it has. Slices that it returns never change.
type Values interface {
	// Append stores a copy of b, which is not empty. ok is false if there is no room.
	Append(b []byte) (a Address, ok bool)
	// Read returns the bytes at an address. It may wait for a disk. Without keeps, no cache takes them.
	Read(a Address, keeps bool) ([]byte, error)
	// ReadMany is Read for the next parts of a walk that has passed some bytes. A cache takes only the beginning of a
	// long walk.
	ReadMany(addresses []Address, passedBytes int) ([][]byte, error)
	// Cached returns the bytes if that needs no wait, and otherwise nil. It counts as a use.
	Cached(a Address) []byte
	// IsCached is Cached without a use.
	IsCached(a Address) bool
	// Prefetch begins to read one or more addresses into the cache, and uses the slice until it is done. Urgent reads
	// come first: all clients wait for them. Any goroutine may call wait. It reports no errors.
	Prefetch(addresses []Address, isUrgent bool) (wait func())
	// ReadAhead says that Read will soon be called without keeps.
	ReadAhead(a Address)
	// Forget says that the bytes are probably not needed again.
	Forget(a Address)
	// Inherit says that the bytes at heir replace those at a, and will be used as often.
	Inherit(heir, a Address)
	// NeedsSweep reports whether Sweep is worth its time, after one entry has appended so many bytes without one.
	NeedsSweep(bytes int64) bool
	// Sweep frees the bytes from an offset on, except those that mark visits. It may call mark more than once.
	Sweep(from uint64, mark func(visit func(Address))) (freedBytes int64, err error)
	// Damaged is called for bytes that do not match their digest. It returns an error that says where they are.
	Damaged(a Address) error
	// Hold returns Values for another goroutine. They can read all present addresses until Release.
	Hold() Values
	Release()
}

// ReadError is the panic of any method that needs a cold value and cannot get it. A change may be incomplete then,
// so the Space must not be used any more.
type ReadError struct{ Err error }

func (e ReadError) Error() string { return "keyspace: a value cannot be read: " + e.Err.Error() }
func (e ReadError) Unwrap() error { return e.Err }

// CatchReadError turns the panic of a ReadError into an error. It must be deferred.
func CatchReadError(err *error) {
	switch p := recover().(type) {
	case nil:
	case ReadError:
		*err = p
	default:
		panic(p)
	}
}

// Miss is the panic of a method that would have to wait for a value, see Space.SetMayWait.
type Miss struct{}

// disk connects one Space with its Values. A method that gets a nil *disk reads no cold value.
type disk struct {
	space  *Space
	values Values // nil: nothing is cold
	budget Budget
	pool   poolUse
	account
	appended appended

	mayNotWait bool
	onWait     func()
	missing    []Address // what FetchMissing will read
	isScan     bool      // values are read once, so the cache must not take them
	waits      int       // how often a method has waited for the disk
	failure    error

	isDry       bool // a dry run is in progress
	maxDryBytes int64
	forecast    forecast
	coldReads   ColdReads

	// The last cold leaf with long keys that was read. One ZADD needs it four times.
	decoded   *leaf
	decodedAt Address
}

// UseValues lets the Space spill values. It must have no cold value of other Values.
func (s *Space) UseValues(v Values, b Budget) {
	s.disk.values, s.disk.budget = v, b
	s.openAccount()
}

// SetMayWait(false) makes reads panic with a Miss where they would wait for the disk. No key may change meanwhile.
func (s *Space) SetMayWait(may bool) { s.disk.mayNotWait = !may }

// MayWait returns what SetMayWait has set.
func (s *Space) MayWait() bool { return !s.disk.mayNotWait }

// OnWait makes reads call f, which may be nil, before they wait for the disk. Verify also calls it for each page of a
// large value. f may panic if no key changes meanwhile.
func (s *Space) OnWait(f func()) { s.disk.onWait = f }

func (d *disk) beginWait() {
	d.waits++
	d.countCold(readSteps)
	d.poll()
}

// poll lets the function of OnWait end long work. d may be nil.
func (d *disk) poll() {
	if d != nil && d.onWait != nil {
		d.onWait()
	}
}

// Waits returns how often a method has waited for the disk.
func (s *Space) Waits() int { return s.disk.waits }

// ReadFailure returns the first ReadError, or nil.
func (s *Space) ReadFailure() error { return s.disk.failure }

// NoteKey adds the value of a key to FetchMissing, if a read of it would wait.
func (s *Space) NoteKey(db int, key []byte) (isNoted bool) {
	to, l, found := s.search(db, s.PlaceIn(db, key), key)
	if !found {
		return false
	}
	b := l.page.record(to.record)
	return isStub(b) && s.disk.note(stubOf(b).address())
}

// Fetch reads the cold values of some keys side by side, so that their next use need not wait. If the Space may not
// wait, it only notes them for FetchMissing.
func (s *Space) Fetch(db int, keys [][]byte) {
	if s.databases[db].totals.cold == 0 {
		return
	}
	for _, key := range keys {
		s.NoteKey(db, key)
	}
	if d := s.disk; len(d.missing) > 0 && !d.mayNotWait && !d.isDry {
		d.beginWait()
		s.FetchMissing(s.origin == nil)()
	}
}

// maxMissing bounds the reads that one prefetch begins.
const maxMissing = 256

func (d *disk) note(a Address) (isNoted bool) {
	if len(d.missing) >= maxMissing || d.values.IsCached(a) {
		return false
	}
	d.lack(a)
	return true
}

func (d *disk) lack(a Address) {
	if d.isDry {
		d.forecast.add(a)
	} else if !slices.Contains(d.missing, a) {
		d.missing = append(d.missing, a)
	}
}

// Missing returns how many addresses FetchMissing has to read.
func (s *Space) Missing() int { return len(s.disk.missing) }

// ForgetMissing clears the list of missing values. It reads none of them.
func (s *Space) ForgetMissing() { s.disk.missing = nil }

// FetchMissing begins to read what NoteKey and each Miss have named. It returns nil if that is nothing.
func (s *Space) FetchMissing(isUrgent bool) (wait func()) {
	missing := s.disk.missing
	s.disk.missing = nil
	if missing == nil {
		return nil
	}
	return s.disk.values.Prefetch(missing, isUrgent)
}

// read returns the bytes at an address. The caller must check them, and call damaged if they are wrong.
func (d *disk) read(a Address) []byte {
	d.countCold(a.Length / hashedBytesPerStep)
	if !d.isScan {
		if b := d.values.Cached(a); b != nil {
			d.countForeseen(a)
			return b
		}
	}
	if d.mayNotWait {
		d.lack(a)
		panic(Miss{})
	}
	d.beginWait()
	if part := d.forecast.take(a); part != nil {
		d.values.Prefetch(part, true)()
	} else {
		d.coldReads.Unforeseen++
	}
	b, err := d.values.Read(a, !d.isScan)
	if err != nil {
		d.fail(err)
	}
	return b
}

func (d *disk) damaged(a Address) { d.fail(d.values.Damaged(a)) }

func (d *disk) fail(err error) {
	if d.failure == nil {
		d.failure = ReadError{err}
	}
	panic(ReadError{err})
}

// scanning makes the following reads pass the cache, until the result is called.
func (d *disk) scanning() (end func()) {
	before := d.isScan
	d.isScan = true
	return func() { d.isScan = before }
}

// readAhead is called before a scan reads all values of a leaf.
func (d *disk) readAhead(l *leaf) {
	for i := 0; i < l.page.count() && d.values != nil; i++ {
		if b := l.page.record(i); isStub(b) {
			d.values.ReadAhead(stubOf(b).address())
		}
	}
}

// MemoryValues are Values in memory, for a program without a directory. They never ask for a sweep.
type MemoryValues struct {
	all [][]byte // by offset − 1
}

// Append implements Values.
func (m *MemoryValues) Append(b []byte) (Address, bool) {
	m.all = append(m.all, bytes.Clone(b))
	return Address{uint64(len(m.all)), len(b)}, true
}

// Cached implements Values.
func (m *MemoryValues) Cached(a Address) []byte {
	return m.all[a.Offset-1]
}

// ReadMany implements Values.
func (m *MemoryValues) ReadMany(addresses []Address, _ int) (parts [][]byte, err error) {
	for _, a := range addresses {
		parts = append(parts, m.Cached(a))
	}
	return parts, nil
}

// Sweep implements Values.
func (m *MemoryValues) Sweep(from uint64, mark func(visit func(Address))) (freedBytes int64, _ error) {
	kept := slices.Clone(m.all) // a result of Hold may use the old slice
	clear(kept[from-1:])
	mark(func(a Address) { kept[a.Offset-1] = m.Cached(a) })
	for i := from - 1; i < uint64(len(kept)); i++ {
		freedBytes += int64(len(m.all[i]) - len(kept[i]))
	}
	m.all = kept
	return freedBytes, nil
}

var errDigest = errors.New("its bytes do not match their digest")

func (m *MemoryValues) Read(a Address, _ bool) ([]byte, error) { return m.Cached(a), nil }
func (m *MemoryValues) IsCached(Address) bool                  { return true }
func (m *MemoryValues) NeedsSweep(int64) bool                  { return false }
func (m *MemoryValues) Prefetch([]Address, bool) func()        { return func() {} }
func (m *MemoryValues) ReadAhead(Address)                      {}
func (m *MemoryValues) Inherit(_, _ Address)                   {}
func (m *MemoryValues) Forget(Address)                         {}
func (m *MemoryValues) Damaged(a Address) error {
	return fmt.Errorf("value %d: %w", a.Offset, errDigest)
}
func (m *MemoryValues) Hold() Values { return &MemoryValues{m.all} }
func (m *MemoryValues) Release()     {}
