package server

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"redoubt/fsm"
)

func TestIndexFindsAllPatternsThatMatch(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		start := strings.Repeat("a", rapid.SampledFrom([]int{0, maxIndexedBytes - 2}).Draw(t, "start"))
		text := rapid.Map(rapid.StringMatching(`[ab*?\[\]\\]{0,4}`), func(s string) string { return start + s })
		patterns, channel := rapid.SliceOfDistinct(text, rapid.ID).Draw(t, "patterns"), []byte(text.Draw(t, "channel"))
		var x patternIndex
		var got, want []string
		for _, p := range patterns {
			x.add(p)
		}
		for _, p := range patterns {
			if rapid.Bool().Draw(t, "removed") {
				x.remove(p)
			} else if fsm.Match([]byte(p), channel) {
				want = append(want, p)
			}
		}
		(&matchBudget{limit: maxStepsPerSecond}).eachMatch(&x, channel, func(p string) { got = append(got, p) }, nil)
		slices.Sort(got)
		if slices.Sort(want); !slices.Equal(got, want) {
			t.Fatalf("got %q, want %q", got, want)
		}
	})
}

// smallBudget makes the budgets small, and their second endless.
func smallBudget(in *instance) {
	subs := &in.subscribers
	subs.mu.Lock()
	defer subs.mu.Unlock()
	subs.budget = matchBudget{limit: 1 << 20, since: time.Now().Add(time.Hour)}
	subs.othersBudget = subs.budget
}

func subscribeToPatterns(t *testing.T, in *instance, n int, format string) *wire {
	w := dial(t, "tcp", in.addr)
	for i := range n {
		w.do(t, "PSUBSCRIBE "+fmt.Sprintf(format, i))
	}
	return w
}

func TestOnlyClientsWithCostlyPatternsAreClosed(t *testing.T) {
	channel := strings.Repeat("a", 400)
	for name, costly := range map[string]struct {
		clients, patterns int
		format            string
	}{
		"many patterns":  {1, 300, "*%d"},
		"a long pattern": {1, 1, "*" + channel[:200] + "%d"},
		"many clients":   {40, 1, "*" + channel[:200] + "%d"},
	} {
		t.Run(name, func(t *testing.T) {
			in := start(t, nil)
			smallBudget(in)
			var closed []*wire
			for i := range costly.clients {
				closed = append(closed, subscribeToPatterns(t, in, costly.patterns, fmt.Sprint(costly.format, "x", i)))
			}
			plain, indexed := subscribeToPatterns(t, in, 1, "*a[a%d]"), subscribeToPatterns(t, in, 500, "room:%d:*")
			publisher := dial(t, "tcp", in.addr)
			const messages = 1000
			publisher.want(t, fmt.Sprintf(`EVAL "for i = 1, %d do redis.call('publish', ARGV[1], i) end" 0 %s`, messages, channel), "$-1\r\n")
			for _, w := range closed {
				w.closed(t)
			}
			for i := range messages {
				if got := plain.reply(t); !strings.HasSuffix(got, fmt.Sprintf("\r\n%d\r\n", i+1)) {
					t.Fatalf("message %d is %q", i+1, got)
				}
			}
			publisher.want(t, "PUBLISH room:7:x y", ":1\r\n")
			indexed.reply(t)
		})
	}
}

func TestManyClientsWithAnOrdinaryPatternStay(t *testing.T) {
	in := start(t, nil)
	smallBudget(in)
	for i := range 200 {
		subscribeToPatterns(t, in, 1, fmt.Sprintf("*:user%%d:%d", i))
	}
	costly := subscribeToPatterns(t, in, 100, "*:other:%d")
	for range 1000 {
		if n := in.Published(&fsm.Message{Channel: []byte("chat:user0:7")}); n != 1 {
			t.Fatalf("%d receivers", n)
		}
	}
	costly.closed(t)
	if n := len(in.subscribers.names(ofPattern)); n != 200 {
		t.Errorf("%d patterns are left", n)
	}
}

func TestPatternsOfOtherNodesHaveABudget(t *testing.T) {
	nodes := startConnected(t, waitsForReports)
	smallBudget(nodes[0])
	channel := strings.Repeat("a", 400)
	subscribeToPatterns(t, nodes[1], 1, "*"+channel[:200]+"%d")
	subscribeToPatterns(t, nodes[0], 1, "*[a%d]")
	subscriber(t, nodes[2], channel)
	for range 1000 {
		if n := nodes[0].Published(&fsm.Message{Channel: []byte(channel), IsCounted: true}); n != 2 {
			t.Fatalf("%d receivers", n)
		}
	}
	subs := &nodes[0].subscribers
	subs.mu.Lock()
	defer subs.mu.Unlock()
	if b := subs.othersBudget; b.steps < b.limit/2 || b.steps > b.limit+2*maxMatchSteps {
		t.Errorf("%d steps with a limit of %d", b.steps, b.limit)
	}
}

func TestBudgetIsNewEachSecond(t *testing.T) {
	var x patternIndex
	x.add(strings.Repeat("*", freeSteps(nil)))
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
	nodes := startConnected(t, waitsForReports)
	smallBudget(nodes[0])
	channel := "costly:" + strings.Repeat("a", 400)
	var costly, ordinary [2]*wire
	for i := range 2 {
		costly[i] = subscribeToPatterns(t, nodes[i], 1, "costly:*"+strings.Repeat("a", 200)+"%d")
		ordinary[i] = subscribeToPatterns(t, nodes[i], 3, "room:*[%d-9]")
	}
	for i := range 100 {
		nodes[0].Published(&fsm.Message{Channel: []byte(channel), IsCounted: true})
		if n := nodes[0].Published(&fsm.Message{Channel: []byte("room:7"), IsCounted: true}); n != 6 {
			t.Fatalf("message %d has %d receivers", i, n)
		}
	}
	costly[0].closed(t)
}
