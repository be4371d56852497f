package server

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"redoubt/resp"
	"redoubt/resp/redistest"
	"redoubt/server/config"
	"redoubt/server/stats"
)

// errorSeries returns the values of redoubt_errors_total by code.
func errorSeries(t *testing.T, in *instance) map[string]float64 {
	t.Helper()
	families, err := in.registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	series := map[string]float64{}
	for _, f := range families {
		for _, m := range f.Metric {
			if f.GetName() == "redoubt_errors_total" {
				series[m.Label[0].GetValue()] = m.Counter.GetValue()
			}
		}
	}
	return series
}

func TestErrorOfAScriptMayHaveAnyCode(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	w := dial(t, "tcp", in.addr)
	codes := []string{`\xff`, `A\x00`, `A:count=1,B`, `#`, `\xc3\xa4`, strings.Repeat("A", 5000)}
	for i, code := range codes {
		fail := `EVAL "redis.call('INCR', 'n') return {err=ARGV[1]}" 0 "` + code + ` text"`
		if got := w.do(t, fail, "MULTI", fail, "GET n", "EXEC"); !strings.HasSuffix(got, fmt.Sprintf("\r\n%d\r\n", 2*i+2)) {
			t.Errorf("code %.20s: %.200q", code, got)
		}
	}
	if got, want := w.do(t, "INFO errorstats"), fmt.Sprintf("# Errorstats\r\nerrorstat_other:count=%d\r\n\r\n", 2*len(codes)); !strings.HasSuffix(got, want) {
		t.Errorf("INFO has %.300q, want %q", got, want)
	}
}

// Scripts neither add series, nor take the place of the server's own codes.
func TestSeriesOfErrorsAreBounded(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	w := dial(t, "tcp", in.addr)
	const codesInInfo = 128
	for i := range 3 * codesInInfo {
		if i == codesInInfo {
			w.want(t, "CONFIG RESETSTAT", "+OK\r\n")
		}
		w.want(t, fmt.Sprintf(`EVAL_RO "return {err=ARGV[1]}" 0 "CODE%d x"`, i), fmt.Sprintf("-CODE%d x\r\n", i))
	}
	w.do(t, "EVALSHA "+strings.Repeat("0", 40)+" 0")
	if got := errorSeries(t, in); len(got) != 2 || got["other"] != 3*codesInInfo || got["NOSCRIPT"] != 1 {
		t.Errorf("%d series: other is %v, NOSCRIPT is %v", len(got), got["other"], got["NOSCRIPT"])
	}
}

func TestEachOwnErrorCodeHasItsSeries(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	files, _ := filepath.Glob("../resp/errors*.go")
	files = slices.DeleteFunc(files, func(file string) bool { return strings.HasSuffix(file, "_test.go") })
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range regexp.MustCompile(`(?:= |return |Sprintf\()"([A-Z]{3,}) `).FindAllSubmatch(text, -1) {
			code := string(m[1])
			in.metrics.Errors(code).Inc()
			if errorSeries(t, in)[code] == 0 {
				t.Errorf("package metrics does not know the code %s of %s", code, file)
			}
		}
	}
	if len(errorSeries(t, in)) < 20 {
		t.Errorf("only these codes were found: %v", errorSeries(t, in))
	}
}

func TestPanicInAMetricLosesNoReply(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	for _, cmd := range in.commands {
		cmd.stats = &stats.Command{} // its metric is nil
	}
	if got := dial(t, "tcp", in.addr).do(t, "INCR n", "PING", "MULTI", "INCR n", "EXEC"); got != ":1\r\n+PONG\r\n+OK\r\n+QUEUED\r\n*1\r\n:2\r\n" {
		t.Errorf("got %q", got)
	}
}

// slowCommands returns SLOWLOG GET without the fields that differ in each run.
func slowCommands(t *testing.T, w *wire) string {
	t.Helper()
	log, err := resp.NewClient(w, testTimeout).Do("SLOWLOG", "GET", "-1")
	if err != nil {
		t.Fatal(err)
	}
	var lines []string
	for _, e := range log.Array {
		args, name := e.Array[3].Array, e.Array[5].Str
		line := fmt.Sprint(e.Array[0].Int, name, ":")
		for _, arg := range args {
			line += fmt.Sprintf(" %q", arg.Str)
		}
		lines = append(lines, line)
	}
	slices.Reverse(lines)
	return strings.Join(lines, "\n")
}

