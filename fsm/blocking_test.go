package fsm

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"redoubt/fsm/command"
	"redoubt/fsm/registry"
	"redoubt/internal/slow"
	"redoubt/resp"
)

// TestWaiting runs transcripts with waiting clients. Each line is one entry: a client, the
// number of its node, a command. Directives:
//
//	run      runs the commands; served clients read their replies immediately
//	hold     like run, but served clients do not read their replies yet
//	take     served clients read their replies now
//	stop     the timeout of the named clients is over
//	hangup   the named clients have disconnected
//	gone     the process of a node has ended
//	tick     some ms pass, and an entry without commands follows; shows when the next one is needed
//
// After each directive, a snapshot must restore the same state.
func TestWaiting(t *testing.T) {
	paths, err := filepath.Glob("testdata/waiting/*.txt")
	if err != nil || len(paths) == 0 {
		t.Fatalf("no transcripts: %v", err)
	}
	for _, path := range paths {
		t.Run(strings.TrimSuffix(filepath.Base(path), ".txt"), func(t *testing.T) {
			q := &queueWorld{t: t, store: newest(Config{}), waiting: map[string]waitingClient{}}
			q.effects = checkEffectsOf(t, newest(Config{}))
			datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
				q.t, q.out = t, strings.Builder{}
				q.run(d)
				view := q.store.View()
				if view.Hash() != q.store.Hash() {
					t.Error("a view has another hash than the state")
				}
				q.store.EndView(view)
				q.store = restored(t, q.store)
				checkStore(t, q.store)
				return q.out.String()
			})
		})
	}
}

// queueWorld is a store and the clients that wait in it.
type queueWorld struct {
	t        *testing.T
	store    *Store
	out      strings.Builder
	waiting  map[string]waitingClient
	woken    []string
	passedMs int64         // since waitingAt
	effects  *effectsCheck // it may be nil
}

const waitingAt = 1_000_000 // ms

type waitingClient struct {
	node    uint64
	command Command
}

func (q *queueWorld) run(d *datadriven.TestData) {
	for line := range strings.Lines(d.Input) {
		words := parseTranscript(q.t, line)[0]
		name := string(words[0])
		switch d.Cmd {
		case "run", "hold":
			node := uint64(words[1][0] - '0')
			q.send(name, node, q.command(words[2:]))
			if d.Cmd == "run" {
				q.take()
			}
		case "stop":
			q.resume(name, true)
		case "hangup":
			q.apply(AppendEntry(nil, []Command{{Gone: &Gone{Since: q.waiting[name].command.Waiting.Since}}}))
			delete(q.waiting, name)
			q.woken = slices.DeleteFunc(q.woken, func(woken string) bool { return woken == name })
			fmt.Fprintf(&q.out, "%s is gone\n", name)
		case "gone":
			q.apply(AppendEntry(nil, []Command{{Gone: &Gone{Boot: uint64(name[0] - '0')}}}))
			fmt.Fprintf(&q.out, "node %s is gone\n", name)
		case "tick":
			ms, _ := resp.ParseInt(words[0])
			q.passedMs += ms
			if due, ok := q.store.NextExpiry(); ok {
				fmt.Fprintf(&q.out, "due at %d, ", due-waitingAt)
			}
			fmt.Fprintf(&q.out, "it is %d\n", q.passedMs)
			q.apply(AppendEntry(nil, nil))
			q.take()
		default:
			d.Fatalf(q.t, "unknown directive %s", d.Cmd)
		}
	}
	if d.Cmd == "take" {
		q.take()
	}
}

// command creates a command from its words, or a transaction from MULTI and commands in quotes.
func (q *queueWorld) command(args [][]byte) Command {
	if string(args[0]) == "MULTI" {
		exec := &Exec{}
		for _, line := range args[1:] {
			c := q.command(parseTranscript(q.t, string(line))[0])
			c.Waiting = nil
			exec.Commands = append(exec.Commands, c)
		}
		return Command{Proto: 2, Exec: exec}
	}
	spec, errText := registry.Commands.Resolve(args)
	if spec == nil {
		q.t.Fatalf("%q: %s", args, errText)
	}
	c := Command{Proto: 2, Spec: spec, Args: args}
	if spec.Flags&command.FlagBlocking != 0 {
		c.Waiting = &Waiting{}
	}
	return c
}

