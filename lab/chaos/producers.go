package chaos

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"redoubt/lab/probe"
)

// producers is a workload that adds to one stream with XADD IDMP. A client repeats its message until it is confirmed,
// also in the next round. So the stream must have the numbers of each client exactly once, and in their order.
type producers struct {
	*notes
	all [producerClients]producer
}

// producer is what a client knows about its messages.
type producer struct {
	hasStream  bool
	last       int    // number of the newest confirmed message, from 1
	lastID     string // of its entry
	isDoubtful bool   // the next message had an unknown outcome
}

const (
	producedKey     = "produced"
	producerClients = 2
	// Both limits are reached after about a quarter of an hour. No message is so late that it has been forgotten.
	maxProduced, rememberedMessages = 10_000, 5000
)

// createProduced may be repeated. The duration is the longest, because each copy forgets by its own clock.
func createProduced() [][]string {
	return [][]string{
		words("XADD %s * created 1", producedKey),
		words("XCFGSET %s IDMP-DURATION 86400 IDMP-MAXSIZE %d", producedKey, rememberedMessages),
	}
}

func producerName(number int) string { return fmt.Sprint("producer", number) }

func produce(number, message int) []string {
	return words("XADD %s IDMP %s %d MAXLEN %d * %[2]s %[3]d", producedKey, producerName(number), message, maxProduced)
}

func (p *producers) run(ctx context.Context, all clients) {
	all.run(ctx, producerClients, func(c *client) time.Duration {
		own := &p.all[c.number]
		switch {
		case !own.hasStream:
			_, err := c.Retry(ctx, probe.Multi(createProduced()...)...)
			own.hasStream = err == nil
		case own.last > 0 && c.rng.IntN(10) == 0:
			c.Next()
			v, out := c.Command(probe.ReplyTimeout, produce(c.number, own.last)...)
			if p.isAcknowledged(out) && v.Str != own.lastID {
				p.mistake("message %d of producer %d got the ID %s, and later %v", own.last, c.number, own.lastID, v)
			}
		default:
			p.send(c, own)
		}
		return between(c.rng, 0, 300*time.Millisecond)
	})
}

func (p *producers) send(c *client, own *producer) {
	v, out := c.Command(probe.ReplyTimeout, produce(c.number, own.last+1)...)
	if p.isAcknowledged(out) {
		own.last, own.lastID, own.isDoubtful = own.last+1, v.Str, false
		p.count("messages", 1)
	} else if out.Result == probe.UnknownOutcome {
		own.isDoubtful = true
		p.count("repeated", 1)
	}
}

func (p *producers) verify(ctx context.Context, c *caller, _ []probe.Operation) error {
	return p.compare(ctx, c.Retry)
}

// compare reads the whole stream.
func (p *producers) compare(ctx context.Context, read keyspace) error {
	replies, err := read(ctx, []string{"XRANGE", producedKey, "-", "+"})
	if err != nil {
		return fmt.Errorf("XRANGE: %w", err)
	}
	entries := replies[0].Array
	p.count("compared", len(entries))
	if len(entries) > maxProduced {
		p.mistake("the stream has %d entries, which is more than its MAXLEN", len(entries))
	}
	newest := map[string]int{}
	for _, entry := range entries {
		pair := probe.Texts(entry.Array[1])
		name := pair[0]
		message, _ := strconv.Atoi(pair[1]) // 0 is never right
		mayFollowTrim := newest[name] == 0 && len(entries) == maxProduced
		if name != "created" && message != newest[name]+1 && !mayFollowTrim {
			p.mistake("message %s of %s follows its message %d, at %s", pair[1], name, newest[name], entry.Array[0].Str)
		}
		newest[name] = message
	}
	for number, own := range p.all {
		name := producerName(number)
		if found := newest[name]; found != own.last && !(own.isDoubtful && found == own.last+1) {
			p.mistake("the last message of %s is %d, but %d is confirmed", name, found, own.last)
		}
	}
	return nil
}
