package transfers

import (
	"fmt"
	"slices"
	"time"

	"redoubt/fsm"
	"redoubt/fsm/command"
	"redoubt/fsm/search"
)

// faults has the faults that are still to come.
type faults struct {
	kinds      []fault
	faultsLeft int
	faultShare float64 // the chance of a fault in a step
	// isTurningPoint: a process has just begun or has written to the target. A fault is likely then.
	isTurningPoint bool
	isHealed       bool // no fault is left

	requestBytes, replyBytes int  // a connection breaks after so many more bytes
	isSilent                 bool // the process is not told that
	lateSteps                int  // the longest delay of bytes after their connection has ended
	isUncertain              bool // a cluster answers the next write with UNCERTAIN
	isFailing                bool // a command of the next transaction fails
	isDiskFull               bool // the next write to a temporary file fails
}

func noFaults() faults { return faults{requestBytes: unlimited, replyBytes: unlimited} }

type fault struct {
	name   string
	inject func(w *world)
}

// harmlessFaults are those after which a transfer must succeed without a person's decision.
func harmlessFaults() []fault {
	bytes := func(w *world) int {
		w.isSilent = w.chance(0.1)
		return w.rng.IntN(pick(w.rng, 10, 100, 1000))
	}
	return []fault{
		{"a request is cut", func(w *world) { w.requestBytes = bytes(w) }},
		{"a reply is cut", func(w *world) { w.replyBytes = bytes(w) }},
		{"a process dies", func(w *world) { pick(w.rng, w.processes...).kill() }},
		{"a second process starts", func(w *world) { w.start(0) }},
		{"failover", func(w *world) { w.failover(w.side()) }},
		{"a server refuses commands", func(w *world) { w.side().refusesUntil = w.soon() }},
		{"the memory of the target is full", func(w *world) { w.target.fullUntil = w.soon() }},
		{"the memory of the source is full for good", (*world).fillSource},
		{"a write is uncertain", func(w *world) { w.isUncertain = true }},
		{"the disk is full", func(w *world) { w.isDiskFull = true }},
		{"a node loses its feed", func(w *world) { w.source.nodes[0].feedFrom = uint64(len(w.source.log)) }},
	}
}

func harmfulFaults() []fault {
	return []fault{
		{"a server loses writes", func(w *world) { w.rewind(w.side(), 1+w.rng.IntN(10)) }},
		{"a server restarts empty", func(w *world) { w.rewind(w.side(), unlimited) }},
		{"the target is flushed", func(w *world) { w.isRewound = true; w.target.do(0, "FLUSHALL") }},
		{"a server evicts keys", func(w *world) { w.evict(w.side()) }},
		{"a client writes to the target", (*world).writeToTarget},
		{"a command fails", func(w *world) { w.isFailing = w.oldRedis == "" }},
		{"a name leads elsewhere", (*world).mislead},
		{"the user gives up", (*world).abandon},
	}
}

// chooseFaults leaves out most kinds, so that faults do not hide each other.
func (w *world) chooseFaults() {
	w.faultsLeft, w.faultShare, w.lateSteps = 1+w.rng.IntN(12), pick(w.rng, 0.003, 0.01, 0.05), pick(w.rng, 0, 3, 12)
	w.isHarmed = w.job == follow && w.retention < unlimited
	harmless, harmful := harmlessFaults(), harmfulFaults()
	w.kinds = append(w.kinds, harmless[pick(w.rng, 0, 1, 2, 2)])
	for range w.rng.IntN(4) {
		w.kinds = append(w.kinds, pick(w.rng, harmless...))
	}
	for range pick(w.rng, 0, 1, 1, 2) {
		f := pick(w.rng, harmful...)
		w.kinds = append(w.kinds, fault{f.name, func(w *world) { w.isHarmed = true; f.inject(w) }})
	}
}

func (w *world) injectFault() {
	share := w.faultShare
	if w.isTurningPoint {
		share, w.isTurningPoint = 0.4, false
	}
	if w.faultsLeft == 0 || len(w.processes) == 0 || !w.chance(share) {
		return
	}
	f := pick(w.rng, w.kinds...)
	if w.handedOver != nil || w.isLoaded { // what happens to the data from now on does not concern the transfer
		f = pick(w.rng, w.kinds[0], fault{"failover", func(w *world) { w.failover(w.target) }})
	}
	w.tracef("fault: %s", f.name)
	w.result.Stats.Faults++
	f.inject(w)
	w.faultsLeft--
	if w.faultsLeft == 0 {
		w.after(100, w.heal)
	}
}

func (w *world) heal() {
	w.tracef("the faults end")
	w.faults = noFaults()
	w.isHealed, w.retention = true, unlimited
	w.target.fullUntil = time.Time{}
	for _, s := range w.servers {
		w.names[s.name], s.refusesUntil = s, time.Time{}
	}
	if w.isRewound { // follow waits for ever for a cluster that is gone
		old := slices.Clone(w.processes)
		w.after(300, func() {
			for _, p := range old {
				if slices.Contains(w.processes, p) {
					p.kill()
				}
			}
		})
	}
}

