package e2e

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"redoubt/internal/await"
	"redoubt/resp"
	"redoubt/resp/redistest"
)

// turn is a real server or redoubt, which runs in the directory of a standIn with the same command line.
type turn struct {
	*resp.Client
	t      *testing.T
	cmd    *exec.Cmd
	output string // path of a file
	ended  chan struct{}
}

// launch returns before the server is ready.
func (s *standIn) launch(program string, flags ...string) *turn {
	s.t.Helper()
	output, err := os.CreateTemp(s.t.TempDir(), "output")
	check(s.t, err)
	defer output.Close()
	u := &turn{t: s.t, output: output.Name(), ended: make(chan struct{})}
	u.cmd = exec.Command(program, append([]string{"--port", s.port}, flags...)...)
	u.cmd.Dir, u.cmd.Stdout, u.cmd.Stderr = s.dir, output, output
	check(s.t, u.cmd.Start())
	go func() {
		defer close(u.ended)
		_ = u.cmd.Wait() // the test reads the exit code
	}()
	s.t.Cleanup(func() {
		u.end(syscall.SIGKILL)
		if s.t.Failed() {
			s.t.Logf("%s has printed:\n%s", program, readFile(s.t, u.output))
		}
	})
	return u
}

func (u *turn) hasEnded() bool {
	select {
	case <-u.ended:
		return true
	default:
		return false
	}
}

// isReady waits until the server answers or has ended.
func (u *turn) isReady(addr string) bool {
	u.t.Helper()
	await.Until(u.t, "the server is ready or has ended", func() bool {
		c, err := resp.Dial(addr, await.Patience)
		if err != nil {
			return u.hasEnded()
		}
		if _, err := c.Call("DBSIZE"); err != nil {
			c.Close()
			return false
		}
		u.Client = c
		u.t.Cleanup(func() { c.Close() })
		return true
	})
	return u.Client != nil
}

func (s *standIn) takeTurn(program string, flags ...string) *turn {
	s.t.Helper()
	u := s.launch(program, flags...)
	if !u.isReady(s.addr()) {
		s.t.Fatalf("%s has ended", program)
	}
	return u
}

func (s *standIn) redoubt() string { return s.path("redis-server") }

// end returns the exit code. With signal 0 it only waits.
func (u *turn) end(signal syscall.Signal) int {
	u.t.Helper()
	_ = u.cmd.Process.Signal(signal) // it may have ended by itself
	await.Until(u.t, "the server has ended", u.hasEnded)
	return u.cmd.ProcessState.ExitCode()
}

func (u *turn) stop() {
	u.t.Helper()
	u.Close() // a stop waits for its clients
	if code := u.end(syscall.SIGTERM); code != exitOK {
		u.t.Fatalf("exit code %d", code)
	}
}

// writeAllTypes changes the keys of earlier turns, and adds some.
func (u *turn) writeAllTypes(number int, hasFieldExpiries bool) {
	u.t.Helper()
	commands := "INCR counter; RPUSH list #; SADD set #; HSET hash f# v; ZADD zset # m#; XADD stream #-1 f v; " +
		"XGROUP CREATE stream g# 0; XREADGROUP GROUP g# c STREAMS stream >; SET later# v EX 9999; DEL gone; " +
		"SET next v; RENAME next gone; SELECT 2; APPEND text #; SELECT 0"
	if hasFieldExpiries {
		commands += "; HSET hash e# v; HPEXPIREAT hash 410244480000# FIELDS 1 e#"
	}
	for command := range strings.SplitSeq(strings.ReplaceAll(commands, "#", strconv.Itoa(number)), ";") {
		must(u.t, u.Client, strings.Fields(command)...)
	}
}

func (u *turn) contents(hasFieldExpiries bool) map[string]string {
	u.t.Helper()
	contents := contentsOf(u.t, u.Client)
	must(u.t, u.Client, "SELECT", "0")
	if hasFieldExpiries {
		contents["expiries"] = must(u.t, u.Client, "HPEXPIRETIME", "hash", "FIELDS", "4", "e1", "e2", "e4", "f2").String()
	}
	return contents
}

