package applier

// Background work (fsm/background.go) earns its time while it does not run. So it takes at most half of the applier
// from clients, however many entries wait. Only a node without clients gives it more.

const (
	// sliceNs is the most that jobs can save, and so their longest run besides one piece.
	sliceNs = executionSliceMs * 1_000_000
	// victimsSliceNs replaces it while LRU or LFU evict. They get one turn for each commit, and must keep up with long
	// pipelines.
	victimsSliceNs = 5 * sliceNs
	// maxDebtNs keeps a pause of the process from stopping all background work for as long again.
	maxDebtNs = 1_000_000_000
)

// timeBudget implements fsm.TimeBudget.
type timeBudget struct {
	nowNs      func() int64
	leftNs     int64 // negative after a piece that took more than was left
	maxSavedNs int64
	lookedNs   int64
	commands   uint64 // that the store had executed at the last entry without commands
}

func (b *timeBudget) BeginJob() { b.earn(b.elapsedNs()) }

func (b *timeBudget) HasTime() bool {
	b.leftNs = max(b.leftNs-b.elapsedNs(), -maxDebtNs)
	return b.leftNs > 0
}

func (b *timeBudget) earn(ns int64) { b.leftNs = min(b.leftNs+ns, max(b.maxSavedNs, sliceNs)) }

func (b *timeBudget) elapsedNs() int64 {
	beforeNs := b.lookedNs
	b.lookedNs = b.nowNs()
	return b.lookedNs - beforeNs
}

// prepareBackground returns what to execute for an entry without commands: that entry with victims, if some must go.
func (a *Applier) prepareBackground(entry []byte) []byte {
	b := &a.timeBudget
	b.maxSavedNs = sliceNs
	if a.store.NeedsVictims() {
		b.maxSavedNs = victimsSliceNs
	}
	if commands := a.store.ExecutedCommands(); commands != b.commands {
		b.commands = commands
	} else { // no client has come since the last such entry
		b.earn(sliceNs)
	}
	if b.nowNs != nil {
		b.BeginJob()
	}
	leftNs := b.leftNs
	entry = a.store.WithVictims(entry)
	b.leftNs = leftNs // or no time would be left to evict them
	return entry
}