// The time of a command does not include the wait for the end of a pause or for other nodes.
func TestWaitingIsNotSlow(t *testing.T) {
	t.Parallel()
	const waitMs = 1000
	in := start(t, func(v *config.Settings) { v.SlowerThanMicros, v.LatencyThresholdMs = waitMs*1000, waitMs })
	w := dial(t, "tcp", in.addr)
	w.want(t, "SET k v", "+OK\r\n")
	w.want(t, fmt.Sprint("WAIT 1 ", waitMs+50), ":0\r\n")
	w.want(t, fmt.Sprint("CLIENT PAUSE ", waitMs+50, " WRITE"), "+OK\r\n")
	w.want(t, "SET k w", "+OK\r\n")
	w.want(t, "SLOWLOG GET", "*0\r\n")
	w.want(t, "LATENCY LATEST", "*0\r\n")
}

// A command is recorded if it is slow for the slow log or for the latency monitor.
func TestSlowFrom(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		micros, ms int
		want       time.Duration
	}{
		{-1, 0, -time.Microsecond},
		{0, 0, 0},
		{0, 5, 0},
		{-1, 5, 5 * time.Millisecond},
		{7000, 5, 5 * time.Millisecond},
		{3000, 5, 3 * time.Millisecond},
		{3000, math.MaxInt, 3 * time.Millisecond},
		{math.MaxInt, 5, 5 * time.Millisecond},
	} {
		v := values{Settings: config.Settings{SlowerThanMicros: c.micros, LatencyThresholdMs: c.ms}}
		if got := v.slowFrom(); got != c.want {
			t.Errorf("with limits of %d µs and %d ms: %v, want %v", c.micros, c.ms, got, c.want)
		}
	}
}

// The monitor records events at or above the threshold, with the names of Redis.
func TestLatencyEvents(t *testing.T) {
	t.Parallel()
	in := start(t, func(v *config.Settings) { v.LatencyThresholdMs = 10 })
	for event, took := range map[string]time.Duration{"command": 10 * time.Millisecond, "fast-command": 9 * time.Millisecond} {
		in.NoteLatency(event, took)
	}
	w := dial(t, "tcp", in.addr)
	if got := w.do(t, "LATENCY HISTORY command", "LATENCY HISTORY fast-command", "LATENCY RESET"); !strings.HasPrefix(got, "*1\r\n*2\r\n:") || !strings.HasSuffix(got, ":10\r\n*0\r\n:1\r\n") {
		t.Errorf("the histories are %q", got)
	}
}

// Each long script of a pipeline forms its own batch. So commands of other clients can run between them,
// and no script is refused because of the steps of earlier ones.
func TestPipelineOfLongScripts(t *testing.T) {
	t.Parallel()
	c := connect(t, start(t, nil).addr)
	do(t, c, "CONFIG SET script-max-steps 100000")
	for range 10 {
		c.Send("EVAL", "for i = 1, 1200000 do end return redis.call('INCR', 'n')", "0")
	}
	if err := c.Flush(); err != nil {
		t.Fatal(err)
	}
	for i := range int64(10) {
		if v, err := c.Receive(); err != nil || v.Int != i+1 {
			t.Errorf("script %d replied %v, %v", i, v, err)
		}
	}
}

// LATENCY HISTOGRAM shows the given commands, or all. The buckets of each command add up to its number
// of calls.
func TestLatencyHistogram(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	c := connect(t, in.addr)
	do(t, c, "HELLO 3")
	do(t, c, "CONFIG RESETSTAT")
	for range 3 {
		do(t, c, "SET k v")
	}
	do(t, c, "CONFIG GET port")
	do(t, c, "CLIENT ID")
	for names, want := range map[string]string{
		"": "client|id:1 config|get:1 config|resetstat:1 set:3 ", "SET nosuch": "set:3 ",
		"config": "config|get:1 config|resetstat:1 ", "config|get": "config|get:1 ",
	} {
		got := ""
		reply := do(t, c, "LATENCY HISTOGRAM "+names).Array
		for i := 0; i < len(reply); i += 2 {
			if reply[i].Str == "latency|histogram" {
				continue
			}
			entry := reply[i+1].Array
			got += fmt.Sprintf("%s:%d ", reply[i].Str, entry[1].Int)
			if buckets := entry[3].Array; buckets[len(buckets)-1].Int != entry[1].Int {
				t.Errorf("%s: the buckets %v do not add up to %d", reply[i].Str, buckets, entry[1].Int)
			}
		}
		if got != want {
			t.Errorf("LATENCY HISTOGRAM %s has %q, want %q", names, got, want)
		}
	}
}

