package fsm

import (
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
)

// TestCompatGroups compares the pending entries and the lag of a consumer group after each command. The
// commands of TestCompatRandom are too varied for this: they seldom find a pending entry.
func TestCompatGroups(t *testing.T) {
	commands := []string{
		"XADD s NEW a 1", "XADD s NEW a 1", "XDEL s OLD", "XACK s g OLD",
		"XREADGROUP GROUP g WHO COUNT 2 STREAMS s >", "XREADGROUP GROUP g WHO COUNT 1 NOACK STREAMS s >",
		"XREADGROUP GROUP g WHO STREAMS s 0", "XREADGROUP GROUP g WHO COUNT 1 NOACK STREAMS s OLD", "XREADGROUP GROUP g WHO STREAMS s s OLD 0",
		"XCLAIM s g WHO 0 OLD", "XCLAIM s g WHO 0 OLD JUSTID", "XCLAIM s g WHO 0 OLD RETRYCOUNT 7 IDLE 500000", "XCLAIM s g WHO 0 OLD FORCE",
		"XAUTOCLAIM s g WHO 0 OLD COUNT 2", "XAUTOCLAIM s g WHO 0 OLD COUNT 1 JUSTID", "XAUTOCLAIM s g WHO 400000 0",
		"XGROUP SETID s g OLD", "XGROUP SETID s g OLD ENTRIESREAD 1", "XTRIM s MINID OLD", "XGROUP DELCONSUMER s g WHO",
		"XGROUP SETID s g OLD ENTRIESREAD 99", // the lag is negative; Redis 8.2 would lower the number
	}
	redis := startRedis(t)(2)
	for seed := range uint64(50) {
		rng, ours := rand.New(rand.NewPCG(seed, 0)), newSession(2, wallClock)
		text := "DEL s\nXGROUP CREATE s g 0 MKSTREAM\nXGROUP CREATECONSUMER s g c0\nXGROUP CREATECONSUMER s g c1\n"
		for i := range 40 {
			fill := strings.NewReplacer("NEW", strconv.Itoa(i+1), "OLD", strconv.Itoa(rng.IntN(i+1)), "WHO", "c"+strconv.Itoa(rng.IntN(2)))
			text += fill.Replace(commands[rng.IntN(len(commands))]) + "\nXPENDING s g - + 100\nXINFO GROUPS s\n"
		}
		pipeline := parseTranscript(t, text+"DEL s")
		if found := new(comparer).compare(t, pipeline, redis.pipeline(t, pipeline), ours.run(t, pipeline)); len(found) > 0 {
			t.Fatalf("seed %d, command %d: %s\nafter %q", seed, found[0].index, found[0].text, pipeline[:found[0].index])
		}
	}
}