func TestRedisAndRedoubtTakeTurns(t *testing.T) {
	t.Parallel()
	for _, v := range []redistest.Version{redistest.Redis62, redistest.Redis70, redistest.Redis8, redistest.Valkey9} {
		for _, appendOnly := range []string{"no", "yes"} {
			t.Run(fmt.Sprintf("%s with appendonly %s", v, appendOnly), func(t *testing.T) {
				s, redis := newStandIn(t), v.Installed(t)
				hasFieldExpiries := v == redistest.Redis8 || v == redistest.Valkey9
				var want map[string]string
				for i, program := range []string{redis, s.redoubt(), redis, s.redoubt(), s.redoubt(), redis} {
					u := s.takeTurn(program, "--appendonly", appendOnly)
					if got := u.contents(hasFieldExpiries); i > 0 && !maps.Equal(got, want) {
						t.Fatalf("turn %d:\ngot  %q\nwant %q", i+1, got, want)
					}
					u.writeAllTypes(i+1, hasFieldExpiries)
					want = u.contents(hasFieldExpiries)
					u.stop()
				}
				if kept, _ := filepath.Glob(s.path("*.kept-*")); !slices.Equal(kept, []string{s.path("redoubt.kept-1")}) {
					t.Errorf("kept: %q", kept)
				}
			})
		}
	}
}

// A script may use the file as soon as SHUTDOWN returns. Clients write until then.
func TestFileIsCompleteWhenShutdownReturns(t *testing.T) {
	s := newStandIn(t)
	u, confirmed := s.takeTurn(s.redoubt()), make(chan int64)
	must(t, u.Client, "EVAL", longValues, "0")
	writer := dialRedis(t, s.addr())
	go func() {
		var last int64
		for reply, err := writer.Call("INCR", "n"); err == nil; reply, err = writer.Call("INCR", "n") {
			last = reply.Int
			_, _ = writer.Call("CLIENT", "UNPAUSE") // an error ends the next call too
		}
		confirmed <- last
	}()
	await.Until(t, "a write", func() bool { return must(t, u.Client, "EXISTS", "n").Int == 1 })
	if reply, err := u.Do("SHUTDOWN"); err == nil {
		t.Fatalf("SHUTDOWN: %v", reply)
	}
	copied := t.TempDir()
	run(t, "cp", s.path("dump.rdb"), copied)
	redis := resp.NewClient(redistest.Dial(t, redistest.Start(t, "--dir", copied)), await.Patience)
	awaitInfo(t, redis, "loading:0")
	wantReply(t, redis, "GET n", fmt.Sprintf(`"%d"`, <-confirmed))
}

func TestWhenTheRDBFileIsWritten(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		flags    []string
		command  string
		isWanted bool
	}{
		"SAVE":                {[]string{"--save", ""}, "SAVE", true},
		"BGSAVE":              {[]string{"--save", ""}, "BGSAVE", true},
		"SHUTDOWN":            {nil, "SHUTDOWN", true},
		"SHUTDOWN SAVE":       {[]string{"--save", ""}, "SHUTDOWN SAVE", true},
		"SHUTDOWN NOSAVE":     {nil, "SHUTDOWN NOSAVE", false},
		"without save points": {[]string{"--save", ""}, "SHUTDOWN", false},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStandIn(t)
			u := s.takeTurn(s.redoubt(), append(test.flags, "--dbfilename", "other.rdb")...)
			must(t, u.Client, "SET", "k", "the value")
			if _, err := u.Call(strings.Fields(test.command)...); err == nil {
				awaitInfo(t, u.Client, "rdb_bgsave_in_progress:0")
				s.want(s.addr(), "INFO persistence", "bgsave_status:ok")
			} else if code := u.end(0); code != exitOK {
				t.Errorf("exit code %d", code)
			}
			if file, _ := os.ReadFile(s.path("other.rdb")); strings.Contains(string(file), "the value") != test.isWanted {
				t.Errorf("the file has %q", file)
			}
		})
	}
}

func TestChangesAreCountedFromTheRDBFile(t *testing.T) {
	s := newStandIn(t)
	u := s.takeTurn(s.redoubt(), "--snapshot-interval", "1s")
	isSaved := func() bool { return strings.Contains(must(t, u.Client, "INFO").Str, "rdb_changes_since_last_save:0") }
	await.Until(t, "a save has all entries", func() bool { return must(t, u.Client, "SAVE").Str == "OK" && isSaved() })
	saved, snapshots := must(t, u.Client, "LASTSAVE").String(), strings.Count(readFile(t, u.output), "snapshot written")
	must(t, u.Client, "SET", "k", "v")
	await.Until(t, "a snapshot", func() bool { return strings.Count(readFile(t, u.output), "snapshot written") > snapshots })
	wantReply(t, u.Client, "LASTSAVE", saved)
	if isSaved() {
		t.Error("a snapshot counts as a save")
	}
}

