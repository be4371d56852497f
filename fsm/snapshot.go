package fsm

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"redoubt/fsm/acl"
	"redoubt/fsm/keyspace"
	"redoubt/fsm/search/index"
)

const snapshotMagic = "redoubt-fsm\x06"

var errNoSnapshot = errors.New("not a snapshot of the keyspace, or one of another version")

// Snapshot is the state of a Store as a stream of bytes. The format is in doc.go.
type Snapshot struct {
	part         []byte            // the rest of the head, of some users or of a waiter
	users        *acl.Users        // nil when all are encoded
	usersPart    int               // the first one that is not encoded yet
	waitersBytes uint64            // follows the users
	next         []byte            // follows part; it is not a copy
	waiters      []*waiter         // they are encoded one by one, because all of them may take much memory
	waiterPart   int               // the first one of waiters[0] that is not encoded yet
	images       []*keyspace.Image // the rest of the keyspaces
}

// Snapshot returns the stream. The Store must not change while it is read. Use a View if
// entries are applied at the same time.
func (s *Store) Snapshot() *Snapshot {
	images := []*keyspace.Image{keyspace.NewImage(s.code), keyspace.NewImage(s.requests), keyspace.NewImage(s.space)}
	n := &Snapshot{
		part: s.appendHead(nil), users: s.users, waitersBytes: s.waiters.imageBytes(), waiters: s.waiters.all,
		images: images,
	}
	n.encodeUsers()
	return n
}

// ThinSnapshot is Snapshot without the cold values. RestoreThin reads it.
func (s *Store) ThinSnapshot() *Snapshot {
	n := s.Snapshot()
	n.images[len(n.images)-1].MakeThin()
	return n
}

// HeadSnapshot has only users, settings and the like. Only RestoreWithoutKeys can read it.
func (s *Store) HeadSnapshot() *Snapshot {
	head := New(Config{Databases: len(s.swapped)})
	head.level, head.now, head.users, head.settings = s.level, s.now, s.users, s.settings
	own := append(s.firstFields(), s.lastFields()...)
	for i, field := range append(head.firstFields(), head.lastFields()...) {
		*field = *own[i]
	}
	n := head.Snapshot()
	n.images = n.images[:len(n.images)-1]
	return n
}

// WorkSteps returns the time in steps for which the entries have waited for the disk in this Store. A replay waits as
// long. No state depends on it.
func (s *Store) WorkSteps() int64 { return waitSteps * int64(s.space.Waits()) }

// DirtySet says which keys have changed since a snapshot.
type DirtySet = keyspace.DirtySet

// SwapDirtySet returns the changes since its last call or since RestoreThin, or nil if it does not know them. With
// goesOn, it collects the next ones.
func (s *Store) SwapDirtySet(goesOn bool) *DirtySet { return s.space.SwapDirtySet(goesOn) }

// HasDirtySet reports whether SwapDirtySet would return one.
func (s *Store) HasDirtySet() bool { return s.space.HasDirtySet() }

// IsDirtySetFilling reports whether that set will soon be too large to be kept.
func (s *Store) IsDirtySetFilling() bool { return s.space.IsDirtySetFilling() }

// Delta is ThinSnapshot with only the changed keys. The other parts of the state are complete.
func (s *Store) Delta(dirty *DirtySet) *Snapshot {
	n := s.Snapshot()
	n.images[len(n.images)-1].MakeDelta(dirty)
	return n
}

// LetGo frees the old pages of a View as soon as they are written. The View can only be ended afterwards.
func (n *Snapshot) LetGo() { n.images[len(n.images)-1].LetGo() }

// Omitted returns the cold values that a ThinSnapshot has left out after the newest piece. With these bytes it would
// be a Snapshot. The result is valid until Next.
func (n *Snapshot) Omitted() []Address { return n.images[0].Omitted() }

// Next appends the next piece to dst, about maxBytes, and reports whether it was the last. An
// error is ErrDamaged or a ReadError.
func (n *Snapshot) Next(dst []byte, maxBytes int) (piece []byte, last bool, err error) {
	if len(n.part) > 0 || n.nextPart(maxBytes) {
		take := min(len(n.part), max(maxBytes, 1))
		dst, n.part = append(dst, n.part[:take]...), n.part[take:]
		return dst, false, nil
	}
	dst, last, err = n.images[0].Next(dst, maxBytes)
	if last && len(n.images) > 1 {
		n.images, last = n.images[1:], false
	}
	return dst, last, err
}

