package fsm

// MemoryPlan divides the heap of a node. All that follows from the size of the heap stands in this file.
//
// The shares are what each part can have when all parts need theirs at once, and their sum is HeapBytes. The cache uses
// whatever the others do not need at the moment, and gives it back, see package replica/memory.
//
// The limits of commands follow from the plan of the smallest member.
type MemoryPlan struct {
	HeapBytes int64 // 0: there is no limit, and all shares are 0

	KeyBytes      int64 // keys and all else that cannot leave the memory, see Store.PinnedBytes
	OverheadBytes int64 // of the keys: gaps in pages and between them, and the table for LRU and LFU
	CommandBytes  int64 // one command, and what commands leave behind: blocked clients, scripts, ids and users
	InFlightBytes int64 // requests, entries and replies
	ValueBytes    int64 // changed values and the cache
	RuntimeBytes  int64 // the program, its fixed buffers, and garbage
}

const (
	// MinNodeBytes is the least memory of a process for which the plan holds.
	MinNodeBytes = 128 << 20

	// The shares, in parts. A part is a sixteenth of a large heap.
	keyParts, overheadParts, commandParts, inFlightParts, valueParts = 8, 3, 2, 1, 1

	plannedParts = keyParts + overheadParts + commandParts + inFlightParts + valueParts
	// The runtime gets the last part. In a small heap it gets minRuntimeBytes, up to a quarter.
	minRuntimeBytes = 28 << 20
	// programBytes of that are no garbage.
	programBytes = 8 << 20
	// minPartBytes keeps the limits of commands usable in a heap that is far too small.
	minPartBytes = 4 << 20
)

// HeapBytesOf returns the heap of a process with so much memory.
func HeapBytesOf(memoryBytes int64) int64 { return memoryBytes / 10 * 9 }

// UsableBytesOf returns what the heap and the kernel may take of that memory together. The rest is a margin, because
// neither keeps its limit exactly.
func UsableBytesOf(memoryBytes int64) int64 { return memoryBytes / 20 * 19 }

// PlanMemory returns the plan for a heap whose keys are at their limit.
func PlanMemory(heapBytes int64) MemoryPlan {
	plannedBytes := heapBytes - min(minRuntimeBytes, heapBytes/4)
	return newPlan(heapBytes, min(heapBytes/2, plannedBytes/plannedParts*keyParts))
}

// PlanForKeys returns the plan with these KeyBytes. The log has only this number, see Settings.MaxPinnedBytes.
func PlanForKeys(keyBytes int64) MemoryPlan {
	plannedBytes := keyBytes / keyParts * plannedParts
	return newPlan(max(2*keyBytes, plannedBytes+min(minRuntimeBytes, plannedBytes/3)), keyBytes)
}

func newPlan(heapBytes, keyBytes int64) MemoryPlan {
	part := keyBytes / keyParts
	return MemoryPlan{
		HeapBytes:     heapBytes,
		KeyBytes:      keyBytes,
		OverheadBytes: overheadParts * part,
		CommandBytes:  commandParts * part,
		InFlightBytes: inFlightParts * part,
		ValueBytes:    valueParts * part,
		RuntimeBytes:  heapBytes - keyBytes - (plannedParts-keyParts)*part,
	}
}

// WithKeys returns the plan while the keys take pinnedBytes. Commands and bytes in flight get what the keys leave.
// Keys that pass their limit take up to one part of these two.
func (p MemoryPlan) WithKeys(pinnedBytes int64) MemoryPlan {
	unusedBytes := max(p.KeyBytes-pinnedBytes, -p.partBytes())
	overheadBytes := unusedBytes / keyParts * overheadParts
	p.KeyBytes -= unusedBytes
	p.CommandBytes += unusedBytes
	p.OverheadBytes -= overheadBytes
	p.InFlightBytes += overheadBytes
	return p
}

func (p MemoryPlan) partBytes() int64 { return p.ValueBytes / valueParts }

