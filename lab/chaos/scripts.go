package chaos

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"redoubt/lab/probe"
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
	*notes
	key           string
	last          int64 // the newest reply
	done, unknown int64 // scripts of this round
}

func (s *scripts) run(ctx context.Context, all clients) {
	s.key, s.last, s.done, s.unknown = scriptsKey(all.round), 0, 0, 0
	all.run(ctx, 1, func(c *client) time.Duration {
		if c.steps == 0 {
			_, err := c.Retry(ctx, []string{"CONFIG", "SET", "script-max-steps", "30000", "script-max-memory", "1mb",
				"notify-keyspace-events", []string{"KEA", "", ""}[all.round%3]})
			if err != nil && ctx.Err() == nil {
				s.mistake("CONFIG SET: %v", err)
			}
			return 0
		}
		loops, values := 0, 0
		switch p := c.rng.IntN(200); {
		case p == 0: // rare, because the feed keeps all values
			values = 15 + c.rng.IntN(10)
		case p < 20:
			loops = c.rng.IntN(1_500_000)
		case p < 60:
			c.Next()
		}
		v, out := c.Command(probe.ReplyTimeout, "EVAL", countingScript, "1", s.key,
			strconv.Itoa(loops), strconv.Itoa(values), []string{"1", "100"}[c.rng.IntN(2)])
		s.note(v.Int, out)
		return between(c.rng, 0, 40*time.Millisecond)
	})
}

func (s *scripts) note(number int64, out probe.Outcome) {
	switch {
	case out.Result == probe.Acknowledged:
		if number <= s.last {
			s.mistake("a script got the number %d after %d", number, s.last)
		}
		s.last = number
		s.done++
		s.counts["executed"]++
	case out.Result == probe.UnknownOutcome:
		s.unknown++
	case strings.Contains(out.Why, "script-max-"):
		s.counts["undone at a limit"]++
	case out.Result == probe.UnexpectedReply:
		s.mistake("%s", out.Why)
	}
}

// verify checks that each script was executed completely and once, or not at all.
func (s *scripts) verify(ctx context.Context, c *caller, _ []probe.Operation) error {
	values, err := c.Retry(ctx, probe.Multi([]string{"GET", s.key + ":count"}, []string{"XLEN", s.key})...)
	if err != nil {
		return fmt.Errorf("XLEN: %w", err)
	}
	count, _ := strconv.ParseInt(values[3].Array[0].Str, 10, 64) // "" is 0
	if entries := values[3].Array[1].Int; entries != count || count < s.last || count > s.done+s.unknown {
		s.mistake("%d scripts were confirmed and %d have an unknown outcome, but the counter is %d and the stream has %d entries",
			s.done, s.unknown, count, entries)
	}
	return nil
}
