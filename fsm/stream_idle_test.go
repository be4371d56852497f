package fsm

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// With a client that waits in CLAIM, no command takes more steps because more entries are pending. A
// node that has loaded a snapshot counts the same steps.
func TestClaimCostsTheSameWithAnyBacklog(t *testing.T) {
	const claim = "XREADGROUP GROUP g1 c2 COUNT 2 CLAIM "
	lines := []string{
		"XACK k g1 200", "XDEL k 201", "XACKDEL k g1 IDS 1 202", "XCLAIM k g1 c3 0 203 IDLE 5", "XGROUP CREATECONSUMER k g1 c4",
		"EXPIRE k 9000", claim + "3600000 STREAMS k >", claim + "0 STREAMS k >", "XCLAIM k g1 c3 0 204 TIME 1", "XADD k * a b",
	}
	for name, backlog := range map[string]string{"entries": "", "deleted entries": "r('xtrim','k','maxlen',0) r('xadd','k',n+1,'a','b')" + readAll} {
		for _, line := range lines {
			var steps []int64
			for _, n := range []int{300, 900} {
				s, run := streamWith(addEntries+readAll+backlog, n)
				waiter := commandIn(0, strings.Fields(claim+"500 BLOCK 0 STREAMS k >")...)
				waiter.Waiting = &Waiting{}
				s.Apply(s.Index()+1, entryOf(1000, 1, waiter), nil)
				if s.Wait() == nil {
					t.Fatal("the client does not wait")
				}
				twin := restored(t, s)
				run(line)
				twin.Apply(twin.Index()+1, entryOf(1000, 1, commandIn(0, strings.Fields(line)...)), nil)
				for _, s := range []*Store{s, twin} {
					steps = append(steps, 2*s.newMeter().steps-s.meters.writes.steps-s.meters.waiters.steps)
				}
			}
			if slices.Min(steps) != slices.Max(steps) {
				t.Errorf("%s with a backlog of %s: %d steps", line, name, steps)
			}
		}
	}
}

// After random commands, CLAIM gets the entries that XPENDING shows as idle. The group is from level 2,
// where the consumer c0 has read the entry 0-1.
func TestClaimAgreesWithPendingEntries(t *testing.T) {
	commands := []string{
		"XADD s NEW a 1", "XADD s NEW a 1", "XADD s NEW a 1", "XDEL s OLD", "XACK s g OLD", "XTRIM s MAXLEN 6",
		"XREADGROUP GROUP g WHO STREAMS s >", "XREADGROUP GROUP g WHO COUNT 1 STREAMS s OLD", "XGROUP SETID s g OLD",
		"XCLAIM s g WHO 0 OLD FORCE", "XCLAIM s g WHO 0 OLD IDLE 7", "XAUTOCLAIM s g WHO 3 OLD COUNT 2", "XGROUP DELCONSUMER s g WHO",
		"XACKDEL s g IDS 1 OLD", "XDELEX s DELREF IDS 1 OLD", "XGROUP DESTROY s g\nXGROUP CREATE s g 0", "COPY s t REPLACE\nRENAME t s",
		"XREADGROUP GROUP g WHO COUNT 1 CLAIM 4 STREAMS s s > >",
	}
	for seed := range uint64(100) {
		rng, now := rand.New(rand.NewPCG(seed, 0)), int64(1_000_000)
		s := newSession(2, func() int64 { return now })
		list := func(line string) []any {
			found, _ := decodeReply(s.run(t, parseTranscript(t, line))[0]).([]any)
			return found
		}
		s.continueFrom(t, "claim")
		for i := range 60 {
			now += rng.Int64N(3)
			fill := strings.NewReplacer("NEW", strconv.Itoa(i+1), "OLD", strconv.Itoa(i-rng.IntN(min(i+1, 15))), "WHO", "c"+strconv.Itoa(rng.IntN(2)))
			list(fill.Replace(commands[rng.IntN(len(commands))]))
			if rng.IntN(4) > 0 {
				continue
			}
			list("XREADGROUP GROUP g c0 STREAMS s >")
			minIdleMs, count := rng.IntN(9), 1+rng.IntN(4)
			idle := list(fmt.Sprint("XPENDING s g IDLE ", minIdleMs, " - + 100"))
			slices.SortStableFunc(idle, func(a, b any) int { return cmp.Compare(b.([]any)[2].(int64), a.([]any)[2].(int64)) })
			var got, want []any
			for _, p := range idle {
				if id := p.([]any)[0]; len(want) < count && len(list(fmt.Sprintf("XRANGE s %s %[1]s", id))) > 0 {
					want = append(want, id)
				}
			}
			for _, stream := range list(fmt.Sprint("XREADGROUP GROUP g c1 COUNT ", count, " CLAIM ", minIdleMs, " STREAMS s >")) {
				for _, entry := range stream.([]any)[1].([]any) {
					got = append(got, entry.([]any)[0])
				}
			}
			if !slices.Equal(got, want) {
				t.Fatalf("seed %d, step %d: CLAIM gets %v, want %v", seed, i, got, want)
			}
		}
	}
}
