package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// SuiteOptions are the options of RunSuite.
type SuiteOptions struct {
	Redoubt string        // path of the program
	Redis   string        // path of redis-server; "" = not installed
	Valkey  string        // path of valkey-server; "" = not installed
	Dir     string        // directory for the data of all systems; "" = a temporary directory
	Rounds  int           // in each round, each workload runs once on each system
	Each    time.Duration // duration of one run
	Note    string        // note for the reader about the conditions of the measurement
}

// Suite is the result of RunSuite.
type Suite struct {
	Began    time.Time        `json:"began"`
	Each     time.Duration    `json:"each_ns"`
	Note     string           `json:"note"`
	Machine  Machine          `json:"machine"`
	Versions []string         `json:"versions"`
	Systems  []SystemReport   `json:"systems"`
	Skipped  []string         `json:"skipped"`
	Loads    []WorkloadReport `json:"workloads"`
	Runs     []SuiteRun       `json:"runs"`
	// WaitingRuns compare redoubt with servers whose clients send WAITAOF.
	WaitingRuns []SuiteRun     `json:"waitaof_runs,omitempty"`
	Memory      []MemoryReport `json:"memory"`
}

// WorkloadReport describes a workload in the report.
type WorkloadReport struct {
	Name    string `json:"name"`
	Command string `json:"command"` // command line that runs the workload
}

// SuiteRun is one run of the load generator.
type SuiteRun struct {
	Round     int     `json:"round"`
	Workload  string  `json:"workload"`
	System    string  `json:"system"`
	PerSecond float64 `json:"ok_per_second"`
	P50       float64 `json:"p50_us"`
	P99       float64 `json:"p99_us"`
	CPU       float64 `json:"cpu_us"`    // per command, of the servers to which clients are connected
	Failed    int64   `json:"failed"`    // errors and unsent requests
	Uncertain int64   `json:"uncertain"` // replies -UNCERTAIN
}

// MemoryReport says how much memory a key of 16 bytes with a value of 16 bytes needs.
type MemoryReport struct {
	System   string  `json:"system"`
	Own      float64 `json:"own_bytes_per_key"`      // by used_memory in INFO; redoubt and Redis count it differently
	Resident float64 `json:"resident_bytes_per_key"` // by the resident memory of the process; 0 = unknown
}

// workload is a kind of load.
type workload struct {
	name        string
	commands    Mix
	connections int
	pipeline    int
	zipf        float64
	halfOf      string // open loop, with half the rate that the slowest system reached in this workload
}

// Names of the workloads. The ratios refer to them.
const (
	set1, set16, get1, get16 = "SET", "SET, pipeline 16", "GET", "GET, pipeline 16"
	setAlone                 = "SET, one client"
	mixed                    = "4 GET : 1 SET, zipf"
	setHalf, getHalf         = "SET at half rate", "GET at half rate"
)

const (
	suiteConnections = 50
	suiteKeys        = 100_000
	suiteValueBytes  = 64
	suiteWarmup      = 200 * time.Millisecond
	memoryKeys       = 500_000
	memoryValueBytes = 16
	startTimeout     = time.Minute
)

func workloads() []workload {
	set, get := Mix{{"set", 1}}, Mix{{"get", 1}}
	return []workload{
		{name: set1, commands: set, connections: suiteConnections, pipeline: 1},
		{name: set16, commands: set, connections: suiteConnections, pipeline: 16},
		{name: get1, commands: get, connections: suiteConnections, pipeline: 1},
		{name: get16, commands: get, connections: suiteConnections, pipeline: 16},
		{name: mixed, commands: Mix{{"get", 4}, {"set", 1}}, connections: suiteConnections, pipeline: 1, zipf: 1.1},
		{name: setAlone, commands: set, connections: 1, pipeline: 1},
		{name: setHalf, commands: set, connections: suiteConnections, pipeline: 1, halfOf: set1},
		{name: getHalf, commands: get, connections: suiteConnections, pipeline: 1, halfOf: get1},
	}
}

// product is redoubt or Redis.
type product struct {
	name, program string
	start         func(ctx context.Context, program, dir string, nodes int) ([]system, error)
}