// send executes a command and records the result.
func (q *queueWorld) send(name string, node uint64, c Command) {
	if c.Class() == command.Read {
		fmt.Fprintf(&q.out, "%s: %s\n", name, showReply(q.store.ReadBatch([]Command{c}, 1, nil)))
		return
	}
	q.woken = slices.DeleteFunc(q.woken, func(woken string) bool { return woken == name })
	entry := AppendEntry(nil, []Command{c})
	SetOrigin(entry, Origin{Boot: node, Seq: 1})
	reply := q.apply(entry)
	if wait := q.store.wait; c.Waiting != nil && wait != nil {
		c.Waiting = &Waiting{Since: wait.Since}
		q.waiting[name] = waitingClient{node, c}
		fmt.Fprintf(&q.out, "%s waits\n", name)
		return
	}
	delete(q.waiting, name)
	if len(reply) == 0 {
		fmt.Fprintf(&q.out, "%s has got nothing\n", name)
	} else {
		fmt.Fprintf(&q.out, "%s: %s\n", name, showReply(reply))
	}
}

func (q *queueWorld) resume(name string, stop bool) {
	w, ok := q.waiting[name]
	if !ok {
		q.t.Fatalf("%s does not wait", name)
	}
	w.command.Waiting = &Waiting{Since: w.command.Waiting.Since, Stop: stop}
	q.send(name, w.node, w.command)
}

func (q *queueWorld) apply(entry []byte) []byte {
	Stamp(entry, waitingAt+q.passedMs, 1)
	reply := q.store.applyHeard(q.store.Index()+1, entry, nil).Replies
	if q.effects != nil {
		q.effects.follow(q.store, entry)
	}
	for _, woken := range q.store.takeWoken() {
		for name, w := range q.waiting {
			if w.command.Waiting.Since == woken {
				q.woken = append(q.woken, name)
			}
		}
	}
	return reply
}

func (q *queueWorld) take() {
	for len(q.woken) > 0 {
		name := q.woken[0]
		q.woken = slices.Delete(q.woken, 0, 1)
		q.resume(name, false)
	}
}

// With any number of waiting clients, one command executes only a few other commands.
func TestManyWaitingClients(t *testing.T) {
	const clients = 3000
	q := &queueWorld{t: t, store: newest(Config{}), waiting: map[string]waitingClient{}}
	send := func(name, line string) { q.send(name, 1, q.command(parseTranscript(t, line)[0])) }

	send("many keys", "BLPOP"+strings.Repeat(" k", 200_000)+" 0")
	if got := q.out.String(); !strings.Contains(got, resp.ErrWaiterTooLarge) {
		t.Errorf("a client that waits for 200,000 keys: %.200q", got)
	}
	send("p", "XGROUP CREATE s g $ MKSTREAM")
	send("p", "COPY s s DB 1")
	for i := range clients {
		send(fmt.Sprint("c", i), fmt.Sprintf("XREADGROUP GROUP g c%d BLOCK 0 STREAMS s >", i))
	}
	for _, line := range []string{"XADD s 1-1 a 1", "SWAPDB 0 1", "SWAPDB 0 1"} {
		before := q.store.Stats().Commands
		send("p", line)
		if n := q.store.Stats().Commands - before; n > 10 {
			t.Errorf("%s executed %d commands for %d waiting clients", line, n, clients)
		}
	}
}

