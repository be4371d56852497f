package fsm

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"io"
	"math"
	"math/bits"
	"slices"

	"redoubt/fsm/acl"
	"redoubt/fsm/keyspace"
	"redoubt/fsm/registry"
	"redoubt/fsm/search/index"
)

// state is the replicated state. It depends only on the log. Hash covers it, and a snapshot
// contains it.
type state struct {
	index   uint64 // of the last entry applied
	now     int64  // log time in ms: the highest of all entries
	level   uint64 // of commands
	version uint64 // the version of the last change, see nextVersion
	expired uint64 // number of keys removed because they had expired
	evicted uint64 // number of keys removed to free memory
	space   *keyspace.Space
	secret  keyspace.Secret // of space
	swapped []uint64        // per database: version of the last SWAPDB; copies of the state share it

	settings Settings
	waiters  *waiters
	code     *keyspace.Space // of scripts and functions, see cmd_script.go
	scripts  uint64          // number of scripts that EVAL has ever received
	users    *acl.Users
	indexes  *index.Catalog // it follows from the hidden database of space, see index.go

	checksDefault bool // the default user does not have all permissions

	requests  *keyspace.Space // executed by REDOUBT ONCE, with their replies, see cmd_redoubt.go
	forgotten uint64          // time of the newest request that was forgotten early

	aheadMs        uint64 // how far log time is ahead of the date
	forgottenAhead uint64 // forgotten, as it was before the date was set back
	imports        importState

	// longEntries are in the order of their newest pieces. Only the leader has them. Hash and snapshots leave them out.
	longEntries []longEntry
}

func newState(databases int) state {
	s := state{
		level: LevelEffects, settings: defaultSettings(), users: NewUsers(),
		waiters: &waiters{}, swapped: make([]uint64, databases),
	}
	s.space = keyspace.New(s.indexDB()+1, s.secret)
	s.createSpaces()
	return s
}

// createSpaces creates the empty keyspaces, with the current secret.
func (s *state) createSpaces() {
	s.space, s.indexes = s.space.Empty(s.secret), nil
	s.code = keyspace.New(codeDatabases, s.secret)
	s.code.UseValues(nil, codeBudget())
	s.requests = keyspace.New(1, s.secret)
}

func (s *state) spaces() [3]*keyspace.Space { return [...]*keyspace.Space{s.space, s.code, s.requests} }

func (s *state) databases() int { return len(s.swapped) }

// clone returns a copy for reading. Its keyspaces must be released.
func (s *state) clone() state {
	c := *s
	c.space, c.code, c.requests = s.space.Clone(), s.code.Clone(), s.requests.Clone()
	c.waiters = &waiters{all: slices.Clone(s.waiters.all), digest: s.waiters.digest}
	c.longEntries = slices.Clone(s.longEntries)
	return c
}

// Index returns the index of the last entry applied.
func (s *state) Index() uint64 { return s.index }

// Now returns log time in ms. It never goes back.
func (s *state) Now() int64 { return s.now }

// Hash returns a hash of the replicated state. It is the same on two nodes that have applied the same log. It leaves
// out the limits of commands, which only the leader obeys. So a later version can drop one of them.
func (s *state) Hash() uint64 {
	h := s.space.Digest()
	for _, n := range [...]uint64{
		s.level, s.version, s.code.Digest(), s.requests.Digest(), s.waiters.digest, s.users.Digest(),
	} {
		h = fold(h, n)
	}
	numbers := s.numbers()
	for _, n := range &numbers {
		h = fold(h, n)
	}
	for _, setting := range hashedSettings {
		h = fold(h, s.settings[setting])
	}
	if s.level >= levelSearchSettings {
		for _, setting := range searchSettings {
			h = fold(h, s.settings[setting])
		}
	}
	for _, version := range s.swapped {
		h = fold(h, version)
	}
	return mix(h)
}

// fold adds a number to a hash. Each entry needs a hash of fifty numbers, so it is cheaper than mix. It is reversible,
// so two states that differ in one number never have the same hash.
func fold(h, n uint64) uint64 { return bits.RotateLeft64((h^n)*0x9e3779b97f4a7c15, 29) }

