package bench

import (
	"bufio"
	"io"
	"math/rand/v2"
	"net"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"redoubt/resp"
)

func shortTable(t *testing.T, only ...string) TableOptions {
	redis, _ := exec.LookPath("redis-server") // "" = without it
	suite := SuiteOptions{Redoubt: program, Redis: redis, Dir: t.TempDir(), Rounds: 1, Each: 100 * time.Millisecond}
	return TableOptions{SuiteOptions: suite, Only: only, BullMQDir: t.TempDir(), LinkDelay: time.Millisecond}
}

// expectFigures checks that a table has complete rows, and that each run has measured all its figures.
func expectFigures(t *testing.T, table *Table, err error, rows int) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
	isIncomplete := func(cells []string) bool { return len(cells) != len(table.Columns) }
	if len(table.Rows) != rows || slices.ContainsFunc(table.Rows, isIncomplete) {
		t.Errorf("want %d complete rows:\n%s", rows, table.Markdown())
	}
	for _, run := range table.Runs {
		for name, value := range run.Figures {
			if !(value > 0) {
				t.Errorf("%s of %s: %s is %v", run.Row, run.System, name, value)
			}
		}
	}
}

func TestAppsTable(t *testing.T) {
	o := shortTable(t, "lua-hash", "bullmq")
	o.Previous = program
	table, err := RunApps(t.Context(), o, t.Logf)
	expectFigures(t, table, err, 1)
	for _, want := range []string{"| previous, µs | redoubt, µs |", "`bullmq` was skipped"} {
		if got := table.Markdown(); !strings.Contains(got, want) {
			t.Errorf("the report lacks %q:\n%s", want, got)
		}
	}
}

func TestOrdinaryLoadsRunWithoutErrors(t *testing.T) {
	names := []string{"LRANGE", "Lua-limiter"}
	if !testing.Short() {
		names = nil
		for _, l := range ordinaryLoads() {
			names = append(names, l.Name)
		}
	}
	o := shortTable(t, names...)
	o.Seed = rand.Uint64()
	t.Log("seed", o.Seed)
	table, err := RunApps(t.Context(), o, t.Logf)
	expectFigures(t, table, err, len(names))
}

func TestSeedGivesTheSizes(t *testing.T) {
	for _, usual := range ordinaryLoads() {
		different := map[string]bool{}
		for seed := range uint64(50) {
			l := vary(usual, seed)
			different[l.String()] = true
			if l.String() != vary(usual, seed).String() || l.Keys < usual.Keys/2 || l.Keys > 2*usual.Keys || l.Pipeline < 1 {
				t.Errorf("%s with seed %d: %s", l.Name, seed, l)
			}
		}
		if len(different) < 40 {
			t.Errorf("50 seeds give %s only %d sizes", usual.Name, len(different))
		}
	}
}

func TestOneFigureCountsOnlyOrdinaryRows(t *testing.T) {
	var runs []TableRun
	for row, us := range map[string][]float64{"INCR": {4, 2, 2}, "SCAN": {24, 27, 3}, "import": {100, 100, 1}} {
		for i, system := range []string{thisRedoubt, previousRedoubt, plainRedis} {
			runs = append(runs, TableRun{Row: row, System: system, Figures: figures{"CPU": us[i]}})
		}
	}
	want := "CPU time over that of Redis in the first 2 rows, with seed 7: " +
		"**redoubt has a geometric mean of 4.00**, and 8.00 in its worst row, `SCAN`. " +
		"**previous has a geometric mean of 3.00**, and 9.00 in its worst row, `SCAN`."
	if got := ordinaryFigure(&TableOptions{Previous: "old", Seed: 7}, runs); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestZonesTable(t *testing.T) {
	table, err := RunZones(t.Context(), shortTable(t, "mixed"), t.Logf)
	expectFigures(t, table, err, 1)
}

func TestShapesTable(t *testing.T) {
	table, err := RunShapes(t.Context(), shortTable(t, "zset-strings-200"), t.Logf)
	expectFigures(t, table, err, 1)
}

func TestUnknownRowIsRefused(t *testing.T) {
	if _, err := RunZones(t.Context(), shortTable(t, "wrote"), t.Logf); err == nil {
		t.Error("no error")
	}
}

func TestNodeAcceptsTheCommandsOfApps(t *testing.T) {
	o := DefaultOptions()
	o.Addrs, o.Commands, o.Requests, o.Warmup = startNodes(t, 1), nil, 200, 0
	for _, c := range appCommands() {
		o.Commands = append(o.Commands, Share{c.name, 1})
	}
	if res, err := Run(t.Context(), o, nil); err != nil || res.OK != o.Requests {
		t.Errorf("%v: %+v", err, res)
	}
}

func TestMediansOfSystemsThatTakeTurns(t *testing.T) {
	trial := &tableTrial{trial: &trial{say: t.Logf}, table: &Table{}}
	trial.Rounds = 3
	values := map[string][]float64{thisRedoubt: {90, 3, 6}, plainRedis: {4, 1, 5}}
	medians := trial.medians([]string{thisRedoubt, plainRedis}, func(system string) figures {
		value := values[system][0]
		values[system] = values[system][1:]
		return figures{"CPU": value}
	})
	got := appColumns().cells(&TableOptions{SuiteOptions: SuiteOptions{Redis: "redis-server"}}, medians)
	if want := []string{"6.00", "4.00", "1.50", "–"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// The server replies only when it has all requests, and leaves out the last reply.
func TestNoWaitSendsBeforeReplies(t *testing.T) {
	const requests = 20
	addr := fakeServer(t, func(conn net.Conn) {
		r := bufio.NewReader(conn)
		for range requests {
			if _, err := resp.ReadValue(r); err != nil {
				return
			}
		}
		io.WriteString(conn, strings.Repeat("+PONG\r\n", requests-1))
	})
	o := DefaultOptions()
	o.Addrs, o.Commands, o.Connections = []string{addr}, Mix{{"ping", 1}}, 1
	o.NoWait, o.Rate, o.Requests, o.Warmup = true, 1000, requests, 0
	res, err := Run(t.Context(), o, nil)
	if err != nil || res.OK != requests-1 || res.Errors[noReply+"connection closed"] != 1 {
		t.Errorf("%v: %+v", err, res)
	}
}
