package replica

import (
	"slices"
	"sync"
	"time"
	"weak"

	"redoubt/fsm"
	"redoubt/replica/machine"
)

// A long command exists in several copies: in the buffer of its client, in its entry, in messages, and as values. Each
// copy is one allocation, which may be larger than the margin between the heap and the memory of a small node. These
// rules keep the kernel from killing such a node:
//
//   - No entry is longer than a twelfth of the least heap of all members, see Machine.Submit.
//   - Clients with long requests wait for each other when memory is short, see package server.
//   - Before each copy, the node frees garbage and cached values, and then spills values (MakeRoom).
//   - A long request, message, change or entry of the log files waits until earlier ones have left room (allocate).

const (
	// MinRoomBytes is the shortest allocation that needs preparation.
	MinRoomBytes = 2 << 20
	// The heap may pass its limit by 1/overdraftDivisor. That is less than half of its margin.
	overdraftDivisor = 25
	// maxRoomWait is less than the time after which the sender closes a link that takes no data.
	maxRoomWait = 2 * time.Second
)

// MakeRoom prepares the heap for an allocation, and reports whether that fits. It may take as long as some
// collections of garbage, and a round of the applier.
func (n *Node) MakeRoom(bytes int) (fits bool) {
	if n.config.makeRoom(bytes) {
		return true
	}
	for began := time.Now(); !n.applying.TryLock(); {
		if time.Since(began) > fitInterval || !n.sleep(time.Millisecond) {
			return false
		}
	}
	defer n.applies.wake() // others have left their items to the holder of the lock
	defer n.applying.Unlock()
	return n.spillFor(bytes)
}

// spillFor makes room for an allocation, and spills values if that is necessary. The caller holds n.applying.
func (n *Node) spillFor(bytes int) (fits bool) {
	c := &n.config
	lackingBytes := c.lackingBytes(bytes)
	if lackingBytes > 0 && n.Err() == nil && !isClosed(n.quit) && n.applier.Store().GiveWay(lackingBytes) {
		lackingBytes = c.lackingBytes(bytes)
	}
	return lackingBytes <= c.HeapBytes/overdraftDivisor
}

// makeRoom is MakeRoom in the middle of a command, when no value can be spilled.
func (c *Config) makeRoom(bytes int) (fits bool) {
	return c.lackingBytes(bytes) <= c.HeapBytes/overdraftDivisor
}

// lackingBytes frees garbage and cached values for an allocation, and returns what it still lacks.
func (c *Config) lackingBytes(bytes int) int64 {
	if bytes < MinRoomBytes || c.CollectHeap == nil {
		return 0
	}
	lackingBytes := c.CollectHeap(int64(bytes))
	if cachedBytes := c.values.Stats().CacheBytes; lackingBytes > 0 && cachedBytes > c.HeapBytes/minCacheDivisor {
		c.values.SetCacheBytes(max(c.HeapBytes/minCacheDivisor, cachedBytes-lackingBytes))
		lackingBytes = c.CollectHeap(int64(bytes))
	}
	return lackingBytes
}

// purpose says what memory is for. A node needs the lower purposes to finish the work of the higher ones. The value is
// also the number of further copies for which an allocation leaves room.
type purpose int

const (
	forEntries purpose = 3 + iota // of the log files; they become values, a reply and changes for the feed
	forMessage                    // of another node
	forRequest                    // of a client
	forChange                     // that a reader of the feed has asked for
)

// allocations has the long allocations.
type allocations struct {
	queues [forChange + 1]sync.Mutex // held by the first one that waits, for each purpose

	mu   sync.Mutex // held while one is made, or several would count on the same room
	made []allocation
}

type allocation struct {
	memory  weak.Pointer[byte]
	bytes   int
	purpose purpose
}

// Allocate returns memory for the request of a client. It may wait for room.
func (n *Node) Allocate(bytes int) []byte { return n.allocate(bytes, forRequest) }

func (n *Node) allocateMessage(bytes int) []byte { return n.allocate(bytes, forMessage) }
func (n *Node) allocateEntries(bytes int) []byte { return n.allocate(bytes, forEntries) }

// allocate waits while the heap is full and earlier allocations may still become free. It does not wait for ever: this
// very message may be needed to commit the earlier entries.
func (n *Node) allocate(bytes int, p purpose) []byte {
	if bytes < MinRoomBytes {
		return make([]byte, bytes)
	}
	n.allocations.queues[p].Lock()
	defer n.allocations.queues[p].Unlock()
	for began := time.Now(); ; {
		mayWait := time.Since(began) < maxRoomWait && !isClosed(n.quit)
		if b := n.tryAllocate(bytes, p, mayWait); b != nil {
			return b
		}
		select {
		case <-n.quit:
		case <-time.After(fitInterval):
		}
	}
}

// tryAllocate returns nil if the caller must wait. The caller does not wait for earlier allocations that are much
// smaller than the new one, because they may be its own buffers.
func (n *Node) tryAllocate(bytes int, p purpose, mayWait bool) []byte {
	a := &n.allocations
	a.mu.Lock()
	defer a.mu.Unlock()
	copiedBytes := bytes
	if p == forChange { // entries are copied one after the other, but all readers copy their changes at once
		copiedBytes += a.bytesUpTo(forChange) - a.bytesUpTo(forRequest)
	}
	fits := n.MakeRoom(bytes + int(p)*copiedBytes)
	a.made = slices.DeleteFunc(a.made, func(earlier allocation) bool { return earlier.memory.Value() == nil })
	if !fits && mayWait && a.bytesUpTo(p) > bytes/4*3 {
		return nil
	}
	b := make([]byte, bytes)
	a.made = append(a.made, allocation{weak.Make(&b[0]), bytes, p})
	return b
}

// bytesUpTo returns the memory that can become free while an allocation for p waits.
func (a *allocations) bytesUpTo(p purpose) (bytes int) {
	for _, earlier := range a.made {
		if earlier.purpose <= p {
			bytes += earlier.bytes
		}
	}
	return bytes
}

// makeRoomForValues prepares the heap for the copies that the applier makes of long entries: values, and changes for
// the feed.
func (n *Node) makeRoomForValues(items []machine.ApplyItem) {
	bytes := 0
	for _, item := range items {
		e, ok := item.(*machine.ApplyEntry)
		if !ok {
			continue
		}
		bytes += len(e.Entry.Data)
		if p, isPiece := fsm.EntryPiece(e.Entry.Data); isPiece && (p.Offset == 0 || p.IsLast()) {
			bytes += p.Total
		}
	}
	if n.config.Changes != nil {
		bytes *= 2
	}
	n.spillFor(bytes)
}

// LeastHeapBytes returns the least heap of all members, or 0 if that is not known.
func (n *Node) LeastHeapBytes() int64 { return n.leastHeapBytes.Load() }
