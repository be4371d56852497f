package replica

import (
	"fmt"
	"runtime/debug"
	"time"

	"redoubt/fsm"
)

// ProblemCommandFailed means that a command has met a bug, see fsm.Failure.
const ProblemCommandFailed = "command_failed"

// failureShownFor is how long the problem lasts. A client can repeat the command, so only the first
// failure in this time is logged.
const failureShownFor = 10 * time.Minute

// commandFailed is called during the panic of a command.
func (n *Node) commandFailed(f fsm.Failure) {
	if !n.showsFailure.CompareAndSwap(false, true) {
		return
	}
	n.log.Error("a command has failed with an internal error; please report this line", "event", "command_failed",
		"command", f.Command, "index", f.Index, "panic", fmt.Sprint(f.Cause), "stack", string(debug.Stack()))
	n.Raise(Problem{Name: ProblemCommandFailed, Text: fmt.Sprintf("the command %q has failed with an internal error at index %d and had no effect", f.Command, f.Index)})
	n.wg.Go(func() {
		select {
		case <-n.quit:
		case <-time.After(failureShownFor):
			n.Resolve(ProblemCommandFailed)
			n.showsFailure.Store(false)
		}
	})
}