// addedBytes is what a part lacks to minPartBytes.
func (p MemoryPlan) addedBytes() int64 { return max(0, minPartBytes-p.partBytes()) }

// The following limits divide the shares.

// keyOvershootBytes is how far the keys may pass their limit, because eviction and refusals come a moment late.
func keyOvershootBytes(keyBytes int64) int64 { return max(keyBytes/keyParts, minPartBytes) }

// MaxPageBytes limits the pages of the keyspace, because they cannot give way during a command. Only the cache may
// borrow the other shares. p must be the plan for keys at their limit.
func (p MemoryPlan) MaxPageBytes() int64 { return p.KeyBytes + p.OverheadBytes + p.ValueBytes }

// MaxAccessTableBytes limits the table for LRU and LFU. Keys of less than 64 bytes may reach that.
func (p MemoryPlan) MaxAccessTableBytes() int64 { return p.OverheadBytes / 2 }

// MaxCommandBytes limits the effects of one command or transaction.
func (p MemoryPlan) MaxCommandBytes() int64 { return p.CommandBytes + commandParts*p.addedBytes() }

// MaxKeptBytes limits each of these: blocked clients, scripts and functions, and the ids of REDOUBT ONCE. So together
// they leave half of CommandBytes.
func (p MemoryPlan) MaxKeptBytes() int64 { return p.MaxCommandBytes() / 6 }

// NeededKeyBytes returns the least KeyBytes of a plan that can take over the state of a larger one. Store.KeptBytes
// counts one and a half times, because it stays when the keys grow to their limit.
func NeededKeyBytes(pinnedBytes, keptBytes int64) int64 { return pinnedBytes + keptBytes + keptBytes/2 }

// MaxUserBytes limits the users with their rules.
func (p MemoryPlan) MaxUserBytes() int64 { return p.MaxCommandBytes() / 8 }

// The variables of a script may take scriptCopies times what they count, because of copies and fragmentation.
const scriptCopies = 3

// MaxScriptBytes limits the scripts that stay compiled.
func (p MemoryPlan) MaxScriptBytes() int64 { return p.MaxCommandBytes() / scriptCopies }

// MaxEntryBytes limits a write, with ArgumentBytes for each argument. It becomes values and events. The log and the
// messages may have a few more entries of this length.
func (p MemoryPlan) MaxEntryBytes() int64 {
	return min(p.MaxCommandBytes()/2, p.InFlightBytes+p.addedBytes(), max(p.HeapBytes/12, 2*minPartBytes))
}

// MaxKeyNameBytes limits the name of a key. So its deletion fits into an entry, however full the memory is.
// p must be the plan for keys at their limit.
func (p MemoryPlan) MaxKeyNameBytes() int64 {
	const commandBytes = 1 << 10 // besides the name
	return p.WithKeys(p.HeapBytes).MaxEntryBytes() - commandBytes
}

// queuedCopies: the node of the client has the commands of a transaction twice.
const queuedCopies = 2

// MaxQueuedCommands limits those of a transaction. Its work gets only the memory that they leave.
func (p MemoryPlan) MaxQueuedCommands() int64 {
	return p.MaxCommandBytes() / (queuedCopies * QueuedBytes)
}

// ClientBytes is the budget of all connections, with their memory in the kernel: all that the other parts leave.
func (p MemoryPlan) ClientBytes() int64 {
	if p.HeapBytes == 0 {
		return 0
	}
	kernelBytes := UsableBytesOf(p.HeapBytes/9*10) - p.HeapBytes
	return p.InFlightBytes + max(p.addedBytes(), p.RuntimeBytes-p.GarbageBytes()-programBytes+kernelBytes)
}

// LeastHeapBytes is what the heap keeps if others in its container need memory. With less, it would only collect.
func (p MemoryPlan) LeastHeapBytes() int64 {
	return p.KeyBytes + p.OverheadBytes + p.ValueBytes + p.GarbageBytes() + programBytes
}

