package fsm

import (
	"fmt"
	"strings"
	"testing"
)

// withExpired returns a store at time 1000, with keys that expire at 1500.
func withExpired(keys int) *Store {
	return (&shape{fill: "for i=1,n do r('set','old'..i,'v','pxat',1500) end"}).store(HighestLevel, keys)
}

// However writes create keys and fields with a short life, each entry removes at least as many.
func TestExpiryKeepsUpWithWrites(t *testing.T) {
	const perEntry = 1000
	for name, batchOf := range map[string]func(round int) []Command{
		"pipeline": func(round int) (batch []Command) {
			for i := range perEntry {
				batch = append(batch, commandIn(0, "SET", fmt.Sprint(round, ":", i), "v", "PX", "1"))
			}
			return batch
		},
		"script": func(round int) []Command {
			return []Command{commandIn(0, "EVAL", "for i=1,1000 do redis.call('psetex',ARGV[1]..':'..i,1,'v') end", "0", fmt.Sprint(round))}
		},
		"fields": func(round int) []Command {
			words := []string{"HSETEX", fmt.Sprint(round), "PX", "1", "FIELDS", fmt.Sprint(perEntry)}
			for i := range perEntry {
				words = append(words, fmt.Sprint(i), "v")
			}
			return []Command{commandIn(0, words...)}
		},
	} {
		s := newest(Config{})
		for round := range 10 {
			s.Apply(s.Index()+1, entryOf(int64(1000+2*round), 1, batchOf(round)...), nil)
			if s.hasExpired() {
				t.Fatalf("%s: expired keys stay after entry %d", name, round)
			}
		}
	}
}

// No write is refused and no live key is evicted while expired keys take the memory.
func TestExpiredKeysMakeRoom(t *testing.T) {
	full := withExpired(20_000)
	for policy := range policies {
		s := restored(t, full)
		s.settings[maxMemory], s.settings[maxMemoryOfNodes] = uint64(s.MemoryBytes()), uint64(s.MemoryBytes())
		s.settings[maxMemoryPolicy] = uint64(policy)
		value := strings.Repeat("x", int(s.MemoryBytes()/4))
		for i := range 3 {
			s.Apply(s.Index()+1, entryOf(2000, 1, commandIn(0, "SET", fmt.Sprint(i), value, "EX", "100")), nil)
			if s.MemoryIsFull() || s.evicted > 0 {
				t.Fatalf("%s, value %d: full %v, %d evicted", policies[policy].name, i, s.MemoryIsFull(), s.evicted)
			}
		}
	}
}

func TestLockIsHandedOverBehindExpiredKeys(t *testing.T) {
	s, waits := withExpired(3*maxExpiredPerTick), commandsOf("REDOUBT LOCK l second 9000 BLOCK 0")[0]
	waits.Waiting = &Waiting{}
	applyAlone(s, commandsOf("REDOUBT LOCK l first 600")...)
	applyAlone(s, waits)
	for _, step := range []struct{ ms, woken int }{{1600, 0}, {1601, 1}} {
		s.Apply(s.Index()+1, entryOf(int64(step.ms), 1), nil)
		if woken := len(s.Woken()); woken != step.woken || !s.hasExpired() {
			t.Errorf("at %d, %d clients are woken; other expired keys stay: %v", step.ms, woken, s.hasExpired())
		}
	}
}