// nextVersion returns the version for the keys that one command changes. It increases with
// every command. Its upper bits are log time: it is the lowest number that is above the last
// version and not below now×2^20. So the version of a key also contains the time of its change.
func (s *state) nextVersion() uint64 {
	s.version = max(s.version+1, uint64(min(s.now, maxVersionTimeMs))<<versionTimeShift)
	return s.version
}

const (
	versionTimeShift = 20
	maxVersionTimeMs = 1<<42 - 1 // the year 2109; later times still leave room for more versions
)

// versionTime returns the log time in ms at which a version was created.
func versionTime(version uint64) int64 { return int64(version >> versionTimeShift) }

// The state has two times. Log time never goes back. It measures how long keys live, and all stored
// times are log times. The date follows the leader's clock, also when this is set back. Clients send
// and see dates. Both times are equal until a clock is set back.

// ClockStepMs: an entry whose time is more than this before the date sets the date back.
const ClockStepMs = 5000

// DateAfter returns the date after an entry with the time entryMs.
func DateAfter(dateMs, entryMs int64) int64 {
	if entryMs > 0 && entryMs < dateMs-ClockStepMs {
		return entryMs
	}
	return max(dateMs, entryMs)
}

// advance moves both times to the time of an entry.
func (s *executor) advance(entryMs int64) {
	before := s.Date()
	switch date := DateAfter(before, entryMs); {
	case date < before:
		s.aheadMs = uint64(s.now - date)
		s.setRequestsBack()
	case date-before > s.AheadMs()/2:
		// Probably the clock was behind and is right again. Keys must not expire because of that.
		s.aheadMs = uint64(max(0, s.now-date))
	}
	s.now = max(s.now, s.logTime(entryMs))
}

// Date returns the date in ms.
func (s *state) Date() int64 { return s.now - s.AheadMs() }

// AheadMs returns how far log time is ahead of the date. If the date advances by more than half of
// this in one entry, the difference shrinks instead. So a leader writes entries more often.
func (s *state) AheadMs() int64 { return int64(s.aheadMs) }

// logTime converts a date. Numbers below 1 are no dates and stay as they are.
func (s *state) logTime(dateMs int64) int64 {
	if dateMs <= 0 {
		return dateMs
	}
	return min(dateMs, math.MaxInt64-s.AheadMs()) + s.AheadMs()
}

// dateOf is the inverse of logTime.
func (s *state) dateOf(logMs int64) int64 {
	if logMs <= 0 {
		return logMs
	}
	return max(logMs-s.AheadMs(), 1)
}

// HistoryBytes is the length of a history id, which consists of hexadecimal digits.
const HistoryBytes = 16

// History returns the history id. It says whose data this is. It is the same on all nodes, and new
// after a cluster was created, restored or recovered. It is "" before the first entry with a time, so
// only while the state is empty.
//
// It needs no entry of its own, and so no command level. The secret is random and comes from the first
// entry. A restore and a recovery keep the secret, and choose a random cluster id.
func (s *Store) History() string { return historyID(s.config.ClusterID, s.secret) }

func historyID(clusterID string, secret keyspace.Secret) string {
	if secret == (keyspace.Secret{}) {
		return ""
	}
	text := binary.LittleEndian.AppendUint64([]byte(clusterID), secret.K0)
	sum := sha256.Sum256(binary.LittleEndian.AppendUint64(text, secret.K1))
	return hex.EncodeToString(sum[:HistoryBytes/2])
}

// Head is the beginning of a snapshot.
type Head struct {
	Level     uint64
	Databases int
	Index     uint64 // of the last entry with a time
	KeyBytes  int64  // the limit for what must stay in memory
	secret    keyspace.Secret
}

// ReadHead reads the beginning of a snapshot of any level.
func ReadHead(r io.Reader) (Head, error) {
	start, err := readStart(r)
	if err != nil {
		return Head{}, err
	}
	var fields struct { // state.firstFields
		Index    uint64
		Counters [5]uint64
		Secret   keyspace.Secret
	}
	if err := binary.Read(r, binary.LittleEndian, &fields); err != nil {
		return Head{}, err
	}
	var settings Settings
	err = settings.read(r, start.Level)
	return Head{start.Level, int(start.Databases), fields.Index, settings.MaxPinnedBytes(), fields.Secret}, err
}

