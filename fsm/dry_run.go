package fsm

import (
	"iter"
	"slices"

	"redoubt/fsm/keyspace"
	"redoubt/resp"
)

// Nobody can tell from an entry which keys a script will use, or which pages of a collection. So after a command has
// waited for the disk, the Store makes a dry run of the work that is left. That only finds addresses, which the
// keyspace then reads side by side. Processors do the same ("runahead execution", Mutlu and others 2003).
//
// A script or a transaction that is half done begins again in the dry run. Its result is a guess anyway.
//
// Invariant: a dry run has an executor of its own, and leaves nothing but the forecast of the keyspace.

const (
	waitSteps  = 5000 // the time that a read of the disk takes: half a millisecond
	fetchSteps = 100  // the CPU time of that read

	// A dry run is useful if so many reads have found what it has fetched.
	usefulReads = 4
	// After so many useless ones in a row, each doubles the reads before the next one, up to 1<<maxBackoffs.
	freeFailures, maxBackoffs = 4, 9
)

// dryRuns is what a Store needs for its dry runs.
type dryRuns struct {
	entry       []byte                    // that is being applied, or nil
	nextEntries iter.Seq2[uint64, []byte] // the entries after the current one, with their indexes

	count     uint64
	reads     keyspace.ColdReads // before the newest one
	failures  int                // useless ones in a row
	dueReads  int                // before the next one
	lastIndex uint64             // of the entries that the newest one has reached
	steps     int64              // of those during this entry
}

// OnDryRun sets where a dry run finds the entries after the current one, with their indexes.
func (s *Store) OnDryRun(nextEntries iter.Seq2[uint64, []byte]) { s.dryRuns.nextEntries = nextEntries }

// DryRuns returns how many dry runs the Store has made.
func (s *Store) DryRuns() uint64 { return s.dryRuns.count }

// dryRunIfDue is called before each logged command, also within a script.
//
// The reads since the last dry run must have paid for it. So useless ones cost at most waitSteps for each read.
// That is still too much for a quick disk, so they also get rarer.
func (s *Store) dryRunIfDue() {
	d, reads := &s.dryRuns, s.space.ColdReads()
	allReads := reads.Foreseen + reads.Unforeseen
	if reads.Unforeseen == d.reads.Unforeseen || allReads < d.dueReads || d.entry == nil && s.player.rest == nil {
		return
	}
	steps := s.dryRun(quotaSteps + 2*d.steps) // it must get further than the earlier ones
	d.count++
	d.steps += steps
	d.failures = min(d.failures+1, freeFailures+maxBackoffs)
	if reads.Foreseen-d.reads.Foreseen >= usefulReads {
		d.failures = 0
	}
	d.reads = reads
	backoffReads := 1 << d.failures >> freeFailures
	d.dueReads = allReads + max(backoffReads, (int(steps)+fetchSteps*s.space.ForecastLen())/waitSteps)
}

// endDryRuns is called after each entry.
func (s *Store) endDryRuns() {
	d := &s.dryRuns
	d.entry, d.steps = nil, 0
	if c := s.compiler.ofDryRuns; c != nil && c.libraryBytes > 0 { // the bound falls while the keys grow
		c.limitLibraries(s.librariesBound())
	}
	if s.index >= d.lastIndex {
		s.space.DropForecast()
	}
}

// dryRun returns the steps that it has taken.
func (s *Store) dryRun(maxSteps int64) int64 {
	d := &s.dryRuns
	r := s.newDryRunner(maxSteps)
	work := func() {
		d.lastIndex = s.index
		if s.player.rest != nil {
			r.play(s.player.rest)
			s.eachOperations(s.effectsReader.Rest, r.play)
		} else {
			r.applyEntry(d.entry, s.quota.commands)
		}
		if d.nextEntries == nil {
			return
		}
		for index, entry := range d.nextEntries {
			if r.isOver() {
				return
			}
			d.lastIndex = index
			if IsEffects(entry) {
				s.eachOperations(entry[effectsHeaderLength:], r.play)
			} else {
				r.applyEntry(entry, 0)
			}
		}
	}
	s.code.DryRun(r.maxBytes, func() {
		s.requests.DryRun(r.maxBytes, func() { s.space.DryRun(r.maxBytes, work) })
	})
	r.compiler.forgetPrograms()
	r.compiler.borrowed = nil
	s.compiler.ofDryRuns = new(r.compiler)
	return maxSteps - r.leftSteps
}

// dryRunner executes commands within keyspace.Space.DryRun.
type dryRunner struct {
	*executor
	leftSteps int64
	maxBytes  int64 // for each of these: the keyspace, a command, its reply, a script
	reply     []byte
}

func (s *Store) newDryRunner(maxSteps int64) *dryRunner {
	own := newStore(Config{MaxBulkBytes: s.maxBulkBytes}, s.state, keyspace.New(1, s.secret), false)
	own.OnFailure(func(Failure) {}) // a Miss can leave a value half changed
	r := &dryRunner{executor: &own.executor, leftSteps: maxSteps, maxBytes: minBoundBytes}
	if s.settings.MaxPinnedBytes() > 0 {
		r.maxBytes = s.plan().MaxDryRunBytes()
	}
	r.room = newRoom(s.room.makeRoom, false)
	r.entry.makeRoom, r.room.quickBytes = r.room.fits, r.maxBytes
	r.waiters = &waiters{}
	if kept := s.compiler.ofDryRuns; kept != nil {
		r.compiler = *kept
	}
	r.compiler.borrowed = s.compiler.programs
	r.settings[scriptMaxMemory] = uint64(r.maxBytes)
	r.handlers = slices.Repeat([]handler{r.handle}, len(s.handlers))
	return r
}

func (r *dryRunner) isOver() bool { return r.leftSteps <= 0 || r.space.IsDryRunFull() }

// applyEntry executes the commands of an entry, except the first ones. It ignores data of any other kind.
func (r *dryRunner) applyEntry(entry []byte, skipped int) {
	if r.entry.reset(entry, r.databases()) != nil {
		return
	}
	var c Command
	logged := seeds{r.entry.seed}
	for i := 0; !r.isOver(); i++ {
		r.entry.forget()
		if more, err := r.entry.next(&c); !more || err != nil {
			return
		}
		r.leftSteps--
		if i >= skipped {
			r.applyCommand(&c, &logged)
		}
	}
}

func (r *dryRunner) applyCommand(c *Command, logged *seeds) {
	if c.Exec != nil {
		c.Exec.Watches = nil // its own first half may have changed them
	}
	m := r.newMeter()
	m.steps, m.replyBytes, m.longValueBytes = min(m.steps, r.leftSteps), r.maxBytes, 0
	before := m.progress()
	r.room.begin(true)
	if r.metered(&m, func() { r.reply = r.execute(c, logged, true, 0, r.reply[:0]) }) == errNoRoom {
		r.leftSteps = 0
	}
	r.room.begin(false)
	r.leftSteps -= max(0, m.progress()-before)
}

// handle is the handler of all commands. One that lacks a page replies null, so its script or transaction goes on.
func (r *dryRunner) handle(c *call) {
	if r.isOver() {
		panic(overLimit(resp.ErrTooMuchMemory))
	}
	start := len(c.out)
	defer func() {
		switch p := recover().(type) {
		case nil:
		case keyspace.Miss:
			c.out = resp.AppendNull(c.out[:start], c.proto)
		default:
			panic(p)
		}
	}()
	handlerByNumber[c.spec.Number()](c)
}
