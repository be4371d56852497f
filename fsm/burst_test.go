package fsm

import (
	"bytes"
	"strings"
	"testing"
)

func TestScriptsThatHaveWaitedBehindABurstArePostponed(t *testing.T) {
	const nowMs = 1_000_000
	heavy := commandIn(0, "EVAL", "for i = 1, 4e7 do end return redis.call('incr', 'n')", "0") // it counts 5 ms
	forfeits := commandIn(0, "EVAL", "return string.rep(('a'):rep(1000), 1e9)", "0")
	incr := commandIn(0, "INCR", "n")
	origin := storeWithHeap(Config{}, 1024, 0)
	origin.burst.endMs = nowMs + maxQueuedMs - 1
	for i, step := range []struct {
		stampMs   int64
		batch     []Command
		want      string
		postponed int
	}{
		{nowMs, []Command{forfeits}, "-ERR the script", 0},
		{nowMs, []Command{heavy}, ":1\r\n", 0},
		{nowMs, []Command{heavy}, "", 1},
		{nowMs, []Command{commandIn(0, "EVAL_RO", "return 7", "0"), incr, heavy, incr}, ":7\r\n:2\r\n", 2},
		{nowMs + 5, []Command{heavy}, ":3\r\n", 0},
		{nowMs + 5, []Command{heavy, incr}, "", 2},
		{nowMs - 60_000, []Command{heavy}, ":4\r\n", 0},
	} {
		other, err := Restore(bytes.NewReader(snapshotOf(origin)), Config{})
		if err != nil {
			t.Fatal(err)
		}
		index, entry := origin.Index()+1, entryOf(step.stampMs, 1, step.batch...)
		reply := string(origin.ApplyBatch(index, entry, step.batch, nil))
		other.Apply(index, entry, nil)
		if !strings.HasPrefix(reply, step.want) || origin.Postponed() != step.postponed || origin.Hash() != other.Hash() {
			t.Errorf("step %d: %q, %d are postponed, or the hashes differ", i, reply, origin.Postponed())
		}
	}
}
