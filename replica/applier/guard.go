package applier

import (
	"redoubt/fsm"
	"redoubt/resp"
)

// No other node executes a command, so the leader may end one by its own clock, heap and disk (see fsm/guard.go). The
// applier watches the clock, and its owner the rest. Only the goroutine of the applier may call these methods.

// IsInEntry reports whether the applier executes commands or plays effects.
func (a *Applier) IsInEntry() bool { return a.isPlaying || a.ahead.isExecuting }

// ExecutesLargeCommand reports whether the applier executes a command that must not go on without room.
func (a *Applier) ExecutesLargeCommand() bool {
	_, isLarge := a.store.LargeCommand()
	return a.ahead.isExecuting && isLarge
}

// PlaysLargeEffects reports whether the applier plays a committed entry that takes much memory.
func (a *Applier) PlaysLargeEffects() bool {
	_, isLarge := a.store.LargeCommand()
	return a.isPlaying && isLarge
}

// MemoryNeed returns that of the state, and of the entry that is being played.
func (a *Applier) MemoryNeed() fsm.MemoryNeed {
	need := a.store.MemoryNeed()
	if it, ok := a.current.(*ApplyEntry); ok && a.isPlaying {
		need.EntryBytes = int64(len(it.Entry.Data))
	}
	return need
}

// endCommandIfLate bounds the time for which a command stops all writes, however slow its steps are.
func (a *Applier) endCommandIfLate() {
	if a.ahead.isExecuting && a.Hooks.NowMs() > a.ahead.deadlineMs {
		a.store.EndCommand(resp.ErrTooSlowOnLeader)
	}
}

// EndCommand makes the command that is being executed end soon. It is undone, and its client gets errText.
func (a *Applier) EndCommand(errText string) { a.store.EndCommand(errText) }

func (a *Applier) endScriptIfKilled() {
	if a.Hooks.IsScriptKilled != nil && a.store.CanEndCommand() && a.Hooks.IsScriptKilled() {
		a.store.EndCommand(resp.ErrScriptKilled)
	}
}

func (a *Applier) scriptHasEnded() {
	if a.Hooks.ScriptEnded != nil {
		a.Hooks.ScriptEnded()
	}
}
