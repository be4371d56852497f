package fsm

import (
	"bytes"
	_ "embed"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/cespare/xxhash/v2"
	"pgregory.net/rapid"

	"redoubt/fsm/acl"
	"redoubt/fsm/command"
	"redoubt/fsm/rdb"
	"redoubt/fsm/registry"
	"redoubt/lab/commandgen"
)

// vocabulary contains useful arguments for most commands: few keys in few slots, so that
// commands use the same keys, and options and extreme numbers.
var vocabulary = []string{
	"k0", "k1", "k2", "k3", "k4", "k5", "{t}0", "{t}1", "{t}2", "{t}3", "",
	"0", "1", "2", "3", "10", "100", "1000", "-1", "1000000", "3.5", "abc", "9223372036854775807",
	"EX", "PX", "EXAT", "PXAT", "NX", "XX", "GT", "LT", "GET", "KEEPTTL", "PERSIST",
	"DB", "REPLACE", "MATCH", "COUNT", "TYPE", "*", "k[0-3]", "string", "LEN", "IDX",
	"LEFT", "RIGHT", "BEFORE",
}

var propertyConfig = Config{Databases: 3, MaxBulkBytes: 1 << 20}

// executable are the rows that run in the store.
func executable() []*command.Spec {
	var specs []*command.Spec
	for _, s := range registry.Commands.Rows() {
		for _, sub := range s.Subcommands {
			if sub.Class != command.Session {
				specs = append(specs, sub)
			}
		}
		if s.Class != command.Session {
			specs = append(specs, s)
		}
	}
	return specs
}

func commandGenerator() *rapid.Generator[Command] {
	specs := executable()
	common := []string{"set", "del", "pexpire", "get", "append", "incr", "rename", "copy"}
	return rapid.Custom(func(t *rapid.T) Command {
		spec := rapid.SampledFrom(specs).Draw(t, "spec")
		if rapid.Bool().Draw(t, "common") {
			spec = registry.Commands.Lookup([]byte(rapid.SampledFrom(common).Draw(t, "name")))
		}
		args := bytes.Split([]byte(spec.Name), []byte("|"))
		n := spec.Arity
		if n < 0 {
			n = rapid.IntRange(-n, -n+3).Draw(t, "args")
		}
		for len(args) < n {
			args = append(args, []byte(rapid.SampledFrom(vocabulary).Draw(t, "arg")))
		}
		return Command{
			DB:    rapid.IntRange(0, propertyConfig.Databases-1).Draw(t, "db"),
			Proto: rapid.IntRange(2, 3).Draw(t, "proto"),
			Spec:  spec,
			Args:  args,
		}
	})
}

// batchGenerator generates batches of commands, transactions and literal replies. The watched
// versions of transactions are sometimes the current ones.
func batchGenerator(s *Store) *rapid.Generator[[]Command] {
	single := commandGenerator()
	reply := Command{Literal: []byte("+PONG\r\n")}
	transaction := rapid.Custom(func(t *rapid.T) Command {
		exec := &Exec{Commands: rapid.SliceOfN(single, 1, 4).Draw(t, "queued")}
		if rapid.Bool().Draw(t, "pong") {
			exec.Commands = append(exec.Commands, reply)
		}
		for range rapid.IntRange(0, 2).Draw(t, "watches") {
			w := Watch{
				DB:  rapid.IntRange(0, propertyConfig.Databases-1).Draw(t, "db"),
				Key: []byte(rapid.SampledFrom(vocabulary[:10]).Draw(t, "key")),
			}
			w.Version = s.watchVersion(w.DB, w.Key) + uint64(rapid.IntRange(0, 5).Draw(t, "off")/5)
			exec.Watches = append(exec.Watches, w)
		}
		return Command{Proto: 2, Exec: exec}
	})
	return rapid.Custom(func(t *rapid.T) []Command {
		var batch []Command
		size := rapid.IntRange(0, 6)
		if rapid.IntRange(0, 9).Draw(t, "long") == 0 {
			size = rapid.IntRange(blockCommands-1, 2*blockCommands+1)
		}
		for range size.Draw(t, "commands") {
			switch rapid.IntRange(0, 7).Draw(t, "what") {
			case 0:
				batch = append(batch, transaction.Draw(t, "transaction"))
			case 1:
				batch = append(batch, reply)
			default:
				batch = append(batch, single.Draw(t, "command"))
			}
		}
		return batch
	})
}

