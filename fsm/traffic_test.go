package fsm

import (
	_ "embed"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"

	"redoubt/fsm/command"
	"redoubt/fsm/rdb"
	"redoubt/fsm/syntax"
)

var (
	// One Lua statement per line. @ is a small random number, and & a random command.
	//go:embed testdata/random/statements.txt
	randomStatements string
	// Commands that the generator rarely combines. A word may have alternatives, separated by |.
	//go:embed testdata/random/commands.txt
	randomCommands string
)

// traffic makes random batches with everything that clients send: commands of the table, scripts,
// functions, transactions, REDOUBT ONCE, blocking commands, users and settings.
type traffic struct {
	rng                                    *rand.Rand
	g                                      *syntax.Generator
	ms                                     int64
	statements, lines, programs, libraries []string
}

func pickOf[T any](rng *rand.Rand, all ...T) T { return all[rng.IntN(len(all))] }

func newTraffic(seed uint64) *traffic {
	rng := rand.New(rand.NewPCG(seed, 1))
	c := &traffic{rng: rng, ms: 1_000_000_000}
	c.statements, c.lines = strings.Split(strings.TrimSpace(randomStatements), "\n"), strings.Split(strings.TrimSpace(randomCommands), "\n")
	c.g = syntax.NewGenerator(rng, syntax.Config{
		Forms: command.Forms(), Databases: propertyConfig.Databases, OddShare: 0.1,
		Keys:       []string{"a", "b", "c", "d", "e", "f{z}", "g", "h", "", "\x00\xff"},
		Value:      func() string { return randomValue(rng) },
		DurationMs: func() int64 { return int64(pickOf(rng, 1, 5, 50, 500, 5000)) },
		MomentMs:   func() int64 { return c.ms + int64(pickOf(rng, -100, 1, 5, 50, 500, 5000)) },
	})
	for range 12 {
		c.programs = append(c.programs, c.program())
	}
	for i := range 5 {
		c.libraries = append(c.libraries, c.library(i%3))
	}
	return c
}

func (c *traffic) statement() string {
	s := pickOf(c.rng, c.statements...)
	var b strings.Builder
	for _, letter := range []byte(s) {
		switch letter {
		case '@':
			b.WriteString(strconv.Itoa(1 + c.rng.IntN(12)))
		case '&':
			for i, arg := range c.g.Command() {
				if i > 0 {
					b.WriteByte(',')
				}
				b.WriteString(quoteLua(arg))
			}
		default:
			b.WriteByte(letter)
		}
	}
	return b.String()
}

func quoteLua(arg []byte) string {
	text := []byte{'"'}
	for _, b := range arg {
		if b < ' ' || b > '~' || b == '"' || b == '\\' {
			text = fmt.Appendf(text, "\\%03d", b)
		} else {
			text = append(text, b)
		}
	}
	return string(text) + `"`
}

// preamble defines pick, and o, which adds a value to the output of a script.
const preamble = "local function pick(...) return select(math.random(select('#',...)),...) end local out={} local function o(x) if type(x)=='table' then for k,v in pairs(x) do if type(v)~='table' then out[#out+1]=tostring(k)..'='..tostring(v) end end else out[#out+1]=tostring(x) end end\n"

func (c *traffic) program() string {
	var b strings.Builder
	b.WriteString(pickOf(c.rng, "", "", "", "#!lua\n", "#!lua flags=no-writes\n", "#!lua flags=allow-oom\n"))
	b.WriteString(preamble)
	for range 1 + c.rng.IntN(6) {
		b.WriteString("do " + c.statement() + " end\n")
	}
	b.WriteString(pickOf(c.rng, "return out", "redis.call('SET','out',table.concat(out,',')) return out", "redis.pcall('SET','out',table.concat(out,',')) return #out", "return redis.error_reply('E '..#out)"))
	return b.String()
}

func (c *traffic) library(i int) string {
	var b strings.Builder
	fmt.Fprintf(&b, "#!lua name=lib%d\nlocal count,seen=0,{}\n", i)
	if c.rng.IntN(2) == 0 {
		fmt.Fprintf(&b, "for i=1,%d do seen[i]=i end\n", pickOf(c.rng, 1, 100, 10_000))
	}
	for f := range 1 + c.rng.IntN(3) {
		fmt.Fprintf(&b, "local function f%d(KEYS,ARGV) %s", f, preamble)
		b.WriteString(pickOf(c.rng, "", "count=count+1 o(count)", "seen[#seen+1]=count o(#seen)", "o(#seen) o(count)"))
		for range 1 + c.rng.IntN(3) {
			b.WriteString(" do " + c.statement() + " end\n")
		}
		b.WriteString(" return out end\n")
		if c.rng.IntN(2) == 0 {
			fmt.Fprintf(&b, "redis.register_function('f%d_%d',f%d)\n", i, f, f)
		} else {
			fmt.Fprintf(&b, "redis.register_function{function_name='f%d_%d',callback=f%d,flags={'no-writes'}}\n", i, f, f)
		}
	}
	return b.String()
}

