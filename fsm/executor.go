package fsm

import (
	"fmt"

	"redoubt/fsm/keyspace"
	"redoubt/resp"
)

// executor executes commands. It is all that the code of a command can reach.
//
// Invariant: it can read nothing that only this node knows. TestEntriesCannotReadLocalState checks
// this.
type executor struct {
	state
	// handlers is handlerByNumber. Go does not allow that handlers refer to the variable that lists them.
	handlers []handler

	maxBulkBytes  int // DefaultMaxBulkBytes, except in tests
	maxReplyBytes int // MaxReplyBytes, except in tests

	// These fields describe the current entry or command.
	entry      entryReader
	call       call
	host       scriptHost
	budget     budget
	meter      currentMeter
	meters     meters
	within     int   // nesting depth: the number of commands that contain the current one
	savepoints int   // the number of open ones
	wait       *Wait // see Wait
	importStep importStep
	refusal    string // see Refusal
	// isExpiryBehind: more keys and fields have expired than the entry has removed.
	isExpiryBehind bool

	// The executor writes to these, and gets nothing back.
	observer  *observer
	stopwatch *Stopwatch // nil: no measurement

	compiler compiler
	// readQueued executes a read of a logged transaction, if this node needs the reply.
	readQueued func(c *Command, own seeds, base int, dst []byte) []byte
	// readScripts is observer.readScripts during a read of this node, and nil during a logged command.
	readScripts *keyspace.Space
}

// begin advances log time to that of an entry, and removes expired keys. It returns the entry whose
// commands follow: entry itself, or the long entry that it completes.
func (s *executor) begin(index uint64, entry []byte) []byte {
	if index <= s.index {
		panic(fmt.Sprintf("fsm: entry %d applied after %d", index, s.index))
	}
	if err := s.entry.reset(entry, s.databases()); err != nil {
		panic(fmt.Sprintf("fsm: entry %d: %v", index, err))
	}
	s.index, s.budget.entrySteps = index, 0
	s.advance(s.entry.timeMs)
	if s.secret == (keyspace.Secret{}) { // the first entry
		seeds := seeds{s.entry.seed}
		s.secret = keyspace.Secret{K0: seeds.next() | 1, K1: seeds.next()}
		s.createSpaces()
	}
	if end, ok := s.importEnd(); ok && s.now >= end {
		s.endImportMode()
	}
	s.wait = nil
	s.resetMeters()
	if s.space.SoonestMs() < s.expiryCutoff() {
		s.withoutLimits(s.expireDue)
	}
	s.isExpiryBehind = s.space.SoonestMs() < s.now
	s.forgetRequests(maxOnceBytes)
	s.waiters.noteDue(s.now)
	s.serveFreed()
	s.dropAbandoned()
	s.refusal = ""
	if p, ok := EntryPiece(entry); ok {
		s.entry.Rest = nil
		var whole []byte
		whole, s.refusal = s.takePiece(p)
		if whole != nil {
			entry, s.entry.Rest = whole, whole[headerLength:]
		}
	}
	s.meters.writes.reports.bytes += 2 * int64(len(entry))
	return entry
}

// end frees memory after the commands of an entry have run.
func (s *executor) end() {
	if s.excessBytes() > 0 {
		s.withoutLimits(s.evictExcess)
	}
	s.serveFreed()
}

// serveFreed serves clients that wait for a key that expired or was evicted, such as a lock, and those
// that are due.
func (s *executor) serveFreed() {
	if len(s.waiters.changed) > 0 {
		s.serveWaiters(&seeds{^mix(s.entry.seed)})
	}
}

// executeLogged executes a write, and then serves the clients that were waiting for its
// changes.
func (s *executor) executeLogged(c *Command, seeds *seeds, dst []byte) []byte {
	if s.isOverScriptBudget(c) {
		s.stopwatch.skip(1)
		return resp.AppendError(dst, resp.ErrScriptsTookLong)
	}
	s.stopwatch.begins(c)
	s.budget.begin()
	out, errText := s.withinLimits(&s.meters.writes, c, func() []byte {
		s.beginImportStep()
		out := s.execute(c, seeds, true, len(dst), dst)
		s.endImportStep()
		return out
	})
	if errText != "" {
		s.stopwatch.ended(c)
		out = resp.AppendError(dst, errText)
	}
	s.budget.entrySteps += s.budget.stepsTaken
	s.serveWaiters(seeds)
	return out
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
