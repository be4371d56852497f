package fsm

import (
	"bytes"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"redoubt/fsm/keyspace"
)

// TestEngine runs transcripts with a simulated clock. Directives:
//
//	run              one command per line, each in a separate entry
//	changes          like run, but shows the changes that a listener receives
//	batch            one command per line, all in one batch
//	now ms=N         sets the clock of the leader
//	tick             an entry without commands
//	stats            numbers of keys, expiries and expired keys
//	restore          continues with stores that are restored from a snapshot
func TestEngine(t *testing.T) {
	paths, err := filepath.Glob("testdata/engine/*.txt")
	if err != nil || len(paths) == 0 {
		t.Fatalf("no transcripts: %v", err)
	}
	for _, path := range paths {
		t.Run(strings.TrimSuffix(filepath.Base(path), ".txt"), func(t *testing.T) {
			now := int64(1_000_000)
			s := newSession(2, func() int64 { return now })
			datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
				return runEngine(t, s, &now, d)
			})
			checkStore(t, s.origin)
			checkStore(t, s.replica)
		})
	}
}

func runEngine(t *testing.T, s *session, now *int64, d *datadriven.TestData) string {
	var b strings.Builder
	switch d.Cmd {
	case "run":
		for _, args := range parseTranscript(t, d.Input) {
			for _, reply := range s.run(t, [][][]byte{args}) {
				fmt.Fprintln(&b, showReply(reply))
			}
		}
	case "changes":
		s.listen()
		s.run(t, parseTranscript(t, d.Input))
		h := s.forget(t)
		for i := range h.changes {
			fmt.Fprintln(&b, h.changes[i].text())
		}
		for _, message := range h.messages {
			fmt.Fprintln(&b, message)
		}
	case "batch":
		for _, reply := range s.run(t, parseTranscript(t, d.Input)) {
			fmt.Fprintln(&b, showReply(reply))
		}
	case "now":
		var text string
		d.ScanArgs(t, "ms", &text)
		n, err := strconv.ParseInt(text, 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		*now = n
	case "tick":
		s.apply(t, nil)
	case "stats":
		st := s.replica.Stats()
		next, _ := s.replica.NextExpiry()
		fmt.Fprintf(&b, "keys=%d expires=%d expired=%d next=%d\n", st.Keys, st.Expires, st.ExpiredKeys, next)
	case "restore":
		s.origin, s.replica = restored(t, s.origin), restored(t, s.replica)
	default:
		d.Fatalf(t, "unknown directive %s", d.Cmd)
	}
	return b.String()
}

// snapshotOf takes a snapshot in small parts.
func snapshotOf(s *Store) []byte { return finish(s.Snapshot(), nil) }

// finish appends the rest of a snapshot to image.
func finish(n *Snapshot, image []byte) []byte {
	for last := false; !last; {
		image, last = next(n, image, 100)
	}
	return image
}

func next(n *Snapshot, image []byte, maxBytes int) ([]byte, bool) {
	image, last, err := n.Next(image, maxBytes)
	if err != nil {
		panic(err)
	}
	return image, last
}

func restored(t interface{ Fatal(...any) }, s *Store) *Store {
	r, err := Restore(bytes.NewReader(snapshotOf(s)), s.config)
	if err != nil {
		t.Fatal(err)
	}
	if r.Hash() != s.Hash() || r.Index() != s.Index() || r.Now() != s.Now() {
		t.Fatal("the restored store differs")
	}
	return r
}

// checkStore checks that the parts of a store are consistent.
func checkStore(t interface{ Fatalf(string, ...any) }, s *Store) {
	if err := s.space.Check(); err != nil {
		t.Fatalf("%v", err)
	}
	for db := range s.space.Databases() {
		s.space.Walk(db, 0, func(_ keyspace.Place, r *keyspace.Record) bool {
			if r.Version == 0 || r.Version > s.version {
				t.Fatalf("key %q has version %d, the last given is %d", r.Key, r.Version, s.version)
			}
			return true
		})
	}
}