// scripted returns a command that runs a script or a function.
func (c *traffic) scripted() [][]byte {
	p, suffix := pickOf(c.rng, c.programs...), pickOf(c.rng, "", "", "_RO")
	switch c.rng.IntN(7) {
	case 0:
		return words("EVAL"+suffix, c.program(), "1", "a", "x")
	case 1, 2:
		return words("EVAL"+suffix, p, "1", "a", "x")
	case 3, 4:
		return words("EVALSHA"+suffix, string(scriptID([]byte(p))), "1", "a", "x")
	}
	return words("FCALL"+suffix, fmt.Sprintf("f%d_%d", c.rng.IntN(3), c.rng.IntN(3)), "1", "a", "x")
}

func (c *traffic) once() [][]byte {
	return words("REDOUBT", "ONCE", fmt.Sprint(c.ms, "-", c.rng.IntN(100)))
}

func (c *traffic) args() (args [][]byte) {
	switch n := c.rng.IntN(400); {
	case n == 0:
		return words("SCRIPT", "LOAD", pickOf(c.rng, c.programs...))
	case n == 1:
		return words("FUNCTION", "LOAD", "REPLACE", pickOf(c.rng, c.libraries...))
	case n == 2:
		var w rdb.Writer
		w.Library([]byte(pickOf(c.rng, c.libraries...)[c.rng.IntN(2):]))
		return words("FUNCTION", "RESTORE", string(w.Payload()), pickOf(c.rng, "REPLACE", "APPEND", "FLUSH"))
	case n < 25:
		return c.scripted()
	case n < 60:
		return append(c.once(), c.args()...)
	case n < 160:
		for word := range strings.FieldsSeq(pickOf(c.rng, c.lines...)) {
			args = append(args, []byte(pickOf(c.rng, strings.Split(word, "|")...)))
		}
		return args
	}
	return c.g.Command()
}

// single returns a command that the store executes. s has the users.
func (c *traffic) single(s *Store, args func() [][]byte) Command {
	for {
		cmd := Command{DB: pickOf(c.rng, 0, 0, 0, 1, 2), Proto: 2 + c.rng.IntN(2), Args: args()}
		if spec, _ := command.Resolve(cmd.Args); spec != nil && spec.Class != command.Session {
			cmd.Spec, cmd.Args, _ = ForLog(spec, cmd.Args)
			if u := s.users.Named(pickOf(c.rng, "", "", "", "", "", "", "ann", "bob")); u != nil {
				cmd.User = u.ID
			}
			return cmd
		}
	}
}

func (c *traffic) command(s *Store) Command {
	switch n := c.rng.IntN(40); {
	case n < 6:
		x := &Exec{}
		if n == 0 {
			x.Commands = append(x.Commands, c.single(s, c.once))
		}
		for range 1 + c.rng.IntN(5) {
			x.Commands = append(x.Commands, c.single(s, c.args))
		}
		if key := []byte("a"); c.rng.IntN(3) == 0 {
			x.Watches = []Watch{{Key: key, Version: s.watchVersion(0, key)}}
		}
		return Command{Proto: 2 + c.rng.IntN(2), Exec: x}
	case n == 6 && len(s.waiters.all) > 0:
		return Command{Gone: &Gone{Since: pickOf(c.rng, s.waiters.all...).since}}
	case n < 9 && len(s.waiters.all) > 0:
		w := pickOf(c.rng, s.waiters.all...)
		again := w.command
		again.Waiting = &Waiting{Since: w.since, Stop: n == 7}
		return again
	}
	cmd := c.single(s, c.args)
	if MayWait(cmd.Spec, cmd.Args) && cmd.Class() == command.Write {
		cmd.Waiting = &Waiting{}
	}
	return cmd
}

// entry returns the next batch for the state s, and its log entry. The clock may go back.
func (c *traffic) entry(s *Store) (batch []Command, entry []byte) {
	c.ms += pickOf[int64](c.rng, 0, 0, 1, 1, 5, 50, 500, 5000)
	if c.rng.IntN(200) == 0 {
		c.ms -= 20_000
	}
	for range 1 + c.rng.IntN(10) {
		batch = append(batch, c.command(s))
		if batch[len(batch)-1].Waiting != nil {
			break // it must be the last one
		}
	}
	entry = entryOf(c.ms, c.rng.Uint64(), batch...)
	SetOrigin(entry, Origin{7, s.Index()})
	return batch, entry
}

func (c *traffic) reads(s *Store) (batch []Command) {
	for _, cmd := range []Command{c.single(s, c.scripted), c.command(s), c.command(s), c.command(s)} {
		if cmd.Class() == command.Read {
			batch = append(batch, cmd)
		}
	}
	return batch
}
