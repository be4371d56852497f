package fsm

import (
	"redoubt/fsm/command"
	"redoubt/fsm/script/lua"
	"redoubt/resp"
)

// budget counts the work of all scripts of one command or transaction. Together they may take
// only as many steps as a single script. So a transaction with many scripts does not delay
// other clients longer.
type budget struct {
	stepsTaken int64
	ready      map[string]struct{} // scripts and libraries whose preparation was charged already
	readyBytes int64               // the memory of these libraries
	entrySteps int64               // steps of all finished commands of the entry
}

func (b *budget) begin() {
	b.stepsTaken, b.readyBytes = 0, 0
	if len(b.ready) > 0 { // clear is a call even for an empty map
		clear(b.ready)
	}
}

// uses charges for preparing a script or a library. It charges even if this node still has it
// prepared, because other nodes may not. The first one is free: so a single call has the full
// limit.
func (b *budget) uses(name []byte, steps, libraryBytes int64) {
	if _, paid := b.ready[string(name)]; paid {
		return
	}
	if len(b.ready) == 0 {
		steps = 0
	}
	b.readyBytes += libraryBytes
	if b.ready == nil || len(b.ready) == maxLoaded || b.readyBytes > maxLibraryBytes { // more may not be kept prepared
		b.ready, b.readyBytes = map[string]struct{}{}, libraryBytes
	}
	b.ready[string(name)] = struct{}{}
	b.stepsTaken += steps
}

// RunsScripts reports whether the command runs or compiles scripts or functions, or may do so.
func (c *Command) RunsScripts() bool {
	if c.Exec != nil {
		for i := range c.Exec.Commands {
			if c.Exec.Commands[i].RunsScripts() {
				return true
			}
		}
		return false
	}
	if c.Spec == nil {
		return false
	}
	if inner, _ := c.Spec.Inner(c.Args); inner != nil {
		return inner.Categories&command.CategoryScripting != 0
	}
	return c.Spec.Categories&command.CategoryScripting != 0
}

// ScriptSteps returns how many of the script-max-steps the scripts of the newest entry have taken.
func (s *executor) ScriptSteps() int64 { return s.budget.entrySteps }

// isOverScriptBudget reports whether a command must wait for another entry, because the scripts before it
// have taken as many steps as one script may. So other clients are served between the scripts of a
// pipeline.
func (s *executor) isOverScriptBudget(c *Command) bool {
	return s.budget.entrySteps >= int64(s.settings[scriptMaxSteps]) && c.RunsScripts()
}

// needSteps refuses the command if the scripts of this command or transaction have no steps left.
// Call it before compiling or loading anything.
func (c *call) needSteps() {
	if c.store.budget.stepsTaken >= int64(c.store.settings[scriptMaxSteps]) {
		c.refuse(resp.ScriptEnded(lua.ErrInstructions))
	}
}
