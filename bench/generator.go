package bench

import (
	"math/rand/v2"
	"strconv"
	"strings"
	"time"
)

// Keys have 16 bytes, like those of redis-benchmark: a prefix of six bytes and ten digits.
const (
	stringKey  = "bench:"
	counterKey = "count:"
	hashKey    = "hash_:"
	memberName = "member"

	keyDigits = 10
	maxKeys   = 10_000_000_000
)

// request is a command of a batch, with its outcome.
type request struct {
	command int // index into the generator's commands
	args    [][]byte
	due     time.Time // the latency counts from this time
	reply   reply
	arrived time.Time // zero = no reply came
}

// generator creates the requests of one connection. The same seed and connection number always give
// the same requests.
type generator struct {
	rng      *rand.Rand
	commands []command
	names    [][]byte // names of the commands, as they are sent
	chosen   []int    // indexes of commands; each as often as its weight
	next     func() uint64
	sizes    Range
	random   []byte // values are parts of it
	memory   []byte // memory for the keys of the batch
}

// valueChoices is the number of offsets in random at which a value can begin.
const valueChoices = 64 << 10

func newGenerator(o *Options, connection int, random []byte) *generator {
	g := &generator{
		rng:   rand.New(rand.NewPCG(o.Seed, uint64(connection))),
		sizes: o.ValueBytes, random: random,
	}
	for i, s := range o.Commands {
		g.commands = append(g.commands, lookupCommand(s.Command))
		name, _, _ := strings.Cut(s.Command, " ")
		g.names = append(g.names, []byte(strings.ToUpper(name)))
		for range s.Weight {
			g.chosen = append(g.chosen, i)
		}
	}
	g.next = func() uint64 { return g.rng.Uint64N(uint64(o.Keys)) }
	if o.HotPercent != 0 {
		g.next = func() uint64 {
			hotKeys := uint64(o.Keys) / 10
			if g.rng.IntN(100) < o.HotPercent {
				return g.rng.Uint64N(hotKeys)
			}
			return hotKeys + g.rng.Uint64N(uint64(o.Keys)-hotKeys)
		}
	}
	if o.Zipf != 0 {
		g.next = rand.NewZipf(g.rng, o.Zipf, 1, uint64(o.Keys-1)).Uint64
	}
	return g
}

// randomBytes returns the bytes from which all generators take their values. They cannot be
// compressed.
func randomBytes(o *Options) []byte {
	b := make([]byte, o.ValueBytes.Max+valueChoices)
	rng := rand.NewChaCha8([32]byte{byte(o.Seed)})
	rng.Read(b)
	return b
}

// draw fills the batch with new requests. Their arguments are valid until the next call.
func (g *generator) draw(batch []request) {
	g.memory = g.memory[:0]
	for i := range batch {
		q := &batch[i]
		q.command = 0
		if len(g.commands) > 1 {
			q.command = g.chosen[g.rng.IntN(len(g.chosen))]
		}
		q.args = append(q.args[:0], g.names[q.command])
		for _, draw := range g.commands[q.command].args {
			q.args = append(q.args, draw(g))
		}
		q.reply, q.arrived = reply{}, time.Time{}
	}
}

func (g *generator) named(prefix string, n uint64) []byte {
	start := len(g.memory)
	g.memory = append(g.memory, prefix...)
	var digits [keyDigits]byte
	for i := keyDigits - 1; i >= 0; i-- {
		digits[i] = byte('0' + n%10)
		n /= 10
	}
	g.memory = append(g.memory, digits[:]...)
	return g.since(start)
}

// since returns the bytes appended to g.memory since start. If g.memory is reallocated later,
// slices that were returned before remain valid.
func (g *generator) since(start int) []byte { return g.memory[start:len(g.memory):len(g.memory)] }

func (g *generator) value() []byte {
	size := g.sizes.Min
	if g.sizes.Max > size {
		size += g.rng.IntN(g.sizes.Max - size + 1)
	}
	at := g.rng.IntN(valueChoices)
	return g.random[at : at+size]
}

func (g *generator) score() []byte {
	start := len(g.memory)
	g.memory = strconv.AppendInt(g.memory, g.rng.Int64N(1_000_000), 10)
	return g.since(start)
}
