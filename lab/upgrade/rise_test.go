package upgrade

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"redoubt/admin/convert"
	"redoubt/fsm"
	"redoubt/internal/await"
	"redoubt/lab/cluster"
	"redoubt/replica/machine"
)

// These tests are about the way from the last release that logs commands to fsm.LevelEffects.

func startWithCommands(t *testing.T) (r *running, released string) {
	t.Helper()
	from := releaseOf(t, "0.3.0")
	released = from.build(t)
	install(t, converter(t))
	return start(t, released, from.level()), released
}

func (r *running) kill(nodes ...*cluster.Node) {
	r.Helper()
	for _, n := range nodes {
		n.Kill()
	}
	for _, n := range nodes {
		r.must(n.AwaitExit(r.ctx))
	}
}

func (r *running) awaitRequests(l *load, more int64) {
	r.Helper()
	want := l.requests.Load() + more
	await.Until(r, "the clients go on", func() bool { return l.requests.Load() >= want })
}

func TestKilledClusterIsConverted(t *testing.T) {
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	rng := rand.New(rand.NewPCG(seed, 0))
	r, released := startWithCommands(t)
	nodes := r.cluster.Nodes
	once := fmt.Sprintf("REDOUBT ONCE %d-id INCR once", time.Now().UnixMilli())
	ask(t, nodes[0].Addr, once)
	clients := r.startLoad()
	for _, i := range rng.Perm(len(nodes))[1:] { // so each node has another snapshot, or none
		r.awaitRequests(clients, 500+rng.Int64N(1000))
		ask(t, nodes[i].Addr, "SAVE")
	}
	r.awaitRequests(clients, 500+rng.Int64N(1000))
	clients.interrupt(t, func() { r.kill(nodes...) })

	for _, n := range nodes {
		n.Program = present
	}
	r.startNodes(nodes...)
	for _, n := range nodes {
		check(t, n.Addr, r.replies)
		for i := range writers {
			got, _ := strconv.ParseInt(ask(t, n.Addr, "INCRBY "+counter(i)+" 0"), 10, 64)
			if confirmed := clients.counts[i].Load(); got < confirmed {
				t.Errorf("%s has %d in %s, but %d was confirmed", n.ID, got, counter(i), confirmed)
			}
		}
		if got := ask(t, n.Addr, once); got != "1" {
			t.Errorf("%s has executed a request again: %s", n.ID, got)
		}
	}
	r.must(r.cluster.AwaitEqualState(r.ctx))
	r.wantNoProblems()
	r.refuses(nodes[0], released, present, needsNewer)
}

func TestRollingUpgradeThroughTheBridge(t *testing.T) {
	between := bridge(t).build(t)
	r, _ := startWithCommands(t)
	t.Setenv("PATH", t.TempDir()) // this way needs no converter
	clients := r.startLoad()
	goOn := func() { r.awaitRequests(clients, 300) }
	r.replaceAll(between, goOn)
	r.awaitLevel(fsm.LevelEffects)
	r.saveAll() // the nodes do that by themselves, too
	r.replaceAll(present, goOn)
	goOn()
	clients.end(t)
	r.must(r.cluster.AwaitEqualState(r.ctx))
	r.wantNoProblems()
}

// The last words of a node that must not convert its log.
const needsBridge = "run redoubt 0.4.0 on all nodes"

func TestNodeDoesNotJoinMembersBelowTheLevelOfEffects(t *testing.T) {
	between := bridge(t).build(t)
	r, released := startWithCommands(t)
	nodes := r.cluster.Nodes
	wantRefusals := func() {
		r.refuses(nodes[2], present, released, needsBridge)
		added, err := r.cluster.Add()
		r.must(err)
		added.Program = present
		r.must(added.Start())
		r.awaitRefusal(added, needsBridge)
		r.must(r.cluster.Forget(added))
	}
	wantRefusals()
	for _, n := range nodes[:2] {
		r.replace(n, between)
	}
	wantRefusals()
}

