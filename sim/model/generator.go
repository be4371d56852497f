package model

import (
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"redoubt/fsm/syntax"
)

// Generator creates the commands of clients. The lengths of pipelines, the keys and the kinds
// of commands are chosen once, so that runs differ.
type Generator struct {
	// FarDeadlines keeps all deadlines far from the present time and from each other. This is
	// for comparisons with a server that has its own clock.
	FarDeadlines bool

	rng       *rand.Rand
	databases int
	keys      []string
	commands  *syntax.Generator
	clients   map[int]*client
	client    *client  // for which a command is being created
	deadlines int64    // number of deadlines created
	request   [][]byte // the newest request that is executed once; it is sometimes sent again

	maxPipeline      int
	transactionShare float64
	watchShare       float64
	bigShare         float64 // of values; the largest has 1 MiB
	pastShare        float64 // of deadlines that are already over
}

// client is a client's session.
type client struct {
	id, proto, db int
	values        int // number of values written
	watching      bool
	nowMs         int64 // approximate time
}

// NewGenerator chooses the properties of a run. The output depends only on rng and on the
// calls.
func NewGenerator(rng *rand.Rand, databases int, forms []syntax.Form) *Generator {
	g := &Generator{
		rng: rng, databases: 1, clients: map[int]*client{},
		maxPipeline:      pick(rng, 1, 1, 4, 20, 100),
		transactionShare: pick(rng, 0, 0.1, 0.3, 0.6),
		watchShare:       pick(rng, 0, 0.5, 0.9),
		bigShare:         pick(rng, 0, 0, 0.0005, 0.005),
		pastShare:        pick(rng, 0, 0.2),
	}
	if rng.IntN(3) == 0 {
		g.databases = databases
	}
	prefix := pick(rng, "k", "key:", "{slot}", "{slot}", "\x00\r\n\xff ")
	for i := range 1 + rng.IntN(10) {
		g.keys = append(g.keys, prefix+strconv.Itoa(i))
	}
	if rng.IntN(10) == 0 {
		g.keys = append(g.keys, "")
	}
	forms = slices.DeleteFunc(slices.Clone(forms), func(f syntax.Form) bool {
		// The time of LCS grows with the product of the lengths. The model has no settings, so it
		// does not know import-mode.
		return f.Name == "watch" || f.Name == "redoubt|import" || f.Name == "lcs" && g.bigShare > 0
	})
	g.commands = syntax.NewGenerator(rng, syntax.Config{
		Forms: forms, Keys: g.keys, Databases: g.databases, OddShare: pick(rng, 0, 0.05, 0.05, 0.3),
		Value: g.value, DurationMs: g.duration, MomentMs: g.moment,
	})
	return g
}

func pick[T any](rng *rand.Rand, choices ...T) T { return choices[rng.IntN(len(choices))] }

// Pipeline returns the next commands of a client at about nowMs. Call it again when the client
// has all replies. A WATCH is followed by its transaction in a later pipeline. The caller must
// set Watched of each WATCH, and pass the collected watches to the client's next transaction in
// Watches.
func (g *Generator) Pipeline(id int, nowMs int64) []Group {
	c := g.clients[id]
	if c == nil {
		c = &client{id: id, proto: 2 + g.rng.IntN(2)}
		g.clients[id] = c
	}
	c.nowMs = nowMs
	if g.rng.IntN(8) == 0 {
		c.db = g.rng.IntN(g.databases)
	}
	g.client = c
	var groups []Group
	for range 1 + g.rng.IntN(1+g.rng.IntN(g.maxPipeline)) { // short pipelines are more frequent
		groups = append(groups, g.group())
	}
	if g.rng.IntN(4) == 0 { // create and delete a key, which may matter for a WATCH of the missing key
		gone := g.onKeys("DEL", 1)
		set := Command{DB: c.db, Args: [][]byte{[]byte("SET"), gone.Args[1], []byte(g.value())}}
		groups = append(groups, g.single(set), g.single(gone))
	}
	if !c.watching && g.rng.Float64() < g.transactionShare*g.watchShare {
		if g.rng.IntN(4) == 0 {
			groups = append(groups, g.single(g.onKeys("DEL", 3)))
		}
		groups = append(groups, g.single(g.onKeys("WATCH", 1+g.rng.IntN(3))))
		if g.rng.IntN(2) == 0 {
			groups = append(groups, g.single(g.onKeys("GET", 1)))
		}
		c.watching = true
	}
	return groups
}

func (g *Generator) group() Group {
	if g.rng.Float64() >= g.transactionShare {
		return g.single(g.command())
	}
	t := Group{Proto: g.client.proto, Multi: true}
	for range 2 + g.rng.IntN(5) {
		t.Commands = append(t.Commands, g.command())
	}
	g.client.watching = false
	return t
}

func (g *Generator) single(c Command) Group {
	return Group{Proto: g.client.proto, Commands: []Command{c}}
}

func (g *Generator) command() Command {
	if g.rng.IntN(200) == 0 {
		return Command{DB: g.client.db, Args: [][]byte{[]byte("PING")}, Literal: []byte("+PONG\r\n")}
	}
	c := Command{DB: g.client.db, Args: g.commands.Command()}
	if g.request != nil && g.rng.IntN(50) == 0 {
		c.Args = g.request
	} else if c.isOnce() && len(c.Args) > 3 {
		g.request = c.Args
	}
	return c
}

// onKeys returns a command on n random keys.
func (g *Generator) onKeys(name string, n int) Command {
	args := [][]byte{[]byte(name)}
	for range n {
		args = append(args, []byte(pick(g.rng, g.keys...)))
	}
	return Command{DB: g.client.db, Args: args}
}

// value returns a unique string.
func (g *Generator) value() string {
	g.client.values++
	v := "v" + strconv.Itoa(g.client.id) + "." + strconv.Itoa(g.client.values) + ";"
	if g.rng.Float64() < g.bigShare {
		size := int(math.Exp2(10 + 10*g.rng.Float64()))
		v += strings.Repeat("-", size-len(v))
	}
	return v
}

// duration returns a random time to live in ms.
func (g *Generator) duration() int64 {
	if g.FarDeadlines {
		g.deadlines++
		return (1000 + 100*(g.deadlines*7919%10007)) * 1000
	}
	return 1 + g.rng.Int64N(pick(g.rng, int64(3), 50, 500, 3000))
}

// moment returns a random deadline in ms. Some deadlines are already over.
func (g *Generator) moment() int64 {
	if g.rng.Float64() >= g.pastShare {
		return g.client.nowMs + g.duration()
	}
	past := g.rng.Int64N(5000)
	if g.FarDeadlines {
		past += 1000
	}
	return max(g.client.nowMs-past, 1)
}
