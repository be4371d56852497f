package sim

import (
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"redoubt/fsm/registry"
	"redoubt/fsm/syntax"
	"redoubt/lab/commandgen"
)

// forms are the syntax of all commands that clients send.
var forms = registry.Commands.Forms()

// generator creates pipelines on few keys from the command table. The lengths of pipelines, the
// keys and the kinds of commands are chosen once, so that runs differ.
type generator struct {
	rng       *rand.Rand
	databases int
	keys      []string
	commands  *commandgen.Generator
	request   [][]byte // the newest request that is executed once; it is sometimes sent again

	maxPipeline      int
	transactionShare float64
	watchShare       float64
	bigShare         float64 // of values; the largest has 1 MiB
	pastShare        float64 // of deadlines that are already over
	isCold           bool    // many values have the lengths that only Space.PinLess moves to the disk

	// Of the pipeline that is being created.
	author *author
	nowMs  int64
}

// author is what the generator knows about a client.
type author struct {
	user      int
	proto, db int // for its newest pipeline
	values    int // number of values written
	watching  bool
}

// group is one command or, with multi, a transaction.
type group struct {
	multi    bool
	commands [][][]byte
}

func single(args [][]byte) group { return group{commands: [][][]byte{args}} }

func newGenerator(rng *rand.Rand) *generator {
	g := &generator{
		rng: rng, databases: 1,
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
	used := slices.DeleteFunc(slices.Clone(forms), func(f syntax.Form) bool {
		// Import mode belongs to the simulator of transfers. The time of LCS grows with the product
		// of the lengths. Estimates of accesses differ between nodes; evict.go has them in scripts.
		// The end of a script is an RPC, which needs a goroutine.
		return f.Name == "watch" || f.Name == "redoubt|import" || f.Name == "lcs" && g.bigShare > 0 ||
			f.Name == "object|idletime" || f.Name == "object|freq" ||
			f.Name == "script|kill" || f.Name == "function|kill"
	})
	g.commands = commandgen.NewGenerator(rng, commandgen.Config{
		Forms: used, Keys: g.keys, Databases: g.databases, OddShare: pick(rng, 0, 0.05, 0.05, 0.3),
		Value: g.value, DurationMs: g.duration, MomentMs: g.moment,
	})
	return g
}

// pipeline returns the next commands of a client. The transaction of a WATCH follows in a later
// pipeline.
func (g *generator) pipeline(a *author, nowMs int64) (groups []group) {
	g.author, g.nowMs = a, nowMs
	if a.proto == 0 {
		a.proto = 2 + g.rng.IntN(2)
	}
	if g.rng.IntN(8) == 0 {
		a.db = g.rng.IntN(g.databases)
	}
	for range 1 + g.rng.IntN(1+g.rng.IntN(g.maxPipeline)) { // short pipelines are more frequent
		groups = append(groups, g.group())
	}
	if g.rng.IntN(4) == 0 { // create and delete a key, which may matter for a WATCH of the missing key
		key := pick(g.rng, g.keys...)
		groups = append(groups, single(words("SET", key, g.value())), single(words("DEL", key)))
	}
	if !a.watching && g.rng.Float64() < g.transactionShare*g.watchShare {
		if g.rng.IntN(4) == 0 {
			groups = append(groups, g.onKeys("DEL", 3))
		}
		groups = append(groups, g.onKeys("WATCH", 1+g.rng.IntN(3)))
		if g.rng.IntN(2) == 0 {
			groups = append(groups, g.onKeys("GET", 1))
		}
		a.watching = true
	}
	return groups
}

func (g *generator) group() group {
	if g.rng.Float64() >= g.transactionShare {
		return single(g.command())
	}
	t := group{multi: true}
	for range 2 + g.rng.IntN(5) {
		t.commands = append(t.commands, g.command())
	}
	g.author.watching = false
	return t
}

func (g *generator) command() [][]byte {
	if g.rng.IntN(200) == 0 {
		return words("PING")
	}
	args := g.commands.Command()
	if g.request != nil && g.rng.IntN(50) == 0 {
		return g.request
	}
	if len(args) > 3 && strings.EqualFold(string(args[0]), "redoubt") && strings.EqualFold(string(args[1]), "once") {
		g.request = args
	}
	return args
}

// onKeys returns a command on n random keys.
func (g *generator) onKeys(name string, n int) group {
	args := words(name)
	for range n {
		args = append(args, []byte(pick(g.rng, g.keys...)))
	}
	return single(args)
}

// value returns a unique string, so a read shows which command wrote it.
func (g *generator) value() string {
	g.author.values++
	v := "v" + strconv.Itoa(g.author.user) + "." + strconv.Itoa(g.author.values) + ";"
	if g.rng.Float64() < g.bigShare {
		size := int(math.Exp2(10 + 10*g.rng.Float64()))
		v += strings.Repeat("-", size-len(v))
	} else if g.isCold && g.bigShare > 0 && g.author.values%2 == 0 {
		v += strings.Repeat("-", []int{60, 1100, 1100}[g.author.values%3])
	}
	return v
}

// duration returns a random time to live in ms.
func (g *generator) duration() int64 {
	return 1 + g.rng.Int64N(pick[int64](g.rng, 3, 50, 500, 3000))
}

// moment returns a random deadline in ms. Some deadlines are already over.
func (g *generator) moment() int64 {
	if g.rng.Float64() >= g.pastShare {
		return g.nowMs + g.duration()
	}
	return g.nowMs - g.rng.Int64N(5000)
}
