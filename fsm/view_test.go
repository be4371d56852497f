package fsm

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
)

// TestLongReadsAreAborted: reads that take more steps than allowed reply nothing. This applies
// to reads of many keys, of a long value, and to the comparison of two strings.
func TestLongReadsAreAborted(t *testing.T) {
	s := newest(Config{})
	s.Apply(1, entryOf(1, 1, commandIn(0, "SET", "long", strings.Repeat("x", 200<<10)),
		commandIn(0, "MSET", "a", strings.Repeat("a", 900), "b", strings.Repeat("b", 900))), nil)
	for i := range 300 {
		s.Apply(uint64(i+2), entryOf(1, 1, commandIn(0, "SET", fmt.Sprint("key", i), "v")), nil)
	}
	for _, test := range []struct {
		text  string
		short bool
	}{
		{"GET key1", true},
		{"GET a", true},
		{"SCAN 0 COUNT 50", true},
		{"SCAN 0 COUNT 250", false},
		{"KEYS nothing", false},
		{"GET long", false},
		{"BITCOUNT long", false},
		{"LCS a b", false},
	} {
		batch := []Command{commandIn(0, "GET", "key2"), commandIn(0, strings.Fields(test.text)...)}
		got, ok := s.TryReadBatch(batch, 1, 100, []byte("before"))
		want := []byte("before")
		if ok {
			want = s.ReadBatch(batch, 1, want)
		}
		if ok != test.short || !bytes.Equal(got, want) {
			t.Errorf("%s: done %v, want %v; replies %.100q", test.text, ok, test.short, got)
		}
	}
}

// TestAbortedReadsCountOnce: an aborted read runs again. So its statistics and its WATCH
// must be recorded only once.
func TestAbortedReadsCountOnce(t *testing.T) {
	s := newest(Config{})
	s.Apply(1, entryOf(1, 1, commandIn(0, "SET", "long", strings.Repeat("x", 200<<10))), nil)
	noted := []Watch{{Key: []byte("before")}}
	batch := []Command{
		commandIn(0, "GET", "missing"), commandIn(0, "WATCH", "a", "b"), commandIn(0, "GET", "long"), commandIn(0, "WATCH", "c"),
	}
	batch[1].Watched, batch[3].Watched = &noted, &noted
	before := s.Stats()
	if _, ok := s.TryReadBatch(batch, 1, 100, nil); ok {
		t.Fatal("the batch was not given up")
	}
	if len(noted) != 1 || fmt.Sprint(s.Stats()) != fmt.Sprint(before) {
		t.Errorf("watched are %v, counted is %+v, before it was %+v", noted, s.Stats(), before)
	}
}

// TestViewIsReadWhileTheStoreChanges: a view returns the state of the time of its creation. The
// race detector checks the accesses.
func TestViewIsReadWhileTheStoreChanges(t *testing.T) {
	s := newest(Config{})
	long := strings.Repeat("0123456789", 10_000)
	write := func(words ...string) {
		s.Apply(s.Index()+1, entryOf(1, 1, commandIn(0, words...)), nil)
	}
	write("SET", "long", long)
	for i := range 2000 {
		write("SET", fmt.Sprint("key", i), "value")
	}
	reads := []Command{commandIn(0, "KEYS", "*"), commandIn(0, "GET", "long"), commandIn(0, "DBSIZE")}
	for round := range 20 {
		view := s.View()
		want := s.ReadBatch(reads, 1, nil)
		done := make(chan []byte)
		go func() { done <- view.ReadBatch(reads, 1, nil) }()
		for i := range 200 {
			write("SET", fmt.Sprint("key", i*7), fmt.Sprint(round))
			write("SETRANGE", "long", fmt.Sprint(i*400), "changed")
			write("DEL", fmt.Sprint("key", round*100+i%100))
		}
		if got := <-done; !bytes.Equal(got, want) {
			t.Fatal("a view replies with another state")
		}
		s.EndView(view)
		checkStore(t, s)
	}
}

// A batch that is too long takes back only the keys that its WATCH commands have recorded.
func TestLongReadWithRefusedWatch(t *testing.T) {
	l := newLimited(t, "many elements")
	l.apply(commandsOf("ACL SETUSER default resetkeys ~k")...)
	for earlier := range 2 {
		watched := make([]Watch, earlier)
		batch := commandsOf("WATCH k", "WATCH secret", "LRANGE k 0 -1")
		batch[0].Watched, batch[1].Watched = &watched, &watched
		if _, ok := l.origin.TryReadBatch(batch, 1, 100, nil); ok || len(watched) != earlier {
			t.Errorf("answered: %v; %d keys are watched, want %d", ok, len(watched), earlier)
		}
	}
}
