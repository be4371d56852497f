package bench

import (
	"cmp"
	"context"
	_ "embed"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// RunApps measures the CPU time of one node for what applications send, beside one Redis. It reports its progress
// to say, one line per call.
func RunApps(ctx context.Context, o TableOptions, say func(format string, args ...any)) (*Table, error) {
	var rows []tableRow
	for _, usual := range ordinaryLoads() {
		l := vary(usual, o.Seed)
		rows = append(rows, tableRow{l.Name, l.String(), l.measure})
	}
	table, err := runTable(ctx, o, appColumns().columns(&o), append(rows, appRows()...), say)
	if err != nil {
		return nil, err
	}
	if figure := ordinaryFigure(&o, table.Runs); figure != "" {
		say("%s", figure)
		table.Remarks = append(table.Remarks, figure)
	}
	return table, nil
}

// appRows are the rows after the ordinary ones. Their sizes are fixed.
func appRows() []tableRow {
	return []tableRow{
		{"set-many", "SET, 3 million keys, P16", appLoad{commands: []string{"set"}, keys: 3e6, pipeline: 16}.measure},
		{"set-one", "SET, one connection, P1000",
			appLoad{commands: []string{"set"}, pipeline: 1000, alone: true}.measure},
		{"set-large", "SET of 100 KB, 1,000 keys", appLoad{commands: []string{"set"}, large: true}.measure},
		{"get-large", "GET of 100 KB", appLoad{commands: []string{"get"}, large: true}.measure},
		{"zadd", "ZADD into a large set, P16",
			appLoad{first: "zadd", commands: []string{"zadd"}, keys: 1e6, pipeline: 16}.measure},
		{"zrange", "ZRANGE of 100 with scores, P4",
			appLoad{first: "zadd", commands: []string{"zrange"}, pipeline: 4}.measure},
		{"xadd", "XADD MAXLEN ~ 100000, P16",
			appLoad{first: "xadd capped", commands: []string{"xadd capped"}, pipeline: 16}.measure},
		// Half of the requests add one of 10,000 elements, and half remove all copies of one. So the length is stable.
		{"lrem", "RPUSH and LREM, a list of 10,000",
			appLoad{first: "rpush member", commands: []string{"rpush member", "lrem"}, keys: 10_000}.measure},
		{"set-ex", "SET EX, P16", appLoad{commands: []string{"set ex"}, pipeline: 16}.measure},
		{"publish", "PUBLISH, P16 (Redis writes nothing)",
			appLoad{commands: []string{"publish"}, pipeline: 16}.measure},
		{"lua-strings", "Lua, a loop over strings", appLoad{commands: []string{"eval strings"}}.measure},
		{"lua-hash", "Lua, 20 HSET and 20 HGET on a small hash",
			appLoad{commands: []string{"eval hash"}, keys: 1000}.measure},
		{"bullmq", "a BullMQ job, added and done", (*tableTrial).bullMQ},
		{"import", "a key of an RDB file at the start", (*tableTrial).importAtStart},
	}
}

func appColumns() besideRedis { return besideRedis{main: "CPU", unit: "µs", second: "rate"} }

// appLoad is a row that the load generator sends.
type appLoad struct {
	first    string // a command that builds up the data before the runs; "" = none
	commands []string
	keys     int  // 0 = suiteKeys
	pipeline int  // 0 = none
	alone    bool // one connection
	large    bool // 1,000 values of 100 KB, which are stored before the runs
}

func (l appLoad) options(t *tableTrial, commands ...string) Options {
	o := t.options(cmp.Or(l.keys, suiteKeys), suiteValueBytes)
	o.Commands, o.Pipeline, o.Interval = nil, max(l.pipeline, 1), t.Each
	for _, name := range commands {
		o.Commands = append(o.Commands, Share{name, 1})
	}
	if l.alone {
		o.Connections = 1
	}
	if l.large {
		o.Keys, o.ValueBytes = 1000, Range{100_000, 100_000}
	}
	return o
}

func (l appLoad) measure(t *tableTrial) []string {
	servers, o := t.startEach(), l.options(t, l.commands...)
	for _, s := range servers {
		if l.large {
			t.fill(s, o)
		}
		if l.first != "" {
			first := l.options(t, l.first)
			first.Requests, first.Pipeline = int64(min(o.Keys, suiteKeys)), fillPipeline
			t.run(s, first)
		}
	}
	return t.costs(servers, func(s *server) (requests, perSecond float64) {
		res := t.run(s, o)
		return res.requests, res.perSecond
	})
}

// costs measures the CPU time per request of a load, and returns the cells of its row.
func (t *tableTrial) costs(servers map[string]*server, load func(*server) (requests, perSecond float64)) []string {
	return appColumns().cells(&t.o, t.medians(t.o.systems(), func(system string) figures {
		s := servers[system]
		before := t.cpuUs(s)
		requests, perSecond := load(s)
		return figures{"CPU": (t.cpuUs(s) - before) / requests, "rate": perSecond}
	}))
}

// cpuUs uses INFO, because the ticks in /proc are too coarse for short runs. Redis rewrites its AOF in a child
// process, and redoubt takes its snapshots in its own.
func (t *tableTrial) cpuUs(s *server) (us float64) {
	for _, field := range []string{"user", "sys", "user_children", "sys_children"} {
		us += 1e6 * t.info(s, "used_cpu_"+field)
	}
	return us
}

//go:embed bullmq.js
var bullMQProgram string

func (t *tableTrial) bullMQ() []string {
	node := func(program string, args ...string) *exec.Cmd {
		cmd := exec.CommandContext(t.ctx, "node", append([]string{"--input-type=module", "-e", program}, args...)...)
		cmd.Dir = t.o.BullMQDir
		return cmd
	}
	if node("import 'bullmq'").Run() != nil {
		t.remark("`bullmq` was skipped. It needs Node.js, and `npm install --prefix %s`.", t.o.BullMQDir)
		return nil
	}
	return t.costs(t.startEach(), func(s *server) (jobs, perSecond float64) {
		out, err := node(bullMQProgram, s.Addr, fmt.Sprint(t.Each.Milliseconds())).CombinedOutput()
		if _, errScan := fmt.Sscan(string(out), &jobs, &perSecond); err != nil || errScan != nil {
			t.check(fmt.Errorf("node: %w\n%s", cmp.Or(err, errScan), out))
		}
		return jobs, perSecond
	})
}

// importKeys is the number of keys in the RDB file. Half of them are strings, and half are collections of ten.
const importKeys = 100_000

// importAtStart measures the whole process, from its start until it has all keys.
func (t *tableTrial) importAtStart() []string {
	if t.Redis == "" {
		t.remark("`import` was skipped. It needs Redis, which writes the file.")
		return nil
	}
	file := t.rdbFile()
	return appColumns().cells(&t.o, t.medians(t.o.systems(), func(system string) figures {
		defer t.stopAll()
		dir, args := t.newDir(), []string{"--save", ""}
		if system != plainRedis {
			args = append([]string{"redis-server"}, args...)
		}
		t.check(os.WriteFile(filepath.Join(dir, "dump.rdb"), file, 0o600))
		began := time.Now()
		s := t.otherIn(dir, t.o.program(system), noLimit, args...)
		ctx, cancel := context.WithTimeout(t.ctx, startTimeout)
		defer cancel()
		t.check(s.Await(ctx, "to have all keys", func() bool {
			keys, _ := info(s.Node, "db0") // an error is no keys
			return strings.HasPrefix(keys, "keys="+strconv.Itoa(importKeys)+",")
		}))
		return figures{"rate": importKeys / time.Since(began).Seconds(), "CPU": t.cpuUs(s) / importKeys}
	}))
}

// rdbFile returns a file that Redis has written.
func (t *tableTrial) rdbFile() []byte {
	defer t.stopAll()
	s := t.other(t.Redis, noLimit, "--save", "")
	t.fill(s, t.options(importKeys/2, suiteValueBytes))
	all := shapesOf(10)
	each := importKeys / 2 / len(all)
	for i, shape := range all {
		t.store(s, shape, importKeys/2+i*each, each)
	}
	t.check(call(s.Node, "SAVE"))
	file, err := os.ReadFile(filepath.Join(s.DataDir, "dump.rdb"))
	t.check(err)
	return file
}
