package pubsub

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"redoubt/fsm"
	"redoubt/internal/glob"
	"redoubt/resp"
)

func TestIndexFindsAllPatternsThatMatch(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		start := strings.Repeat("a", rapid.SampledFrom([]int{0, maxIndexedBytes - 2}).Draw(t, "start"))
		text := rapid.Map(rapid.StringMatching(`[ab*?\[\]\\]{0,4}`), func(s string) string { return start + s })
		patterns, channel := rapid.SliceOfDistinct(text, rapid.ID).Draw(t, "patterns"), []byte(text.Draw(t, "channel"))
		var x prefixIndex[string]
		var got, want []string
		for _, p := range patterns {
			x.add(prefixOf(p), p)
		}
		for _, p := range patterns {
			if rapid.Bool().Draw(t, "removed") {
				x.remove(prefixOf(p), p)
			} else if glob.Match([]byte(p), channel) {
				want = append(want, p)
			}
		}
		(&matchBudget{limit: maxStepsPerSecond}).eachMatch(&x, channel, func(p string) { got = append(got, p) }, nil)
		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) {
			t.Fatalf("got %q, want %q", got, want)
		}
	})
}

// smallBudget makes the budgets small, and their second endless.
func smallBudget(h *Hub) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.budget = matchBudget{limit: 1 << 20, since: time.Now().Add(time.Hour)}
	h.othersBudget = h.budget
}

func subscribeToPatterns(h *Hub, n int, format string) *client {
	var names []string
	for i := range n {
		names = append(names, fmt.Sprintf(format, i))
	}
	return subscribe(h, Pattern, names...)
}

func (c *client) closed(t *testing.T) {
	t.Helper()
	if !c.isDisconnected.Load() {
		t.Error("the client is still connected")
	}
}

func TestOnlyClientsWithCostlyPatternsAreClosed(t *testing.T) {
	channel := strings.Repeat("a", 400)
	for name, costly := range map[string]struct {
		clients, patterns int
		format            string
	}{
		"many patterns":  {1, 300, "*%d"},
		"a long pattern": {1, 1, "*" + channel[:200] + "%d*"},
		"many clients":   {40, 1, "*" + channel[:200] + "%d*"},
	} {
		t.Run(name, func(t *testing.T) {
			in := startHubs(t)[0]
			smallBudget(in)
			var closed []*client
			for i := range costly.clients {
				closed = append(closed, subscribeToPatterns(in, costly.patterns, fmt.Sprint(costly.format, "x", i)))
			}
			plain, indexed := subscribeToPatterns(in, 1, "*a[a%d]"), subscribeToPatterns(in, 500, "room:%d:*")
			want := ""
			for i := range 1000 {
				text := fmt.Sprintf("%04d", i)
				in.Publish(&fsm.Message{Channel: []byte(channel), Text: []byte(text)})
				want += string(resp.AppendCommand(nil, "pmessage", "*a[a0]", channel, text))
			}
			for _, w := range closed {
				w.closed(t)
			}
			if n := in.Publish(&fsm.Message{Channel: []byte("room:7:x")}); n != 1 {
				t.Errorf("%d receivers", n)
			}
			in.Deliver()
			if plain.received() != want || plain.isDisconnected.Load() {
				t.Errorf("a client with an ordinary pattern got %d of %d bytes", len(plain.received()), len(want))
			}
			if indexed.received() == "" || indexed.isDisconnected.Load() {
				t.Error("a client with patterns for other channels has lost its message")
			}
		})
	}
}

func TestManyClientsWithAnOrdinaryPatternStay(t *testing.T) {
	in := startHubs(t)[0]
	smallBudget(in)
	for i := range 200 {
		subscribeToPatterns(in, 1, fmt.Sprintf("*:user%%d:%d", i))
	}
	costly := subscribeToPatterns(in, 100, "*:other:%d")
	for range 1000 {
		if n := in.Publish(&fsm.Message{Channel: []byte("chat:user0:7")}); n != 1 {
			t.Fatalf("%d receivers", n)
		}
	}
	costly.closed(t)
	if n := len(in.Names(Pattern)); n != 200 {
		t.Errorf("%d patterns are left", n)
	}
}

func TestPatternsOfOtherNodesHaveABudget(t *testing.T) {
	nodes := startHubs(t)
	smallBudget(nodes[0])
	channel := strings.Repeat("a", 400)
	subscribeToPatterns(nodes[1], 1, "*"+channel[:200]+"%d*")
	subscribeToPatterns(nodes[0], 1, "*[a%d]")
	subscribe(nodes[2], Channel, channel)
	for range 1000 {
		if n := nodes[0].Publish(&fsm.Message{Channel: []byte(channel), IsCounted: true}); n != 2 {
			t.Fatalf("%d receivers", n)
		}
	}
	h := nodes[0]
	h.mu.Lock()
	defer h.mu.Unlock()
	if b := h.othersBudget; b.steps < b.limit/2 || b.steps > b.limit+2*maxMatchSteps {
		t.Errorf("%d steps with a limit of %d", b.steps, b.limit)
	}
}

func TestBudgetIsNewEachSecond(t *testing.T) {
	var x prefixIndex[string]
	x.add("", strings.Repeat("*", freeSteps(nil)))
	b, found := matchBudget{limit: 100, steps: 1 << 20, since: time.Now().Add(-time.Second)}, 0
	for range 2 {
		b.eachMatch(&x, []byte("c"), func(string) { found++ }, func() bool { return false })
		b.steps, b.since = 1<<20, b.since.Add(time.Hour)
	}
	if found != 1 {
		t.Errorf("%d matches, want one in the new second and none after its limit", found)
	}
}

// The budget ends during a message for somebody else, whose channel has only ordinary patterns.
func TestOrdinaryPatternsDoNotPayForOthers(t *testing.T) {
	nodes := startHubs(t)
	smallBudget(nodes[0])
	channel := "costly:" + strings.Repeat("a", 400)
	var costly, ordinary [2]*client
	for i := range 2 {
		costly[i] = subscribeToPatterns(nodes[i], 1, "costly:*"+strings.Repeat("a", 200)+"%d*")
		ordinary[i] = subscribeToPatterns(nodes[i], 3, "room:*[%d-9]")
	}
	for i := range 100 {
		nodes[0].Publish(&fsm.Message{Channel: []byte(channel), IsCounted: true})
		if n := nodes[0].Publish(&fsm.Message{Channel: []byte("room:7"), IsCounted: true}); n != 6 {
			t.Fatalf("message %d has %d receivers", i, n)
		}
	}
	costly[0].closed(t)
}
