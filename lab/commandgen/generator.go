package commandgen

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"redoubt/fsm/syntax"
)

// Config contains the settings of a Generator.
type Config struct {
	Forms []syntax.Form
	// Keys should be few, so that commands use the same keys. Each key is used mainly by the
	// commands of one group, so that it usually has the right type.
	Keys      []string
	Databases int
	// OddShare is the share of commands with unusual parts: values at or beyond a limit, or
	// options that do not fit. The number of arguments is always valid.
	OddShare float64

	Value      func() string // returns a string to store
	DurationMs func() int64  // returns a time to live
	MomentMs   func() int64  // returns a Unix time at which a key expires
}

// Generator makes random commands.
type Generator struct {
	Config
	rng     *rand.Rand
	weights []int
	total   int
	keys    map[string][]string // by the group that mainly uses them

	// State of the command that is being made.
	group   string
	samples map[string][]string
	odd     bool
	repeats int    // number of repetitions of each repeatable part
	key     string // the newest one
}

// NewGenerator chooses at random which commands are frequent and which are missing, so that
// generators differ. The output depends only on rng.
func NewGenerator(rng *rand.Rand, c Config) *Generator {
	g := &Generator{Config: c, rng: rng, keys: map[string][]string{}, weights: make([]int, len(c.Forms))}
	var groups []string
	for i := range c.Forms {
		if f := &c.Forms[i]; f.Group != "generic" && !slices.Contains(groups, f.Group) {
			groups = append(groups, f.Group)
		}
	}
	for _, key := range c.Keys {
		group := pick(rng, groups...)
		g.keys[group] = append(g.keys[group], key)
	}
	share := map[string]int{}
	for _, group := range append(groups, "generic") {
		share[group] = pick(rng, 1, 2, 4, 8)
	}
	const scale = 100                 // so that rare commands have a weight, too
	rarity := pick(rng, 1, 20, scale) // for commands that destroy the results of many others
	for g.total == 0 {
		for i := range c.Forms {
			w := scale * share[c.Forms[i].Group] * pick(rng, 0, 1, 1, 2, 4)
			if c.Forms[i].Sweeping {
				w /= rarity
			}
			g.weights[i] = w
			g.total += w
		}
	}
	return g
}

func pick[T any](rng *rand.Rand, choices ...T) T { return choices[rng.IntN(len(choices))] }

// Command returns a random command.
func (g *Generator) Command() [][]byte { return g.Make(g.form()) }

func (g *Generator) form() *syntax.Form {
	n := g.rng.IntN(g.total)
	for i, w := range g.weights {
		n -= w
		if n < 0 {
			return &g.Forms[i]
		}
	}
	panic("syntax: the weights do not add up")
}

// Make returns a random command of the given form.
func (g *Generator) Make(f *syntax.Form) [][]byte {
	g.group, g.repeats, g.odd = f.Group, 1+g.rng.IntN(3), g.rng.Float64() < g.OddShare
	g.samples = f.Samples
	var args [][]byte
	for name := range strings.SplitSeq(f.Name, "|") {
		args = append(args, g.anyCase(name))
	}
	if runner := runners[f.Name]; runner != "" && !g.odd {
		return g.script(args, runner)
	}
	start := len(args)
	args = g.sequence(args, f.Arguments)
	if g.odd && g.rng.IntN(3) == 0 && len(args) > start {
		if odd := g.mangle(args, start, f.Arguments); len(odd) == f.Arity || f.Arity < 0 && len(odd) >= -f.Arity {
			return odd
		}
	}
	return args
}

// mangle removes an argument, repeats one or adds some.
func (g *Generator) mangle(args [][]byte, start int, all []syntax.Argument) [][]byte {
	switch i := start + g.rng.IntN(len(args)-start); g.rng.IntN(4) {
	case 0:
		return slices.Concat(args[:i], args[i+1:])
	case 1:
		return slices.Concat(args[:i], args[i:i+1], args[i:])
	default:
		return g.argument(args, &all[g.rng.IntN(len(all))])
	}
}

// sequence appends the values of arguments. Options may be in any order.
func (g *Generator) sequence(dst [][]byte, all []syntax.Argument) [][]byte {
	for len(all) > 0 {
		options := 0
		for options < len(all) && isOption(&all[options]) {
			options++
		}
		if options == 0 {
			if !all[0].Optional || g.rng.IntN(2) == 0 {
				dst = g.argument(dst, &all[0])
			}
			all = all[1:]
			continue
		}
		for _, i := range g.rng.Perm(options) {
			if g.rng.IntN(3) == 0 {
				dst = g.argument(dst, &all[i])
			}
		}
		all = all[options:]
	}
	return dst
}

// isOption reports whether an argument is optional and begins with a literal word.
func isOption(a *syntax.Argument) bool { return a.Optional && beginsWithToken(a) }

func beginsWithToken(a *syntax.Argument) bool {
	switch {
	case a.Token != "":
		return true
	case a.Kind == "oneof":
		return !slices.ContainsFunc(a.Parts, func(part syntax.Argument) bool { return !beginsWithToken(&part) })
	}
	return a.Kind == "block" && beginsWithToken(&a.Parts[0])
}

func (g *Generator) argument(dst [][]byte, a *syntax.Argument) [][]byte {
	repeats := 1
	if a.Multiple {
		repeats = g.repeats
	}
	for range repeats {
		if a.Token != "" {
			dst = append(dst, g.anyCase(a.Token))
		}
		switch a.Kind {
		case "pure-token":
		case "oneof":
			dst = g.argument(dst, &a.Parts[g.rng.IntN(len(a.Parts))])
		case "block":
			dst = g.sequence(dst, a.Parts)
		default:
			dst = append(dst, []byte(makerOf(a, g.samples)(g)))
		}
	}
	return dst
}

func (g *Generator) anyCase(word string) []byte {
	if g.rng.IntN(4) == 0 {
		return []byte(strings.ToLower(word))
	}
	return []byte(strings.ToUpper(word))
}

// anyKey returns a random key of the command's group. Sometimes, or if the group has none, it
// returns any key.
func (g *Generator) anyKey() string {
	keys := g.keys[g.group]
	if len(keys) == 0 || g.rng.IntN(8) == 0 {
		keys = g.Keys
	}
	g.key = pick(g.rng, keys...)
	return g.key
}

// Unmakeable returns the names of the arguments for which there is no maker.
func Unmakeable(f *syntax.Form) (names []string) {
	var look func(all []syntax.Argument)
	look = func(all []syntax.Argument) {
		for i := range all {
			a := &all[i]
			look(a.Parts)
			if a.Parts == nil && a.Kind != "pure-token" && makerOf(a, f.Samples) == nil {
				names = append(names, a.Name+":"+a.Kind)
			}
		}
	}
	look(f.Arguments)
	return names
}

func (g *Generator) number(from, to int) string { return strconv.Itoa(from + g.rng.IntN(to-from+1)) }
