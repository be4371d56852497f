package fsm

import (
	"strconv"

	"redoubt/fsm/acl"
	"redoubt/fsm/command"
	"redoubt/resp"
)

// scriptHost implements script.Host: it is the server as a script sees it.
type scriptHost struct {
	call          *call
	db            int // SELECT within a script ends with the script
	readsOnly     bool
	isOutOfMemory bool  // the first write must not need memory
	bytesBefore   int64 // of the keyspace
	changesBefore int64 // of the keyspace
	reportBytes   int   // of its messages
	isFull        bool  // the script has added too much data
	reply         []byte
	meter         meter // of the command that the script calls
}

// maxIdleReply bounds the memory that is kept for the next reply.
const maxIdleReply = 64 << 10

// stepInstructions is the number of Lua instructions that take as long as one step.
const stepInstructions = 20

// Call implements script.Host.
func (h *scriptHost) Call(args [][]byte, proto int, left int64) (reply []byte, instructions int64) {
	h.reply = h.reply[:0]
	if cap(h.reply) > maxIdleReply {
		h.reply = nil
	}
	spec, errText := h.resolve(args)
	if errText != "" {
		h.reply = resp.AppendError(h.reply, errText)
		return h.reply, 0
	}
	c := Command{User: h.call.user, DB: h.db, Proto: proto, Spec: spec, Args: args}
	d, instructions := h.denied(&c)
	if d.Reason != acl.Allowed {
		h.reply = resp.AppendError(h.reply, resp.NoPermInScript(NoPermission(d, spec)))
		return h.reply, instructions
	}
	if spec.Class != command.Session {
		instructions += h.run(&c, left)
	} else if !h.answer(spec, args) {
		h.reply = resp.AppendError(h.reply, resp.ErrNotInScript)
	}
	h.call.store.stopwatch.called(h.db, args)
	return h.reply, instructions
}

func (h *scriptHost) run(c *Command, left int64) (instructions int64) {
	s := h.call.store
	s.meter.steps = left / stepInstructions
	if !h.runMetered(c) {
		return left + 1
	}
	if added := s.space.Bytes() - h.bytesBefore + int64(h.reportBytes); added > int64(s.settings[scriptMaxMemory]) {
		h.isFull = true
		return left + 1
	}
	return left - s.meter.steps*stepInstructions
}

// runMetered runs a command within the limits of the script. It returns false if the command has
// passed one of them.
func (h *scriptHost) runMetered(c *Command) bool {
	s, outer := h.call.store, *h.call
	m := &h.meter
	*m = *s.meter.meter
	m.onlyCounts, m.replyBytes, m.longReply = false, int64(s.settings[scriptMaxMemory]), longest{}
	errText := s.metered(m, func() { h.reply = h.call.nested(c, h.reply) })
	if errText == resp.ErrCommandFailed {
		panic(overLimit(errText)) // the script must not continue
	}
	s.meter.steps, s.meter.freeBytes, s.meter.reports = m.steps, m.freeBytes, m.reports
	if errText != "" {
		*h.call, h.isFull = outer, errText != resp.ErrTooManySteps
	}
	return errText == ""
}

// resolve finds a command that a script may call, or returns the text of an error.
func (h *scriptHost) resolve(args [][]byte) (spec *command.Spec, errText string) {
	spec = command.LookupArgs(args)
	switch {
	case spec == nil || spec.Level > h.call.level(): // older versions do not know it
		return nil, resp.ErrScriptCommand
	case !spec.ArityFits(len(args)):
		return nil, resp.ErrScriptArity
	case spec.Flags&command.FlagNoScript != 0:
		return nil, resp.ErrNotInScript
	case h.readsOnly && spec.Class == command.Write:
		return nil, resp.ErrReadOnlyWrite
	case h.isOutOfMemory && spec.Flags&command.FlagDenyOOM != 0 && h.call.store.space.Changes() == h.changesBefore:
		return nil, resp.ErrOOM
	case spec.Group == "stream" && MayWait(spec, args):
		return nil, resp.BlocksInScript(args[0])
	}
	return spec, ""
}

// scriptsMayCall reports whether resolve and answer accept the command.
func scriptsMayCall(s *command.Spec) bool {
	return s.Flags&command.FlagNoScript == 0 && (s.Class != command.Session || s.InScripts)
}

// answer replies to a Session command. It returns false if scripts must not call the command,
// because its reply can differ between nodes.
func (h *scriptHost) answer(spec *command.Spec, args [][]byte) (ok bool) {
	switch spec.Name {
	case "echo":
		h.reply = resp.AppendBulk(h.reply, args[1])
	case "ping":
		if len(args) == 1 {
			h.reply = resp.AppendSimple(h.reply, "PONG")
		} else {
			h.reply = resp.AppendBulk(h.reply, args[1])
		}
	case "select":
		db, ok := resp.ParseInt(args[1])
		switch {
		case !ok:
			h.reply = resp.AppendError(h.reply, resp.ErrNotInteger)
		case !h.call.isDatabase(db):
			h.reply = resp.AppendError(h.reply, resp.ErrDBIndex)
		default:
			h.db, h.reply = int(db), resp.AppendOK(h.reply)
		}
	case "time":
		h.reply = resp.AppendArray(h.reply, 2)
		h.reply = resp.AppendBulk(h.reply, strconv.AppendInt(nil, h.call.store.Date()/1000, 10))
		h.reply = resp.AppendBulk(h.reply, strconv.AppendInt(nil, h.call.store.Date()%1000*1000, 10))
	case "wait":
		h.reply = appendWaitInScript(h.reply, args)
	default:
		return false
	}
	return true
}

// appendWaitInScript appends the reply of WAIT. It does not wait. The number of replicas is 0, because
// the log does not say how many nodes have an entry.
func appendWaitInScript(dst []byte, args [][]byte) []byte {
	_, isNumber := resp.ParseInt(args[1])
	switch timeoutMs, ok := resp.ParseInt(args[2]); {
	case !isNumber:
		return resp.AppendError(dst, resp.ErrNotInteger)
	case !ok:
		return resp.AppendError(dst, resp.ErrTimeoutNotInteger)
	case timeoutMs < 0:
		return resp.AppendError(dst, resp.ErrTimeoutNegative)
	}
	return resp.AppendInt(dst, 0)
}

// MayCall implements script.Host.
func (h *scriptHost) MayCall(args [][]byte) (allowed, exists bool, instructions int64) {
	spec := command.LookupArgs(args)
	if spec == nil || spec.Level > h.call.level() {
		return false, false, 0
	}
	d, instructions := h.denied(&Command{User: h.call.user, Spec: spec, Args: args})
	return d.Reason == acl.Allowed, true, instructions
}

// denied checks the rights for a command, and returns the cost of the check.
func (h *scriptHost) denied(c *Command) (d acl.Denial, instructions int64) {
	s := h.call.store
	before := s.meter.steps
	d = s.denied(c)
	return d, (before - s.meter.steps) * stepInstructions
}

// Log implements script.Host. It writes nothing: otherwise a script could fill the log files of
// all nodes.
func (h *scriptHost) Log(int, string) {}

// Seed implements script.Host.
func (h *scriptHost) Seed() uint32 { return uint32(h.call.random()) }
