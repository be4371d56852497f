package fsm

import (
	"fmt"
	"strings"
	"testing"
)

// fixedTime is a TimeBudget that always has time, or never.
type fixedTime bool

func (fixedTime) BeginJob()       {}
func (t fixedTime) HasTime() bool { return bool(t) }

// tickWhileDue applies the entries that a leader would add now.
func tickWhileDue(s *Store) {
	for s.HasBackgroundWork() {
		s.Apply(s.Index()+1, s.WithVictims(entryOf(s.now, s.Index())), nil)
	}
}

// The budget may be used up for long. Writes then free as much as they add, so none is refused.
func TestWritesMakeTheirOwnRoomWithoutTime(t *testing.T) {
	const limit = 2 << 20
	for _, test := range []struct{ policy, options string }{
		{"allkeys-random", ""}, {"volatile-ttl", "EX 999"}, {"noeviction", "PX 1"},
	} {
		s := newest(Config{})
		s.UseTimeBudget(fixedTime(false))
		s.Apply(1, MaxMemoryEntry(limit), nil)
		applyAlone(s, commandsOf("REDOUBT SET maxmemory-policy "+test.policy)...)
		for round := range 200 {
			var lines []string
			for i := range 100 {
				lines = append(lines, fmt.Sprintf("SET %d:%d %0*d %s", round, i, 10*round, 0, test.options))
			}
			s.Apply(s.Index()+1, entryOf(s.now+2, 1, commandsOf(lines...)...), nil)
			if s.MemoryIsFull() || s.MemoryBytes() > limit+limit/8 {
				t.Fatalf("%+v: the data take %d KB after %d entries", test, s.MemoryBytes()>>10, round)
			}
		}
	}
}

func TestOldRequestsAreForgottenInTheBackground(t *testing.T) {
	s := newest(Config{})
	s.Apply(1, entryOf(1000, 1, commandsOf("REDOUBT ONCE 1000-a SET k v")...), nil)
	for _, hasTime := range []bool{false, true} {
		s.UseTimeBudget(fixedTime(hasTime))
		tick(s, 2000+onceMs)
		if isForgotten := s.requests.Len(0) == 0; isForgotten != hasTime {
			t.Errorf("there is time: %t; the request is forgotten: %t", hasTime, isForgotten)
		}
	}
}

// Whichever room is short, a backfill stops while writes still pass. It goes on when there is room again.
func TestABackfillLeavesTheLastRoomToClients(t *testing.T) {
	const hashes = 4000
	for name, limit := range map[string]func(s *Store, spareBytes int64){
		"maxmemory": func(s *Store, spare int64) { s.settings[maxMemory] = uint64(s.MemoryBytes() + spare) },
		"pinned":    func(s *Store, spare int64) { s.settings[maxPinned] = uint64(s.PinnedBytes() + spare) },
		"nothing to evict": func(s *Store, spare int64) {
			s.settings[maxMemoryPolicy], s.settings[maxMemory] = volatileLRU, uint64(s.MemoryBytes()+spare)
		},
		"disk": func(s *Store, spare int64) {
			s.disk = DiskRoom{WriteBytes: 1 << 20, GrowthBytes: 1 << 20, BackgroundBytes: max(0, spare-1<<20)}
		},
	} {
		s := withHashes(newest(Config{}), hashes)
		limit(s, 40_000)
		applyAlone(s, createIndex("i", "hashes"))
		for round := range 3 {
			tickWhileDue(s)
			reply := applyAlone(s, commandIn(0, "SET", fmt.Sprint("new", round), strings.Repeat("v", 20)))
			if index := s.StalledIndex(); index != `"i"` || s.MemoryIsFull() || reply != "+OK\r\n" {
				t.Fatalf("%s: %s is stalled, full: %t, and a write gets %q", name, index, s.MemoryIsFull(), reply)
			}
			for i := range 100 {
				applyAlone(s, commandIn(0, "DEL", fmt.Sprint("k", 100*round+i)))
			}
		}
		limit(s, 100<<20)
		tickWhileDue(s)
		if s.StalledIndex() != "" || documentsOf(s) != hashes-300 {
			t.Errorf("%s: with room, %d documents are indexed", name, documentsOf(s))
		}
	}
}

// The other keys only have to be passed, and that takes no room.
func TestASmallIndexFitsIntoTheLastRoom(t *testing.T) {
	for _, limit := range []int{maxMemory, maxPinned} {
		s := withHashes(newest(Config{}), 20_000)
		s.settings[limit] = uint64(s.MemoryBytes() + s.MemoryBytes()/50)
		applyAlone(s, commandsOf("FT.CREATE i PREFIX 1 k1234 SCHEMA f TAG")...)
		tickWhileDue(s)
		if s.StalledIndex() != "" || documentsOf(s) != 11 {
			t.Errorf("near %s, %d documents are indexed", settingRows[limit].name, documentsOf(s))
		}
	}
}

// A cache is always full, so its backfill must not wait for free memory.
func TestABackfillEndsInAFullCache(t *testing.T) {
	for _, policy := range []string{"allkeys-lru", "allkeys-random"} {
		s := withHashes(newest(Config{}), 4000)
		applyAlone(s, commandsOf(fmt.Sprint("REDOUBT SET maxmemory-policy ", policy, " maxmemory ", s.MemoryBytes()))...)
		applyAlone(s, createIndex("i", "hashes"))
		tickWhileDue(s)
		if keys := s.Stats().Keys; keys < 1000 || documentsOf(s) != keys || s.MemoryIsFull() {
			t.Errorf("%s: %d documents of %d are indexed; full: %t", policy, documentsOf(s), keys, s.MemoryIsFull())
		}
	}
}

func TestKeysExpireBehindFieldsWhoseExpiryIsPaused(t *testing.T) {
	const keys = piecesWithoutBudget - 10
	s := newest(Config{})
	s.Apply(1, FieldExpiryPauseEntry(1), nil)
	s.Apply(2, entryOf(1000, 1, commandsOf("HSETEX h PX 1 FIELDS 1 f v", "HSET h live v")...), nil)
	for i := range keys {
		s.Apply(s.Index()+1, entryOf(1000, 1, commandIn(i%3, "SET", fmt.Sprint(i), "v", "PX", "5")), nil)
	}
	tick(s, 2000)
	if s.Stats().Keys != 1 {
		t.Errorf("%d keys are left", s.Stats().Keys)
	}
}