func TestSlowLogHasABlockingCommandWhenItHasEnded(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	w, waits := dial(t, "tcp", in.addr), dial(t, "tcp", in.addr)
	w.want(t, "CONFIG SET slowlog-log-slower-than 0", "+OK\r\n")
	want := func(times int) {
		t.Helper()
		if log := w.do(t, "SLOWLOG GET -1"); strings.Count(log, "BLPOP") != times {
			t.Fatalf("want BLPOP %d times in %q", times, log)
		}
	}
	waits.send(t, "BLPOP a 0\r\n")
	awaitField(t, w, "INFO clients", "blocked_clients:1")
	want(0)
	w.want(t, "RPUSH a x", ":1\r\n")
	waits.reply(t)
	want(1)
}

func infoNames(t *testing.T, w *wire) (names []string) {
	for line := range strings.Lines(w.do(t, "INFO")) {
		if name, _, ok := strings.Cut(line, ":"); ok {
			names = append(names, name)
		}
	}
	return names
}

// INFO has each field of Redis once, unless redoubt would have to invent its value.
func TestInfoHasTheFieldsOfRedis(t *testing.T) {
	t.Parallel()
	leftOut := regexp.MustCompile(`^(` + strings.Join([]string{
		// How Redis was built and started, and its event loop.
		`redis_build_id|monotonic_clock|multiplexing_api|atomicvar_api|gcc_version|(configured_)?hz|lru_clock|listener.`,
		`.*eventloop_.*|.*_main_thread|total_(reads|writes)_processed|reply_buffer_.*|client_recent_max_.*|clients_in_timeout_table`,
		// Its allocator and its Lua.
		`allocator_(active|frag_.*|rss_.*)|rss_overhead_.*|used_memory_(dataset_perc|lua.*|vm_.*|scripts_eval|functions)`,
		// Its cycles of expiry and eviction.
		`expired_stale_perc|expired_time_cap_reached_count|expire_cycle_cpu_milliseconds|.*_eviction_exceeded_time`,
		// Its files and its replication. The metrics have the figures about snapshots, log and followers.
		`current_save_keys_.*|rdb_saves|rdb_last_load_keys_.*|.*_time_sec|aof_base_size|aof_buffer_length|.*_repl_(kbps|input_bytes|output_bytes)`,
		`sync_full|sync_partial_err|dump_payload_sanitizations`,
	}, "|") + `)$`)
	theirs := infoNames(t, dial(t, "unix", redistest.StartVersion(t, redistest.Redis72, "--appendonly", "yes")))
	ours := infoNames(t, dial(t, "tcp", start(t, nil).addr))
	for _, name := range theirs {
		if has := slices.Contains(ours, name); has == leftOut.MatchString(name) {
			t.Errorf("INFO has %s: %t, want %t", name, has, !has)
		}
	}
	ours = slices.DeleteFunc(ours, func(name string) bool { return name == "module" }) // as in Redis, one for each
	if distinct := slices.Compact(slices.Sorted(slices.Values(ours))); len(distinct) != len(ours) {
		t.Errorf("INFO has a field twice: %v", ours)
	}
}

// The keys for which clients wait are counted once, and alike on all nodes.
func TestInfoCountsBlockingKeys(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 3, nil)
	w := dial(t, "tcp", nodes[2].addr)
	want := func(keys, ofGroups string) {
		t.Helper()
		awaitField(t, w, "INFO clients", "total_blocking_keys:"+keys+"\r", "total_blocking_keys_on_nokey:"+ofGroups+"\r")
	}
	list, group := dial(t, "tcp", nodes[0].addr), dial(t, "tcp", nodes[1].addr)
	list.send(t, "BLPOP a b 0\r\n")
	want("2", "0")
	w.want(t, "XGROUP CREATE a g $ MKSTREAM", "+OK\r\n")
	group.send(t, "XREADGROUP GROUP g c BLOCK 0 STREAMS a >\r\n")
	want("2", "1")
	w.want(t, "RPUSH b x", ":1\r\n")
	want("1", "1")
	w.want(t, "DEL a", ":1\r\n")
	want("0", "0")
}

func TestInfoCountsDeniedAccess(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	admin, w := dial(t, "tcp", in.addr), dial(t, "tcp", in.addr)
	admin.want(t, "ACL SETUSER ann on >secret ~a +get +publish", "+OK\r\n")
	w.do(t, "AUTH ann wrong", "AUTH ann secret", "DEL a", "DEL a", "GET b", "GET b", "GET b", "GET a")
	w.do(t, "PUBLISH c x", "PUBLISH c x", "PUBLISH c x", "PUBLISH c x")
	awaitField(t, admin, "INFO stats", "denied_auth:1\r", "denied_cmd:2\r", "denied_key:3\r", "denied_channel:4\r")
	admin.want(t, "CONFIG RESETSTAT", "+OK\r\n")
	awaitField(t, admin, "INFO stats", "denied_auth:0\r", "denied_cmd:0\r", "denied_key:0\r", "denied_channel:0\r")
}
