package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"testing"
)

// follower counts the changes of a key over HTTP. When its node is down or lacks changes, it uses
// another one.
type follower struct {
	cluster *testCluster
	key     string
	seen    atomic.Int64
	breaks  int
	gaps    int
}

func (f *follower) run(ctx context.Context) {
	after := "0"
	for i := 0; ctx.Err() == nil; i++ {
		after = f.follow(ctx, f.cluster.nodes[i%len(f.cluster.nodes)], after)
		f.breaks++
	}
}

// follow reads one stream until it ends, and returns the last position.
func (f *follower) follow(ctx context.Context, n *testNode, after string) string {
	url := fmt.Sprintf("http://%s/v1/changes?key=%s&after=%s", n.HTTPAddr, url.QueryEscape(f.key), after)
	r, err := http.NewRequestWithContext(ctx, "GET", url, nil)
	if err != nil {
		panic(err)
	}
	res, err := http.DefaultClient.Do(r)
	if err != nil {
		return after
	}
	defer res.Body.Close()
	lines := json.NewDecoder(res.Body)
	for {
		var line struct{ Position, Event, Code string }
		switch err := lines.Decode(&line); {
		case err != nil:
			return after
		case line.Code == "GAP":
			f.gaps++
			return after
		case line.Code != "":
			return after
		case line.Event != "":
			f.seen.Add(1)
		}
		after = line.Position
	}
}

// A client sees each change of a key exactly once, even if nodes are killed.
func TestChangesSurviveKills(t *testing.T) {
	t.Parallel()
	rounds, seed := 20, rand.Uint64()
	t.Logf("seed %d", seed)
	rng := rand.New(rand.NewPCG(seed, 0))
	c := newCluster(t, 3, "--snapshot-bytes", "64kb", "--changes-retention", "1gb")
	c.startAll()
	ctx, stop := context.WithCancel(background(t))
	defer stop()
	writing, stopWriting := context.WithCancel(ctx)
	defer stopWriting()
	var following, writers sync.WaitGroup
	f := &follower{cluster: c, key: sharedCounter}
	following.Go(func() { f.run(ctx) })
	for i := range 3 {
		w := &writer{name: fmt.Sprint("w", i), client: c.nodes[i].client(), acked: map[string]string{}}
		writers.Go(func() { w.run(writing) })
	}
	for range rounds {
		seen := f.seen.Load()
		c.await("changes to come", func() bool { return f.seen.Load() > seen+20 })
		victim := c.nodes[rng.IntN(3)]
		victim.Kill()
		c.start(victim)
		c.awaitReady(victim)
	}
	stopWriting()
	writers.Wait()
	client := c.nodes[0].client()
	defer client.Close()
	want, err := client.Get(ctx, sharedCounter).Int64()
	if err != nil {
		t.Fatal(err)
	}
	c.await("the last change", func() bool { return f.seen.Load() >= want })
	stop()
	following.Wait()
	if got := f.seen.Load(); got != want {
		t.Errorf("%d changes of a counter with the value %d", got, want)
	}
	t.Logf("%d changes, %d streams, %d gaps", want, f.breaks, f.gaps)
}
