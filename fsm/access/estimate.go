package access

import "math"

// Rules are the settings that the estimates depend on.
type Rules struct {
	IsLFU        bool
	LogFactor    int64 // lfu-log-factor: the higher it is, the slower a counter grows
	DecayMinutes int64 // lfu-decay-time: a counter falls by one in this time without an access; 0: never
}

// Key is a key that exists.
type Key struct {
	Hash      Hash
	ChangedMs int64 // the time of its last change, which is an access too
}

// stamp is not 0, and most changes of the key change it.
func (k Key) stamp() uint8 { return uint8(k.ChangedMs%math.MaxUint8) + 1 }

// IdleMs estimates the time since the last access to a key. If the table may have forgotten it, the result is rather
// too short, because users delete what is idle.
func (t *Table) IdleMs(k Key) int64 { return t.idleMs(k, t.findOrOldest(k.Hash)) }

func (t *Table) idleMs(k Key, c *cell) int64 {
	unchangedMs := max(t.nowMs-k.ChangedMs, 0)
	switch {
	case c == nil:
		return unchangedMs
	case !t.rules.IsLFU && c.counter() == k.stamp():
		return c.idleMs(t.nowMs)
	}
	return min(c.idleMs(t.nowMs), unchangedMs)
}

// maxIdleMs is the longest time that a cell can have.
const maxIdleMs = math.MaxInt32 / 2 * tickMs

// SetIdleMs sets the result of IdleMs, unless the rules are those of LFU. The time may be before the key's last
// change. So the cell gets the stamp of this change in place of the counter, which LRU does not use.
func (t *Table) SetIdleMs(k Key, ms int64) {
	if !t.rules.IsLFU {
		t.put(k.Hash, t.find(k.Hash), newCell(k.Hash, t.nowMs-min(ms, maxIdleMs)-tickMs, k.stamp()))
	}
}

// initialCounter is that of a new key. It is above 0, so that the key has time to be used.
const initialCounter = 5

// Frequency estimates the counter of LFU.
func (t *Table) Frequency(k Key) uint8 { return t.frequency(k, t.find(k.Hash)) }

func (t *Table) frequency(k Key, c *cell) uint8 {
	if c == nil {
		return t.decayed(initialCounter, t.nowMs-k.ChangedMs)
	}
	// The cell may be older than the key, if that was evicted and written again.
	if unchangedMs := t.nowMs - k.ChangedMs; unchangedMs+tickMs < c.idleMs(t.nowMs) {
		return max(t.counterOf(*c), t.decayed(initialCounter, unchangedMs))
	}
	return t.counterOf(*c)
}

// SetFrequency sets the result of Frequency, if the rules are those of LFU.
func (t *Table) SetFrequency(k Key, counter uint8) {
	if t.rules.IsLFU {
		t.put(k.Hash, t.find(k.Hash), newCell(k.Hash, t.nowMs, counter))
	}
}

func (t *Table) counterOf(c cell) uint8 { return t.decayed(c.counter(), c.idleMs(t.nowMs)) }

func (t *Table) decayed(counter uint8, idleMs int64) uint8 {
	const minuteMs = 60_000
	if t.rules.DecayMinutes == 0 || idleMs < minuteMs {
		return counter
	}
	return uint8(max(int64(counter)-idleMs/minuteMs/t.rules.DecayMinutes, 0))
}

// increment returns the counter after an access. The higher it is, the less often it grows (Morris 1978).
func (t *Table) increment(counter uint8) uint8 {
	t.random = t.random*6364136223846793005 + 1442695040888963407 // Knuth's generator for MMIX
	odds := uint64(max(int64(counter)-initialCounter, 0)*t.rules.LogFactor + 1)
	if counter < math.MaxUint8 && (t.random>>24)%odds == 0 {
		counter++
	}
	return counter
}

// Rank orders keys for eviction: the lowest goes first. LFU takes the longest idle among equal counters.
type Rank int64

func newRank(counter uint8, idleMs int64) Rank { return Rank(counter)<<48 - Rank(min(idleMs, 1<<47)) }

// IdleMs returns the idle time that a rank was made of.
func (r Rank) IdleMs() int64 { return int64(-r) & (1<<48 - 1) }

// Rank returns the rank of a key.
func (t *Table) Rank(k Key) Rank {
	c := t.find(k.Hash)
	if t.rules.IsLFU {
		return newRank(t.frequency(k, c), t.idleMs(k, c))
	}
	return newRank(0, t.idleMs(k, c))
}

func (t *Table) rankOfCell(c cell) Rank {
	if t.rules.IsLFU {
		return newRank(t.counterOf(c), c.idleMs(t.nowMs))
	}
	return newRank(0, c.idleMs(t.nowMs))
}
