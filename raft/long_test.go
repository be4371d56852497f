package raft

import (
	"runtime"
	"testing"
	"weak"
)

// The array of entries has room for many more, so no append replaces it.
func TestCacheReleasesLargeEvictedEntries(t *testing.T) {
	const maxBytes = 1 << 20
	l := newCache(0, 0, maxBytes)
	l.entries = make([]Entry, 0, 1000)
	for range 5 {
		e := Entry{Index: l.last() + 1, Term: 1, Data: make([]byte, 2*maxBytes)}
		data := weak.Make(&e.Data[0])
		l.append(&e)
		l.append(&Entry{Index: l.last() + 1, Term: 1})
		l.evict(l.last())
		runtime.GC()
		if data.Value() != nil {
			t.Fatalf("entry %d is evicted, but still in memory", l.evicted)
		}
	}
	runtime.KeepAlive(&l)
}

// A member answers several heartbeats while a large entry is on its way.
func TestLargeEntryIsSentOnceToAMemberThatIsProbed(t *testing.T) {
	s := leaderWithEmptyCache(t, 1)
	index, err := s.Propose(make([]byte, maxProbeBytes+1))
	if err != nil {
		t.Fatal(err)
	}
	s.lead.progress["3"].probe(index)
	sent := 0
	turn := func() {
		for _, m := range s.turn().sent(MsgAppend) {
			if m.To == "3" {
				sent += len(m.Entries)
			}
		}
	}
	for range 3 * s.cfg.HeartbeatTicks {
		turn()
		s.Tick()
		s.hear("3", Message{Type: MsgHeartbeatReply})
	}
	s.ack(index-1, "3")
	turn()
	if sent != 1 {
		t.Errorf("the entry was sent %d times, want once", sent)
	}
}

// The followers happen to finish first, but the leader's disk is not stalled.
func TestLargeWriteMayTakeLongerBeforeLeadershipIsTransferred(t *testing.T) {
	s := newSolo(t, 3, HardState{}, nil)
	s.cfg.DiskStallTicks = 5
	s.win()
	s.ack(1, "2", "3")
	s.turn()
	index, _ := s.Propose(make([]byte, 2*diskStallBytes))
	s.Flush()
	s.ack(index, "2", "3")
	ticks := 0
	for ; ticks < 100 && len(s.Flush().sent(MsgTimeoutNow)) == 0; ticks++ {
		s.hear("2", Message{Type: MsgHeartbeatReply})
		s.hear("3", Message{Type: MsgHeartbeatReply})
		s.Tick()
	}
	if want := 3*s.cfg.DiskStallTicks + 1; ticks != want {
		t.Errorf("leadership is transferred after %d ticks, want %d", ticks, want)
	}
}

// The runtime may sync a short write together with the long one after it, and a later write waits for both.
func TestShortWritesAroundALongOneAreNoStall(t *testing.T) {
	s := newSolo(t, 3, HardState{}, nil)
	s.cfg.DiskStallTicks = 5
	s.win()
	s.ack(1, "2", "3")
	s.turn()
	s.cfg.MaxUncommittedBytes = 4 * diskStallBytes
	var seqs []uint64
	for _, bytes := range []int{1, 2 * diskStallBytes, 1} {
		index, _ := s.Propose(make([]byte, bytes))
		seqs = append(seqs, s.Flush().Write.Seq)
		s.ack(index, "2", "3")
	}
	ticksToTransfer := func(most int) (ticks int) {
		for ; ticks < most && len(s.Flush().sent(MsgTimeoutNow)) == 0; ticks++ {
			s.hear("2", Message{Type: MsgHeartbeatReply})
			s.hear("3", Message{Type: MsgHeartbeatReply})
			s.Tick()
		}
		return ticks
	}
	if ticks := ticksToTransfer(3 * s.cfg.DiskStallTicks); ticks < 3*s.cfg.DiskStallTicks || !s.WritesLongEntry() {
		t.Fatalf("leadership is transferred after %d ticks; it writes a long entry: %t", ticks, s.WritesLongEntry())
	}
	s.Persisted(seqs[1])
	if ticks, want := ticksToTransfer(100), s.cfg.DiskStallTicks+1; ticks != want || s.WritesLongEntry() {
		t.Errorf("leadership is transferred %d ticks after the long write, want %d", ticks, want)
	}
}
