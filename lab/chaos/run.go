package chaos

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"redoubt/internal/await"
	"redoubt/lab/cluster"
	"redoubt/lab/probe"
)

// Config describes a run.
type Config struct {
	Program  string // redoubt binary; the nodes run `redoubt chaos node`
	Seed     uint64
	Rounds   int
	Nodes    int
	Kinds    []Kind        // nil = all; ignored with a canary
	Length   time.Duration // duration of a round until the faults are healed
	Duration time.Duration // no round begins after this time; 0 = no limit
	Canary   string        // "", CanaryNoFsync or CanaryStaleReads
	// LinkDelay delays all data between nodes, in each direction. It excludes Namespaces.
	LinkDelay time.Duration
	// Namespaces uses network namespaces and packet filters instead of proxies. It does not support slow
	// links.
	Namespaces bool
	TLS        bool // for clients, and between the nodes only with Namespaces
	// Follow runs redoubt follow, which copies all changes to another node. Both are also killed.
	Follow bool
	Leases bool // the nodes run with --reads lease
	Cold   bool // the nodes run `redoubt chaos cold-node`
	// Soak runs full nodes with default settings on small machines. It requires Linux and root.
	Soak bool
	Apps string // for Soak: the directory lab/apps, with its packages installed
	Dir  string // data, logs and histories; "" = a temporary directory
	// Progress is called when a round begins and after its check. It may be nil.
	Progress func(Progress)
}

// Progress describes the current state of a run.
type Progress struct {
	Round, Rounds int // Round counts from 1
	Faults        string
	Done          bool // the round was checked
	Report        *Report
}

// Canaries are clusters that are deliberately misconfigured. The run must detect the resulting
// violations. Otherwise the checks cannot be trusted.
const (
	CanaryNoFsync    = "nofsync"     // no node syncs, and the power of all nodes is cut
	CanaryStaleReads = "stale-reads" // each node replies to reads from its own state
)

const (
	startTimeout = time.Minute
	// healTimeout limits the time until a cluster has recovered after the last fault. It is long,
	// because the machine may be busy.
	healTimeout = time.Minute
	// compareTimeout limits the time to read and compare all data, which grow with each round.
	compareTimeout = 5 * time.Minute
	// violatedTimeout replaces it after a violation. Then a workload may wait for data that is lost.
	violatedTimeout = 5 * time.Second
	// checkTimeout limits the time to check one key.
	checkTimeout = 30 * time.Second
)

// Plan returns the faults of the run. They depend only on the configuration.
func (c *Config) Plan() []Round {
	kinds := c.Kinds
	switch {
	case c.Canary == CanaryNoFsync:
		kinds = []Kind{KillAll}
	case c.Canary == CanaryStaleReads:
		kinds = []Kind{Partition, CutOffLeader, MuteLeader}
	case kinds == nil && c.Soak:
		return soakPlan(c.Seed, c.Rounds, c.Nodes, c.Length)
	case kinds == nil:
		kinds = slices.DeleteFunc(Kinds(), func(k Kind) bool { return k == Slow && c.Namespaces })
	}
	return NewPlan(c.Seed, c.Rounds, c.Nodes, kinds, c.Length)
}

// patience returns a timeout for this run.
func (c *Config) patience(timeout time.Duration) time.Duration {
	if c.Soak {
		return slowerWhenFull * timeout
	}
	return timeout
}

func (c *Config) cluster() cluster.Config {
	config := cluster.Config{
		Program:    c.Program,
		Command:    []string{"chaos", "node"},
		Nodes:      c.Nodes,
		Dir:        c.Dir,
		Args:       c.args(),
		Links:      !c.Namespaces,
		Namespaces: c.Namespaces,
		TLS:        c.TLS,
	}
	switch {
	case c.Soak:
		config.Command, config.Args, config.Machine = []string{"serve"}, soakArgs(), &soakMachine
	case c.Cold:
		config.Command = []string{"chaos", "cold-node", "--max-process-memory", "512mb"}
	}
	return config
}

// args returns more flags for the nodes.
func (c *Config) args() []string {
	// Small snapshots, so that nodes also write snapshots and shorten their logs.
	args := []string{"--snapshot-bytes", "256kb", "--shutdown-timeout", "2s", "--changes-retention", "1gb"}
	if c.Leases && c.Canary != CanaryStaleReads {
		args = append(args, "--reads", "lease")
	}
	switch c.Canary {
	case CanaryNoFsync:
		args = append(args, "--fsync", "no")
	case CanaryStaleReads:
		args = append(args, "--reads", "local")
	}
	return args
}

// run is the state of one call of Run. Clients and faults count directly into the report, so only
// they may use these counts during a round.
type run struct {
	config  Config
	cluster *cluster.Cluster
	load    *load
	others  []workload
	inject  *injector
	report  *Report
	number  int // of the current round, from 1

	disturbances []disturbance
	everyNode    []*cluster.Node // including former members
}

func newRun(config Config, c *cluster.Cluster) *run {
	recorder := probe.NewRecorder()
	x := newInjector(c, recorder.Now)
	x.linkDelay = config.LinkDelay
	report := &Report{
		Seed:       config.Seed,
		Nodes:      config.Nodes,
		Namespaces: config.Namespaces,
		Canary:     config.Canary,
		Verdict:    NoViolation,
		Faults:     x.counts,
		Errors:     map[string]int{},
		Workloads:  map[string]map[string]int{},
		Violations: []Violation{},
		Undecided:  []string{},
	}
	others := newWorkloads(config.Seed, recorder.Now)
	if config.Soak {
		others = newSoakWorkloads(config, c.Dir, recorder.Now)
	}
	return &run{
		config:    config,
		cluster:   c,
		load:      &load{recorder: recorder, report: report},
		others:    others,
		inject:    x,
		report:    report,
		everyNode: slices.Clone(c.Nodes),
	}
}

