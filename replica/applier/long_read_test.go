package applier

import (
	"bytes"
	"crypto/sha1"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"redoubt/fsm"
	"redoubt/fsm/keyspace"
	"redoubt/internal/slow"
	"redoubt/raft"
	"redoubt/replica/batch"
	"redoubt/resp"
)

// A long read runs beside the applier on a clone of the state, while the applier continues with
// entries and short reads. The next long read sees the writes made in between.
func TestLongReadsRunBesideTheApplier(t *testing.T) {
	var background []func() Item
	a := New(newStore(), raft.SnapshotMeta{}, 1, Hooks{
		Applied:    func(Applied) {},
		Answered:   func(*batch.Batch) {},
		Background: func(read func() Item) { background = append(background, read) },
	})
	a.MaxReadSteps = 50
	write := func(words ...string) {
		t.Helper()
		b := batchOf(strings.Join(words, " "))
		if err := writeAsLeader(a, b); err != nil || !b.Answered() {
			t.Fatalf("%q is not applied: %v", words, err)
		}
	}
	read := func(words ...string) *batch.Batch {
		t.Helper()
		b := batchOf(strings.Join(words, " "))
		if err := a.Round([]Item{LocalRead{b}}); err != nil {
			t.Fatal(err)
		}
		return b
	}
	for i := range 100 {
		write("SET", fmt.Sprint("key", i), "value")
	}
	first, second, third := read("KEYS", "*"), read("KEYS", "*"), read("KEYS", "*")
	if first.Answered() || second.Answered() || len(background) != 2 {
		t.Fatalf("three long reads: %d run beside the applier, want two, and no reply yet", len(background))
	}
	write("SET", "new", "value")
	write("DEL", "key1", "key2", "key3")
	if short := read("GET", "new"); !short.Answered() || string(short.Reply) != "$5\r\nvalue\r\n" {
		t.Fatalf("a short read waits, or has the reply %q", short.Reply)
	}
	for i, b := range []*batch.Batch{first, second, third} {
		ended := background[i]()
		if want := fmt.Sprintf("*%d\r\n", [3]int{100, 100, 98}[i]); !b.Answered() || !bytes.HasPrefix(b.Reply, []byte(want)) {
			t.Errorf("long read %d has the reply %.10q, want %q", i+1, b.Reply, want)
		}
		if err := a.Round([]Item{ended}); err != nil {
			t.Fatal(err)
		}
	}
	if left := len(a.slow.queue) + len(a.fast.queue); len(background) != 3 || left != 0 {
		t.Errorf("%d long reads ran and %d are left, want 3 and 0", len(background), left)
	}
}

func TestALaneDropsOldReadsOfClientsThatHaveHungUp(t *testing.T) {
	for _, test := range []struct {
		waitedMs             int64
		hasHungUp, isDropped bool
	}{{batch.HungUpPatienceMs, true, false}, {batch.HungUpPatienceMs + 1, false, false}, {batch.HungUpPatienceMs + 1, true, true}} {
		a := New(newStore(), raft.SnapshotMeta{}, 1, Hooks{Background: func(read func() Item) { read() }})
		first, second := batchOf("KEYS *"), batchOf("KEYS *")
		first.HasHungUp = func() bool { return test.hasHungUp }
		a.slow.queue, a.UpMs = []*batch.Batch{first, second}, test.waitedMs
		a.nextLongRead(&a.slow)
		if bytes.Contains(first.Reply, []byte(resp.ErrClosedInQueue)) != test.isDropped || second.Answered() != test.isDropped {
			t.Errorf("%+v: %q and %q", test, first.Reply, second.Reply)
		}
	}
}

// On a full node each read that begins may cost a garbage collection, and hundreds may wait.
func TestALaneBeginsNoReadOfAClosedClient(t *testing.T) {
	begun := 0
	a := New(newStore(), raft.SnapshotMeta{}, 1, Hooks{Background: func(func() Item) { begun++ }})
	b := batchOf("KEYS *")
	b.IsAbandoned = func() bool { return true }
	a.enter(&a.slow, b)
	if begun > 0 || string(b.Reply) != "-"+resp.ErrStopping+"\r\n" {
		t.Errorf("%d reads have begun, and the reply is %q", begun, b.Reply)
	}
}

