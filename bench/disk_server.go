package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"redoubt/fsm"
	"redoubt/internal/await"
	"redoubt/internal/freeport"
	"redoubt/lab/cluster"
)

// server is a process of a trial.
type server struct {
	*cluster.Node
	cluster    *cluster.Cluster // nil: it is not redoubt
	term       float64          // in which it was started
	isPrevious bool             // it runs an earlier release, for comparison
}

// noLimit is the memory of a server without a cgroup.
const noLimit = 0

// diskTimeout is for one reply or one start. The scenarios keep the disk busy.
const diskTimeout = 10 * time.Minute

func (t *trial) newDir() string {
	dir, err := os.MkdirTemp(t.dir, "")
	t.check(err)
	return dir
}

// redoubt starts a single node. command replaces "serve".
func (t *trial) redoubt(memoryBytes int64, command ...string) *server {
	s := t.newNode(cluster.Config{Command: command})
	t.limit(s, memoryBytes)
	t.start(s)
	return s
}

// newNode returns the only node of a new cluster. It does not run yet.
func (t *trial) newNode(config cluster.Config) *server {
	s := &server{Node: &cluster.Node{}, isPrevious: config.Program != ""}
	config.Program, config.Nodes, config.Dir = cmp.Or(config.Program, t.Redoubt), 1, t.newDir()
	c, err := cluster.New(config)
	if err == nil {
		s.Node, s.cluster = c.Nodes[0], c
		t.servers = append(t.servers, s)
	}
	t.check(err)
	return s
}

// limit sets the memory for the next start of a server.
func (t *trial) limit(s *server, memoryBytes int64) {
	switch {
	case memoryBytes == noLimit || t.err != nil:
	case t.report.HasCgroups:
		s.Cgroup, t.err = cluster.NewCgroup(memoryBytes)
	default:
		s.Args = []string{"--max-process-memory", strconv.FormatInt(memoryBytes, 10)}
	}
}

// start starts redoubt, and returns the seconds until it was ready.
func (t *trial) start(s *server) (seconds float64) {
	ctx, cancel := context.WithTimeout(t.ctx, diskTimeout)
	defer cancel()
	began := time.Now()
	if t.err != nil || !t.check(s.Start()) || !t.check(s.AwaitReady(ctx)) {
		return 0
	}
	seconds = time.Since(began).Seconds()
	t.check(s.Await(ctx, "to have the highest level", func() bool {
		status, _ := s.Status() // an error is no level
		const levelOf030 = 5
		return status.CommandLevel == fsm.HighestLevel || s.isPrevious && status.CommandLevel >= levelOf030
	}))
	s.term = t.info(s, "raft_term")
	return seconds
}

// other starts Redis or Kvrocks.
func (t *trial) other(program string, memoryBytes int64, args ...string) *server {
	return t.otherIn(t.newDir(), program, memoryBytes, args...)
}

// otherIn starts a program with the command line of Redis in dir.
func (t *trial) otherIn(dir, program string, memoryBytes int64, args ...string) *server {
	s := &server{Node: &cluster.Node{ID: filepath.Base(program), DataDir: dir}}
	ports, claim, err := freeport.Reserve(1)
	if !t.check(err) {
		return s
	}
	defer claim.Close()
	port := strconv.Itoa(ports[0])
	s.Addr, s.LogFile = "127.0.0.1:"+port, filepath.Join(s.DataDir, "log")
	t.servers = append(t.servers, s)
	t.limit(s, memoryBytes)
	ctx, cancel := context.WithTimeout(t.ctx, startTimeout)
	defer cancel()
	if t.check(s.Exec(program, append(args, "--port", port, "--bind", "127.0.0.1", "--dir", s.DataDir)...)) {
		t.check(s.Await(ctx, "to answer", func() bool {
			role, _ := info(s.Node, "role") // it may not listen yet
			return role == "master"
		}))
	}
	return s
}

// terminate stops redoubt, and returns the seconds for that.
func (t *trial) terminate(s *server) (seconds float64) {
	t.countElections(s)
	began := time.Now()
	if t.err == nil && t.check(s.Terminate()) {
		t.check(s.AwaitExit(t.ctx))
	}
	return time.Since(began).Seconds()
}

func (t *trial) countElections(s *server) {
	if s.cluster != nil {
		t.failed += int64(t.info(s, "raft_term") - s.term)
	}
}