func (w *world) fillSource() {
	if w.oldRedis != "6.0.0" { // it can begin a pause only in a transaction
		w.source.fullUntil = w.now.Add(1000 * time.Hour)
	}
}

// side returns one of the servers that the transfer uses.
func (w *world) side() *server {
	if w.job == export || w.job != load && w.chance(0.5) {
		return w.source
	}
	return w.target
}

func (w *world) soon() time.Time {
	return w.now.Add(w.upTo(pick(w.rng, 100*time.Millisecond, 2*time.Second, 2*timeout)))
}

// failover loses no write. It ends the connections and the pause of a node.
func (w *world) failover(s *server) {
	w.isPauseInDoubt = w.isPauseInDoubt || s == w.source && w.isCuttingOver()
	n := pick(w.rng, s.nodes...)
	w.tracef("%s restarts", n.name)
	n.boot, n.pausedUntil, n.downUntil = n.boot+1, time.Time{}, w.now.Add(w.upTo(time.Second))
	if !s.isRedis {
		s.apply()
		return
	}
	w.isHarmed = w.isHarmed || s == w.source && s.previous != "" // Redis remembers only one earlier history
	s.restart(len(s.log))
	if w.chance(0.3) { // it has loaded a file, so it has no backlog
		s.backlogFrom = len(s.stream)
	}
}

func (w *world) rewind(s *server, entries int) {
	w.tracef("%s loses %d entries", s.name, min(entries, len(s.log)))
	w.isRewound, w.isPauseInDoubt = true, w.isPauseInDoubt || s == w.source && w.isCuttingOver()
	s.restart(max(len(s.log)-entries, 0))
}

// mayChangeTarget is false during a comparison, which cannot see a change of a key that it has read.
// With an old Redis, it does not compare expiries and the last changes.
func (w *world) mayChangeTarget() bool {
	may := !w.isCuttingOver() && w.oldRedis == ""
	w.isChanged = w.isChanged || may
	return may
}

const noEviction = "REDOUBT SET maxmemory-policy noeviction maxmemory 0"

func (w *world) evict(s *server) {
	if s == w.source && w.acceptsWrite() || s == w.target && w.mayChangeTarget() {
		w.isEvicted = true
		s.apply(parse(0, fmt.Sprint("REDOUBT SET maxmemory-policy allkeys-random maxmemory ",
			1+s.store.MemoryBytes()*3/4)))
		s.apply(parse(0, noEviction))
	}
}

func (w *world) writeToTarget() {
	switch {
	case !w.mayChangeTarget():
	case w.job != load && w.chance(0.4): // these keys change often, and no later command fails because of this
		w.target.do(0, "DEL", pick(w.rng, "list", "queue"))
	default:
		k := pick(w.rng, append(sortedKeys(w.source.contents(), nil), key{0, foreign}, key{2, foreign})...)
		w.tracef("a client sets %v", k)
		w.target.do(max(k.db, 0), "SET", k.name, fmt.Sprint(foreign, w.steps))
	}
}

// failCommand may replace a command of a transaction by an error. Often the reply is lost too.
func (w *world) failCommand(queue []fsm.Command) {
	if !w.isFailing || len(queue) == 0 {
		return
	}
	c := &queue[w.rng.IntN(len(queue))]
	if c.Spec == nil || c.Spec.Class != command.Write || c.Spec.FirstKey != 1 && c.Spec.Group != search.Group {
		return
	}
	k := key{c.DB, string(c.Args[1])}
	if c.Spec.Group == search.Group {
		k.db = indexesDB
	}
	if k.isOwn() {
		return
	}
	w.tracef("this command fails: %v", transaction{*c})
	w.failed[k] = w.source.contents()[k]
	*c = fsm.Command{Literal: errorReply("ERR the simulator refuses this")}
	w.isFailing = false
	if w.chance(0.7) {
		w.replyBytes = 0
	}
}

// mislead makes a name lead to the other side, or to a server with other data.
func (w *world) mislead() {
	s, other := w.side(), w.target
	if s == w.target {
		other = w.source
	}
	if w.job == load {
		return // load cannot know which server the user means
	}
	if w.job == export || w.chance(0.6) {
		other = w.names["other-"+s.name]
		if other == nil {
			other = w.newServer("other-"+s.name, s.isRedis)
			other.do(0, "SET", "a", map[*server]string{w.source: "other", w.target: foreign}[s])
		}
	}
	w.tracef("%s leads to %s", s.name, other.name)
	w.isRewound, w.names[s.name] = true, other
	for _, n := range s.nodes {
		n.boot += w.rng.IntN(2)
	}
	w.after(w.rng.IntN(100), func() { w.names[s.name] = s })
}

// abandon ends all processes for longer than the lease.
func (w *world) abandon() {
	w.killAll()
	if w.job != follow {
		w.events = slices.DeleteFunc(w.events, func(e event) bool { e.do(); return true })
		w.pass(lease + time.Second)
		w.checkNothingIsLeft(w.target)
	}
}