type appliedEntry struct {
	index   uint64
	entry   []byte
	replies []byte
	hash    uint64
}

// TestEveryNodeAgrees compares three nodes: the one that makes the batches, one that applies
// their entries, and one that was restored from a snapshot while the first one continued to
// write. All have the same state and give the same replies.
func TestEveryNodeAgrees(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		origin, follower := newest(propertyConfig), newest(propertyConfig)
		silent := newest(propertyConfig)
		batches, effects := batchGenerator(origin), checkEffectsOf(t, newest(propertyConfig))
		var log []appliedEntry
		var view *Store // the source of a snapshot
		var snapshot *Snapshot
		var image []byte
		var imageIndex, imageHash uint64
		now := int64(1_000_000)
		for step := range rapid.IntRange(1, 40).Draw(t, "steps") {
			switch rapid.IntRange(0, 6).Draw(t, "step") {
			case 0:
				if view == nil {
					view = origin.View()
					snapshot = view.Snapshot()
					image, imageIndex, imageHash = nil, origin.Index(), origin.Hash()
				}
			case 1:
				if view != nil {
					var last bool
					image, last = next(snapshot, image, rapid.IntRange(1, 300).Draw(t, "maxBytes"))
					if last {
						origin.EndView(view)
						view = nil
					}
				}
			default:
				now += int64(rapid.SampledFrom([]int{-5, 0, 1, 2, 50, 2000}).Draw(t, "ms"))
				batch := batches.Draw(t, "batch")
				a := applyBoth(t, origin, follower, batch, now, uint64(step))
				silent.Replay(a.index, a.entry, nil)
				if silent.Hash() != a.hash || silent.meters.writes.steps != origin.meters.writes.steps {
					t.Fatalf("entry %d: a node that builds no replies differs", a.index)
				}
				effects.follow(origin, a.entry)
				log = append(log, a)
			}
		}
		if image != nil {
			if view != nil {
				image = finish(snapshot, image)
			}
			joiner, err := Restore(bytes.NewReader(image), propertyConfig)
			if err != nil {
				t.Fatal(err)
			}
			if joiner.Index() != imageIndex || joiner.Hash() != imageHash {
				t.Fatalf("the snapshot is not the state at its index %d", imageIndex)
			}
			replay(t, joiner, log)
			if joiner.Hash() != origin.Hash() {
				t.Fatal("the restored node has another state")
			}
			checkStore(t, joiner)
		}
		checkStore(t, origin)
	})
}

// applyBoth makes an entry from a batch and applies it on the node that made it and on another
// one.
func applyBoth(t *rapid.T, origin, follower *Store, batch []Command, now int64, seed uint64) appliedEntry {
	a := appliedEntry{index: origin.Index() + 1 + seed%2, entry: AppendEntry(nil, batch)}
	Stamp(a.entry, now, seed)
	SetOrigin(a.entry, Origin{7, seed})
	replies := origin.ApplyBatch(a.index, a.entry, batch, []byte("before")).Replies
	a.replies = follower.Apply(a.index, bytes.Clone(a.entry), nil).Replies
	a.hash = follower.Hash()
	if origin.Hash() != a.hash {
		t.Fatalf("entry %d: the nodes differ", a.index)
	}
	if n := countReplies(t, replies[len("before"):]); n != len(batch)-origin.postponed {
		t.Fatalf("%d replies to %d commands: %q", n, len(batch), replies)
	}

	var reads []Command
	for _, c := range batch {
		if c.Class() != command.Write {
			reads = append(reads, c)
		}
	}
	x, y := origin.ReadBatch(reads, 5, nil), follower.ReadBatch(reads, 5, nil)
	if !bytes.Equal(x, y) {
		t.Fatalf("the nodes read %q and %q", x, y)
	}
	if origin.Hash() != a.hash {
		t.Fatal("a read has changed the state")
	}
	return a
}

