package prove

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"redoubt/internal/await"
	"redoubt/lab/probe"
	"redoubt/resp"
)

// Config describes a run.
type Config struct {
	Servers        []resp.URL // nodes with the same data, or Sentinels
	Sentinel       string     // name of the primary; "" = Servers are no Sentinels
	User, Password string     // for the nodes with the data; "" = the login of the URL
	Wait           int        // a write is confirmed only if WAIT counts so many replicas
	NoEviction     bool       // the user knows that the server evicts nothing

	Faults   []Fault       // happen in this order; the run ends after the last
	Calm     time.Duration // time with confirmed writes before and after each fault
	Duration time.Duration // of a run without Faults
	Patience time.Duration // how long the server may take to work again after a fault
	Settle   time.Duration // how long a missing write must stay missing

	Tell func(line string) // gets what happens, from one goroutine at a time
}

// Fault breaks something and repairs it.
type Fault struct {
	Name string
	Run  func() error
}

type run struct {
	config   Config
	prefix   string
	recorder *probe.Recorder
	workers  sync.WaitGroup
	stop     func() // ends the workers

	mu       sync.Mutex
	report   Report
	writing  map[string]bool    // addresses that have confirmed a write
	watched  map[string]bool    // addresses that have taken a write
	evicted  map[string]float64 // by address: evicted_keys
	replicas map[string]int     // by address: the most that it has had
	keyTime  int64              // the time of the run without its outages
	aged     int64              // when keyTime last grew
}

// Run tests the servers. When ctx ends, the clients stop early, and the rest of the run still happens.
// An error means that the run could not begin.
func Run(ctx context.Context, config Config) (*Report, error) {
	r := &run{
		config:   config,
		prefix:   "{redoubt-prove-" + strings.ToLower(rand.Text()[:12]) + "}:",
		recorder: probe.NewRecorder(),
		writing:  map[string]bool{},
		watched:  map[string]bool{},
		evicted:  map[string]float64{},
		replicas: map[string]int{},
	}
	r.report = Report{Prefix: r.prefix, Failures: map[string]int{}, Faults: len(config.Faults)}
	if err := r.checkServers(); err != nil {
		return nil, err
	}
	r.tell("the clients begin; their keys begin with %s", r.prefix)
	r.load(ctx)
	r.tell("the clients have stopped; reading back")

	ctx = context.WithoutCancel(ctx)
	history := r.recorder.Take()
	end, err := r.readBack(ctx, history)
	if err != nil {
		r.report.NotReadBack = err.Error()
	}
	if err := r.cleanUp(history); err != nil {
		r.report.NotCleanedUp = err.Error()
	}
	r.report.verify(ctx, history, end)
	r.report.Verdict, r.report.Reason = r.report.decide()
	return &r.report, nil
}

// checkServers returns an error unless a node confirms writes, and all such nodes are safe and share their data.
func (r *run) checkServers() (err error) {
	var clients []*client
	var failures []error
	for i := range r.config.Servers {
		c := r.newClientAt(i)
		defer c.Disconnect()
		if _, err := c.ask("GET", r.prefix+markerKey); err != nil { // it leads to the node that gets the keys
			failures = append(failures, err)
			continue
		}
		if err := c.inspect(); err != nil {
			return fmt.Errorf("%w; the test could push out other keys or fill the server", err)
		}
		clients = append(clients, c)
	}
	var count int64
	for _, c := range clients {
		v, failure := c.ask("INCR", r.prefix+markerKey)
		if failure != nil {
			failures = append(failures, failure)
			continue
		}
		if v.Int <= count {
			err = fmt.Errorf("%s does not have the data of the nodes before it; give the nodes of one cluster",
				c.Node().Name())
		} else if err == nil {
			c.learnReplicas()
			err = c.checkMajority()
		}
		count = v.Int
	}
	if count == 0 {
		err = fmt.Errorf("no node confirms a write:\n%w", errors.Join(failures...))
	}
	if err != nil {
		_ = r.cleanUp(nil) // the first error says more
	}
	return err
}

// load runs the clients and the faults.
func (r *run) load(ctx context.Context) {
	ctx, r.stop = context.WithCancel(ctx)
	defer r.workers.Wait()
	defer r.stop()
	r.startClients(ctx)
	if len(r.config.Faults) == 0 {
		r.tell("now kill nodes or cut them off; the clients work for %s, or until Ctrl-C", r.config.Duration)
		_ = await.Time(ctx, r.config.Duration)
		return
	}
	if !r.awaitCalm(ctx) {
		return
	}
	for _, f := range r.config.Faults {
		r.tell("fault begins: %s", f.Name)
		if err := f.Run(); err != nil {
			r.mu.Lock()
			r.report.FailedFault = fmt.Sprintf("%s: %v", f.Name, err)
			r.mu.Unlock()
			return
		}
		r.tell("fault ends")
		if !r.awaitCalm(ctx) {
			return
		}
		r.report.FaultsDone++
	}
}

// awaitCalm waits for a confirmed write, and then for Config.Calm. It reports whether the run goes on.
func (r *run) awaitCalm(ctx context.Context) bool {
	confirmed := func() int {
		r.mu.Lock()
		defer r.mu.Unlock()
		return r.report.ConfirmedWrites
	}
	before := confirmed()
	limited, cancel := context.WithTimeout(ctx, r.config.Patience)
	defer cancel()
	isConfirmed := func() (bool, error) { return confirmed() > before, nil }
	if await.Done(limited, "a write is confirmed", isConfirmed) != nil &&
		ctx.Err() == nil {
		r.tell("no write was confirmed for %s; the run ends early", r.config.Patience)
		return false
	}
	return await.Time(ctx, r.config.Calm) == nil
}

// note counts the outcome of an operation at a node. A failure shows a fault only if the node has
// confirmed writes before, because a replica refuses them all the time.
func (r *run) note(addr string, verb probe.Verb, out probe.Outcome) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if out.Result == probe.Acknowledged {
		if verb == probe.Get {
			return
		}
		r.report.ConfirmedWrites++
		if !r.writing[addr] {
			r.report.FaultNoticed = r.report.FaultNoticed || r.config.Sentinel != "" && len(r.writing) > 0
			r.writing[addr] = true
			r.tellLocked("%s confirms writes", addr)
		}
		return
	}
	why := out.Why
	if out.Result == probe.UnexpectedReply {
		why, _, _ = strings.Cut(why, " ")
	}
	r.report.Failures[why]++
	if r.writing[addr] && why != "OOM" && !isForbidden(out) {
		if !r.report.FaultNoticed {
			r.tellLocked("the clients notice a fault: %s: %s", addr, out.Why)
		}
		r.report.FaultNoticed = true
	}
}

func (r *run) tell(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.tellLocked(format, args...)
}

func (r *run) tellLocked(format string, args ...any) {
	r.config.Tell(seconds(r.recorder.Now()) + "  " + fmt.Sprintf(format, args...))
}

func seconds(ns int64) string { return fmt.Sprintf("%8.3fs", time.Duration(ns).Seconds()) }
