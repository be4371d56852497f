package fsm

import (
	"crypto/sha1" // for names of scripts, not for security
	"encoding/hex"

	"redoubt/fsm/command"
	"redoubt/fsm/keyspace"
	"redoubt/resp"
)

// scriptIDBytes is the length of a SHA1 in hex.
const scriptIDBytes = 2 * sha1.Size

// scriptID returns the SHA1 name of a script, as EVALSHA expects it.
func scriptID(body []byte) []byte {
	sum := sha1.Sum(body)
	return hex.AppendEncode(make([]byte, 0, scriptIDBytes), sum[:])
}

// compileSteps is the cost of compiling an empty script.
const compileSteps = 100

func scriptLoad(c *call) {
	s, body := c.store, c.args[2]
	c.count(compileSteps + len(body))
	id := scriptID(body)
	s.budget.uses(id, int64(len(body)), 0)
	c.needSteps()
	_, err := s.compiler.program(id, &keyspace.Record{Short: body})
	c.refuseOn(err)
	s.putCode(scriptCode, id, body, 0)
	if !s.limitCode() {
		s.removeCode(scriptCode, id)
		c.refuse(resp.ErrTooMuchCode)
	}
	c.bulk(id)
}

func scriptExists(c *call) {
	c.array(len(c.args) - 2)
	for _, id := range c.args[2:] {
		_, ok := c.store.codeNamed(scriptCode, command.LowerASCII(nil, id))
		c.bool(ok)
	}
}

func scriptFlush(c *call) {
	c.flushOption(c.from(2), resp.ErrScriptFlush)
	c.store.code.Flush(scriptCode)
	c.store.observer.scriptsFlushed()
	c.ok()
}

// notBusy implements SCRIPT KILL and FUNCTION KILL. It always runs between two scripts, so no
// script is running.
func notBusy(c *call) { c.refuse(resp.ErrNotBusy) }

// scriptDebug accepts only the mode that disables the debugger: there is no debugger.
func scriptDebug(c *call) {
	c.refuseIf(c.oneOf(c.args[2], resp.ErrScriptDebug, "no", "yes", "sync") > 0, resp.ErrNoDebugger)
	c.ok()
}
