package machine

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"redoubt/fsm"
	"redoubt/raft"
)

// A long read runs beside the applier on a clone of the state, while the applier continues with
// entries and short reads. The next long read sees the writes made in between.
func TestLongReadsRunBesideTheApplier(t *testing.T) {
	var beside []func() ApplyItem
	a := NewApplier(newStore(), raft.SnapshotMeta{}, 1, ApplierHooks{
		Applied:  func(Applied) {},
		Answered: func(*Batch) {},
		Beside:   func(read func() ApplyItem) { beside = append(beside, read) },
	})
	a.MaxReadSteps = 50
	write := func(index uint64, words ...string) {
		t.Helper()
		b := batchOf(strings.Join(words, " "))
		b.Prepare()
		fsm.Stamp(b.entry, 1000, index)
		if err := a.Round([]ApplyItem{&ApplyEntry{Entry: raft.Entry{Index: index, Term: 1, Type: raft.EntryCommand, Data: b.entry}, Batch: b}}); err != nil || !b.Answered() {
			t.Fatalf("%q is not applied: %v", words, err)
		}
	}
	read := func(words ...string) *Batch {
		t.Helper()
		b := batchOf(strings.Join(words, " "))
		if err := a.Round([]ApplyItem{LocalRead{b}}); err != nil {
			t.Fatal(err)
		}
		return b
	}
	for i := range 100 {
		write(uint64(i+1), "SET", fmt.Sprint("key", i), "value")
	}
	first, second := read("KEYS", "*"), read("KEYS", "*")
	if first.Answered() || second.Answered() || len(beside) != 1 {
		t.Fatalf("two long reads: %d run beside the applier, want one, and no reply yet", len(beside))
	}
	write(101, "SET", "new", "value")
	write(102, "DEL", "key1", "key2", "key3")
	if short := read("GET", "new"); !short.Answered() || string(short.Reply) != "$5\r\nvalue\r\n" {
		t.Fatalf("a short read waits, or has the reply %q", short.Reply)
	}
	for i, b := range []*Batch{first, second} {
		ended := beside[i]()
		if want := fmt.Sprintf("*%d\r\n", [2]int{100, 98}[i]); !b.Answered() || !bytes.HasPrefix(b.Reply, []byte(want)) {
			t.Errorf("long read %d has the reply %.10q, want %q", i+1, b.Reply, want)
		}
		if err := a.Round([]ApplyItem{ended}); err != nil {
			t.Fatal(err)
		}
	}
	if len(beside) != 2 || len(a.long) != 0 {
		t.Errorf("%d long reads ran and %d are left, want 2 and 0", len(beside), len(a.long))
	}
}

// The measured time of a long read is the time that it runs beside the applier.
func TestLongReadsAreTimed(t *testing.T) {
	nowNs := int64(0)
	a := NewApplier(newStore(), raft.SnapshotMeta{}, 1, ApplierHooks{Beside: func(read func() ApplyItem) { nowNs = 1e9; read() }})
	a.MaxReadSteps = 0
	b := batchOf("GET k", "KEYS *")
	b.Stopwatch = &fsm.Stopwatch{NowNs: func() int64 { nowNs++; return nowNs }}
	if err := a.Round([]ApplyItem{LocalRead{b}}); err != nil || !b.Answered() {
		t.Fatalf("the read is not answered: %v", err)
	}
	got := ""
	b.Stopwatch.Take(b.Commands, func(c *fsm.Command, tookNs int64) { got += fmt.Sprint(c.Spec.Name, " ", tookNs, " ") })
	if got != "get 0 keys 1 " {
		t.Errorf("the times are %q", got)
	}
}
