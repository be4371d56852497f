package applier

import (
	"errors"
	"slices"

	"redoubt/fsm"
	"redoubt/resp"
)

// DiscardState deletes the keys and their value files. UpTo is the last entry of the log.
type DiscardState struct{ UpTo uint64 }

func (DiscardState) isItem() {}

func isDiscard(item Item) bool {
	_, is := item.(DiscardState)
	return is
}

// EndsState reports whether an item discards or replaces the state. The applier may then abandon earlier entries.
func EndsState(item Item) bool {
	_, isInstall := item.(InstallSnapshot)
	return isInstall || isDiscard(item)
}

// EndsStateLater reports whether the running round has such an item.
func (a *Applier) EndsStateLater() bool { return slices.ContainsFunc(a.next, EndsState) }

// discardFirst moves a DiscardState before the other items. Their entries may need the room that it frees.
func discardFirst(items []Item) {
	if i := slices.IndexFunc(items, isDiscard); i > 0 {
		discard := items[i]
		copy(items[1:], items[:i])
		items[0] = discard
	}
}

// skips reports whether an item would change or save a state that is discarded.
func (a *Applier) skips(item Item) bool {
	if !a.store.LacksKeys() {
		return false
	}
	switch it := item.(type) {
	case *ApplyEntry:
		if it.Batch != nil {
			it.Batch.FailUncertain(whyDiscarded)
		}
		return true
	case BeginSnapshot:
		return !it.IsHead
	}
	return false
}

const whyDiscarded = "the node has deleted its data to make room for a snapshot"

// AbandonEntry ends the entry that runs with a panic, which Round catches. Without such an entry it returns. Only the
// goroutine of the applier may call it, and an item with EndsState must follow.
func (a *Applier) AbandonEntry() {
	if a.isPlaying {
		a.isAbandoned = true
		panic(fsm.Interruption(resp.ErrLoading))
	}
}

// abandoned lets the rest of a round wait for the end of the state.
func (a *Applier) abandoned() {
	a.store.DropKeys()
	a.index, a.term = a.index-1, a.termBefore // or the feed would pass the entry without its changes
	a.paused = append(a.paused, a.current)
	a.isPlaying, a.isAbandoned = false, false
	a.pauseRestOfRound()
}

// ErrAbandoned means that a load has ended early, because a discard or a later snapshot follows. Hooks.Load
// returns it together with a Store that has no keys.
var ErrAbandoned = errors.New("replica: a later snapshot makes this one useless")

func (a *Applier) pauseRestOfRound() {
	a.paused = append(a.paused, a.next...)
	a.current, a.next = nil, nil
}

func (a *Applier) discard(upTo uint64) error {
	a.DropSnapshot()
	a.store.DropKeys()
	return a.Hooks.Discard(upTo)
}