func (r *running) wantNoProblems() {
	r.Helper()
	for _, n := range r.cluster.Nodes {
		s, err := n.Status()
		isOfState := func(p cluster.Problem) bool {
			return p.Name == machine.ProblemStaleCopy || p.Name == machine.ProblemDiverged || p.Name == "replay_diverged"
		}
		if err != nil || slices.ContainsFunc(s.Problems, isOfState) {
			r.Errorf("%s has the problems %v, %v", n.ID, s.Problems, err)
		}
	}
}

// The others are at level 6, so this version may replace the release on a member that still has commands.
func TestMemberThatMissedTheRiseCatchesUp(t *testing.T) {
	between := bridge(t).build(t)
	install(t, converter(t))
	from := releaseOf(t, "0.3.0")
	args := []string{"--snapshot-bytes", "64kb"} // a leader sends a state that is not much larger anyway
	r := layOut(t, cluster.Config{Program: from.build(t), Nodes: 3, Links: true, Args: args})
	others, missing := r.cluster.Nodes[:2], r.cluster.Nodes[2]
	r.must(r.cluster.Start(r.ctx))
	r.awaitLevel(from.level())
	r.replies = begin(t, missing.Addr)
	for _, n := range others {
		r.replace(n, between)
	}
	r.saveAll() // after the next snapshot, the leader still keeps its log from this one on
	r.must(r.cluster.AwaitEqualState(r.ctx))
	r.stop(missing)
	const missed = "an entry of commands that the member lacks"
	call(t, others[0].Addr, "SET", "missed", missed)
	for _, n := range others { // the member reports its level, and learns nothing
		r.must(r.cluster.Link(n.ID, missing.ID).Set(cluster.LinkState{Loss: 1}))
	}
	missing.Program = between
	r.must(missing.Start())
	r.awaitLevel(fsm.LevelEffects, others...)
	r.kill(missing)
	r.must(r.cluster.Heal())
	ask(t, others[0].Addr, "SET later effects")

	if is, err := convert.IsNeeded(dirAt(missing.DataDir), 0); !is {
		t.Fatalf("the member has not missed the rise: %v", err)
	}
	missing.Program = present
	r.startNodes(missing)
	r.must(r.cluster.AwaitEqualState(r.ctx))
	check(t, missing.Addr, r.replies)
	if got := ask(t, missing.Addr, "GET missed"); got != strconv.Quote(missed) {
		t.Errorf("the member has %q", got)
	}
	r.wantNoProblems()
	r.kill(missing)
	segments, _ := filepath.Glob(filepath.Join(missing.DataDir, "wal", "*")) // the pattern is valid
	for _, segment := range segments {
		if strings.Contains(readFile(t, segment), missed) {
			t.Errorf("%s has %s", segment, missed)
		}
	}
	if is, err := convert.IsNeeded(dirAt(missing.DataDir), 0); is || err != nil {
		t.Errorf("the member still needs the converter: %t, %v", is, err)
	}
}

// The others refuse the release, so it stores no effects.
func TestNodeThatIsUpgradedTooLateCatchesUp(t *testing.T) {
	r, _ := startWithCommands(t)
	nodes, late := r.cluster.Nodes, r.cluster.Nodes[2]
	r.must(r.cluster.AwaitEqualState(r.ctx))
	r.kill(nodes...)
	for _, n := range nodes[:2] {
		n.Program = present
	}
	r.startNodes(nodes[:2]...)
	ask(t, nodes[0].Addr, "SET missed effects")
	r.must(late.Start())
	await.Until(t, "the release is refused", func() bool { return strings.Contains(readFile(t, late.LogFile), "0.4.0") })
	r.kill(late)

	late.Program = present
	r.startNodes(late)
	check(t, late.Addr, r.replies)
	r.must(r.cluster.AwaitEqualState(r.ctx))
	r.wantNoProblems()
}
