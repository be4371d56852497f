package fsm

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"redoubt/fsm/acl"
	"redoubt/fsm/command"
	"redoubt/fsm/keyspace"
	"redoubt/internal/bigbytes"
	"redoubt/resp"
)

// Config must be the same on every node, except for HighestLevel: replies depend on it.
type Config struct {
	Databases    int    // numbered from 0; 0 means DefaultDatabases
	MaxBulkBytes int    // longest string value (proto-max-bulk-len); 0 means DefaultMaxBulkBytes
	HighestLevel uint64 // the highest command level that this node supports; 0 means HighestLevel
	ClusterID    string // only for History
}

// Redis's defaults.
const (
	DefaultDatabases    = 16
	DefaultMaxBulkBytes = 512 << 20
)

// Store contains the replicated state, and connects it with this node: its reads, its listener and
// its counters. It belongs to one goroutine.
type Store struct {
	executor
	config        Config
	reads         meter      // of the commands that only this node executes
	isReplaying   bool       // nobody reads the replies
	reportedUsers *acl.Users // the listener knows them

	// Memory that every entry reuses.
	block          [blockCommands]Command // decoded commands that are executed next
	prefetcher     keyspace.Prefetcher
	prefetchReader entryReader                   // see QueueEntryPrefetch
	hints          [blockCommands]*keyspace.Hint // for the commands of the block
}

// blockCommands is the number of commands that are decoded and executed together.
const blockCommands = keyspace.PrefetchKeys

// New returns an empty Store, to which no entry was applied yet.
func New(c Config) *Store {
	c.Databases = cmp.Or(c.Databases, DefaultDatabases)
	c.MaxBulkBytes = cmp.Or(c.MaxBulkBytes, DefaultMaxBulkBytes)
	c.HighestLevel = cmp.Or(c.HighestLevel, HighestLevel)
	return newStore(c, newState(c.Databases), keyspace.New(1, keyspace.Secret{}))
}

func newStore(c Config, st state, readScripts *keyspace.Space) *Store {
	s := &Store{config: c}
	s.executor = executor{
		state: st, handlers: handlerByNumber,
		maxBulkBytes: c.MaxBulkBytes, maxReplyBytes: MaxReplyBytes, meter: unmetered(),
		observer: &observer{state: &s.state, readScripts: readScripts}, readQueued: s.readInTransaction,
	}
	return s
}

// Apply executes the commands of a committed entry and appends their replies to dst, up to
// about MaxReplyBytes. The index must increase from call to call; gaps are allowed. Only
// AppendEntry creates entries, so an entry that cannot be decoded breaks an invariant, and
// Apply panics. The entry must have passed CheckEntryLevel. The store does not keep
// references to entry.
func (s *Store) Apply(index uint64, entry []byte, dst []byte) []byte {
	entry = s.beginEntry(index, entry)
	first, seeds := len(dst), seeds{s.entry.seed}
	for block := s.nextWrites(); len(block) > 0; block = s.nextWrites() {
		s.prefetchBlock(block)
		for i := range block {
			s.useHint(i)
			start := len(dst)
			dst = s.report(s.executeLogged(&block[i], &seeds, dst))
			if s.isReplaying || start-first > s.maxReplyBytes {
				dst = dst[:start] // as in ApplyBatch
			}
		}
	}
	s.endEntry(entry)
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
// the writes. After a Refusal there are no replies.
func (s *Store) ApplyBatch(index uint64, entry []byte, batch []Command, dst []byte) []byte {
	entry = s.beginEntry(index, entry)
	if s.refusal != "" {
		batch = nil
	}
	logged, own, first := seeds{s.entry.seed}, seeds{^s.entry.seed}, len(dst)
	s.stopwatch.start()
	for part := range slices.Chunk(batch, blockCommands) {
		block := s.withWrites(part)
		s.prefetchBlock(block)
		for i := range block {
			s.useHint(i)
			c := &block[i]
			if c.Class() != command.Write {
				dst = s.read(c, dst, func() []byte { return s.execute(c, &own, false, first, dst) })
				continue
			}
			start := len(dst)
			dst = s.report(s.executeLogged(c, &logged, dst))
			if start-first > s.maxReplyBytes {
				dst = dst[:start] // truncated already
			}
		}
	}
	s.stopwatch.stop()
	if len(s.nextWrites()) > 0 {
		panic(fmt.Sprintf("fsm: entry %d has more writes than its batch", index))
	}
	s.endEntry(entry)
	return dst
}

func (s *Store) beginEntry(index uint64, entry []byte) (executed []byte) {
	s.beginReports()
	executed = s.begin(index, entry)
	s.resetReads()
	s.report(nil)
	return executed
}

func (s *Store) endEntry(entry []byte) {
	s.end()
	s.report(nil)
	s.endReports()
	if bigbytes.IsLong(entry) { // the memory that entries reuse would keep it, perhaps for long
		s.entry, s.call, s.block, s.prefetcher = entryReader{}, call{}, [blockCommands]Command{}, keyspace.Prefetcher{}
		s.observer.effect = nil
	}
}

func (s *Store) resetReads() {
	s.reads = s.newMeter()
	s.reads.freeBytes = minSpareBytes
}

// read calls execute, which appends the reply of c to dst. The work and the reply concern only
// this node.
func (s *Store) read(c *Command, dst []byte, execute func() []byte) (out []byte) {
	s.stopwatch.begins(c)
	s.readScripts = s.observer.readScripts
	errText := s.metered(&s.reads, func() { out = execute() })
	s.readScripts = nil
	if errText == "" {
		return out
	}
	s.stopwatch.ended(c)
	return resp.AppendError(dst, errText)
}

// readInTransaction implements executor.readQueued.
func (s *Store) readInTransaction(c *Command, own seeds, base int, dst []byte) []byte {
	if s.isReplaying {
		return dst
	}
	return s.read(c, dst, func() []byte { return s.perform(c, &own, false, base, dst) })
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
	s.resetReads()
	s.wait = nil
	s.reads.steps, s.reads.replyBytes = maxSteps, math.MaxInt64/2
	first, seeds := len(dst)-(s.maxReplyBytes-maxBytes), seeds{seed}
	s.stopwatch.start()
	for block := range slices.Chunk(batch, blockCommands) {
		s.prefetchBlock(block)
		for i := range block {
			s.useHint(i)
			if block[i].Class() == command.Write {
				panic("fsm: a write in a batch of reads")
			}
			dst = s.read(&block[i], dst, func() []byte { return s.execute(&block[i], &seeds, false, first, dst) })
		}
	}
	s.stopwatch.stop()
	return dst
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
		if part[i].Class() != command.Write {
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
