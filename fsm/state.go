package fsm

import (
	"slices"

	"redoubt/fsm/acl"
	"redoubt/fsm/keyspace"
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
	code     *keyspace.Space // of scripts and functions, see code.go
	scripts  uint64          // number of scripts that EVAL has ever received
	users    *acl.Users

	checksDefault bool // the default user does not have all permissions

	requests  *keyspace.Space // executed by REDOUBT ONCE, with their replies, see once.go
	forgotten uint64          // time of the newest request that was forgotten early

	// From Level2 on.
	aheadMs        uint64 // see AheadMs
	forgottenAhead uint64 // see setRequestsBack
	imports        importState

	longEntries []longEntry // in the order of their newest pieces
}

func newState(databases int) state {
	s := state{
		level: firstLevel, settings: defaultSettings(), users: NewUsers(),
		waiters: &waiters{}, swapped: make([]uint64, databases),
	}
	s.createSpaces()
	return s
}

// createSpaces creates the empty keyspaces, with the current secret.
func (s *state) createSpaces() {
	s.space = keyspace.New(s.databases(), s.secret)
	s.code = keyspace.New(codeDatabases, s.secret)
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

// Hash returns a hash of the replicated state. It is the same on two nodes that have applied
// the same log. Replies do not influence it.
func (s *state) Hash() uint64 {
	h := s.space.Digest()
	for _, n := range [...]uint64{
		uint64(s.now), s.level, s.version, s.expired, s.evicted, s.secret.K0, s.secret.K1,
		s.code.Digest(), s.scripts, s.requests.Digest(), s.forgotten,
	} {
		h = mix(h ^ n)
	}
	for _, setting := range s.settings[:settingsAt(s.level)] {
		h = mix(h ^ setting)
	}
	if s.level >= Level2 {
		i := s.imports
		for _, n := range [...]uint64{s.aheadMs, s.forgottenAhead, i.renewedMs, i.untilMs, i.ownsData} {
			h = mix(h ^ n)
		}
	}
	for i := range s.longEntries {
		for _, n := range s.longEntries[i].numbers() {
			h = mix(h ^ n)
		}
	}
	h = mix(h ^ s.waiters.digest)
	h = mix(h ^ s.users.Digest())
	for _, version := range s.swapped {
		h = mix(h ^ version)
	}
	return h
}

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