// Run runs all rounds. It stops after the first violation and when ctx ends. Violations are in the
// report. An error means that the run itself failed.
func Run(ctx context.Context, config Config) (report *Report, err error) {
	c, err := cluster.New(config.cluster())
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	omitOneFeed(c, config.Nodes, c.Nodes[0])
	starting, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	if err := c.Start(starting); err != nil {
		c.KeepDir()
		return nil, fmt.Errorf("start: %w", err)
	}
	r := newRun(config, c)
	defer r.closeWorkloads()
	if config.Follow {
		target, failed := cluster.New(cluster.Config{Program: config.Program, Nodes: 1})
		if failed != nil {
			return nil, failed
		}
		defer func() { err = errors.Join(err, target.Close()) }()
		if err := target.Start(starting); err != nil {
			return nil, fmt.Errorf("starting the target of redoubt follow: %w", err)
		}
		r.others = append(r.others, &standby{newNotes("follow", WrongCopy), config.Program, c.ClientFiles.CA, target})
	}
	if err := r.rounds(ctx); err != nil {
		c.KeepDir()
		return nil, fmt.Errorf("%w (data and logs: %s)", err, c.Dir)
	}
	return r.report, nil
}

func (r *run) rounds(ctx context.Context) error {
	began := time.Now()
	for _, w := range r.others {
		r.report.Workloads[w.noted().name] = w.noted().counts
	}
	for _, round := range r.config.Plan() {
		r.number++
		r.reportProgress(round, false)
		err := r.round(ctx, round)
		r.report.Seconds = time.Since(began).Seconds()
		if err != nil && ctx.Err() == nil {
			return err
		}
		r.judge(ctx)
		if r.report.Verdict != Interrupted {
			r.report.Rounds++
			r.reportProgress(round, true)
		}
		if d := r.config.Duration; r.report.Verdict != NoViolation || d > 0 && time.Since(began) >= d {
			break
		}
	}
	if r.report.Verdict == NoViolation {
		r.finish(ctx)
		r.judge(ctx)
	}
	r.report.Elections = countElections(readElections(r.everyNode), r.disturbances, r.report.Seconds)
	undecided := len(r.report.Undecided) > 0
	if r.report.Verdict == NoViolation && undecided {
		r.report.Verdict = Undecided
	}
	if r.report.Verdict == Violated || undecided {
		r.cluster.KeepDir()
		r.report.Kept = r.cluster.Dir
	}
	return nil
}

// judge sets the verdict, if the run must end.
func (r *run) judge(ctx context.Context) {
	switch {
	case len(r.report.Violations) > 0:
		r.report.Verdict = Violated
	case ctx.Err() != nil:
		r.report.Verdict = Interrupted
	}
}

func (r *run) reportProgress(round Round, done bool) {
	if r.config.Progress != nil {
		r.config.Progress(Progress{
			Round:  r.number,
			Rounds: r.config.Rounds,
			Faults: round.String(),
			Done:   done,
			Report: r.report,
		})
	}
}

// round runs the clients, causes the faults, heals the cluster and checks the results.
func (r *run) round(ctx context.Context, round Round) error {
	if round.exchanges() {
		joining, err := r.cluster.Add()
		if err != nil {
			return err
		}
		omitOneFeed(r.cluster, r.config.Nodes, joining)
		r.inject.exchange.joining, r.everyNode = joining, append(r.everyNode, joining)
	}
	all := clients{r.config.Seed, r.number, r.cluster.Nodes}
	working, stop := context.WithCancel(ctx)
	defer stop()
	var wg sync.WaitGroup
	wg.Go(func() { r.load.run(working, all) })
	for _, w := range r.others {
		wg.Go(func() { w.run(working, all) })
	}
	began, from := time.Now(), r.load.recorder.Now()
	r.inject.run(ctx, round)
	_ = await.Time(ctx, r.config.Length-time.Since(began))
	healed := time.Now()
	whole, err := r.heal(ctx)
	r.noteDisturbance(round, began, all.nodes)
	if whole {
		r.report.Recovery.add(time.Since(healed))
	}
	to := r.load.recorder.Now()
	stop()
	wg.Wait()
	if err != nil || ctx.Err() != nil {
		return err
	}
	history := r.load.recorder.Take()
	r.measure(from, to)
	if whole {
		history = append(history, r.readBack(ctx, history)...)
		r.verifyOthers(ctx, history)
	}
	if whole && r.config.Soak && len(r.report.Violations) == 0 {
		r.blame(ctx, r.deleteOldRounds(ctx))
	}
	return r.verify(ctx, history)
}

// measure records availability and failover times.
func (r *run) measure(from, to int64) {
	r.report.Availability.add(from, to, r.load.acks)
	for _, lost := range r.inject.lost {
		times := &r.report.Failover
		if lost.silent {
			times = &r.report.FailoverSilent
		}
		if d, ok := failover(lost.at, r.load.acks); ok {
			times.add(d)
		}
	}
}

// violate records a violation.
func (r *run) violate(kind, format string, args ...any) {
	r.report.Violations = append(r.report.Violations, Violation{r.number, kind, fmt.Sprintf(format, args...)})
}
