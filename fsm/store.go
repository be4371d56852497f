package fsm

import (
	"fmt"
	"math"
	"slices"

	"redoubt/acl"
	"redoubt/keyspace"
	"redoubt/resp"
)

// Config must be the same on every node, except for HighestLevel: replies depend on it.
type Config struct {
	Databases    int    // numbered from 0; 0 means DefaultDatabases
	MaxBulkBytes int    // longest string value (proto-max-bulk-len); 0 means DefaultMaxBulkBytes
	HighestLevel uint64 // the highest command level that this node supports; 0 means HighestLevel
}

// Redis's defaults.
const (
	DefaultDatabases    = 16
	DefaultMaxBulkBytes = 512 << 20
)

func (c Config) withDefaults() Config {
	if c.Databases == 0 {
		c.Databases = DefaultDatabases
	}
	if c.MaxBulkBytes == 0 {
		c.MaxBulkBytes = DefaultMaxBulkBytes
	}
	if c.HighestLevel == 0 {
		c.HighestLevel = HighestLevel
	}
	return c
}

// Store contains the keyspace and the rest of the replicated state. It belongs to one
// goroutine.
type Store struct {
	config        Config
	maxReplyBytes int // MaxReplyBytes, except in tests

	// The replicated state. It depends only on the log. Hash covers it, and a snapshot contains
	// it.
	index   uint64 // of the last entry applied
	now     int64  // log time in ms: the highest of all entries
	level   uint64 // of commands
	version uint64 // the version of the last change, see nextVersion
	expired uint64 // number of keys removed because they had expired
	evicted uint64 // number of keys removed to free memory
	space   *keyspace.Space
	secret  keyspace.Secret // of space
	swapped []uint64        // per database: version of the last SWAPDB

	settings Settings
	waiters  waiters
	code     *keyspace.Space // of scripts and functions, see code.go
	scripts  uint64          // number of scripts that EVAL has ever received
	users    *acl.Users

	checksDefault bool // the default user does not have all permissions

	requests  *keyspace.Space // executed by REDOUBT ONCE, with their replies, see once.go
	forgotten uint64          // time of the newest request that was forgotten early

	// From Level2 on.
	aheadMs        uint64 // see AheadMs
	forgottenAhead uint64 // see setRequestsBack

	wait      *Wait      // see Wait
	stopwatch *Stopwatch // nil: no measurement
	listener  Listener   // nil: none
	reports   bool       // whether changes are reported, see findReports
	// isExpiryBehind: more keys and fields have expired than the entry has removed.
	isExpiryBehind bool
	change         Change // the last one that was reported
	plain          plainCommand

	// Counters of this node.
	hits, misses uint64
	commands     uint64

	meter       meter // of the running command
	meters      meters
	isReplaying bool  // nobody reads the replies
	undo        *undo // of the running script or savepoint
	engine      engine
	within      int // nesting depth: the number of commands that contain the current one

	// Memory that every entry reuses.
	entry  entryReader
	call   call
	block  [blockCommands]Command // decoded commands that are executed next
	warmer keyspace.Warmer
}

// blockCommands is the number of commands that are decoded and executed together.
const blockCommands = keyspace.WarmKeys

// New returns an empty Store, to which no entry was applied yet.
func New(c Config) *Store {
	c = c.withDefaults()
	return &Store{
		config:        c,
		level:         firstLevel,
		maxReplyBytes: MaxReplyBytes,
		settings:      usualSettings(),
		users:         NewUsers(),
		meter:         meter{steps: math.MaxInt64}, undo: new(undo),
		space:    keyspace.New(c.Databases, keyspace.Secret{}),
		code:     keyspace.New(codeDatabases, keyspace.Secret{}),
		requests: keyspace.New(1, keyspace.Secret{}),
		swapped:  make([]uint64, c.Databases),
	}
}

// Index returns the index of the last entry applied.
func (s *Store) Index() uint64 { return s.index }

// Now returns log time in ms. It never goes back.
func (s *Store) Now() int64 { return s.now }