// The measured time of a long read is the time that it runs beside the applier.
func TestLongReadsAreTimed(t *testing.T) {
	nowNs := int64(0)
	a := New(newStore(), raft.SnapshotMeta{}, 1, Hooks{Background: func(read func() Item) { nowNs = 1e9; read() }})
	a.MaxReadSteps = 0
	b := batchOf("GET k", "KEYS *")
	b.Stopwatch = &fsm.Stopwatch{NowNs: func() int64 { nowNs++; return nowNs }}
	if err := a.Round([]Item{LocalRead{b}}); err != nil || !b.Answered() {
		t.Fatalf("the read is not answered: %v", err)
	}
	got := ""
	b.Stopwatch.Take(b.Commands, func(c *fsm.Command, tookNs int64) { got += fmt.Sprint(c.Spec.Name, " ", tookNs, " ") })
	if got != "get 0 keys 1 " {
		t.Errorf("the times are %q", got)
	}
}

// lanes is an applier whose long reads run when the test says so.
type lanes struct {
	*Applier
	t          *testing.T
	background []func() Item
	isStopping bool
}

func newLanes(t *testing.T) *lanes {
	l := &lanes{t: t}
	l.Applier = New(newStore(), raft.SnapshotMeta{}, 1, Hooks{
		Applied:    func(Applied) {},
		Answered:   func(*batch.Batch) {},
		Background: func(read func() Item) { l.background = append(l.background, read) },
		IsStopping: func() bool { return l.isStopping },
	})
	return l
}

func (l *lanes) write(line string) (*batch.Batch, error) {
	b := batchOf(line)
	return b, writeAsLeader(l.Applier, b)
}

func (l *lanes) begin(line string) *batch.Batch {
	b := batchOf(line)
	l.round(LocalRead{b})
	return b
}

func (l *lanes) round(item Item) {
	if err := l.Round([]Item{item}); err != nil {
		l.t.Fatal(err)
	}
}

func (l *lanes) expect(b *batch.Batch, prefix string) {
	l.t.Helper()
	if !b.Answered() || !bytes.HasPrefix(b.Reply, []byte(prefix)) {
		l.t.Fatalf("%s has the reply %.100q, want %q", b.Commands[0].Args, b.Reply, prefix)
	}
}

// endlessScripts spend their time in different parts of the interpreter and of the commands.
var endlessScripts = []string{
	"while(1)do--[[]]end", "for--[[]]i=1,(1e18)do--[[]]end", "repeat(pcall)(string.rep,'x',1e6)until(nil)",
	"repeat(redis).pcall('bitcount','long')until(nil)", "('a'):rep(1e5):find('.-.-.-b')",
	"coroutine.wrap(function()while(1)do--[[]]end;end)()",
}

// A read that copies a long value passes a script. Another script does not take the fast lane for long.
func TestLongValuePassesAScript(t *testing.T) {
	l := newLanes(t)
	l.write("SETRANGE long 100000000 x")
	l.begin("EVAL_RO while(1)do--[[]]end 0")
	second, get := l.begin("EVAL_RO while(1)do--[[]]end 0"), l.begin("GET long")
	l.round(l.background[1]())
	l.round(l.background[2]())
	l.expect(get, "$100000001")
	if second.Answered() || len(l.slow.queue) != 1 {
		t.Errorf("the second script has the reply %q, and %d reads wait", second.Reply, len(l.slow.queue))
	}
}

// It takes more steps than the fast lane has.
const slowScript = "EVAL_RO for--[[]]i=1,3e7--[[]]do--[[]]end--[[]]return(1) 0"

func TestSlowReadsRunSideBySide(t *testing.T) {
	slow.Test(t)
	l := newLanes(t)
	l.MaxSlowReads = 2
	l.begin(slowScript) // it never gets the processor
	second, third := l.begin(slowScript), l.begin(slowScript)
	l.round(l.background[2]()) // the third leaves the fast lane
	if len(l.background) != 3 || third.Answered() {
		t.Fatalf("%d reads have begun in a full lane, and the third has the reply %q", len(l.background), third.Reply)
	}
	l.round(l.background[1]())
	l.expect(second, ":1")
	l.round(l.background[3]())
	l.expect(third, ":1")
}

func TestScriptKillEndsTheOldestScript(t *testing.T) {
	l := newLanes(t)
	l.MaxSlowReads = 2
	first, second := l.begin(slowScript), l.begin(slowScript)
	l.expect(l.begin("SCRIPT KILL"), "+OK")
	l.round(l.background[1]())
	l.round(l.background[0]())
	l.expect(first, "-"+resp.ErrScriptKilled)
	l.expect(second, ":1")
}