// nextPart returns false if only the keyspaces are left.
func (n *Snapshot) nextPart(maxBytes int) bool {
	n.part, n.next = n.next, nil
	if n.users != nil {
		n.encodeUsers()
	}
	if len(n.part) == 0 {
		n.encodeWaiters(maxBytes)
	}
	return len(n.part) > 0
}

// encodeUsers appends the next users to n.part. All of them together may take much memory.
func (n *Snapshot) encodeUsers() {
	const maxBytes = 16 << 10
	for ; n.usersPart < n.users.Parts() && len(n.part) < maxBytes; n.usersPart++ {
		n.part = n.users.AppendPart(n.part, n.usersPart)
	}
	if n.usersPart == n.users.Parts() {
		n.part, n.users = binary.LittleEndian.AppendUint64(n.part, n.waitersBytes), nil
	}
}

// encodeWaiters fills n.part. It leaves the last data of a part in n.next, so that it copies no long ones.
func (n *Snapshot) encodeWaiters(maxBytes int) {
	n.part = nil
	for len(n.waiters) > 0 && len(n.part)+len(n.next) <= maxBytes {
		n.part, n.next = n.waiters[0].appendPart(append(n.part, n.next...), n.waiterPart)
		n.waiterPart++
		if n.waiterPart == n.waiters[0].parts() {
			n.waiters, n.waiterPart = n.waiters[1:], 0
		}
	}
}

// firstFields returns the numbers that precede the settings in a snapshot.
func (s *state) firstFields() []*uint64 {
	return []*uint64{
		&s.index, &s.version, &s.expired, &s.evicted, &s.scripts, &s.forgotten, &s.secret.K0, &s.secret.K1,
	}
}

// lastFields returns those that follow them.
func (s *state) lastFields() (fields []*uint64) {
	for db := range s.swapped {
		fields = append(fields, &s.swapped[db])
	}
	return append(fields, &s.aheadMs, &s.forgottenAhead, &s.imports.renewedMs, &s.imports.untilMs, &s.imports.ownsData)
}

func appendFields(dst []byte, fields []*uint64) []byte {
	for _, field := range fields {
		dst = binary.LittleEndian.AppendUint64(dst, *field)
	}
	return dst
}

func readFields(in io.Reader, fields []*uint64) error {
	for _, field := range fields {
		if err := binary.Read(in, binary.LittleEndian, field); err != nil {
			return err
		}
	}
	return nil
}

// appendHead appends all that comes before the users, and their length.
func (s *Store) appendHead(dst []byte) []byte {
	dst = append(dst, snapshotMagic...)
	dst = binary.LittleEndian.AppendUint64(dst, s.level)
	dst = binary.LittleEndian.AppendUint32(dst, uint32(len(s.swapped)))
	dst = binary.LittleEndian.AppendUint64(dst, uint64(s.now))
	dst = appendFields(dst, s.firstFields())
	dst = s.settings.appendTo(dst)
	dst = appendFields(dst, s.lastFields())
	var part []byte
	usersBytes := 0
	for i := range s.users.Parts() {
		part = s.users.AppendPart(part[:0], i)
		usersBytes += len(part)
	}
	return binary.LittleEndian.AppendUint64(dst, uint64(usersBytes))
}

// Restore returns a Store with the state of a snapshot. The snapshot must end where r ends.
// Restore limits its memory to a small multiple of the data that it has read, even if r
// contains invalid data.
func Restore(r io.Reader, c Config) (*Store, error) { return restoreStore([]io.Reader{r}, c, false) }

// RestoreThin is Restore for a ThinSnapshot, and each Delta after it. c.Values must have their cold values.
func RestoreThin(r io.Reader, c Config, deltas ...io.Reader) (*Store, error) {
	return restoreStore(append([]io.Reader{r}, deltas...), c, true)
}

// RestoreWithoutKeys reads only users, settings and the like. The result is as after DropKeys.
func RestoreWithoutKeys(r io.Reader, c Config) (*Store, error) {
	s := New(c)
	if err := s.restoreHead(bufio.NewReader(r)); err != nil {
		return nil, fmt.Errorf("fsm: restore: %w", err)
	}
	s.DropKeys()
	return s, nil
}

func restoreStore(streams []io.Reader, c Config, isThin bool) (s *Store, err error) {
	var images []*bufio.Reader
	var readBytes int64
	for i := 0; i < len(streams) && err == nil; i++ {
		checked := readerFunc(func(p []byte) (int, error) {
			if c.CheckLoad != nil {
				if err := c.CheckLoad(s.MemoryNeed(), readBytes); err != nil {
					return 0, err
				}
			}
			n, err := streams[i].Read(p)
			readBytes += int64(n)
			return n, err
		})
		s, images = New(c), append(images, bufio.NewReaderSize(checked, 64<<10))
		err = s.restoreHead(images[i]) // that of the last stream counts
	}
	if err == nil {
		err = s.restoreKeys(images, isThin)
	}
	if err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		return nil, fmt.Errorf("fsm: restore: %w", err)
	}
	return s, nil
}

