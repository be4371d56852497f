package e2e

import (
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"redoubt/internal/await"
	"redoubt/resp/redistest"
)

func (s *standIn) awaitInFile(text string) {
	s.t.Helper()
	await.Until(s.t, "dump.rdb has "+text, func() bool {
		file, _ := os.ReadFile(s.path("dump.rdb")) // it may not exist yet
		return strings.Contains(string(file), text)
	})
}

func TestSavePointsWriteTheRDBFile(t *testing.T) {
	s := newStandIn(t)
	u := s.takeTurn(s.redoubt(), "--save", "1", "100", "--save", "3600", "1")
	started := must(t, u.Client, "LASTSAVE").Int
	must(t, u.Client, "EVAL", "for i = 1, 99 do redis.call('SET', i, 'early') end", "0")
	awaitInfo(t, u.Client, "uptime_in_seconds:2")
	awaitInfo(t, u.Client, "rdb_changes_since_last_save:99\r")
	wantReply(t, u.Client, "LASTSAVE", strconv.FormatInt(started, 10))

	must(t, u.Client, "SET", "k", "the hundredth")
	s.awaitInFile("the hundredth")
	awaitInfo(t, u.Client, "rdb_changes_since_last_save:0\r")
	if now := must(t, u.Client, "LASTSAVE").Int; now <= started {
		t.Errorf("LASTSAVE is %d, and was %d", now, started)
	}

	must(t, u.Client, "CONFIG", "SET", "save", "1 1")
	must(t, u.Client, "SET", "k", "a single change")
	s.awaitInFile("a single change")
	u.end(syscall.SIGKILL)
	wantReply(t, s.takeTurn(redistest.Redis72.Installed(t)).Client, "GET k", `"a single change"`)
}

// Neither a snapshot nor an AOF takes the place of the RDB file, and a kill does not make the node forget that.
func TestSavePointCatchesUpAfterAKill(t *testing.T) {
	s := newStandIn(t)
	u := s.takeTurn(s.redoubt(), "--appendonly", "yes")
	wantReply(t, u.Client, "CONFIG GET save", `["save" "3600 1 300 100 60 10000"]`)
	must(t, u.Client, "SET", "k", "before the kill")
	must(t, u.Client, "BGREWRITEAOF")
	awaitInfo(t, u.Client, "aof_rewrite_in_progress:0")
	awaitInfo(t, u.Client, "rdb_changes_since_last_save:1\r")
	u.end(syscall.SIGKILL)
	s.takeTurn(s.redoubt(), "--appendonly", "yes", "--save", "1", "1")
	s.awaitInFile("before the kill")
}

func TestFailedSavePointIsShownAndRepeated(t *testing.T) {
	nightly(t)
	s := newStandIn(t)
	u := s.takeTurn(s.redoubt(), "--save", "1", "1")
	obstacle := s.path("temp-redoubt.rdb")
	check(t, os.MkdirAll(obstacle+"/full", 0o700))
	must(t, u.Client, "SET", "k", "first")
	awaitInfo(t, u.Client, "rdb_last_bgsave_status:err")
	hasProblem := func() bool { return strings.Contains(must(t, u.Client, "REDOUBT", "STATUS").Str, "save_failed") }
	await.Until(t, "the problem is shown", hasProblem)
	must(t, u.Client, "SET", "k", "writes go on")

	check(t, os.RemoveAll(obstacle))
	s.awaitInFile("writes go on")
	awaitInfo(t, u.Client, "rdb_last_bgsave_status:ok")
	await.Until(t, "the problem has ended", func() bool { return !hasProblem() })
}
