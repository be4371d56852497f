package transfers

import (
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"redoubt/lab/sim"
)

// Run simulates the transfer of one seed. trace receives a line for each event; it may be nil.
func Run(seed uint64, trace io.Writer) sim.Result {
	rng := rand.New(rand.NewPCG(seed, 25))
	w := newWorld(newPlan(rng), rng, trace)
	return w.run(func() { w.startClients(); w.chooseFaults() })
}

type job string

const (
	load    job = "load"
	migrate job = "migrate"
	follow  job = "follow"
	export  job = "export"
)

// plan has the settings of a run.
type plan struct {
	job          job
	toRedis      bool          // the target of follow is a Redis
	oldRedis     string        // the version of the source of migrate, if it is before 7.0
	overwrite    bool          // for load
	pause        time.Duration // of the cut-over
	cutOverSteps int           // a process is asked for the cut-over after so many steps
	latency      time.Duration // the longest round trip
	writeShare   float64       // the chance of a client's write in a step
	backlog      int           // bytes of the replication stream that a Redis keeps
	retention    int           // log entries whose changes a cluster keeps
	queryBytes   int           // client-query-buffer-limit
	scanKeys     int           // the most keys in a reply to SCAN
	feedCount    int           // the most changes in a reply to REDOUBT CHANGES
	catchUpShare float64       // the chance that a process of follow ends when it has caught up
	longValues   int           // values at the source that are too long for one RESTORE
}

const (
	unlimited = 1 << 30
	databases = 3
	timeout   = 15 * time.Second
	lease     = 5 * time.Minute
)

func newPlan(rng *rand.Rand) plan {
	p := plan{
		job:          pick(rng, load, load, migrate, migrate, migrate, migrate, follow, follow, follow, follow, export),
		toRedis:      rng.IntN(3) > 0,
		overwrite:    rng.IntN(3) == 0,
		pause:        pick(rng, 0, 10*time.Second, time.Minute),
		cutOverSteps: rng.IntN(200),
		latency:      pick(rng, time.Millisecond, 5*time.Millisecond, 50*time.Millisecond),
		writeShare:   pick(rng, 0.05, 0.2, 0.6),
		backlog:      pick(rng, 100, 2000, unlimited, unlimited),
		retention:    pick(rng, 10, unlimited, unlimited, unlimited),
		queryBytes:   pick(rng, 12_000, unlimited),
		scanKeys:     pick(rng, 2, 1000),
		feedCount:    pick(rng, 2, 20, unlimited),
		catchUpShare: pick(rng, 0, 0.7),
	}
	if p.job == migrate {
		p.oldRedis = pick(rng, "6.0.0", "6.2.0", "", "", "", "", "", "")
	}
	if rng.IntN(100) == 0 {
		p.longValues, p.queryBytes = 1+rng.IntN(2), unlimited
	}
	return p
}

func pick[T any](rng *rand.Rand, choices ...T) T { return choices[rng.IntN(len(choices))] }

// world is everything in one run.
type world struct {
	plan
	faults
	knowledge
	rng    *rand.Rand
	now    time.Time
	steps  int
	events []event

	source, target *server
	servers        []*server
	names          map[string]*server // where a name leads now
	file           []byte             // what load reads
	write          func()             // lets a client of the source write

	processes []*process // that are alive
	replace   string     // the user gives this to each later process
	lastTries int        // processes that have begun after the last fault
	winner    *process   // it has succeeded

	result  sim.Result
	carried func(c *conn, b []byte, isRequest bool) // sees all bytes of all connections
	trace   io.Writer
}

// event is something that happens at a later step.
type event struct {
	step int
	do   func()
}

func newWorld(p plan, rng *rand.Rand, trace io.Writer) *world {
	w := &world{
		plan:  p,
		rng:   rng,
		now:   time.UnixMilli(1_800_000_000_000).UTC(),
		trace: trace,
		names: map[string]*server{},
	}
	w.states, w.failed, w.faults = map[uint64]int{}, contents{}, noFaults()
	w.carried = func(_ *conn, b []byte, _ bool) {
		w.result.Hash = w.result.Hash*1099511628211 + uint64(crc32.ChecksumIEEE(b))
	}
	w.tracef("%+v", p)
	w.source = w.newServer("source", p.job == migrate)
	w.target = w.newServer("target", p.job == follow && p.toRedis)
	return w
}