// A command runs the commands of waiting clients only to serve them, or once to give them a due time.
func TestWaitersDoNotRunInVain(t *testing.T) {
	const streams = 20
	forEach := func(format string) (text string) {
		for i := range streams {
			text += " " + strings.ReplaceAll(format, "#", fmt.Sprint(i))
		}
		return text
	}
	all := " STREAMS" + forEach("s#") + forEach(">")
	for _, tc := range []struct {
		line string
		runs uint64
	}{
		{"XREADGROUP GROUP g p" + all, 0},
		{"XREADGROUP GROUP g p CLAIM 5000" + all, 0},
		{"XREADGROUP GROUP g p BLOCK 0" + all, 0},
		{"XREADGROUP GROUP g old STREAMS" + forEach("s#") + forEach("0"), 0},
		{"MULTI" + forEach(`"XACK s# g 1"`), 0},
		{"MULTI" + forEach(`"XTRIM s# MAXLEN 0"`), 0},
		{"MULTI" + forEach(`"EXPIRE s# 100"`), 0},
		{"MULTI" + forEach(`"XGROUP CREATE s# other 0"`), 0},
		{"MULTI" + forEach(`"XGROUP SETID s# g $"`), 0},
		{"MULTI" + forEach(`"XADD s# 2 a b" "XDEL s# 2"`), 0},
		{"MULTI" + forEach(`"COPY s# t" "RENAME t s#"`), 0},
		{"MULTI" + forEach(`"XCLAIM s# g p 0 1 IDLE 1#"`), 1},
		{"XADD s7 2 a b", 2}, // one client of each group
	} {
		q := &queueWorld{t: t, store: newest(Config{}), waiting: map[string]waitingClient{}}
		send := func(line string) { q.send(line, 1, q.command(parseTranscript(t, line)[0])) }
		send("MULTI" + forEach(`"XADD s# 1 a b" "XGROUP CREATE s# g 0" "XGROUP CREATE s# h $"`))
		send("XREADGROUP GROUP g old" + all)
		for _, client := range []string{"g a", "g b CLAIM 1000", "g c CLAIM 2000", "h a", "h b"} {
			send("XREADGROUP GROUP " + client + " BLOCK 0" + all)
		}
		before := q.store.Stats().Commands
		send(tc.line)
		own := max(1, uint64(strings.Count(tc.line, `"`)/2))
		if runs := q.store.Stats().Commands - before - own; runs != tc.runs {
			t.Errorf("%.50s runs the commands of waiting clients %d times, want %d", tc.line, runs, tc.runs)
		}
	}
}

// After any command, no client waits although it would get a reply, and the next entry is not due too late.
func TestNoWakeUpIsMissed(t *testing.T) {
	slow.Test(t)
	lines := []string{
		"XREADGROUP GROUP g|h a|b COUNT 1 BLOCK 0 STREAMS s t > >", "XREADGROUP GROUP g|h a|b BLOCK 0 STREAMS s|t >",
		"XREADGROUP GROUP g|h a|b COUNT 1|2 BLOCK 0 CLAIM 3|7|20 STREAMS t s > >",
		"XREADGROUP GROUP g|h a|b COUNT 1|2 BLOCK 0 CLAIM 3|7|20 STREAMS s t > >",
		"XREADGROUP GROUP g|h a|b COUNT 1 STREAMS s|t 0|>", "XADD s|t NEW a b", "XADD s|t NEW a b", "XDEL s|t #",
		"XACK s|t g|h # #", "XCLAIM s|t g|h a 0 # IDLE 0|2|30 FORCE", "XAUTOCLAIM s|t g|h b 2 #", "XTRIM s|t MAXLEN 3",
		"XGROUP CREATE s|t g|h 0|$ MKSTREAM", "XGROUP CREATE s|t g|h 0|$ MKSTREAM", "XGROUP SETID s|t g|h #|$",
		"XGROUP DELCONSUMER s|t g|h a|b", "COPY s|t|u s|t|u REPLACE", "COPY s|t s|t DB 1 REPLACE", "RARELY", "PING",
	}
	rare := []string{"XGROUP DESTROY s|t g|h", "RENAME s|t|u s|t|u", "SWAPDB 0 1", "DEL s|t", "PEXPIRE s|t 2"}
	for seed := range uint64(runsOf(300)) {
		rng, s, now := rand.New(rand.NewPCG(seed, 0)), newest(Config{}), int64(1000)
		for step := range 200 {
			line := strings.NewReplacer("RARELY", pickOf(rng, rare...), "NEW", fmt.Sprint(step+1)).Replace(pickOf(rng, lines...))
			args := randomWords(rng, line, func() int { return max(0, step-rng.IntN(20)) })
			c := commandIn(0, args...)
			if MayWait(c.Spec, c.Args) {
				c.Waiting = &Waiting{}
			} else if c.Class() != command.Write {
				c = Command{Gone: &Gone{Since: uint64(max(0, step-rng.IntN(10)))}}
			}
			now += rng.Int64N(2)
			s.Apply(s.Index()+1, entryOf(now, 1, c), nil)
			if w := missedWaiter(s); w != nil {
				t.Fatalf("seed %d, step %d: after %q, a client waits too long in %q", seed, step, args, w.command.Args)
			}
		}
	}
}