// History returns the history id that the state has in a cluster.
func (h Head) History(clusterID string) string { return historyID(clusterID, h.secret) }

// Diff describes how two states differ, with one call of report for each key or other part. If one
// state is newer, Diff leaves out the keys that were written or have expired since the other. It
// cannot tell whether a key was deleted since.
func Diff(a, b *Store, report func(line string)) {
	isLater := func(r *keyspace.Record) bool {
		return a.index != b.index && (r.Version > min(a.version, b.version) || r.Expired(max(a.now, b.now)))
	}
	versions := 0
	for db := range a.space.Databases() {
		keyspace.Diff(a.space, b.space, db, func(key []byte, inA, inB *keyspace.Record) {
			switch {
			case isLater(inA) || isLater(inB):
			case inA.SameValue(inB) && inA.ExpireAt == inB.ExpireAt:
				versions++
			default:
				report(fmt.Sprintf("db %d key %q: %s | %s%s", db, key,
					describeRecord(a.space, inA), describeRecord(b.space, inB),
					firstOtherItem(a.space, b.space, inA, inB)))
			}
		})
	}
	keyspace.Diff(a.requests, b.requests, 0, func(id []byte, inA, inB *keyspace.Record) {
		if !inA.SameValue(inB) && (a.index == b.index || inA.Exists() && inB.Exists()) {
			report(fmt.Sprintf("the reply to REDOUBT ONCE %q", id))
		}
	})
	for _, part := range []struct {
		name    string
		differs bool
	}{
		{fmt.Sprintf("the versions of %d keys with equal values", versions), versions > 0},
		{"scripts or functions", a.code.Digest() != b.code.Digest()},
		{"users", a.users.Digest() != b.users.Digest()},
		{"settings", a.settings != b.settings},
		{"the state of the import", a.index == b.index && a.imports != b.imports},
		{"waiting clients", a.index == b.index && a.waiters.digest != b.waiters.digest},
	} {
		if part.differs {
			report(part.name)
		}
	}
}

// firstOtherItem describes the first position at which two collections have different items.
func firstOtherItem(a, b *keyspace.Space, inA, inB *keyspace.Record) string {
	if inA.Kind != inB.Kind || inA.Kind == keyspace.String || inA.Kind == keyspace.Stream || inA.Kind.IsRegistered() {
		return ""
	}
	itemsA, itemsB := a.Items(inA), b.Items(inB)
	for i := range min(itemsA.Len(), itemsB.Len()) {
		x, y := itemsA.At(i), itemsB.At(i)
		if textA, textB := describeItem(inA.Kind, &x), describeItem(inA.Kind, &y); textA != textB {
			return fmt.Sprintf(", first in %.80s | %.80s", textA, textB)
		}
	}
	return ""
}

func describeItem(kind keyspace.Kind, item *keyspace.Record) string {
	switch kind {
	case keyspace.List:
		return fmt.Sprintf("%q", item.Bytes())
	case keyspace.Hash:
		return fmt.Sprintf("%q %q", item.Key, item.Bytes())
	case keyspace.SortedSet:
		score, member := keyspace.ScoreOf(item)
		return fmt.Sprintf("%v %q", score, member)
	default:
		return fmt.Sprintf("%q", item.Key)
	}
}

func describeRecord(space *keyspace.Space, r *keyspace.Record) (text string) {
	switch {
	case !r.Exists():
		return "missing"
	case r.Kind == keyspace.String:
		text = fmt.Sprintf("string of %d bytes %.40q", r.Len(), r.Bytes())
	case r.Kind == keyspace.Stream || r.Kind.IsRegistered():
		text = registry.NameOf(r.Kind)
	default:
		items := space.Items(r)
		text = fmt.Sprintf("%s of %d", r.Kind, items.Len())
	}
	if r.ExpireAt != 0 {
		text += fmt.Sprintf(", expires at %d", r.ExpireAt)
	}
	return text
}
