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
		converted(t, n.DataDir)
		before := files(t, n.DataDir)
		r.must(n.Start())
		r.awaitRefusal(n, needsNewer)
		if !slices.Equal(files(t, n.DataDir), before) {
			t.Errorf("%s has changed the converted directory of %s", released, n.ID)
		}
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

// A later release may replace this one on a member that has missed the rise. So that member must need no executor.
func TestMemberThatMissedTheRiseGetsASnapshot(t *testing.T) {
	for _, isConverted := range []bool{false, true} {
		t.Run(fmt.Sprint("converted: ", isConverted), func(t *testing.T) { testMemberThatMissedTheRise(t, isConverted) })
	}
}

func testMemberThatMissedTheRise(t *testing.T, isConverted bool) {
	from := releaseOf(t, "0.3.0")
	args := []string{"--snapshot-bytes", "64kb"} // a leader sends a state that is not much larger anyway
	r := layOut(t, cluster.Config{Program: from.build(t), Nodes: 3, Links: true, Args: args})
	others, missing := r.cluster.Nodes[:2], r.cluster.Nodes[2]
	r.must(r.cluster.Start(r.ctx))
	r.awaitLevel(from.level())
	r.replies = begin(t, missing.Addr)
	for _, n := range others {
		r.replace(n, present)
	}
	r.saveAll() // after the next snapshot, the leader still keeps its log from this one on
	r.must(r.cluster.AwaitEqualState(r.ctx))
	r.stop(missing)
	const missed = "an entry of commands that the member lacks"
	call(t, others[0].Addr, "SET", "missed", missed)
	for _, n := range others { // the member reports its level, and learns nothing
		r.must(r.cluster.Link(n.ID, missing.ID).Set(cluster.LinkState{Loss: 1}))
	}
	missing.Program = present
	r.must(missing.Start())
	r.awaitLevel(fsm.LevelEffects, others...)
	r.kill(missing)
	r.must(r.cluster.Heal())
	ask(t, others[0].Addr, "SET later effects")

	if is, err := convert.IsNeeded(dirAt(missing.DataDir)); !is {
		t.Fatalf("the member has not missed the rise: %v", err)
	}
	if isConverted {
		converted(t, missing.DataDir)
	}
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
	if is, err := convert.IsNeeded(dirAt(missing.DataDir)); is || err != nil {
		t.Errorf("the member still needs the converter: %t, %v", is, err)
	}
}

// The converted node must not store the commands of the leader, because no converter could execute them afterwards.
func TestNodeThatIsConvertedTooEarlyStops(t *testing.T) {
	r, _ := startWithCommands(t)
	nodes := r.cluster.Nodes
	r.stop(nodes[2])
	ask(t, nodes[0].Addr, "SET missed commands")
	converted(t, nodes[2].DataDir)
	nodes[2].Program = present
	r.must(nodes[2].Start())
	r.awaitRefusal(nodes[2], "stop all nodes, and convert each of them")
	hashesOf(t, nodes[2].DataDir) // it fails for commands

	for _, n := range nodes[:2] {
		r.stop(n)
		converted(t, n.DataDir)
		n.Program = present
	}
	r.startNodes(nodes...)
	if got := ask(t, nodes[2].Addr, "GET missed"); got != `"commands"` {
		t.Errorf("the node has %q", got)
	}
	r.must(r.cluster.AwaitEqualState(r.ctx))
}

// The release stores the effects before it ends. So its log has commands and then effects, with no rise between them.
func TestNodeThatIsConvertedTooLateCatchesUp(t *testing.T) {
	r, _ := startWithCommands(t)
	nodes, late := r.cluster.Nodes, r.cluster.Nodes[2]
	r.must(r.cluster.AwaitEqualState(r.ctx))
	r.kill(nodes...)
	for _, n := range nodes[:2] {
		converted(t, n.DataDir)
		n.Program = present
	}
	r.startNodes(nodes[:2]...)
	ask(t, nodes[0].Addr, "SET missed effects")
	r.must(late.Start())
	r.must(late.AwaitExit(r.ctx))
	if code := late.ExitCode(); code != 2 && code != 3 { // it meets an entry first, or the hashes of the others
		t.Errorf("the release has ended with code %d", late.ExitCode())
	}

	converted(t, late.DataDir)
	late.Program = present
	r.startNodes(late)
	check(t, late.Addr, r.replies)
	r.must(r.cluster.AwaitEqualState(r.ctx))
	r.wantNoProblems()
}
