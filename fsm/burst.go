package fsm

// Nobody knows the work of a script before it runs. So hundreds of endless ones can reach the log before the first has
// ended, and all nodes would execute them for hours, also after their clients have left.
//
// The state therefore has a time before which no machine can have finished the scripts so far. A script with a much
// earlier stamp has waited behind them. It is postponed, with the rest of its entry. Its node sends it again if the
// client still waits, and that stamp is late enough.

const (
	// fastestStepsPerMs is about fifty times the usual speed.
	fastestStepsPerMs = 500_000
	// maxQueuedMs is about ten seconds of real work.
	maxQueuedMs = 200
	// maxScriptMs is the most that one command counts.
	maxScriptMs = 1000
)

// burst is that time as a stamp. It is 0 when the stamps have passed it.
type burst struct{ endMs uint64 }

// beginEntry reports whether the scripts of an entry must be postponed.
func (b *burst) beginEntry(stampMs int64) (isFull bool) {
	queuedMs := int64(b.endMs) - stampMs
	if queuedMs < 0 || queuedMs > 2*maxScriptMs { // the latter comes from a clock that went back
		b.endMs = 0
	}
	return b.endMs != 0 && queuedMs > maxQueuedMs
}

// add counts the steps that the scripts of one command have really executed.
func (b *burst) add(stampMs, steps int64) {
	if ms := min(steps/fastestStepsPerMs, maxScriptMs); ms > 0 {
		b.endMs = uint64(max(int64(b.endMs), stampMs) + ms)
	}
}