func (w *world) tracef(format string, args ...any) {
	if w.trace != nil {
		fmt.Fprintf(w.trace, "%s %5d  %s\n", w.now.Format("04:05.0000"), w.steps, fmt.Sprintf(format, args...))
	}
}

func (w *world) fail(oracle, format string, args ...any) {
	if w.result.Violation == nil {
		w.result.Violation = &sim.Violation{
			Oracle: oracle,
			Text:   fmt.Sprintf(format, args...),
			At:     fmt.Sprint("step ", w.steps),
		}
		w.tracef("violation: %v", w.result.Violation)
	}
}

func (w *world) panicked(cause any) { w.fail("no panic", "%v\n%s", cause, debug.Stack()) }

func (w *world) chance(share float64) bool { return w.rng.Float64() < share }

func (w *world) upTo(d time.Duration) time.Duration { return time.Duration(1 + w.rng.Int64N(int64(d))) }

func (w *world) after(steps int, do func()) { w.events = append(w.events, event{w.steps + steps, do}) }

// maxSteps is far more than a transfer needs with all its faults.
const maxSteps = 20_000

// run calls prepare, and then takes steps until the transfer has succeeded.
func (w *world) run(prepare func()) (result sim.Result) {
	defer func() {
		if cause := recover(); cause != nil {
			w.panicked(cause)
		}
		w.killAll()
		result = w.result
	}()
	prepare()
	for (w.winner == nil || len(w.processes) > 0) && w.result.Violation == nil {
		if len(w.processes) == 0 {
			w.start(max(w.upTo(time.Second), w.source.nodes[0].frozenUntil.Sub(w.now)))
		}
		p := slices.MinFunc(w.processes, func(a, b *process) int { return a.wakeAt.Compare(b.wakeAt) })
		w.step(p.wakeAt)
		if slices.Contains(w.processes, p) && !p.wakeAt.After(w.now) { // the step may have stalled it
			p.resume()
		}
		if w.steps > maxSteps {
			w.fail("progress", "the transfer does not end")
		}
	}
	if w.result.Violation == nil {
		w.checkEnd()
	}
	return w.result
}

// step lets everything happen that is no process.
func (w *world) step(until time.Time) {
	w.steps++
	for range min(1+until.Sub(w.now)/(50*time.Millisecond), 10) {
		if w.chance(w.writeShare) {
			w.write()
		}
	}
	w.pass(until.Sub(w.now))
	for i := 0; i < len(w.events); i++ {
		if e := w.events[i]; e.step <= w.steps {
			w.events, i = slices.Delete(w.events, i, i+1), i-1
			e.do()
		}
	}
	w.injectFault()
}

// pass moves the clock. Keys expire.
func (w *world) pass(d time.Duration) {
	w.now = w.now.Add(max(d, 0))
	for _, s := range w.servers {
		s.tick()
	}
}

// ended does what a user does when a process has ended.
func (w *world) ended(p *process, err error) {
	w.tracef("%s ends: %v", p.name, err)
	w.processes = slices.DeleteFunc(w.processes, func(other *process) bool { return other == p })
	switch {
	case w.winner != nil || w.result.Violation != nil:
	case err == nil && p.untilCaughtUp:
		w.checkCaughtUp(p)
	case err == nil:
		w.checkSuccess(p)
	case w.handedOver != nil && w.handedOver != p && len(w.processes) > 0: // a rival has given up
	case w.handedOver != nil && !strings.Contains(err.Error(), "do not move the clients"):
		// The target belongs to the clients, so a new copy is not what the user wants.
		w.write = func() {}
		if w.job == migrate || w.handedOver.target.mark() == nil {
			w.checkSuccess(w.handedOver)
		}
	default:
		w.isHarmed, w.handedOver = w.isHarmed || w.handedOver != nil, nil
		w.checkFailure(p, err)
	}
}