func replay(t *rapid.T, s *Store, log []appliedEntry) {
	for _, a := range log {
		if a.index <= s.Index() {
			continue
		}
		if replies := s.Apply(a.index, a.entry, nil).Replies; !bytes.Equal(replies, a.replies) || s.Hash() != a.hash {
			t.Fatalf("entry %d: replies %q, were %q", a.index, replies, a.replies)
		}
	}
}

func countReplies(t *rapid.T, b []byte) (n int) {
	for ; len(b) > 0; n++ {
		_, b = renderReply(b)
	}
	return n
}

// TestScanReturnsWhatStays: a scan returns everything that exists during the whole scan, even
// if other keys are added and removed. It works for one slot and for many, and it ends.
func TestScanReturnsWhatStays(t *testing.T) {
	for _, test := range []struct{ scan, add, remove string }{
		{"SCAN", "SET %s 1", "DEL %s"},
		{"SSCAN k", "SADD k %s", "SREM k %s"},
		{"HSCAN k", "HSET k %s value", "HDEL k %s"},
	} {
		t.Run(test.scan, func(t *testing.T) {
			rapid.Check(t, func(t *rapid.T) { scanWhileOthersWrite(t, test.scan, test.add, test.remove) })
		})
	}
}

func scanWhileOthersWrite(t *rapid.T, scan, add, remove string) {
	s := newest(Config{})
	name := func(kind string, i int) string {
		if i%2 == 0 {
			return fmt.Sprintf("{one}%s%d", kind, i)
		}
		return fmt.Sprintf("%s%d", kind, i)
	}
	write := func(format, name string) {
		s.Apply(s.Index()+1, entryOf(1, 1, commandIn(0, strings.Fields(fmt.Sprintf(format, name))...)), nil)
	}
	stays := map[string]bool{}
	for i := range rapid.IntRange(0, 400).Draw(t, "stay") {
		write(add, name("stays", i))
		stays[name("stays", i)] = true
	}
	count := rapid.IntRange(1, 50).Draw(t, "count")
	cursor := "0"
	for round := 0; ; round++ {
		if round > 1000 {
			t.Fatal("the scan does not end")
		}
		args := append(strings.Fields(scan), cursor, "COUNT", fmt.Sprint(count))
		replies := parseScan(s.ReadBatch([]Command{commandIn(0, args...)}, 1, nil))
		for _, key := range replies[1:] {
			delete(stays, key)
		}
		cursor = replies[0]
		if cursor == "0" {
			break
		}
		for range rapid.IntRange(0, 30).Draw(t, "churn") {
			write(add, name("goes", rapid.IntRange(0, 300).Draw(t, "new")))
			write(remove, name("goes", rapid.IntRange(0, 300).Draw(t, "gone")))
		}
	}
	if len(stays) > 0 {
		t.Fatalf("%d were passed over", len(stays))
	}
	checkStore(t, s)
}

// parseScan returns the cursor and the keys.
func parseScan(raw []byte) (out []string) {
	lines := bytes.Split(raw, []byte("\r\n")) // *2 $n cursor *n $n key …
	out = append(out, string(lines[2]))
	for i := 5; i < len(lines); i += 2 {
		out = append(out, string(lines[i]))
	}
	return out
}

var (
	// One Lua statement per line. @ is a small random number, and & a random command.
	//go:embed testdata/random/statements.txt
	randomStatements string
	// Commands that the generator rarely combines. A word may have alternatives, separated by |.
	//go:embed testdata/random/commands.txt
	randomCommands string
	// These commands have the same keys and fields so often that each meets the values of the others. $ is a value.
	//go:embed testdata/random/values.txt
	randomValueCommands string
)