// Here the memory is enough for one read.
func TestAReadThatLacksMemoryRunsAgainAlone(t *testing.T) {
	l := newLanes(t)
	store := fsm.New(fsm.Config{MakeRoom: func(*fsm.Requester, int, bool) bool { return len(l.slow.running) < 2 }})
	l.use(store)
	l.write("SETRANGE long 1000000 x")
	l.MaxSlowReads, l.MaxReadSteps = 3, 0
	var reads []*batch.Batch
	for range 5 {
		reads = append(reads, batchOf("GET long"))
		l.enter(&l.slow, reads[len(reads)-1])
	}
	for i := 0; i < len(l.background); i++ {
		l.round(l.background[i]())
	}
	for _, b := range reads {
		l.expect(b, "$1000001")
	}
	if len(l.background) == len(reads) {
		t.Error("no read has lacked memory")
	}
}

func TestLongScriptsEndWhenNobodyWantsThem(t *testing.T) {
	for _, script := range endlessScripts {
		t.Run(script, func(t *testing.T) {
			l := newLanes(t)
			l.write("SETRANGE long 1000000 x")
			run := func(end func(b *batch.Batch), reply string) {
				t.Helper()
				b := l.begin("EVAL_RO " + script + " 0")
				end(b)
				l.round(l.background[len(l.background)-1]())
				l.expect(b, "-"+reply)
				l.expect(l.begin("SCRIPT KILL"), "-NOTBUSY")
				l.expect(l.begin("EVAL_RO return(1) 0"), ":1")
			}
			run(func(*batch.Batch) { l.expect(l.begin("SCRIPT KILL"), "+OK") }, resp.ErrScriptKilled)
			run(func(*batch.Batch) { l.expect(l.begin("FUNCTION KILL"), "+OK") }, resp.ErrScriptKilled)
			run(func(b *batch.Batch) { b.IsAbandoned = func() bool { return true } }, resp.ErrStopping)
			run(func(*batch.Batch) { l.isStopping = true }, resp.ErrStopping)
			if b, err := l.write("EVAL " + script + " 0"); !errors.Is(err, ErrInterrupted) || b.Answered() {
				t.Errorf("a write while the node stops: %v, %q", err, b.Reply)
			}
		})
	}
}

func TestALongReadEndsWhenALoadNeedsItsMemory(t *testing.T) {
	l := newLanes(t)
	script := l.begin("EVAL_RO while(1)do--[[]]end 0")
	l.Hooks.NeedsViewsMemory = func(bool) bool { return true }
	l.round(l.background[0]())
	l.expect(script, "-OOM The node has no memory")
}

func TestOnlyAnOldReadEndsWhenWritesNeedItsMemory(t *testing.T) {
	for line, want := range map[string]string{
		"EVAL_RO for--[[]]i=1,3e6--[[]]do--[[]]end--[[]]return(1) 0": ":1",
		"EVAL_RO while(1)do--[[]]end 0":                              "-OOM The node has no memory",
	} {
		l := newLanes(t)
		script, nowMs := l.begin(line), int64(0)
		l.Hooks.NowMs = func() int64 { nowMs += 7; return nowMs }
		l.Hooks.NeedsViewsMemory = func(isOldRead bool) bool { return isOldRead }
		l.round(l.background[0]())
		l.expect(script, want)
	}
}

func TestAnOldReadEndsWhenWritesNeedItsFiles(t *testing.T) {
	l := newLanes(t)
	script := l.begin("EVAL_RO for--[[]]i=1,3e6--[[]]do--[[]]end 0")
	l.Hooks.NowMs = func() int64 { return oldReadMs + 1 }
	l.Hooks.NeedsViewsFiles = func() bool { return true }
	l.round(l.background[0]())
	l.expect(script, "-"+resp.ErrNoDiskForRead)
}

func TestLongReadsLeaveAMomentForTheDefragmentation(t *testing.T) {
	passes := 0
	budget := fsm.Budget{WantsDefrag: func() bool { passes++; return true }}
	var running []func() Item
	store := fsm.New(fsm.Config{Values: &keyspace.MemoryValues{}, Budget: budget})
	a := New(store, raft.SnapshotMeta{}, 1, Hooks{
		Background: func(read func() Item) { running = append(running, read) },
	})
	a.MaxSlowReads = 2
	for range 10 {
		a.enter(&a.slow, batchOf("KEYS *"))
		a.enter(&a.fast, batchOf("KEYS *"))
	}
	for i := range 20 {
		if err := a.Round([]Item{running[i](), Spill{}}); err != nil {
			t.Fatal(err)
		}
	}
	if passes < 10 {
		t.Errorf("%d passes during 20 reads", passes)
	}
}