// suite is the state of one call of RunSuite.
type suite struct {
	Suite
	o       SuiteOptions
	dir     string
	running []system
	say     func(format string, args ...any)
}

// RunSuite starts the systems, runs all workloads on each of them in turn, and stops them. It
// reports its progress to say, one line per call. If it is interrupted, it returns no report.
func RunSuite(ctx context.Context, o SuiteOptions, say func(format string, args ...any)) (report *Suite, err error) {
	s := &suite{o: o, say: say, Suite: Suite{Began: time.Now().UTC().Truncate(time.Second), Each: o.Each, Note: o.Note}}
	if s.dir, err = os.MkdirTemp(o.Dir, "redoubt-bench-"); err != nil {
		return nil, err
	}
	defer func() {
		for _, sys := range s.running {
			err = errors.Join(err, sys.stop())
		}
		err = errors.Join(err, os.RemoveAll(s.dir))
	}()
	if s.Machine, err = inspect(s.dir); err != nil {
		return nil, err
	}
	products := []product{{"redoubt", o.Redoubt, startRedoubt}, {"redis", o.Redis, startRedis}}
	if o.Redis == "" {
		products, s.Skipped = products[:1], []string{redisOne, redisThree}
		say("skipping Redis: redis-server is not installed")
	}
	for _, p := range products {
		if err := s.noteVersion(p.program); err != nil {
			return nil, err
		}
		for _, nodes := range []int{1, 3} {
			if err := s.start(ctx, p, nodes); err != nil {
				return nil, err
			}
		}
	}
	if err := s.measure(ctx); err != nil {
		return nil, err
	}
	if err := s.measureWaiting(ctx); err != nil {
		return nil, err
	}
	for _, p := range products {
		if err := s.measureMemory(ctx, p); err != nil {
			return nil, fmt.Errorf("memory of %s: %w", p.name, err)
		}
	}
	return &s.Suite, nil
}

func (s *suite) noteVersion(program string) error {
	out, err := exec.Command(program, "--version").Output()
	if err != nil {
		return fmt.Errorf("%s --version: %w", program, err)
	}
	if version, _, _ := strings.Cut(string(out), "\n"); !slices.Contains(s.Versions, version) {
		s.Versions = append(s.Versions, version)
	}
	return nil
}

// start adds systems to s.running.
func (s *suite) start(ctx context.Context, p product, nodes int) error {
	s.say("starting %s, %d nodes", p.name, nodes)
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	started, err := p.start(ctx, p.program, filepath.Join(s.dir, strconv.Itoa(len(s.running))), nodes)
	if err != nil {
		return fmt.Errorf("starting %s: %w", p.name, err)
	}
	s.running = append(s.running, started...)
	return nil
}

// measure runs all rounds. The speed of a machine can change from minute to minute. So the systems
// take turns for each workload.
func (s *suite) measure(ctx context.Context) error {
	for _, sys := range s.running {
		s.Systems = append(s.Systems, sys.SystemReport)
		s.say("storing %d keys in %s", suiteKeys, sys.Name)
		if err := sys.store(ctx, suiteKeys, suiteValueBytes); err != nil {
			return fmt.Errorf("%s: storing keys: %w", sys.Name, err)
		}
	}
	// The workloads at half rate need the medians of the others, so they run after them.
	for _, half := range []bool{false, true} {
		loads := slices.DeleteFunc(workloads(), func(w workload) bool { return half != (w.halfOf != "") })
		for _, w := range loads {
			s.Loads = append(s.Loads, WorkloadReport{w.name, s.commandLine(w)})
		}
		for round := range s.o.Rounds {
			for _, w := range loads {
				for _, i := range turns(len(s.running), round) {
					if err := s.runOne(ctx, round, s.running[i], w); err != nil {
						return fmt.Errorf("%s: %w", s.running[i].Name, err)
					}
				}
			}
		}
	}
	return nil
}