// randomWords picks one of the alternatives a|b in each word of a line, and replaces # by a number.
func randomWords(rng *rand.Rand, line string, number func() int) (words []string) {
	for word := range strings.FieldsSeq(line) {
		words = append(words, strings.Replace(pickOf(rng, strings.Split(word, "|")...), "#", fmt.Sprint(number()), 1))
	}
	return words
}

func missedWaiter(s *Store) *waiter {
	for _, w := range s.waiters.all {
		if w.isServed() {
			continue
		}
		v, again := s.View(), &waiter{since: w.since}
		v.invoke(&w.command, again, &seeds{}, true, 0, nil)
		s.EndView(v)
		if dueMs := s.waiters.nextDueMs(); !again.waits || earliest(dueMs, again.claim.dueMs) != dueMs {
			return w
		}
	}
	return nil
}

// The data of waiting clients takes memory on every node. This memory is bounded, and it is
// released when the clients leave.
func TestMemoryOfWaiters(t *testing.T) {
	slow.Test(t)
	q := &queueWorld{t: t, store: newest(Config{}), waiting: map[string]waitingClient{}}
	long := strings.Repeat("k", 1<<20)
	refused := "-" + resp.ErrWaitersMemory
	names := 0
	for !strings.Contains(q.out.String(), refused) {
		names++
		if names > 400 {
			t.Fatalf("%d clients wait for a key of %d bytes each", names, len(long))
		}
		q.send(fmt.Sprint("c", names), 1, q.command([][]byte{[]byte("BLPOP"), []byte(long), []byte("0")}))
	}
	q.resume("c1", true)
	q.out.Reset()
	q.send("large", 1, q.command([][]byte{[]byte("BLPOP"), []byte(long + long), []byte("0")}))
	if got := q.out.String(); !strings.Contains(got, resp.ErrWaiterTooLarge) {
		t.Errorf("a client that waits for a key of 2 MB: %.200q", got)
	}
	q.out.Reset()
	q.send("again", 1, q.command([][]byte{[]byte("BLPOP"), []byte(long), []byte("0")}))
	if got := q.out.String(); got != "again waits\n" {
		t.Errorf("when one has left, the next: %q", got)
	}
}

// The push was confirmed, and no client could get an error for the return.
func TestItemsReturnWhateverTheLimits(t *testing.T) {
	element := strings.Repeat("e", 200_000)
	for _, setting := range []int{maxMemory, maxMemoryOfNodes, maxPinned, commandMaxSteps} {
		for _, test := range []struct{ pop, push, count []string }{
			{[]string{"BLPOP", "k", "0"}, []string{"RPUSH", "k", element}, []string{"LLEN", "k"}},
			{[]string{"BZPOPMIN", "k", "0"}, []string{"ZADD", "k", "1", element}, []string{"ZCARD", "k"}},
		} {
			s, pop := newest(Config{}), commandIn(0, test.pop...)
			s.settings[maxPinned], pop.Waiting = 200<<20, &Waiting{}
			s.Apply(1, entryOf(1, 1, pop), nil)
			s.Apply(2, entryOf(2, 2, commandIn(0, test.push...)), nil)
			s.settings[setting] = 1
			s.Apply(3, entryOf(3, 3, Command{Gone: &Gone{Since: 1}}), nil)
			s.settings[setting] = 200 << 20
			if reply := s.ReadBatch([]Command{commandIn(0, test.count...)}, 3, nil); string(reply) != ":1\r\n" {
				t.Errorf("%s with %s 1: the key has %q items", test.pop[0], settingRows[setting].name, reply)
			}
		}
	}
}

