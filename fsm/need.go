package fsm

import "fmt"

// The limits of the cluster keep the state within the plan of the smallest member. But a node may have less memory
// than when its snapshot or its log were written, and nobody can refuse what is in them. So it looks before it takes
// more. A kill by the kernel would leave no word, and a heap that is nearly full only crawls.

// MemoryNeed is what a node must hold in its memory at once.
type MemoryNeed struct {
	KeyBytes   int64 // keys and all else that cannot leave the memory
	EntryBytes int64
	// LimitBytes is Settings.MaxPinnedBytes. The keys may grow so far; 0: there is no limit, or it is not known.
	LimitBytes int64
}

// MemoryNeed returns that of the state.
func (s *Store) MemoryNeed() MemoryNeed {
	return MemoryNeed{KeyBytes: s.space.LoadedBytes() + s.KeptBytes(), LimitBytes: s.settings.MaxPinnedBytes()}
}

// Check returns the Shortage, unless a node with this plan can go on. Keys count only under the limit of a larger plan.
func (n MemoryNeed) Check(own MemoryPlan) error {
	bytes := n.EntryBytes
	if n.LimitBytes == 0 || IsMuchLower(uint64(own.KeyBytes), uint64(n.LimitBytes)) {
		bytes += n.KeyBytes + n.KeyBytes/keyParts*overheadParts
	}
	if own.HeapBytes == 0 || bytes <= own.HeapBytes-own.RuntimeBytes {
		return nil
	}
	return n.Shortage(own)
}

// CheckSegment returns a Shortage if a file of the log cannot even be read. A snapshot may have replaced its entries.
func (p MemoryPlan) CheckSegment(bytes int64) error {
	if p.HeapBytes > 0 && bytes > p.HeapBytes-p.GarbageBytes() {
		return MemoryNeed{EntryBytes: bytes}.Shortage(p)
	}
	return nil
}

// Shortage returns an error that names the memory of a process which is enough.
func (n MemoryNeed) Shortage(own MemoryPlan) error {
	enough := PlanForKeys(max(n.LimitBytes, max(n.KeyBytes, own.KeyBytes)+n.EntryBytes))
	return fmt.Errorf("too little memory for %d bytes of keys and %d of a write: the node has %d MB, give it %d MB",
		n.KeyBytes, n.EntryBytes, own.processMB(), enough.processMB())
}

// processMB returns the memory of a process with this heap, which is nine tenths of it.
func (p MemoryPlan) processMB() int64 { return (p.HeapBytes/9*10 + 1<<19) >> 20 }
