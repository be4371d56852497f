package pubsub

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
	"unsafe"

	"redoubt/internal/await"
	"redoubt/internal/wire"
)

func TestOnlyOneListOfNamesWaitsForTheHub(t *testing.T) {
	h := startHubs(t)[0]
	subscribe(h, Channel, "a")
	h.mu.Lock()
	names := make(chan []string)
	go func() { names <- h.Names(Channel) }()
	await.Until(t, "the others have to wait elsewhere", func() bool {
		isFree := h.listing.TryLock()
		if isFree {
			h.listing.Unlock()
		}
		return !isFree
	})
	h.mu.Unlock()
	if got := <-names; !slices.Equal(got, []string{"a"}) {
		t.Errorf("the names are %q", got)
	}
}

// The names need several reports. A node that has lost them gets all of them again.
func TestManyChannelsAreReportedAgain(t *testing.T) {
	nodes := startHubs(t)
	const channels = 1000
	subscribeToPatterns(nodes[0], channels, "%0200d")
	if n := len(nodes[1].Names(Pattern)); n != channels {
		t.Fatalf("%d patterns", n)
	}
	forget := func() {
		nodes[1].mu.Lock()
		defer nodes[1].mu.Unlock()
		clear(nodes[1].others)
	}
	forget()
	subscribe(nodes[0], Pattern, "more")
	if n := len(nodes[1].Names(Pattern)); n != channels+1 {
		t.Fatalf("%d patterns after a new one", n)
	}
	forget()
	await.Until(t, "all patterns are back", func() bool { return len(nodes[1].Names(Pattern)) == channels+1 })
}

func TestClientsDoNotWaitForASilentNode(t *testing.T) {
	nodes := startHubs(t)
	h, other := nodes[0], nodes[1]
	h.config.ReportTimeout = func() time.Duration { return 100 * time.Millisecond }
	c := subscribe(h, Channel, "c")
	await.Until(t, "the subscriber counts", func() bool { return other.Count(Channel, "c") == 1 })

	link := h.config.Node.(*member)
	link.isMute.Store(true)
	h.Leave(c.subs.RemoveAll())
	subscribe(h, Channel, "d")
	await.Until(t, "no client waits", func() bool { return len(h.startReports()) == 0 })
	link.isMute.Store(false)
	await.Until(t, "the changes are reported", func() bool { return slices.Equal(other.Names(Channel), []string{"d"}) })
}

func TestReportsThatDoNotFit(t *testing.T) {
	nodes := startHubs(t)
	in := nodes[0]
	report := func(from string, series, number uint64, k Kind, count byte) []byte {
		body := wire.AppendSized(binary.AppendUvarint(binary.AppendUvarint(nil, series), number), from)
		return wire.AppendSized(append(body, byte(k), count), "c")
	}
	for i, step := range []struct {
		body   []byte
		answer string
		count  int
	}{
		{report("n2", 7, 1, Channel, 1), unknownSeries, 0},
		{report("n2", 7, 0, Channel, 1), "", 1},
		{report("n2", 7, 2, Channel, 3), "", 3},
		{report("n2", 7, 1, Channel, 2), "", 3}, // it is late
		{report("n2", 8, 3, Channel, 4), unknownSeries, 3},
		{report("n2", 7, 3, Monitor, 4), "refused", 3},
		{report("n1", 7, 0, Channel, 4), "refused", 3},
		{report("unknown", 7, 0, Channel, 4), "refused", 3},
		{report("n2", 8, 0, Pattern, 1), "", 0},
	} {
		answer, ok := in.TakeReport(step.body)
		if !ok {
			answer = []byte("refused")
		}
		if count := in.Count(Channel, "c"); string(answer) != step.answer || count != step.count {
			t.Errorf("report %d: answer %q and %d subscribers, want %q and %d", i, answer, count, step.answer, step.count)
		}
	}
	whole := report("n2", 9, 0, Channel, 1)
	for n := range whole {
		in.TakeReport(whole[:n])
		if in.Count(Channel, "c") != 0 {
			t.Errorf("the first %d bytes of a report count", n)
		}
	}
}

func TestRemoteCountsAreBounded(t *testing.T) {
	hub := startHubs(t)[0]
	hub.config.MaxRemoteBytes = 2 * 10 * (countPatternBytes + 1) // for two other nodes
	c := hub.newRemoteCounts("n2", 1)
	for i := range 20 {
		if fits := c.set(Pattern, string(rune('a'+i)), 1); fits != (i < 10) {
			t.Errorf("name %d fits: %t", i, fits)
		}
	}
	if !c.set(Pattern, "b", 2) || !c.set(Pattern, "a", 0) || !c.set(Pattern, "z", 1) || c.patterns.byPrefix.Len() != 10 {
		t.Errorf("a full census does not follow changes: %v", c.counts)
	}
}