// A client that waits for an entry after 5-0 reads again only if such an entry may exist.
func TestMayCome(t *testing.T) {
	for _, step := range []struct {
		before, command string
		mayCome         bool
	}{
		{"", "XADD s 5-0 k v", false},
		{"", "XADD s 4-7 k v", false},
		{"", "XADD s 5-1 k v", true},
		{"XADD s 1-1 k v", "XADD s MAXLEN 1 5-0 k v", false},
		{"XADD s 1-1 k v", "XADD s MAXLEN 1 5-1 k v", true},
		{"XADD s 1-1 k v", "XADD s MAXLEN ~ 1 * k v", true},
		{"XADD s 1-1 k v", "XDEL s 1-1", false},
		{"XADD s 1-1 k v", "XTRIM s MAXLEN 0", false},
		{"XADD s 1-1 k v", "XSETID s 9-9", false},
		{"XADD s 1-1 k v", "XGROUP CREATE s g 0", false},
		{"XADD s 1-1 k v", "EXPIRE s 100", false},
		{"XADD s 1-1 k v", "DEL s", false},
		{"", "SET s x", false},
		{"XADD other 6-0 k v", "RENAME other s", true},
		{"XADD other 6-0 k v", "COPY other s", true},
	} {
		h := &heard{}
		s := newSession(2, func() int64 { return transcriptAt })
		read := func() bool {
			reply := s.run(t, [][][]byte{words("XREAD", "STREAMS", "s", "5-0")})[0]
			return !bytes.HasPrefix(reply, []byte("*-1")) && !bytes.HasPrefix(reply, []byte("-"))
		}
		if step.before != "" {
			s.run(t, [][][]byte{words(strings.Fields(step.before)...)})
		}
		s.origin.Listen(h)
		s.run(t, [][][]byte{words(strings.Fields(step.command)...)})
		awaited := AwaitedEntry{[]byte("s"), streamID{5, 0}}
		var arrivals Arrivals
		for _, c := range h.changes {
			if string(c.Key) == "s" {
				arrivals.Add(&c)
			}
		}
		mayCome := awaited.MayCome(arrivals)
		if len(h.changes) == 0 || mayCome != step.mayCome || read() && !mayCome {
			t.Errorf("%q, %q: an entry may come: %v, and one is there: %v", step.before, step.command, mayCome, read())
		}
	}
}

// TestFirstComeFirstServed sends random pushes, pops and disconnections of clients to a store
// and to a simple model. The client that has waited longest must get an element, for any of its
// keys. If a client has disconnected, its element must return to its end of the list.
func TestFirstComeFirstServed(t *testing.T) {
	slow.Test(t)
	for range runsOf(300) {
		seed := uint64(time.Now().UnixNano())
		w := waitingWorld{t: t, seed: seed, rng: rand.New(rand.NewPCG(seed, 0)), store: newest(Config{}), lists: map[string][]string{}}
		w.effects = checkEffectsOf(t, newest(Config{}))
		for w.step = range 200 {
			w.next()
		}
	}
}

type waitingWorld struct {
	t       *testing.T
	seed    uint64
	step    int
	rng     *rand.Rand
	store   *Store
	effects *effectsCheck
	lists   map[string][]string // the queues of the model
	clients []*waitingUser      // in the order in which they began to wait
	made    int
}

type waitingUser struct {
	since   uint64
	command Command
	keys    []string
	right   bool
	got     string // the element that it got; "": none yet
	from    string // the key of this element
}