// traffic makes random batches with everything that clients send: commands of the table, scripts,
// functions, transactions, REDOUBT ONCE, blocking commands, users and settings.
type traffic struct {
	rng                                    *rand.Rand
	g                                      *commandgen.Generator
	ms                                     int64
	statements, lines, programs, libraries []string
	hasLongValues                          bool
}

func pickOf[T any](rng *rand.Rand, all ...T) T { return all[rng.IntN(len(all))] }

func newTraffic(seed uint64) *traffic {
	rng := rand.New(rand.NewPCG(seed, 1))
	c := &traffic{rng: rng, ms: 1_000_000_000}
	c.statements, c.lines = strings.Split(strings.TrimSpace(randomStatements), "\n"), strings.Split(strings.TrimSpace(randomCommands), "\n")
	c.g = commandgen.NewGenerator(rng, commandgen.Config{
		Forms: registry.Commands.Forms(), Databases: propertyConfig.Databases, OddShare: 0.1,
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

// useLongValues makes many commands work on values of the lengths at which their form changes.
func (c *traffic) useLongValues() {
	c.lines, c.hasLongValues = strings.Split(strings.TrimSpace(randomValueCommands), "\n"), true
}

func (c *traffic) word(choices string) []byte {
	word := pickOf(c.rng, strings.Split(choices, "|")...)
	if word != "$" || !c.hasLongValues {
		return []byte(word)
	}
	length := pickOf(c.rng, 20, 127, 128, 300, 300, 1000, 1001, 3000, 3000, 16<<10, 16<<10+1, 40_000)
	return bytes.Repeat([]byte(pickOf(c.rng, "abcdefg", "0123456", "\x00")), length)[:length]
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
	case n < 160 || n < 360 && c.hasLongValues:
		for word := range strings.FieldsSeq(pickOf(c.rng, c.lines...)) {
			args = append(args, c.word(word))
		}
		return args
	}
	return c.g.Command()
}

// single returns a command that the store executes. s has the users.
func (c *traffic) single(s *Store, args func() [][]byte) Command {
	for {
		cmd := Command{DB: pickOf(c.rng, 0, 0, 0, 1, 2), Proto: 2 + c.rng.IntN(2), Args: args()}
		if spec, _ := registry.Commands.Resolve(cmd.Args); spec != nil && spec.Class != command.Session {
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

var (
	sameSeed     = flag.Uint64("same.seed", 0, "the first seed of TestSameLogSameState; 0: a random one")
	sameCommands = flag.Int("same.commands", 20_000, "how many logged commands TestSameLogSameState runs")
)

// tally is a listener that counts.
type tally struct {
	hears          bool
	events, missed int
	sum            uint64 // of the changes
}

func (l *tally) Published(*Message) int  { l.events++; return 0 }
func (l *tally) HearsChanges() bool      { return l.hears }
func (l *tally) UsersChanged(*acl.Users) {}
func (l *tally) ChangesEnd()             {}
func (l *tally) Missed()                 { l.missed++ }

func (l *tally) Changed(c *Change) {
	l.events++
	l.sum = mix(l.sum ^ xxhash.Sum64(c.Key) ^ xxhash.Sum64(bytes.Join(c.Command, []byte(" "))))
}

// figures must be equal on all nodes after each entry.
type figures struct {
	hash, woken                        uint64
	memory, code, requests, nextExpiry int64
	replyBytes, waitersBytes           int64
}

func figuresOf(s *Store) figures {
	next, _ := s.NextExpiry()
	m, woken := &s.meters.writes, uint64(0)
	for _, since := range s.takeWoken() {
		woken = mix(woken ^ since)
	}
	return figures{s.Hash(), woken, s.MemoryBytes(), s.code.Bytes(), s.requests.Bytes(), next,
		m.replyBytes, int64(s.waiters.bytes + s.waiters.replyBytes)}
}

// busyNode does between the entries everything that only one node does.
type busyNode struct {
	*Store
	view    *Store
	reading sync.WaitGroup
}

func (n *busyNode) endView() {
	n.reading.Wait()
	if n.view != nil {
		n.EndView(n.view)
		n.view = nil
	}
}

func (n *busyNode) work(t *testing.T, c *traffic) {
	switch r := c.rng.IntN(100); {
	case r < 20:
		n.ReadPart(c.reads(n.Store), c.rng.Uint64(), ReadLimits{Steps: pickOf[int64](c.rng, 1, 50, 1000, 1_000_000)}, nil)
	case r < 22:
		n.endView()
		n.view = n.View()
		batch := c.reads(n.view)
		n.reading.Go(func() {
			n.view.ReadBatch(batch, 1, nil)
			snapshotOf(n.view)
		})
	case r < 26:
		n.endView()
	case r < 34:
		n.Listen(pickOf[Listener](c.rng, nil, &tally{}, &tally{hears: true}, &tally{hears: true}))
	case r >= 50:
		n.Spill()
	case r == 34:
		n.endView()
		n.Store = restored(t, n.Store)
	}
}

// changeMemory lets values collect in the pages, and later spills them in the middle of the commands that use them.
func (n *busyNode) changeMemory(rng *rand.Rand) {
	use := func(b Budget) { n.space.UseValues(n.config.Values, b) }
	use(pickOf(rng, Budget{}, Budget{PoolBytes: 1, BufferBytes: 1 << 40}))
	n.Spill() // it only notes whether the budget is passed
	switch r := rng.IntN(20); {
	case r < 5:
		use(n.config.Budget)
	case r == 5:
		use(pickOf(rng, n.config.Budget, Budget{PoolBytes: 1}))
		n.Spill()
	}
}

// apply applies an entry as the node of its client, and returns the replies of the writes.
func (n *busyNode) apply(entry []byte, batch []Command) (replies []byte) {
	n.Time(&Stopwatch{NowNs: func() int64 { return 0 }, Scripts: map[int][]ScriptedCommand{}})
	commands := uint64(0)
	n.beforeLogged = func() {
		n.dryRunIfDue()
		commands++
		if commands == 1+n.Index()%4 { // also if all values are in memory
			n.dryRun(MaxReadSteps)
		}
	}
	rng := rand.New(rand.NewPCG(n.Index(), 0))
	n.room.makeRoom = func(int, bool) bool { return n.readScripts != nil || rng.IntN(8) > 0 } // writes go on
	n.room.stepBytes = 0
	rest := n.applyBatchHeard(n.Index()+1, entry, batch, nil).Replies
	for _, c := range batch {
		switch {
		case c.Settled != nil: // it follows a long read
			if c.Class() == command.Write {
				replies = append(replies, c.Settled.reply...)
			}
			c.Settled.Release()
		case c.Gone == nil && len(rest) > 0:
			_, next := renderReply(rest)
			if c.Class() == command.Write {
				replies = append(replies, rest[:len(rest)-len(next)]...)
			}
			rest = next
		}
	}
	return replies
}

// What only one node does or knows does not change what a log entry does. One store only applies
// the entries. One also serves reads, views and listeners, spills values, makes dry runs, and restarts. One replays
// the log as a restore does. With the same flags, all processors print the same sum.
func TestSameLogSameState(t *testing.T) {
	seed, commands, sum := *sameSeed, 0, uint64(0)
	if seed == 0 {
		seed = rand.Uint64()
	}
	for ; commands < *sameCommands; seed++ {
		n, hash := compareStores(t, seed)
		commands, sum = commands+n, mix(sum^hash)
	}
	t.Logf("%d logged commands; sum of states, budgets and replies %016x", commands, sum)
}

func compareStores(t *testing.T, seed uint64) (commands int, sum uint64) {
	c := newTraffic(seed)
	quiet, replay, busy := newest(propertyConfig), newest(propertyConfig), &busyNode{Store: newest(propertyConfig)}
	if seed%2 == 0 {
		config := withColdValues(propertyConfig)
		config.Values = newSlowDisk()
		busy.Store = newest(config)
	}
	changesMemory, changes := seed%4 == 0, &tally{}
	if changesMemory {
		c.useLongValues()
		changes.hears = true
	}
	quiet.Listen(changes)
	effects := checkEffectsOf(t, newest([]Config{propertyConfig, withColdValues(propertyConfig)}[seed/4%2]))
	var batch []Command
	var entry []byte
	defer func() {
		busy.endView()
		if batch != nil {
			t.Logf("-same.seed %d, entry %d:\n%s", seed, quiet.Index(), describeBatch(batch))
		}
	}()
	for index := uint64(1); index <= 500; index++ {
		busy.work(t, c)
		busyChanges := *changes
		if changesMemory {
			busy.changeMemory(c.rng)
			busy.Listen(&busyChanges)
		}
		batch, entry = c.entry(quiet)
		want, got := quiet.applyHeard(index, entry, nil).Replies, busy.apply(entry, batch)
		replay.Replay(index, entry, nil)
		effects.follow(quiet, entry)
		f := figuresOf(quiet)
		if a, b := figuresOf(busy.Store), figuresOf(replay); a != f || b != f || !bytes.Equal(got, want) {
			t.Fatalf("the stores differ:\nquiet  %+v\nbusy   %+v\nreplay %+v\nquiet %.2000q\nbusy  %.2000q", f, a, b, want, got)
		}
		if changesMemory && busyChanges.sum != changes.sum {
			t.Fatal("the stores report different changes")
		}
		sum = mix(sum ^ f.hash ^ xxhash.Sum64(want))
		commands += len(singleCommands(slices.DeleteFunc(batch, func(c Command) bool { return c.Class() != command.Write })))
	}
	batch = batch[:0]
	checkStore(t, busy.Store)
	batch = nil
	return commands, sum
}

// singleCommands replaces transactions by their commands.
func singleCommands(batch []Command) (all []Command) {
	for _, c := range batch {
		if c.Exec != nil {
			all = append(all, c.Exec.Commands...)
		} else {
			all = append(all, c)
		}
	}
	return all
}

func describeBatch(batch []Command) (text string) {
	for _, c := range singleCommands(batch) {
		text += fmt.Sprintf("user %d, db %d: %.1500q\n", c.User, c.DB, c.Args)
	}
	return text
}

// Scripts at their limits have the same effect with and without a listener. The listener misses nothing.
func TestListenersDoNotCount(t *testing.T) {
	for _, script := range []string{
		"redis.call('rpush','l',3,1,2) redis.call('sort','l','store','m') redis.call('set','t',os.clock())",
		"for i=1,20 do redis.call('set','a',string.rep('x',1e5)) end",
		"redis.call('set','a',1) for i=1,20 do redis.call('publish','a',string.rep('x',1e5)) end",
		"redis.call('set','a',string.rep('x',4e5)) for i=1,180 do redis.call('copy','a','a','db',1,'replace') end",
	} {
		for _, events := range []string{"", "KEA"} {
			l, with, without := &tally{hears: true}, newest(Config{}), newest(Config{})
			with.Listen(l)
			entry := entryOf(1, 1, commandIn(0, "REDOUBT", "SET", "script-max-memory", "1mb", "notify-keyspace-events", events), commandIn(0, "EVAL", script, "0"))
			if a, b := with.applyHeard(1, entry, nil).Replies, without.applyHeard(1, entry, nil).Replies; !bytes.Equal(a, b) || figuresOf(with) != figuresOf(without) {
				t.Errorf("events %q: the listener changes %s: %q, %q", events, script, a, b)
			}
			if l.missed > 0 {
				t.Errorf("the listener misses %d times: %s", l.missed, script)
			}
		}
	}
}

// A sorted set that has shrunk has an index until it is loaded from a snapshot. No script sees it.
func TestIndexOfASortedSetIsInvisible(t *testing.T) {
	s := newest(Config{})
	s.Apply(1, entryOf(1, 1, commandIn(0, "EVAL", "for i=1,99 do redis.call('zadd','z',i,string.rep('m',30)..i) end redis.call('zpopmin','z',50)", "0")), nil)
	entry := entryOf(1, 1, commandIn(0, "EVAL", "return {redis.call('zadd','z',0,'a'), redis.call('zscan','z',0), os.clock()*1e9}", "0"))
	if a, b := restored(t, s).Apply(2, entry, nil).Replies, s.Apply(2, entry, nil).Replies; !bytes.Equal(a, b) {
		t.Errorf("after a restart the reply is %.200q, otherwise %.200q", a, b)
	}
}

// TestFormsMatchTheTable generates commands from every row. A command without special cases must
// match the arity, and its keys must be where the KeySpecs say.
func TestFormsMatchTheTable(t *testing.T) {
	forms := registry.Commands.Forms()
	g := commandgen.NewGenerator(rand.New(rand.NewPCG(1, 1)), commandgen.Config{
		Forms: forms, Keys: []string{"key 1", "key 2", "key 3"}, Databases: 16,
		Value:      func() string { return "text" },
		DurationMs: func() int64 { return 1000 },
		MomentMs:   func() int64 { return 1000 },
	})
	for i := range forms {
		f := &forms[i]
		if names := commandgen.Unmakeable(f); names != nil {
			t.Errorf("%s: nobody knows what values the arguments %q take. Give them the names that Redis gives them "+
				"(COMMAND DOCS), or add a line to makers in fsm/syntax/values.go", f.Name, names)
			continue
		}
		for range 200 {
			args := g.Make(f)
			s, errText := registry.Commands.Resolve(args)
			if errText != "" {
				t.Errorf("%s does not fit the arity: %s", quoteCommand(args), errText)
				break
			}
			if commands, _ := scriptedCommands(args); commands != nil {
				continue // keys of nested commands are not keys of this command
			}
			if s.InnerAt > 0 {
				break
			}
			if slices.ContainsFunc(s.KeySpecs, func(k command.KeySpec) bool { return strings.Contains(k.Flags, "incomplete") }) {
				break
			}
			keys, err := s.Keys(args)
			made := slices.DeleteFunc(slices.Clone(args), func(arg []byte) bool { return !bytes.HasPrefix(arg, []byte("key ")) })
			if err != nil || !slices.EqualFunc(keys, made, bytes.Equal) {
				t.Errorf("%s: the syntax and the KeySpecs disagree about the keys: %q, %v", quoteCommand(args), keys, err)
				break
			}
		}
	}
}

// FuzzEntry: for any bytes, the decoder either fails or returns commands that a store can
// execute. If they are encoded again, the entry contains the same commands.
func FuzzEntry(f *testing.F) {
	f.Add(entryOf(1, 2, commandIn(0, "SET", "k", "v", "PX", "100"), commandIn(1, "DEL", "k", "j")))
	f.Add(entryOf(1, 2, Command{Proto: 3, Exec: &Exec{
		Watches:  []Watch{{DB: 2, Key: []byte("w"), Version: 7}},
		Commands: []Command{commandIn(0, "GET", "k"), {Literal: []byte("+PONG\r\n")}, commandIn(0, "INCR", "k")},
	}}))
	f.Add(entryOf(0, 0))
	f.Add([]byte{entryVersion})
	f.Fuzz(func(t *testing.T, entry []byte) {
		cmds, ok := decodeAll(t, entry)
		EntryOrigin(entry)
		if !ok {
			return
		}
		again := AppendEntry(nil, cmds)
		copy(again, entry[:headerLength])
		if _, ok := decodeAll(t, again); !ok {
			t.Fatal("what was decoded and encoded cannot be decoded")
		}
		// The bytes may differ once, if the fuzzer has used a longer encoding of a number.
		third := AppendEntry(nil, cmds)
		copy(third, entry[:headerLength])
		if !bytes.Equal(again, third) {
			t.Fatal("encoding is not a function")
		}
		a, b := newest(propertyConfig), newest(propertyConfig)
		replies := a.Apply(1, again, nil).Replies
		if !bytes.Equal(replies, b.ApplyBatch(1, again, cmds, nil).Replies) || a.Hash() != b.Hash() {
			t.Fatal("Apply and ApplyBatch differ")
		}
		checkStore(t, a)
	})
}

// decodeAll decodes an entry into commands that do not refer to its memory.
func decodeAll(t *testing.T, entry []byte) (cmds []Command, ok bool) {
	var r entryReader
	if r.reset(entry, propertyConfig.Databases) != nil {
		return nil, false
	}
	for {
		var c Command
		more, err := r.next(&c)
		if err != nil {
			return nil, false
		}
		if !more {
			return cmds, true
		}
		if c.Class() != command.Write {
			t.Fatal("a command that does not write")
		}
		cmds = append(cmds, c)
	}
}

// FuzzRestore: for any bytes, Restore either fails or returns a valid store. A snapshot of this
// store restores to the same state.
func FuzzRestore(f *testing.F) {
	s := newest(propertyConfig)
	s.Apply(1, entryOf(1000, 2,
		commandIn(0, "SET", "k", "v", "PX", "100"),
		commandIn(1, "MSET", "a", "1", "b", "2", "{a}c", "3"),
		commandIn(1, "APPEND", "b", "more"),
		commandIn(2, "SET", "x", "y"),
		commandIn(2, "DEL", "x"),
	), nil)
	image := snapshotOf(s)
	f.Add(image)
	f.Add(snapshotOf(newest(propertyConfig)))
	f.Add(image[:len(image)-1])
	f.Add([]byte(snapshotMagic))
	f.Fuzz(func(t *testing.T, image []byte) {
		s, err := Restore(bytes.NewReader(image), propertyConfig)
		if err != nil {
			return
		}
		checkStore(t, s)
		restored(t, s)
	})
}

// TestRestoreRefusesDamage: Restore refuses a snapshot with a missing byte, an extra byte, or a
// changed bit in its keys.
func TestRestoreRefusesDamage(t *testing.T) {
	needsValuesInPages(t)
	s := filled(10)
	image := snapshotOf(s)
	if _, err := Restore(bytes.NewReader(image), Config{}); err != nil {
		t.Fatal(err)
	}
	for n := range image {
		if _, err := Restore(bytes.NewReader(image[:n]), Config{}); err == nil {
			t.Fatalf("cut at %d of %d: taken", n, len(image))
		}
	}
	if _, err := Restore(bytes.NewReader(append(bytes.Clone(image), 0)), Config{}); err == nil {
		t.Fatal("with one byte more: taken")
	}
	head := len(headWithWaiters(s))
	for n := head; n < len(image); n++ {
		damaged := bytes.Clone(image)
		damaged[n] ^= 1 << (n % 8)
		if _, err := Restore(bytes.NewReader(damaged), Config{}); err == nil {
			t.Fatalf("byte %d of %d damaged: taken", n, len(image))
		}
	}
	if _, err := Restore(bytes.NewReader(snapshotOf(swapped(t))), Config{Databases: 2}); err == nil {
		t.Fatal("a key in a database that does not exist: taken")
	}
}

// swapped returns a store with a key in database 5.
func swapped(t *testing.T) *Store {
	t.Helper()
	s := newest(Config{})
	s.Apply(1, entryOf(1, 1, commandIn(0, "SET", "k", "v"), commandIn(0, "SWAPDB", "0", "5")), nil)
	return s
}

// runsOf returns how many of its runs a random test makes: all of them, or a quarter with -short.
func runsOf(all int) int {
	if testing.Short() {
		return all / 4
	}
	return all
}

// scriptedCommands returns the commands that a script of a commandgen.Generator runs; nil: args is another
// command. isWhole is false if args was changed after it was made.
func scriptedCommands(args [][]byte) (commands [][][]byte, isWhole bool) {
	if len(args) < 2 || !commandgen.IsRunner(string(args[1])) {
		return nil, true
	}
	if len(args) < 3 || string(args[2]) != "0" {
		return nil, false
	}
	for rest := args[3:]; len(rest) > 0; {
		n, err := strconv.Atoi(string(rest[0]))
		if err != nil || n < 1 || n >= len(rest) {
			return nil, false
		}
		commands, rest = append(commands, rest[1:1+n]), rest[1+n:]
	}
	return commands, true
}
