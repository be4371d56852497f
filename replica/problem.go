package replica

import (
	"fmt"
	"runtime/debug"
	"time"

	"redoubt/fsm"
	"redoubt/replica/machine"
)

// Raise is Machine.Raise for code that runs outside a turn.
func (n *Node) Raise(p machine.Problem) { n.raft.post(raiseEvent(p)) }

// Resolve is Machine.Resolve for code that runs outside a turn.
func (n *Node) Resolve(name string) { n.raft.post(resolveEvent(name)) }

// logProblems logs the problems that have begun or ended.
func (r *raftLoop) logProblems(old, now machine.Problems) {
	for _, p := range now {
		if !old.Has(p.Name) {
			r.log.Warn(p.Text, "event", "problem", "problem", p.Name)
		}
	}
	for _, p := range old {
		if !now.Has(p.Name) {
			r.log.Info("the problem has ended", "event", "problem", "problem", p.Name)
		}
	}
}

// logImport logs the beginning and the end of import-mode. It leaves out those that a start repeats.
func (r *raftLoop) logImport(s *Status) {
	if s.Loading != nil || s.ImportMode == r.isImportLogged {
		return
	}
	r.isImportLogged = s.ImportMode
	if s.ImportMode {
		r.log.Info("import-mode is on: no key expires or is evicted", "event", "import")
	} else {
		r.log.Info("import-mode has ended: keys expire and are evicted again", "event", "import")
	}
}

// ProblemCommandFailed means that a command has met a bug, see fsm.Failure.
const ProblemCommandFailed = "command_failed"

// failureShownFor is how long the problem lasts. A client can repeat the command, so only the first
// failure in this time is logged.
const failureShownFor = 10 * time.Minute

// commandFailed is called during the panic of a command.
func (l *applyLoop) commandFailed(f fsm.Failure) {
	if !l.showsFailure.CompareAndSwap(false, true) {
		return
	}
	l.log.Error("a command has failed with an internal error; please report this line", "event", "command_failed",
		"command", f.Command, "index", f.Index, "panic", fmt.Sprint(f.Cause), "stack", string(debug.Stack()))
	l.raft.post(raiseEvent{
		Name: ProblemCommandFailed,
		Text: fmt.Sprintf("the command %q has failed with an internal error at index %d",
			f.Command, f.Index),
	})
	l.life.wg.Go(func() {
		select {
		case <-l.life.quit:
		case <-time.After(failureShownFor):
			l.raft.post(resolveEvent(ProblemCommandFailed))
			l.showsFailure.Store(false)
		}
	})
}