// After a kill, Redis gets older data. Then each has a write that the other lacks, and the advice keeps both.
func TestBothHaveWritesAfterAKill(t *testing.T) {
	s, redis := newStandIn(t), redistest.Redis72.Installed(t)
	u := s.takeTurn(s.redoubt())
	s.want(s.addr(), "SET a 1", "OK", "SAVE", "OK", "SET b 1", "OK")
	u.end(syscall.SIGKILL)
	u = s.takeTurn(redis)
	s.want(s.addr(), "SET c 1", "OK")
	u.stop()

	u = s.launch(s.redoubt())
	if code := u.end(0); code != exitError || !strings.Contains(readFile(t, u.output), "Move dump.rdb to another directory") {
		t.Fatalf("exit code %d", code)
	}
	moved := filepath.Join(t.TempDir(), "dump.rdb")
	run(t, "mv", s.path("dump.rdb"), moved)
	s.takeTurn(s.redoubt())
	say(t, exitOK, "import", "--replace", moved, "--addr", s.addr())
	s.want(s.addr(), "MGET a b c", `["1" "1" "1"]`)
}

func TestRedisThatRunsBesideTheNode(t *testing.T) {
	s := newStandIn(t)
	redis := resp.NewClient(redistest.Dial(t, redistest.Start(t, "--dir", s.dir)), await.Patience)
	must(t, redis, "SAVE")
	u := s.takeTurn(s.redoubt())
	must(t, redis, "SET", "k", "only in Redis")
	must(t, redis, "SAVE")
	awaitInfo(t, u.Client, "raft_problems:1")
	s.want(s.addr(), "SAVE", "has changed", "INFO persistence", "bgsave_status:err", "SHUTDOWN", "has changed")
	if code := u.end(0); code != exitError || !strings.Contains(readFile(t, s.path("dump.rdb")), "only in Redis") {
		t.Errorf("exit code %d, and the file has %q", code, readFile(t, s.path("dump.rdb")))
	}
}

// redoubt is killed at a random moment of its start or its stop, and Redis takes a turn. Each start of redoubt has all
// writes, or refuses. Then its own data still have all writes that it has confirmed.
func TestKillsAtAnyMomentOfASwap(t *testing.T) {
	t.Parallel()
	for _, appendOnly := range []string{"no", "yes"} {
		t.Run("appendonly "+appendOnly, func(t *testing.T) {
			s, redis, flags := newStandIn(t), redistest.Redis72.Installed(t), []string{"--appendonly", appendOnly}
			seed, rounds := rand.Uint64(), 40
			if testing.Short() {
				rounds = 4
			}
			t.Logf("seed %d", seed)
			rng := rand.New(rand.NewPCG(seed, 0))
			killWithin := func(u *turn, longest time.Duration) {
				timer := time.AfterFunc(time.Duration(rng.Int64N(int64(longest))), func() { _ = u.cmd.Process.Kill() })
				defer timer.Stop()
				u.end(0)
			}
			u, startTime, stopTime, refusals := s.takeTurn(s.redoubt(), flags...), time.Second/4, time.Second/4, 0
			must(t, u.Client, "EVAL", longValues, "0")
			for round := 1; round <= rounds; round++ {
				must(t, u.Client, "INCR", "redoubt")
				u.Close() // a stop waits for its clients
				began := time.Now()
				check(t, u.cmd.Process.Signal(syscall.SIGTERM))
				killWithin(u, 2*stopTime)
				if u.cmd.ProcessState.Success() {
					stopTime = time.Since(began)
				} else {
					stopTime += stopTime / 2 // so that some stops end on any machine
				}
				u = s.takeTurn(redis, flags...)
				must(t, u.Client, "SET", "redis", strconv.Itoa(round))
				u.stop()
				killWithin(s.launch(s.redoubt(), flags...), startTime)

				began = time.Now()
				u = s.launch(s.redoubt(), flags...)
				if u.isReady(s.addr()) {
					startTime = time.Since(began)
					wantReply(t, u.Client, "GET redis", fmt.Sprintf(`"%d"`, round))
				} else {
					refusals++
					run(t, "rm", "-rf", s.path("dump.rdb"), s.path("appendonlydir"), s.path("appendonly.aof"))
					u = s.takeTurn(s.redoubt(), flags...)
				}
				wantReply(t, u.Client, "GET redoubt", fmt.Sprintf(`"%d"`, round))
				if length := must(t, u.Client, "LLEN", "long list").Int; length != 3000 {
					t.Fatalf("round %d: the list has %d elements", round, length)
				}
			}
			t.Logf("%d of %d starts were refused", refusals, rounds)
		})
	}
}

