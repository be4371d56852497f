package chaos

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"redoubt/lab/cluster"
)

// countingScript takes the next number, adds it to a stream and publishes it. It stores how many
// steps it has taken and the text of an error, so states differ if these depend on the node. Its
// arguments make it use steps and memory, often more than the limits allow.
const countingScript = `
local key = KEYS[1]
local n = redis.call('incr', key .. ':count')
redis.call('xadd', key, n .. '-0', 'n', n)
redis.call('publish', key, n)
redis.call('lpush', key .. ':jobs', math.random(1000))
redis.call('ltrim', key .. ':jobs', 0, 9)
redis.call('sort', key .. ':jobs', 'store', key .. ':sorted')
for i = 1, tonumber(ARGV[1]) do end
for i = 1, tonumber(ARGV[2]) do redis.call('set', key .. ':large' .. i % ARGV[3], string.rep('x', 50000)) end
for i = 1, tonumber(ARGV[2]) do redis.call('del', key .. ':large' .. i % ARGV[3]) end
redis.call('append', key .. ':clock', string.format('%.9f', os.clock()))
redis.call('set', key .. ':error', redis.pcall('incr', key).err)
return n`

// scriptsKey is the stream and the channel of a round, and the prefix of its other keys.
func scriptsKey(round int) string { return fmt.Sprint("scripts:", round) }

// scripts is a workload of one client that runs countingScript through all nodes.
type scripts struct {
	rng      *rand.Rand
	counts   map[string]int
	mistakes []string

	key           string
	last          int64 // the newest reply
	done, unknown int64 // scripts of this round
}

func newScripts(seed uint64) *scripts {
	return &scripts{rng: rand.New(rand.NewPCG(seed, 3)), counts: map[string]int{}}
}

func (s *scripts) name() string { return "scripts" }

func (s *scripts) figures() map[string]int { return s.counts }

func (s *scripts) run(ctx context.Context, round int, nodes []*cluster.Node) {
	s.key, s.last, s.done, s.unknown = scriptsKey(round), 0, 0, 0
	c := &caller{nodes: nodes}
	defer c.disconnect()
	_, out := c.insist(ctx, []string{"CONFIG", "SET", "script-max-steps", "30000", "script-max-memory", "1mb",
		"notify-keyspace-events", []string{"KEA", "", ""}[round%3]})
	if out.result == unexpectedReply {
		s.mistakes = append(s.mistakes, "CONFIG SET: "+out.why)
	}
	for ctx.Err() == nil {
		loops, values := 0, 0
		switch p := s.rng.IntN(200); {
		case p == 0: // rare, because the feed keeps all values
			values = 15 + s.rng.IntN(10)
		case p < 20:
			loops = s.rng.IntN(1_500_000)
		case p < 60:
			c.disconnect()
			c.at++
		}
		v, out := c.command(replyTimeout, "EVAL", countingScript, "1", s.key, strconv.Itoa(loops), strconv.Itoa(values), []string{"1", "100"}[s.rng.IntN(2)])
		s.note(v.Int, out)
		sleep(ctx, time.Duration(s.rng.IntN(40))*time.Millisecond)
	}
}

func (s *scripts) note(number int64, out outcome) {
	switch {
	case out.result == acknowledged:
		if number <= s.last {
			s.mistakes = append(s.mistakes, fmt.Sprintf("a script got the number %d after %d", number, s.last))
		}
		s.last = number
		s.done++
		s.counts["executed"]++
	case out.result == unknownOutcome:
		s.unknown++
	case strings.Contains(out.why, "script-max-"):
		s.counts["undone at a limit"]++
	case out.result == unexpectedReply:
		s.mistakes = append(s.mistakes, out.why)
	}
}

// judge checks that each script was executed completely and once, or not at all.
func (s *scripts) judge(ctx context.Context, nodes []*cluster.Node, _ []Operation, violate violate) {
	c := &caller{nodes: nodes}
	defer c.disconnect()
	values, out := c.insist(ctx, []string{"MULTI"}, []string{"GET", s.key + ":count"}, []string{"XLEN", s.key}, []string{"EXEC"})
	if out.result != acknowledged {
		violate(WrongScript, "XLEN: %s", out.why)
		return
	}
	count, _ := strconv.ParseInt(values[3].Array[0].Str, 10, 64) // "" is 0
	if entries := values[3].Array[1].Int; entries != count || count < s.last || count > s.done+s.unknown {
		violate(WrongScript, "%d scripts were acknowledged and %d have an unknown outcome, but the counter is %d and the stream has %d entries",
			s.done, s.unknown, count, entries)
	}
	for _, m := range s.mistakes {
		violate(WrongScript, "%s", m)
	}
	s.mistakes = nil
}
