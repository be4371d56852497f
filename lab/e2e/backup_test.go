package e2e

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"redoubt/admin/backup"
)

// say runs a subcommand, and returns its output.
func say(t *testing.T, wantCode int, args ...string) string {
	t.Helper()
	var out bytes.Buffer
	if code := runProgram(background(t), args, &out, &out); code != wantCode {
		t.Fatalf("redoubt %s: code %d, want %d: %s", strings.Join(args, " "), code, wantCode, &out)
	}
	return out.String()
}

// TestBackupOfRestartingNodes kills and restarts nodes, whose logs are cut, while clients write and
// backups are made through different nodes. It then restores every state that a node has shown, by
// its index.
func TestBackupOfRestartingNodes(t *testing.T) {
	t.Parallel()
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	rng := rand.New(rand.NewPCG(seed, 0))
	c := newCluster(t, 3, "--snapshot-bytes", "200kb")
	c.startAll()
	place := filepath.Join(t.TempDir(), "backup")
	hashes := map[uint64]string{}
	note := func() {
		for _, n := range c.nodes {
			if s, ok := n.status(); ok {
				hashes[s.StateHashAt] = s.StateHash
			}
		}
	}
	for round := range 12 {
		writer := c.nodes[rng.IntN(3)].client()
		for range 10 + rng.IntN(60) { // number of entries
			pipe := writer.Pipeline()
			for range 10 {
				pipe.Set(t.Context(), fmt.Sprint("k", rng.IntN(1000)), strings.Repeat("x", rng.IntN(20_000)), time.Duration(1+rng.IntN(60_000))*time.Millisecond)
			}
			if _, err := pipe.Exec(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		note()
		writer.Close()
		if rng.IntN(3) > 0 {
			first := rng.IntN(3)
			say(t, exitOK, "backup", "--to", place, "--addr", c.nodes[first].Addr+","+c.nodes[(first+1)%3].Addr)
		}
		if round%4 == 3 {
			n := c.nodes[rng.IntN(3)]
			n.Kill()
			c.start(n)
			c.awaitReady(c.nodes...)
		}
	}
	say(t, exitOK, "backup", "--to", place, "--addr", c.nodes[0].Addr)
	if said := say(t, exitOK, "backup", "verify", place); !strings.Contains(said, "checksums are right") {
		t.Errorf("verify does not say what it has checked:\n%s", said)
	}
	p, err := backup.OpenPlace(place, backup.S3Options{})
	if err != nil {
		t.Fatal(err)
	}
	b, err := backup.Open(t.Context(), p)
	if err != nil {
		t.Fatal(err)
	}
	compared := 0
	for index, hash := range hashes {
		replay, err := b.At(t.Context(), backup.Until{Index: index})
		if err != nil {
			continue // it is in a gap
		}
		if got := fmt.Sprintf("%016x", replay.Store().Hash()); got != hash {
			t.Errorf("entry %d: restored %s, a node had %s", index, got, hash)
		}
		compared++
	}
	t.Logf("%d of %d states compared", compared, len(hashes))
	if compared < 5 {
		t.Errorf("only %d of %d states could be compared", compared, len(hashes))
	}
}

// One short command has effects that fit into no frame of version 1.
func TestBackupOfALongEntry(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, "--command-timeout", "1m")
	c.startAll()
	addr, place := c.nodes[0].Addr, filepath.Join(t.TempDir(), "backup")
	client := c.dialled(addr)
	must(t, client, "SET", "a", "1")
	say(t, exitOK, "backup", "--to", place, "--addr", addr)
	must(t, client, "EVAL", "for i = 1, 70 do redis.call('SET', i, string.rep('x', 2^20)) end", "0")
	for range 2 { // the second one compares the long entry with the stored one
		if said := say(t, exitOK, "backup", "--to", place, "--addr", addr); strings.Contains(said, "full state") {
			t.Errorf("the entry was not stored:\n%s", said)
		}
		must(t, client, "INCR", "a")
	}
	say(t, exitOK, "backup", "verify", place)
	replay, err := backup.Moment{Place: place}.Load(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer replay.Close()
	if keys := replay.Store().Stats().Keys; keys != 71 {
		t.Errorf("the backup has %d keys", keys)
	}
}