// One name in a hundred stays. It must not keep the memory of the others.
func TestRemoteNamesStayCloseTogether(t *testing.T) {
	const rounds, names, pageBytes = 200, 100, 8 << 10
	hub := startHubs(t)[0]
	for round := range rounds {
		body := wire.AppendSized(binary.AppendUvarint([]byte{7}, uint64(round)), "n2")
		for i := range 2*names - 1 { // it subscribes to all, and then leaves all but the last one
			body = wire.AppendSized(append(body, byte(Pattern), byte(1-i/names)), fmt.Sprintf("%100d:%d", round, i%names))
		}
		hub.TakeReport(body)
	}
	kept, pages := hub.Names(Pattern), map[uintptr]bool{}
	for _, name := range kept {
		pages[uintptr(unsafe.Pointer(unsafe.StringData(name)))/pageBytes] = true
	}
	hub.mu.Lock()
	defer hub.mu.Unlock()
	if indexed := hub.others["n2"].patterns.byPrefix.Len(); len(kept) != rounds || indexed == 0 || len(pages) > rounds/5 {
		t.Errorf("%d names are in %d pages, with %d prefixes", len(kept), len(pages), indexed)
	}
}

func TestNamesWithoutSubscribersDoNotPileUpBehindASlowReport(t *testing.T) {
	nodes := startHubs(t)
	h, other := nodes[0], nodes[1]
	subscribe(h, Channel, "kept")
	other.mu.Lock() // the next report waits
	for i := range 1000 {
		sub := []*Subscription{{Receiver: &client{}, Kind: Channel, Name: fmt.Sprint(i)}}
		h.Join(sub)
		h.startReports()
		h.Leave(sub)
	}
	h.mu.Lock()
	waiting := len(h.recipients[0].changed)
	h.mu.Unlock()
	other.mu.Unlock()
	if waiting > 2 {
		t.Errorf("%d names wait", waiting)
	}
	await.Until(t, "only the kept name counts", func() bool { return slices.Equal(other.Names(Channel), []string{"kept"}) })
}

func TestNamesWithoutSubscribersDoNotPileUpWhileReportsFail(t *testing.T) {
	const queueBytes, nameBytes = 100_000, 10_000
	nodes := startHubs(t)
	h, other := nodes[0], nodes[1]
	h.config.MaxQueueBytes = queueBytes
	subscribe(h, Channel, "kept")
	h.AwaitReports()
	link := h.config.Node.(*member)
	link.isCut.Store(true)
	for i := range 100 {
		sub := []*Subscription{{Receiver: &client{}, Kind: Channel, Name: fmt.Sprintf("%0*d", nameBytes, i)}}
		h.Join(sub)
		h.AwaitReports()
		h.Leave(sub)
		h.mu.Lock()
		bytes := h.leftBytes(h.recipients[0])
		h.mu.Unlock()
		if bytes > 2*queueBytes {
			t.Fatalf("%d bytes of names wait", bytes)
		}
	}
	subscribe(h, Channel, "new")
	link.isCut.Store(false)
	await.Until(t, "the two names count", func() bool { return len(other.Names(Channel)) == 2 && other.Count(Channel, "new") == 1 })
}

func TestCountsAreRightAfterAnyChanges(t *testing.T) {
	seed := rand.Uint64()
	t.Log("seed", seed)
	nodes, rng := startHubs(t), rand.New(rand.NewPCG(seed, 0))
	var active [12][]*Subscription
	nameOf := func(i int) string { return fmt.Sprintf("%030000d", i%6) } // a round needs several reports
	for range 20 {
		for range 200 {
			i := rng.IntN(len(active))
			if active[i] == nil {
				active[i] = []*Subscription{{Receiver: &client{}, Kind: Channel, Name: nameOf(i)}}
				nodes[0].Join(active[i])
			} else {
				nodes[0].Leave(active[i])
				active[i] = nil
			}
			nodes[0].startReports()
		}
		nodes[0].AwaitReports()
		for i := range 6 {
			if got, want := nodes[1].Count(Channel, nameOf(i)), len(active[i])+len(active[i+6]); got != want {
				t.Fatalf("name %d has %d subscribers, want %d", i, got, want)
			}
		}
	}
}