// MaxClientBytes is the default of maxmemory-clients, and so the longest reply. It is about InFlightBytes without keys.
// Clients can have more than InFlightBytes only while nobody else needs that memory.
func (p MemoryPlan) MaxClientBytes() int64 { return p.HeapBytes / 4 }

// ConnectionBytes is the price of a connection: about its memory while it is idle, half of it in the kernel.
const ConnectionBytes = 8 << 10

// MaxArguments limits those of one command.
func (p MemoryPlan) MaxArguments() int64 { return p.MaxClientBytes() / 2 / ArgumentBytes }

// MaxChangesBytes limits what the feed takes of one entry, besides the longest change. It makes a copy of them.
func (p MemoryPlan) MaxChangesBytes() int64 { return max(p.MaxClientBytes()/2, 2*minPartBytes) }

// MaxQuickReadBytes limits a read that runs beside others, see ReadLimits.Steps.
func (p MemoryPlan) MaxQuickReadBytes() int64 { return max(p.partBytes(), longBytes) }

// MaxDryRunBytes limits each of the four things that a dry run allocates.
func (p MemoryPlan) MaxDryRunBytes() int64 { return p.MaxCommandBytes() / 8 }

// A slow disk fills all queues at once, and meanwhile no value can give way. So these limits are small. They change no
// result of a command.

// MaxWindowBytes limits the entries that a follower has got and not written, besides one long entry.
func (p MemoryPlan) MaxWindowBytes() int64 { return p.partBytes() / 2 }

// MaxUncommittedBytes limits the entries that wait for a majority, besides one long entry. Each member that has them
// keeps them in memory.
func (p MemoryPlan) MaxUncommittedBytes() int64 { return max(p.MaxForwardedBytes(), 2*minPartBytes) }

// MaxForwardedBytes limits the writes of followers that wait on the leader, or for a slow link. Two of the longest
// ones fit.
func (p MemoryPlan) MaxForwardedBytes() int64 {
	return p.InFlightBytes + min(p.InFlightBytes, p.MaxEntryBytes())
}

// MaxQueueBytes limits each of these: a frame of the log, the values that wait for the disk, and the messages and
// invalidations that wait for their delivery.
func (p MemoryPlan) MaxQueueBytes() int64 { return p.partBytes() / 3 }

// GarbageBytes is what values leave free, so that the collector does not run all the time.
func (p MemoryPlan) GarbageBytes() int64 { return max(p.partBytes(), p.RuntimeBytes*2/5) }

// MarginBytes is how far the heap may pass its limit, because the runtime does not keep it exactly.
func (p MemoryPlan) MarginBytes() int64 { return p.GarbageBytes() / 4 }

// MinCacheBytes is the quarter of ValueBytes that Budget leaves.
func (p MemoryPlan) MinCacheBytes() int64 { return p.ValueBytes / 4 }

// Budget returns the budget of a keyspace. Its pool is the share of the keys, until Budget.Pool measures the heap.
func (p MemoryPlan) Budget() Budget {
	return Budget{
		PoolBytes: p.KeyBytes, SlopeBytes: p.HeapBytes - p.RuntimeBytes - p.ValueBytes,
		BufferBytes: p.ValueBytes / 4, CommandBytes: p.ValueBytes / 2,
	}
}

// leastPlan returns the plan of the member with the least memory.
func (s *Settings) leastPlan() MemoryPlan { return PlanForKeys(s.MaxPinnedBytes()) }

// plan returns the plan of that member for the present keys.
func (s *state) plan() MemoryPlan { return s.settings.leastPlan().WithKeys(s.space.PinnedBytes()) }

// followsPlan reports whether the members have a limit for their memory. The limits of commands then follow from plan.
func (s *state) followsPlan() bool { return s.settings.MaxPinnedBytes() > 0 }