// A node loads a backup only if it cannot lose a write by that, or if the user asks for it. It never ignores one in silence.
func TestRestoreOfABackup(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		flags, nextFlags []string
		needsRequest     bool
	}{
		"after a stop that saved":   {},
		"after one that did not":    {flags: []string{"--save", ""}, nextFlags: []string{"--save", ""}, needsRequest: true},
		"without the AOF, as usual": {flags: []string{"--appendonly", "yes"}, nextFlags: []string{"--appendonly", "no"}},
	} {
		t.Run(name, func(t *testing.T) {
			s, backup := newStandIn(t), filepath.Join(t.TempDir(), "backup.rdb")
			u := s.takeTurn(s.redoubt(), test.flags...)
			s.want(s.addr(), "SET k old", "OK")
			say(t, exitOK, "export", "--to", backup, "--addr", s.addr())
			s.want(s.addr(), "SET k new", "OK", "ACL SETUSER app on >pw", "OK")
			u.stop()
			run(t, "rm", "-f", s.path("appendonly.aof"))
			run(t, "mv", backup, s.path("dump.rdb"))
			if test.needsRequest {
				u = s.launch(s.redoubt(), test.nextFlags...)
				if code := u.end(0); code != exitError || !strings.Contains(readFile(t, u.output), "IMPORT") {
					t.Fatalf("exit code %d", code)
				}
				run(t, "touch", s.path("IMPORT"))
			}
			u = s.takeTurn(s.redoubt(), test.nextFlags...)
			s.want(s.addr(), "GET k", "old", "SET k newest", "OK", "AUTH app pw", "OK")
			u.end(syscall.SIGKILL)
			s.takeTurn(s.redoubt(), test.nextFlags...)
			s.want(s.addr(), "GET k", "newest")
		})
	}
}

func TestAOFThatWasSwitchedOnLater(t *testing.T) {
	s, redis := newStandIn(t), redistest.Redis72.Installed(t)
	u := s.takeTurn(s.redoubt())
	s.want(s.addr(), "SET k v", "OK", "CONFIG SET appendonly yes", "OK")
	u.stop()
	s.takeTurn(redis, "--appendonly", "yes")
	s.want(s.addr(), "GET k", "v")
}

// Whenever the signal comes, exit code 0 means that Redis gets all writes.
func TestStopDuringTheStartAfterAKill(t *testing.T) {
	s, redis := newStandIn(t), redistest.Redis72.Installed(t)
	u := s.takeTurn(s.redoubt())
	must(t, u.Client, "EVAL", "for i=1,200000 do redis.call('set',i,i) end", "0")
	u.end(syscall.SIGKILL)
	u = s.launch(s.redoubt())
	await.Until(t, "the port", func() bool {
		c, err := resp.Dial(s.addr(), await.Patience)
		return err == nil && c.Close() == nil
	})
	if u.end(syscall.SIGTERM) == exitOK {
		s.takeTurn(redis)
		s.want(s.addr(), "DBSIZE", "200000")
	}
}

func TestRedisHasUsedMoreDatabases(t *testing.T) {
	s, redis := newStandIn(t), redistest.Redis72.Installed(t)
	s.takeTurn(s.redoubt()).stop()
	u := s.takeTurn(redis, "--databases", "32")
	s.want(s.addr(), "SELECT 20", "OK", "SET k v", "OK")
	u.stop()
	s.takeTurn(s.redoubt(), "--databases", "32")
	s.want(s.addr(), "SELECT 20", "OK", "GET k", "v")
}
