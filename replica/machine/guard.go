package machine

import "redoubt/resp"

// No other node executes a command, so the leader may end one by its own clock, heap and disk (see fsm/guard.go). The
// applier watches the clock, and its owner the rest. Only the goroutine of the applier may call these methods, except
// KillScript.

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

// endCommandIfLate bounds the time for which a command stops all writes, however slow its steps are.
func (a *Applier) endCommandIfLate() {
	if a.ahead.isExecuting && a.hooks.NowMs() > a.ahead.deadlineMs {
		a.store.EndCommand(resp.ErrTooSlowOnLeader)
	}
}

// EndCommand makes the command that is being executed end soon. It is undone, and its client gets errText.
func (a *Applier) EndCommand(errText string) { a.store.EndCommand(errText) }

// runningScript lets another goroutine meet a long script that may write. A flag would not do: the script could end by
// itself before it sees the flag, and be committed although its killer got OK.
type runningScript struct{ kill, ended chan struct{} }

// KillScript ends the script that is being executed, and reports whether there was one. Its write is undone.
func (a *Applier) KillScript(canceled <-chan struct{}) (isKilled bool) {
	s := a.script.Load()
	if s == nil {
		return false
	}
	select {
	case s.kill <- struct{}{}:
		return true
	case <-s.ended:
	case <-canceled:
	}
	return false
}

func (a *Applier) endScriptIfKilled() {
	if !a.store.CanEndCommand() {
		return
	}
	if a.script.Load() == nil {
		a.script.Store(&runningScript{make(chan struct{}), make(chan struct{})})
	}
	select {
	case <-a.script.Load().kill:
		a.store.EndCommand(resp.ErrScriptKilled)
	default:
	}
}

func (a *Applier) scriptHasEnded() {
	if s := a.script.Load(); s != nil {
		a.script.Store(nil)
		close(s.ended)
	}
}