func (w *waitingWorld) next() {
	keys := []string{"a", "b", "c"}
	w.rng.Shuffle(len(keys), func(i, j int) { keys[i], keys[j] = keys[j], keys[i] })
	keys = keys[:1+w.rng.IntN(len(keys))]
	switch choice := w.rng.IntN(10); {
	case choice < 4:
		w.made++
		element := fmt.Sprint(w.made)
		list, name := w.lists[keys[0]], "RPUSH"
		if w.rng.IntN(2) == 0 {
			name, list = "LPUSH", append([]string{element}, list...)
		} else {
			list = append(list, element)
		}
		w.lists[keys[0]] = list
		w.run(commandIn(0, name, keys[0], element))
		w.serve(keys[0])
	case choice < 8:
		w.pop(keys)
	case len(w.clients) > 0:
		w.end(w.rng.IntN(len(w.clients)), choice == 8)
	}
	for _, key := range []string{"a", "b", "c"} {
		reply := showReply(w.store.ReadBatch([]Command{commandIn(0, "LRANGE", key, "0", "-1")}, 1, nil))
		if want := fmt.Sprintf("%q", w.lists[key]); reply != want {
			w.t.Fatalf("seed %d, step %d: %s is %s, want %s", w.seed, w.step, key, reply, want)
		}
	}
}

func (w *waitingWorld) run(c Command) string {
	entry := AppendEntry(nil, []Command{c})
	Stamp(entry, 1, 1)
	SetOrigin(entry, Origin{Boot: 1, Seq: 1})
	reply := w.store.Apply(w.store.Index()+1, entry, nil).Replies
	w.effects.follow(w.store, entry)
	if len(reply) == 0 {
		return ""
	}
	return showReply(reply)
}

// pop adds a client that pops an element or waits.
func (w *waitingWorld) pop(keys []string) {
	u := &waitingUser{keys: keys, right: w.rng.IntN(2) == 0}
	name := "BLPOP"
	if u.right {
		name = "BRPOP"
	}
	u.command = commandIn(0, append(append([]string{name}, keys...), "0")...)
	u.command.Waiting = &Waiting{}
	reply := w.run(u.command)
	w.give(u)
	if want := u.reply(); reply != want {
		w.t.Fatalf("seed %d, step %d: %s %q: %s, want %s", w.seed, w.step, name, keys, reply, want)
	}
	if u.got == "" {
		u.since = w.store.Index()
		w.clients = append(w.clients, u)
	}
}

// give pops an element from the first list that has one.
func (w *waitingWorld) give(u *waitingUser) {
	for _, key := range u.keys {
		if list := w.lists[key]; len(list) > 0 {
			at := 0
			if u.right {
				at = len(list) - 1
			}
			u.got, u.from, w.lists[key] = list[at], key, slices.Delete(slices.Clone(list), at, at+1)
			return
		}
	}
}

func (u *waitingUser) reply() string {
	if u.got == "" {
		return ""
	}
	return fmt.Sprintf("[%q %q]", u.from, u.got)
}

func (w *waitingWorld) serve(key string) {
	for _, u := range w.clients {
		if u.got == "" && slices.Contains(u.keys, key) {
			w.give(u)
		}
	}
}

// end makes a client read its element or, if it has disconnected, return the element.
func (w *waitingWorld) end(i int, gone bool) {
	u := w.clients[i]
	w.clients = slices.Delete(w.clients, i, i+1)
	if !gone {
		u.command.Waiting = &Waiting{Since: u.since, Stop: true}
		if got, want := w.run(u.command), u.reply(); got != want {
			w.t.Fatalf("seed %d, step %d: the client that waited for %q since %d gets %s, want %s", w.seed, w.step, u.keys, u.since, got, want)
		}
		return
	}
	w.run(Command{Gone: &Gone{Since: u.since}})
	if u.got == "" {
		return
	}
	if list := w.lists[u.from]; u.right {
		w.lists[u.from] = append(slices.Clone(list), u.got)
	} else {
		w.lists[u.from] = append([]string{u.got}, list...)
	}
	w.serve(u.from)
}

func TestWaitersThatHaveLeftKeepNoMemory(t *testing.T) {
	slow.Test(t)
	const clients, keys = 200, 500
	q := &queueWorld{t: t, store: newest(Config{}), waiting: map[string]waitingClient{}}
	baseBytes := liveBytes()
	for client := range clients {
		args := [][]byte{[]byte("BLPOP")}
		for key := range keys {
			args = append(args, fmt.Append(nil, client, ":", key))
		}
		q.send(fmt.Sprint(client), 1, q.command(append(args, []byte("0"))))
	}
	for client := range clients - 1 {
		q.resume(fmt.Sprint(client), true)
	}
	if keptBytes := liveBytes() - baseBytes; keptBytes > 1<<20 {
		t.Errorf("%d KB stay for one client", keptBytes>>10)
	}
	runtime.KeepAlive(q)
}