func TestReadsBetweenWritesGiveUpTheirViews(t *testing.T) {
	const long = "EVAL_RO for--[[]]i=1,3e7--[[]]do--[[]]end 0"
	for _, test := range []struct {
		lacksRoom, isShort, hasHungUp bool
		want                          string
	}{
		{want: "$-1"},
		{lacksRoom: true, want: "-" + resp.ErrNoMemoryForRead},
		{isShort: true, want: "-" + resp.ErrNoMemoryForRead},
		{hasHungUp: true, want: "-" + resp.ErrClosedInQueue},
	} {
		store := fsm.New(fsm.Config{MakeRoom: func(_ *fsm.Requester, _ int, isNeeded bool) bool { return !isNeeded || !test.lacksRoom }})
		var next []Item
		a := New(store, raft.SnapshotMeta{}, 1, Hooks{
			Applied: func(Applied) {}, Answered: func(*batch.Batch) {},
			Background:       func(read func() Item) { next = append(next, read()) },
			NeedsViewsMemory: func(isOldRead bool) bool { return isOldRead && test.isShort },
		})
		b := batchOf("INCR k", long, "INCR k")
		a.UpMs, b.HasHungUp = batch.HungUpPatienceMs+1, func() bool { return test.hasHungUp }
		var err error
		next = append(next, forwardedWrite(newStore(), 1, b))
		for i := 0; i < len(next) && err == nil; i++ {
			err = a.Round(next[i : i+1])
			if b.Answered() && b.Next() {
				next = append(next, LocalRead{b})
			}
		}
		if string(b.Reply) != ":1\r\n"+test.want+"\r\n:2\r\n" || store.HoldsViews() || err != nil {
			t.Errorf("%+v: %q, %v", test, b.Reply, err)
		}
	}
}

func TestOnlyAnOldReadThatBlocksOthersNeedsAClient(t *testing.T) {
	const endless, short = "EVAL_RO while(1)do--[[]]end 0", "EVAL_RO for--[[]]i=1,3e6--[[]]do--[[]]end 0"
	for _, test := range []struct {
		name, line            string
		queuedMs, endsAfterMs int64
		othersWait, isClosed  bool
	}{
		{"it blocks others", endless, contendedPatienceMs, 2 * oldReadMs, true, true},
		{"it has run for long, and blocks others", endless, 0, 2 * contendedPatienceMs, true, true},
		{"nobody waits", endless, contendedPatienceMs, 2 * oldReadMs, false, false},
		{"it is young", endless, 0, contendedPatienceMs, true, false},
		{"it is quick", short, contendedPatienceMs, oldReadMs, true, false},
	} {
		l, nowMs, isClosed := newLanes(t), int64(0), false
		b := l.begin(test.line)
		b.QueuedMs, b.CloseIfGone = test.queuedMs, func() { isClosed = true }
		b.IsAbandoned = func() bool { return isClosed || nowMs >= test.endsAfterMs }
		if test.othersWait {
			l.begin(endless)
			l.round(l.background[1]()) // it leaves the fast lane
		}
		l.Hooks.NowMs = func() int64 { nowMs += oldReadMs / 4; return nowMs }
		l.background[0]()
		if isClosed != test.isClosed {
			t.Errorf("%s: the client is closed is %t", test.name, isClosed)
		}
	}
}

// The old reads need not be in the order of their age.
func TestAStaleLaneServesItsOldestAndNewestReadInTurns(t *testing.T) {
	for _, test := range []struct {
		queuedMs []int64
		want     string
	}{
		{[]int64{4000, 3000, 2000, 1000}, "[0 1 2 3]"},
		{[]int64{9000, 8000, 7000, 0, 6000, 9000}, "[3 0 4 1 2 5]"},
	} {
		l := newLanes(t)
		l.MaxReadSteps = 0
		l.begin("KEYS *") // the slow lane
		l.begin("KEYS *") // the fast lane
		var batches []*batch.Batch
		for _, queuedMs := range test.queuedMs {
			batches = append(batches, l.begin("KEYS *"))
			batches[len(batches)-1].QueuedMs = queuedMs
		}
		var order []int
		for run := 1; run < len(l.background); run++ {
			l.round(l.background[run]())
			for i, b := range batches {
				if b.Answered() && !slices.Contains(order, i) {
					order = append(order, i)
				}
			}
		}
		if got := fmt.Sprint(order); got != test.want {
			t.Errorf("after waits of %v ms the order is %s, want %s", test.queuedMs, got, test.want)
		}
	}
}

func TestTheScriptOfALongReadIsKnownFromItsReplyOn(t *testing.T) {
	const script = "for--[[]]i=1,(1e6)do--[[]]end"
	l := newLanes(t)
	long := l.begin("EVAL_RO " + script + " 0")
	l.background[0]()     // the applier does not get its end
	l.expect(long, "$-1") // the applier may wait for the memory of this reply
	byHash := l.begin(fmt.Sprintf("EVALSHA_RO %x 0", sha1.Sum([]byte(script))))
	l.background[1]()
	l.expect(byHash, "$-1")
}