// Hash returns a hash of the replicated state. It is the same on two nodes that have applied
// the same log. Replies do not influence it.
func (s *Store) Hash() uint64 {
	h := s.space.Digest()
	for _, n := range [...]uint64{uint64(s.now), s.level, s.version, s.expired, s.evicted, s.secret.K0, s.secret.K1, s.code.Digest(), s.scripts, s.requests.Digest(), s.forgotten} {
		h = mix(h ^ n)
	}
	for _, setting := range s.settings[:settingsAt(s.level)] {
		h = mix(h ^ setting)
	}
	if s.level >= Level2 {
		h = mix(mix(h^s.aheadMs) ^ s.forgottenAhead)
	}
	h = mix(h ^ s.waiters.digest)
	h = mix(h ^ s.users.Digest())
	for _, version := range s.swapped {
		h = mix(h ^ version)
	}
	return h
}

// Apply executes the commands of a committed entry and appends their replies to dst, up to
// about MaxReplyBytes. The index must increase from call to call; gaps are allowed. Only
// AppendEntry creates entries, so an entry that cannot be decoded breaks an invariant, and
// Apply panics. The store does not keep references to entry.
func (s *Store) Apply(index uint64, entry []byte, dst []byte) []byte {
	s.begin(index, entry)
	first, seeds := len(dst), seeds{s.entry.seed}
	for block := s.nextWrites(); len(block) > 0; block = s.nextWrites() {
		s.warm(block)
		for i := range block {
			start := len(dst)
			dst = s.executeLogged(&block[i], &seeds, dst)
			if s.isReplaying || start-first > s.maxReplyBytes {
				dst = dst[:start] // as in ApplyBatch
			}
		}
	}
	s.end()
	return dst
}

// Replay is Apply on a node where nobody reads the replies. It omits the reads of transactions.
// It uses scratch for the other replies, and returns it for the next call.
func (s *Store) Replay(index uint64, entry []byte, scratch []byte) []byte {
	s.isReplaying = true
	defer func() { s.isReplaying = false }()
	return s.Apply(index, entry, scratch[:0])
}

// ApplyBatch is Apply on the node that made entry from batch. It appends the replies of all
// commands of batch in order. Commands that are not in the entry run at their position between
// the writes.
func (s *Store) ApplyBatch(index uint64, entry []byte, batch []Command, dst []byte) []byte {
	s.begin(index, entry)
	logged, own, first := seeds{s.entry.seed}, seeds{^s.entry.seed}, len(dst)
	s.stopwatch.start()
	for part := range slices.Chunk(batch, blockCommands) {
		block := s.withWrites(part)
		s.warm(block)
		for i := range block {
			c := &block[i]
			if c.Class() != Write {
				dst = s.read(c, dst, func() []byte { return s.execute(c, &own, false, first, dst) })
				continue
			}
			start := len(dst)
			dst = s.executeLogged(c, &logged, dst)
			if start-first > s.maxReplyBytes {
				dst = dst[:start] // truncated already
			}
		}
	}
	s.stopwatch.stop()
	if len(s.nextWrites()) > 0 {
		panic(fmt.Sprintf("fsm: entry %d has more writes than its batch", index))
	}
	s.end()
	return dst
}

// executeLogged executes a write, and then serves the clients that were waiting for its
// changes.
func (s *Store) executeLogged(c *Command, seeds *seeds, dst []byte) []byte {
	if s.isOverdue(c) {
		s.stopwatch.skip(1)
		return resp.AppendError(dst, resp.ErrScriptsTookLong)
	}
	first := s.stopwatch.count()
	s.engine.begin()
	out, errText := s.withinLimits(&s.meters.writes, c, func() []byte { return s.execute(c, seeds, true, len(dst), dst) })
	if errText != "" {
		s.stopwatch.ended(c, first)
		out = resp.AppendError(dst, errText)
	}
	s.engine.entrySteps += s.engine.stepsTaken
	s.serveWaiters(seeds)
	return out
}

// ReadBatch executes commands on the current state and appends their replies to dst. None of
// them may write, and the state does not change.
func (s *Store) ReadBatch(batch []Command, seed uint64, dst []byte) []byte {
	return s.ReadBatchWithin(s.maxReplyBytes, batch, seed, dst)
}

// ReadBatchWithin is ReadBatch with a lower limit for the replies, at most MaxReplyBytes.
// Beyond maxBytes, strings are omitted.
func (s *Store) ReadBatchWithin(maxBytes int, batch []Command, seed uint64, dst []byte) []byte {
	return s.readBatch(longReadFactor*s.newMeter().steps, maxBytes, batch, seed, dst)
}