type readerFunc func(p []byte) (int, error)

func (read readerFunc) Read(p []byte) (int, error) { return read(p) }

// restoreHead reads everything before the keys.
func (s *Store) restoreHead(in *bufio.Reader) error {
	start, err := readStart(in)
	if err != nil {
		return err
	}
	s.level, s.now = max(start.Level, LevelEffects), start.Now
	if start.Level < LevelEffects {
		s.old = &oldSnapshot{level: start.Level}
	}
	if err = CheckLevel(s.level, s.config.HighestLevel); err != nil {
		return err
	}
	if start.Databases != uint32(len(s.swapped)) {
		return fmt.Errorf("the snapshot has %d databases, this node %d: is --databases the same on every node?",
			start.Databases, len(s.swapped))
	}
	if s.now < 0 {
		return errors.New("log time is negative")
	}
	if err = readFields(in, s.firstFields()); err != nil {
		return err
	}
	if err = s.settings.read(in, start.Level); err != nil {
		return err
	}
	if s.old != nil {
		err = s.old.readLastFields(in, &s.state)
	} else {
		err = readFields(in, s.lastFields())
	}
	if err != nil {
		return err
	}
	users, err := readSized(in)
	if err != nil {
		return err
	}
	if s.users, err = acl.Restore(users, catalog); err != nil {
		return err
	}
	s.setUsers(s.users)
	if err = s.readWaiters(in); err == nil && s.old != nil {
		err = s.old.skipLongEntries(in)
	}
	if err != nil {
		return err
	}
	if s.code, err = keyspace.Read(in, codeDatabases, s.secret); err != nil {
		return err
	}
	s.requests, err = keyspace.Read(in, 1, s.secret)
	return err
}

func (s *Store) restoreKeys(images []*bufio.Reader, isThin bool) (err error) {
	s.space = s.space.Empty(s.secret)
	s.useValues()
	s.space.UseParallel(s.config.Parallel)
	s.space.SetMeter(s.noMeter())
	defer s.space.SetMeter(nil)
	if len(images) == 1 {
		err = s.space.Load(images[0], isThin)
	} else {
		err = s.space.LoadMerged(images)
	}
	if err != nil {
		return err
	}
	for _, in := range images {
		if _, err = in.ReadByte(); err != io.EOF {
			return cmp.Or(err, errors.New("something follows the end"))
		}
	}
	if s.indexes, err = index.LoadCatalog(s.space, s.indexDB()); err != nil || s.old == nil {
		return err
	}
	return s.old.complete(&s.state)
}

// snapshotStart is the first part of a snapshot of any level.
type snapshotStart struct {
	Magic     [len(snapshotMagic)]byte
	Level     uint64
	Databases uint32
	Now       int64
}

func readStart(in io.Reader) (start snapshotStart, err error) {
	if err = binary.Read(in, binary.LittleEndian, &start); err == nil && string(start.Magic[:]) != snapshotMagic {
		err = errNoSnapshot
	}
	return start, err
}

// ErrDamaged means that the memory of this node has changed by itself. The node must stop.
var ErrDamaged = keyspace.ErrDamaged

// Verify reads all keys and values, and compares them with their digests.
func (s *Store) Verify() (err error) {
	for db := 0; db < s.space.Databases() && err == nil; db++ {
		err = s.space.Verify(db, nil)
	}
	return err
}

// LetGo is for the goroutine that has finished reading a View. Otherwise the View would keep all old pages during a
// long entry, because EndView waits for that.
func (s *Store) LetGo() {
	s.space.LetGo()
	s.dropBuffers()
}

// NextScrub returns the next part of the slow check of the memory, with about maxBytes. view must be a new
// View, and must last until the part has run. When a pass over all keys, scripts and stored replies is
// complete, ok is false once.
func (s *Store) NextScrub(view *Store, maxBytes int64) (part keyspace.ScrubPart, ok bool) {
	spaces, clones := s.spaces(), view.spaces()
	for ; s.scrubbing < len(spaces); s.scrubbing++ {
		if part, ok = spaces[s.scrubbing].NextScrub(clones[s.scrubbing], maxBytes); ok {
			return part, true
		}
	}
	s.scrubbing = 0
	return part, false
}