// The index of a sorted set, which its 65th member builds, doubles its memory.
func TestAMemberReturnsToASetOfAnySize(t *testing.T) {
	for _, line := range []string{"BZPOPMIN q 0", "BZPOPMAX q 0", "BZMPOP 0 1 q MIN COUNT 2"} {
		for _, members := range []int{1, 63, 64, 65} {
			for _, isNodeGone := range []bool{false, true} {
				s, pop := storeWithKeyLimit(newest(Config{}), 16<<20, 0), commandsOf(line)[0]
				member := strings.Repeat("x", 12<<20/max(members, 64))
				if members > 64 {
					member = member[:len(member)/2]
				}
				for i := range members {
					applyAlone(s, commandIn(0, "ZADD", "long", "2", fmt.Sprint(i, member)))
				}
				pop.Waiting = &Waiting{}
				entry := entryOf(1, 1, pop)
				SetOrigin(entry, Origin{Boot: 7, Seq: 1})
				s.Apply(s.Index()+1, entry, nil)
				gone := &Gone{Since: s.Index()}
				if isNodeGone {
					gone = &Gone{Boot: 7}
				}
				applyAlone(s, commandsOf("ZADD q 1 job", "RENAME long q")...)
				applyAlone(s, Command{Gone: gone})
				got := applyAlone(s, commandsOf("ZCARD q", "ZSCORE q job")...)
				if want := fmt.Sprintf(":%d\r\n$1\r\n1\r\n", members+1); got != want {
					t.Errorf("%s, %d members, %+v: got %q, want %q", line, members, gone, got, want)
				}
			}
		}
	}
}

// The leader removes the waiters of a silent node, also those that have their reply. The node may never see that.
func TestAServedClientIsNotToldOtherwise(t *testing.T) {
	for _, tt := range []struct {
		wait, push, taken string
		isUndone          bool
	}{
		{"BLMOVE q d LEFT LEFT 0", "RPUSH q a b", "LLEN d", false},
		{"BRPOPLPUSH q d 0", "RPUSH q a b", "LLEN d", false},
		{"XREADGROUP GROUP g c BLOCK 0 STREAMS s >", "XADD s * k a", "XPENDING s g", false},
		{"BLPOP q 0", "RPUSH q a", "", true},
		{"BLMPOP 0 1 q LEFT", "RPUSH q a", "", true},
		{"BZPOPMIN q 0", "ZADD q 1 a", "", true},
	} {
		for _, stop := range []bool{false, true} {
			s, wait := newest(Config{}), commandsOf(tt.wait)[0]
			applyAlone(s, commandsOf("XGROUP CREATE s g $ MKSTREAM")...)
			wait.Waiting = &Waiting{}
			applyAlone(s, wait)
			wait.Waiting = &Waiting{Since: s.Index(), Stop: stop}
			applyAlone(s, commandsOf(tt.push)...)
			applyAlone(s, Command{Gone: &Gone{Since: wait.Waiting.Since}})
			reply := applyAlone(s, wait)
			if tt.isUndone {
				left := applyAlone(s, commandsOf("EXISTS q")...)
				if hasElement := strings.Contains(reply, "\r\na\r\n"); hasElement == stop || hasElement == (left == ":1\r\n") {
					t.Errorf("%s, stop %t: the client gets %q, and EXISTS says %q", tt.wait, stop, reply, left)
				}
				continue
			}
			taken := applyAlone(s, commandsOf(tt.taken)...)
			if !strings.HasPrefix(reply, "-UNCERTAIN") || !strings.HasPrefix(strings.TrimPrefix(taken, "*4\r\n"), ":1\r\n") {
				t.Errorf("%s, stop %t: the client gets %q, and %s says %q", tt.wait, stop, reply, tt.taken, taken)
			}
		}
	}
}