func (s *Store) readBatch(maxSteps int64, maxBytes int, batch []Command, seed uint64, dst []byte) []byte {
	m := s.newMeter()
	m.steps, m.replyBytes, m.freeBytes = maxSteps, math.MaxInt64, minSpareBytes
	s.meters.reads = m
	first, seeds := len(dst)-(s.maxReplyBytes-maxBytes), seeds{seed}
	s.stopwatch.start()
	for block := range slices.Chunk(batch, blockCommands) {
		s.warm(block)
		for i := range block {
			if block[i].Class() == Write {
				panic("fsm: a write in a batch of reads")
			}
			dst = s.read(&block[i], dst, func() []byte { return s.execute(&block[i], &seeds, false, first, dst) })
		}
	}
	s.stopwatch.stop()
	return dst
}

// seeds gives each command its own seed. So the random numbers of a command do not depend on
// how many numbers other commands have used.
type seeds struct{ last uint64 }

func (s *seeds) next() uint64 {
	s.last += 0x9e3779b97f4a7c15
	return mix(s.last)
}

// mix is one step of splitmix64 (Steele, Lea, Flood 2014).
func mix(z uint64) uint64 {
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}

// begin advances log time to that of an entry, and removes expired keys.
func (s *Store) begin(index uint64, entry []byte) {
	if index <= s.index {
		panic(fmt.Sprintf("fsm: entry %d applied after %d", index, s.index))
	}
	if err := s.entry.reset(entry, s.config.Databases); err != nil {
		panic(fmt.Sprintf("fsm: entry %d: %v", index, err))
	}
	s.index, s.change.Number, s.engine.entrySteps = index, -1, 0
	s.advance(s.entry.timeMs)
	if s.secret == (keyspace.Secret{}) { // the first entry
		seeds := seeds{s.entry.seed}
		s.secret = keyspace.Secret{K0: seeds.next() | 1, K1: seeds.next()}
		s.space = keyspace.New(s.config.Databases, s.secret)
		s.code = keyspace.New(codeDatabases, s.secret)
		s.requests = keyspace.New(1, s.secret)
	}
	s.wait = nil
	s.resetMeters()
	s.findReports()
	s.expireDue()
	s.forgetRequests(maxOnceBytes)
	s.serveFreed()
}

// end frees memory after the commands of an entry have run.
func (s *Store) end() {
	s.evictExcess()
	s.serveFreed()
	s.endReports()
}

// serveFreed serves clients that wait for a key that expired or was evicted, such as a lock.
func (s *Store) serveFreed() {
	if len(s.waiters.changed) > 0 {
		s.serveWaiters(&seeds{^mix(s.entry.seed)})
	}
}

// nextWrites decodes the next commands of the entry.
func (s *Store) nextWrites() []Command {
	s.entry.forget()
	n := 0
	for n < len(s.block) && s.nextWrite(&s.block[n]) {
		n++
	}
	return s.block[:n]
}

// withWrites returns a part of a batch in which the writes are replaced by those of the entry.
func (s *Store) withWrites(part []Command) []Command {
	s.entry.forget()
	for i := range part {
		if part[i].Class() != Write {
			s.block[i] = part[i]
		} else if !s.nextWrite(&s.block[i]) {
			panic(fmt.Sprintf("fsm: entry %d has fewer writes than its batch", s.index))
		}
	}
	return s.block[:len(part)]
}

// nextWrite decodes the next command of the entry.
func (s *Store) nextWrite(c *Command) bool {
	more, err := s.entry.next(c)
	if err != nil {
		panic(fmt.Sprintf("fsm: entry %d: %v", s.index, err))
	}
	return more
}

// nextVersion returns the version for the keys that one command changes. It increases with
// every command. Its upper bits are log time: it is the lowest number that is above the last
// version and not below now×2^20. So the version of a key also contains the time of its change.
func (s *Store) nextVersion() uint64 {
	s.version = max(s.version+1, uint64(min(s.now, maxVersionTimeMs))<<versionTimeShift)
	return s.version
}

const (
	versionTimeShift = 20
	maxVersionTimeMs = 1<<42 - 1 // the year 2109; later times still leave room for more versions
)

// versionTime returns the log time in ms at which a version was created.
func versionTime(version uint64) int64 { return int64(version >> versionTimeShift) }
