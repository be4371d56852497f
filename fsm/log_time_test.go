package fsm

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strconv"
	"testing"
)

// counterModel describes what a Redis cannot show, for counters in one database: log time, and
// requests that are executed once.
type counterModel struct {
	nowMs    int64 // the highest time of all entries
	writes   int
	counters map[string]modelCounter
	answered map[string]string // replies by request id
}

type modelCounter struct {
	value      int
	deadlineMs int64 // 0: none
	written    int   // number of its last write
}

// advance begins an entry. A key is expired when log time is higher than its deadline.
func (m *counterModel) advance(entryMs int64) {
	m.nowMs = max(m.nowMs, entryMs)
	maps.DeleteFunc(m.counters, func(_ string, c modelCounter) bool { return c.deadlineMs != 0 && m.nowMs > c.deadlineMs })
}

func (m *counterModel) put(key string, value int, deadlineMs int64) {
	m.writes++
	m.counters[key] = modelCounter{value, deadlineMs, m.writes}
}

func (m *counterModel) incr(key string) string {
	c := m.counters[key]
	m.put(key, c.value+1, c.deadlineMs)
	return fmt.Sprintf(":%d\r\n", c.value+1)
}

// next executes a random command on a key, and returns it with its reply.
func (m *counterModel) next(rng *rand.Rand, key string) (c Command, reply string) {
	old, exists := m.counters[key]
	switch ms := 1 + rng.Int64N(20); rng.IntN(6) {
	case 0:
		m.put(key, 7, m.nowMs+ms)
		return commandIn(0, "SET", key, "7", "PX", strconv.FormatInt(ms, 10)), "+OK\r\n"
	case 1:
		return commandIn(0, "INCR", key), m.incr(key)
	case 2:
		id := fmt.Sprint(transcriptAt, "-", key, rng.IntN(20))
		if m.answered[id] == "" {
			m.answered[id] = m.incr(key)
		}
		return commandIn(0, "REDOUBT", "ONCE", id, "INCR", key), m.answered[id]
	case 3:
		delete(m.counters, key)
		return commandIn(0, "DEL", key), map[bool]string{false: ":0\r\n", true: ":1\r\n"}[exists]
	case 4:
		return commandIn(0, "DBSIZE"), fmt.Sprintf(":%d\r\n", len(m.counters))
	}
	leftMs := old.deadlineMs - m.nowMs
	if !exists {
		leftMs = -2
	} else if old.deadlineMs == 0 {
		leftMs = -1
	}
	return commandIn(0, "PTTL", key), fmt.Sprintf(":%d\r\n", leftMs)
}

// The times of the entries go forth and a little back. They are far from the clock of this computer.
func TestLogTimeAndRequestsFollowTheModel(t *testing.T) {
	for range 50 {
		seed := rand.Uint64()
		rng := rand.New(rand.NewPCG(seed, 0))
		m := &counterModel{counters: map[string]modelCounter{}, answered: map[string]string{}}
		s, clockMs := newest(Config{}), int64(transcriptAt)
		var watches []Watch
		watched := 0 // the last write of key a at the WATCH; 0: it was missing
		for range 500 {
			clockMs += [...]int64{0, 0, 1, 1, 2, 10, -5}[rng.IntN(7)]
			m.advance(clockMs)
			var c Command
			var want string
			switch {
			case rng.IntN(4) > 0:
				c, want = m.next(rng, string(rune('a'+rng.IntN(3))))
			case watches == nil:
				c, want = commandIn(0, "WATCH", "a"), "+OK\r\n"
				c.Watched, watched = &watches, m.counters["a"].written
			default:
				c, want, watches = Command{Proto: 2, Exec: &Exec{Watches: watches}}, "*0\r\n", nil
				if watched != m.counters["a"].written {
					want = "*-1\r\n"
				}
			}
			got := s.ApplyBatch(s.Index()+1, entryOf(clockMs, rng.Uint64(), c), []Command{c}, nil)
			if string(got) != want || s.Now() != m.nowMs {
				t.Fatalf("seed %d, entry %d, %q: reply %q at %d, want %q at %d", seed, s.Index(), c.Args, got, s.Now(), want, m.nowMs)
			}
			if rng.IntN(50) == 0 {
				s = restored(t, s)
			}
		}
	}
}
