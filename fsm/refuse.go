package fsm

import (
	"redoubt/fsm/keyspace"
	"redoubt/resp"
)

// A command that finds a wrong argument or a wrong value calls refuse, which does not return. So a
// method of call that reads an argument or finds a key returns only its result.

// refusal is the panic of refuse.
type refusal struct{}

// refuse replies an error and ends the command. It undoes nothing: a command must refuse before it
// replies or changes anything.
func (c *call) refuse(errText string) {
	c.err(errText)
	c.isRefused = true
	panic(refusal{})
}

// run calls the function of a command, and returns when it has replied or refused.
func (c *call) run(handle handler) {
	defer func() {
		if c.isRefused { // other panics keep their stack, see executor.metered
			c.isRefused = false
			_ = recover()
		}
	}()
	handle(c)
}

func (c *call) refuseIf(isWrong bool, errText string) {
	if isWrong {
		c.refuse(errText)
	}
}

// refuseOn is for errors whose text is a reply.
func (c *call) refuseOn(err error) {
	if err != nil {
		c.refuse(err.Error())
	}
}

// refuseArityIf is for the rules about the number of arguments that Spec.Arity cannot express.
func (c *call) refuseArityIf(isWrong bool) {
	if isWrong {
		c.refuse(resp.WrongArity(c.spec.Name))
	}
}

// checkKind refuses a key that exists and has another type.
func (c *call) checkKind(r *keyspace.Record, kind keyspace.Kind) {
	c.refuseIf(r.Kind != kind && r.Kind != keyspace.Missing, resp.ErrWrongType)
}