// stopAll ends the servers and deletes their data. It is an error if one has ended by itself.
func (t *trial) stopAll() {
	for _, s := range t.servers {
		if state := s.ProcessState(); state != nil {
			log, _ := os.ReadFile(s.LogFile) // only for the message
			t.err = errors.Join(t.err, fmt.Errorf("%s has ended: %v\n%s", s.ID, state, log[max(0, len(log)-2000):]))
		}
		t.countElections(s)
	}
	for _, s := range t.servers {
		s.Kill()
		if s.cluster != nil {
			t.check(s.cluster.Close())
		}
		t.check(os.RemoveAll(s.DataDir))
		if s.Cgroup != "" {
			t.check(s.Cgroup.Remove())
		}
	}
	t.servers = nil
}

// info returns a field of INFO.
func (t *trial) info(s *server, field string) float64 {
	if t.err != nil {
		return 0
	}
	value, err := infoNumber(s.Node, field)
	t.check(err)
	return value
}

func (s *server) procFile(name string) string { return fmt.Sprintf("/proc/%d/%s", s.Pid(), name) }

// writtenBytes counts all writes to files and sockets.
func (s *server) writtenBytes() float64 {
	n, _ := strconv.ParseFloat(find(s.procFile("io"), `wchar: (\d+)`), 64) // 0 = unknown
	return n
}

func (s *server) peakBytes() float64 { return memoryBytes(s.procFile("status"), "VmHWM") }

// cpuSeconds does not use INFO, because Kvrocks lacks the fields.
func (s *server) cpuSeconds() (seconds float64) {
	const ticksPerSecond = 100
	for ticks := range strings.FieldsSeq(find(s.procFile("stat"), `\) (?:\S+ ){11}(\d+ \d+)`)) {
		n, _ := strconv.ParseFloat(ticks, 64) // it has only digits
		seconds += n / ticksPerSecond
	}
	return seconds
}

// options returns a load with pipelines of 16 for one run.
func (t *trial) options(keys, valueBytes int, commands ...Share) Options {
	o := DefaultOptions()
	o.Keys, o.ValueBytes, o.Pipeline = keys, Range{valueBytes, valueBytes}, 16
	o.Fill, o.Duration, o.Warmup, o.Timeout = false, t.Each, 0, diskTimeout
	if commands != nil {
		o.Commands = commands
	}
	return o
}

// fill stores all keys of a load.
func (t *trial) fill(s *server, o Options) {
	if t.err == nil {
		t.say("%s  storing %s keys in %s", t.name, number(o.Keys), s.ID)
		o.Addrs = []string{s.Addr}
		t.check(storeKeys(t.ctx, o, randomBytes(&o)))
	}
}

// runResult is the result of one run.
type runResult struct {
	perSecond, p50Us, p99Us, maxUs, cpuUs, requests float64
}

func (t *trial) run(s *server, o Options) runResult { return t.begin(t.ctx, s, o)() }

// begin starts a run, which ctx may end early.
func (t *trial) begin(ctx context.Context, s *server, o Options) (wait func() runResult) {
	if t.err != nil {
		return func() runResult { return runResult{} }
	}
	var res *Result
	o.Addrs, o.Seed = []string{s.Addr}, uint64(time.Now().UnixNano()) // other keys than those in the cache
	before, done := s.cpuSeconds(), make(chan error, 1)
	go func() {
		var err error
		res, err = Run(ctx, o, nil)
		done <- err
	}()
	return func() runResult {
		err := <-done
		hasNotBegun := errors.Is(err, context.Canceled) && t.ctx.Err() == nil
		if hasNotBegun || !t.check(err) {
			return runResult{}
		}
		if failed := total(res.Errors) + res.Uncertain + res.Misses; failed > 0 {
			t.say("%s  %s: errors %v, %d uncertain, %d missing", t.name, s.ID, res.Errors, res.Uncertain, res.Misses)
			t.failed += failed
		}
		requests := float64(cmp.Or(res.Sent, 1))
		cpuUs := 1e6 * (s.cpuSeconds() - before) / requests
		return runResult{res.OKPerSecond, res.Latency.P50, res.Latency.P99, res.Latency.Max, cpuUs, requests}
	}
}

// peakOf returns the highest result of measure while work runs.
func peakOf(measure func() float64, work func()) (peak float64) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		for isLast := false; !isLast; {
			isLast = await.Time(ctx, 200*time.Millisecond) != nil
			peak = max(peak, measure())
		}
	}()
	work()
	cancel()
	<-done
	return peak
}