// turns returns the order of n systems in a round. Each round begins with another system, and every
// second round is in reverse order. So no system always follows the same other one.
func turns(n, round int) []int {
	order := make([]int, n)
	for i := range order {
		step := i
		if round%2 == 1 {
			step = n - i
		}
		order[i] = (round + step) % n
	}
	return order
}

func (s *suite) runOne(ctx context.Context, round int, sys system, w workload) (err error) {
	o := s.options(w)
	o.WaitAOF = sys.waitsForAOF
	if o.Addrs, err = sys.addrs(ctx); err != nil {
		return err
	}
	before, err := workOf(o.Addrs)
	if err != nil {
		return err
	}
	res, err := Run(ctx, o, nil)
	if err != nil || res.Interrupted {
		return cmp.Or(err, ctx.Err())
	}
	after, err := workOf(o.Addrs)
	if err != nil {
		return err
	}
	r := SuiteRun{
		Round: round + 1, Workload: w.name, System: sys.Name, PerSecond: res.OKPerSecond,
		CPU: 1e6 * (after.cpuSeconds - before.cpuSeconds) / max(after.commands-before.commands, 1),
		P50: res.Latency.P50, P99: res.Latency.P99, Failed: total(res.Errors) + res.Unsent, Uncertain: res.Uncertain,
	}
	s.Runs = append(s.Runs, r)
	s.say("round %d of %d  %-20s %-22s %10s/s  p50 %8s  p99 %8s  failed %d", r.Round, s.o.Rounds, w.name, sys.Name,
		number(r.PerSecond), us(p50(r)), us(p99(r)), r.Failed)
	return nil
}

func (s *suite) options(w workload) Options {
	o := DefaultOptions()
	o.Commands, o.Connections, o.Pipeline, o.Zipf = w.commands, w.connections, w.pipeline, w.zipf
	o.Keys, o.ValueBytes, o.Fill = suiteKeys, Range{suiteValueBytes, suiteValueBytes}, false
	o.Duration, o.Warmup = s.Each, suiteWarmup
	if w.halfOf != "" {
		o.Rate = s.halfRate(w.halfOf)
	}
	return o
}

// commandLine returns the command line that runs the workload.
func (s *suite) commandLine(w workload) string {
	o := s.options(w)
	line := fmt.Sprintf("redoubt bench --addr HOST:PORT --commands %v --connections %d --pipeline %d --keys %d --value-bytes %v --duration %v --warmup %v",
		o.Commands, o.Connections, o.Pipeline, o.Keys, o.ValueBytes, o.Duration, o.Warmup)
	if o.Zipf != 0 {
		line += fmt.Sprintf(" --zipf %v", o.Zipf)
	}
	if o.Rate != 0 {
		line += fmt.Sprintf(" --rate %v   # half the rate of the slowest system in %s", o.Rate, w.halfOf)
	}
	return line
}

// halfRate returns half the rate that the slowest system reached in a workload. All systems get the
// same rate, so that their latencies can be compared. Systems without successful requests are
// ignored.
func (s *Suite) halfRate(workload string) float64 {
	slowest := 0.0
	for _, sys := range s.Systems {
		if v := median(s.values(workload, sys.Name, throughput)); v > 0 {
			slowest = min(cmp.Or(slowest, v), v)
		}
	}
	return max(math.Floor(slowest/2), 1) // 0 would be a closed loop
}

// measureMemory starts a new process and stores many keys in it.
func (s *suite) measureMemory(ctx context.Context, p product) error {
	if err := s.start(ctx, p, 1); err != nil {
		return err
	}
	sys := s.running[len(s.running)-1]
	usedBefore, residentBefore, err := sys.memory()
	if err != nil {
		return err
	}
	if err := sys.store(ctx, memoryKeys, memoryValueBytes); err != nil {
		return err
	}
	used, resident, err := sys.memory()
	if err != nil {
		return err
	}
	m := MemoryReport{sys.Name, (used - usedBefore) / memoryKeys, (resident - residentBefore) / memoryKeys}
	s.Memory = append(s.Memory, m)
	s.say("memory of %-20s %.0f bytes per key by its INFO, %.0f resident", m.System, m.Own, m.Resident)
	return sys.stop()
}
