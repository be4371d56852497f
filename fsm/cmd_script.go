package fsm

import (
	"bytes"
	"crypto/sha1"
	"math"
	"slices"
	"strconv"

	"redoubt/fsm/acl"
	"redoubt/fsm/command"
	"redoubt/fsm/keyspace"
	"redoubt/fsm/rdb"
	"redoubt/fsm/registry"
	"redoubt/fsm/script"
	"redoubt/fsm/script/lua"
	"redoubt/resp"
)

// eval implements EVAL and EVAL_RO script numkeys [key ...] [arg ...].
func eval(c *call) {
	keys, args := c.scriptArguments(resp.ErrNotInteger)
	id := c.store.compiler.idOf(c.copied(c.args[1]))
	text := keyspace.Record{Kind: keyspace.String, Key: id, Short: c.args[1]}
	if own := c.store.readScripts; own != nil {
		c.store.keepReadScript(own, id, c.args[1])
	}
	stored, _ := c.store.codeNamed(scriptCode, id)
	c.runScript(id, &text, c.store.isScriptNoted(&stored), keys, args)
}

func (s *executor) keepReadScript(own *keyspace.Space, id, text []byte) {
	if int64(len(text)) > s.codeBound() || own.Get(0, own.Place(id), id, &keyspace.Record{}) {
		return
	}
	maxBytes := min(maxProgramBytes, s.codeBound())
	if s.followsPlan() { // the texts stay while the keys grow
		maxBytes = min(maxBytes, s.settings.leastPlan().MaxKeptBytes())
	}
	if own.Bytes()+int64(len(text)) > maxBytes {
		own.Flush(0)
	}
	own.Put(0, own.Place(id), &keyspace.Record{Kind: keyspace.String, Key: id, Short: text})
}

// evalSHA implements EVALSHA and EVALSHA_RO sha1 numkeys [key ...] [arg ...].
func evalSHA(c *call) {
	c.refuseIf(len(c.args[1]) != scriptIDBytes, resp.ErrNoScript)
	keys, args := c.scriptArguments(resp.ErrNotInteger)
	id := command.LowerASCII(make([]byte, 0, scriptIDBytes), c.args[1])
	r, known := c.store.codeNamed(scriptCode, id)
	own := c.store.readScripts
	c.refuseIf(!known && (own == nil || !own.Get(0, own.Place(id), id, &r)), resp.ErrNoScript)
	c.runScript(id, &r, known && c.store.isScriptNoted(&r), keys, args)
}

// scriptArguments returns the keys and the other arguments.
func (c *call) scriptArguments(errNotInteger string) (keys, args [][]byte) {
	n, rest := c.integerOr(c.args[2], errNotInteger), c.args[3:]
	c.refuseIf(n > int64(len(rest)), resp.ErrNumKeysTooMany)
	c.refuseIf(n < 0, resp.ErrNumKeysNegative)
	return rest[:n], rest[n:]
}

// runScript runs a script whose text is the string of a record. It avoids a copy of the text:
// for a long text, the copy would take longer than many scripts run.
func (c *call) runScript(id []byte, text *keyspace.Record, isNoted bool, keys, args [][]byte) {
	s := c.store
	c.needSteps()
	p, err := s.compiler.program(c, id, text)
	c.refuseOn(err)
	if c.version != 0 && !isNoted {
		s.noteScript(id, text)
	}
	c.runIn(p.Flags, func(m *script.Machine, h script.Host) ([]byte, error) {
		return m.Run(p, keys, args, h, c.proto, c.out)
	})
}

// MayWrite reports whether a command may change something. For EVALSHA it returns true, because
// the flags of the script are not known here.
func MayWrite(s *command.Spec, args [][]byte) bool {
	return s.Class == command.Write && (!s.HasScript || !script.SaysNoWrites(args[1]))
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

// isScripted reports whether a script has called the command.
func (c *call) isScripted() bool { return c.store.host.call != nil }

// scriptStepsLeft returns what the next script may take.
func (s *executor) scriptStepsLeft() int64 {
	return max(0, int64(s.settings[scriptMaxSteps])-s.scriptSteps)
}

// needSteps refuses the command if the scripts of this command or transaction have no steps left.
// Call it before compiling or loading anything.
func (c *call) needSteps() {
	if c.store.scriptStepsLeft() == 0 {
		c.refuse(resp.ScriptEnded(lua.ErrInstructions))
	}
}

// runSteps is the cost of running an empty script.
const runSteps = 10

// runIn calls run, which executes a script or a function with these flags, and replies its
// result. It needs no savepoint: a script that passes a limit ends its whole write, see executor.undoneScript.
func (c *call) runIn(flags script.Flags, run func(*script.Machine, script.Host) ([]byte, error)) {
	s, m, reads := c.store, c.store.compiler.machine(), c.spec.Class == command.Read
	c.refuseIf(reads && flags&(script.NoWrites|script.Unflagged) == 0, resp.ErrScriptWrites)
	isOutOfMemory := flags&(script.AllowOOM|script.NoWrites) == 0 && !s.hadMemoryAtExec && s.MemoryIsFull()
	if isOutOfMemory && flags&script.Unflagged == 0 {
		c.refuse(s.memoryRefusal())
	}
	c.count(runSteps)
	most, steps := s.scriptStepsLeft(), s.meter.steps
	limits := script.Limits{
		Instructions: max(0, min(most, steps)) * stepInstructions,
		MemoryBytes:  s.limits.scriptBytes,
		Surcharges:   true,
		ReplyBytes:   int64(len(c.out)) + s.meter.replyBytes,
		Poll:         s.pollScript,
		MakeRoom:     s.room.takeFunc,
	}
	if steps < most { // an attempt, see ReadLimits
		limits.MemoryBytes = lowerLimit(limits.MemoryBytes, s.room.quickBytes)
	}
	m.SetLimits(limits)
	h := &s.host
	*h = scriptHost{
		call: c, readsOnly: reads || flags&script.NoWrites != 0, isOutOfMemory: isOutOfMemory,
		bytesBefore: s.space.Bytes(), changesBefore: s.space.Changes(), reply: h.reply,
	}
	h.command.User, h.command.DB = c.user, c.db
	start, outer := len(c.out), *c
	out, err := run(m, h)
	if err != nil { // a command that passes a limit does not restore the call
		*c = outer
	}
	h.call, h.command.Args = nil, nil
	h.dropReply()
	taken := (limits.Instructions - m.InstructionsLeft()) / stepInstructions
	s.meter.steps, s.scriptSteps = steps-taken, s.scriptSteps+taken
	errText := h.errText
	switch {
	case err == nil:
		c.out = out
	case errText != "":
		c.err(errText)
	default:
		errText = resp.ScriptEnded(err)
		c.err(errText)
		if steps < most || h.hasMissed { // it is a read that took too long for the main goroutine, see ReadLimits
			s.meter.steps = -1
		}
	}
	if err != nil && !reads {
		// Until the undo, no index may follow the half-done work, and no verdict may replace the error.
		s.undoneScript, s.changedKeys, s.relabeled, s.guard.mayRefuse = errText, nil, nil, false
	}
	s.meter.reply(len(c.out) - start)
}

// scriptHost implements script.Host: it is the server as a script sees it.
type scriptHost struct {
	call          *call
	command       Command // the one that it calls. SELECT within a script ends with the script
	readsOnly     bool
	isOutOfMemory bool   // the first write must not need memory
	bytesBefore   int64  // of the keyspace
	changesBefore int64  // of the keyspace
	longestBytes  int    // of the strings that it has written into; the zeros of a bitmap take no memory
	eventBytes    int    // of its messages
	errText       string // the reply if the script has passed a limit for memory or disk
	hasMissed     bool   // it is a read that may not wait for a cold value
	reply         []byte
	meter         meter // of the command that the script calls
}

// maxIdleReply bounds the memory that is kept for the next reply.
const maxIdleReply = 64 << 10

func (h *scriptHost) dropReply() {
	h.reply = h.reply[:0]
	if cap(h.reply) > maxIdleReply {
		h.reply = nil
	}
}

// stepInstructions is the number of Lua instructions that take as long as one step.
const stepInstructions = 20

// Call implements script.Host.
func (h *scriptHost) Call(args [][]byte, proto int, left int64) (reply []byte, instructions int64) {
	h.dropReply()
	spec, errText := h.resolve(args)
	if errText != "" {
		h.reply = resp.AppendError(h.reply, errText)
		return h.reply, 0
	}
	c := &h.command
	c.Proto, c.Spec, c.Args = proto, spec, args
	d, instructions := h.denied(c)
	if d.Reason != acl.Allowed {
		h.reply = resp.AppendError(h.reply, resp.NoPermInScript(denialText(d, spec)))
		return h.reply, instructions
	}
	if spec.Class != command.Session {
		instructions += h.run(left)
	} else if !h.answer(spec, args) {
		h.reply = resp.AppendError(h.reply, resp.ErrNotInScript)
	}
	h.call.store.stopwatch.called(c.DB, args)
	return h.reply, instructions
}

// run runs h.command within the limits of the script. If it passes one, it costs more than is left.
func (h *scriptHost) run(left int64) (instructions int64) {
	s := h.call.store
	m := &h.meter // it is not local, because an Interruption ends the whole script
	*m = meter{
		executor: s, isOn: true, steps: left / stepInstructions, stepsToLook: s.meter.stepsToLook,
		replyBytes: min(s.limits.scriptBytes, int64(s.maxReplyBytes)), // a longer reply would be cut
	}
	errText := s.metered(m, func() { h.reply = h.call.nested(&h.command, h.reply) })
	if errText == resp.ErrCommandFailed || errText != "" && errText == s.guard.verdict {
		panic(overLimit(errText)) // the script must not continue
	}
	s.meter.steps, s.meter.stepsToLook = m.steps, m.stepsToLook
	switch {
	case errText == resp.ErrTooManySteps: // the interpreter has an error for that
	case errText != "" || s.space.Bytes()-h.bytesBefore+int64(h.eventBytes-h.longestBytes) > s.limits.scriptBytes:
		h.errText = resp.ErrScriptMemory
	default:
		return left - m.steps*stepInstructions
	}
	return left + 1
}

// resolve finds a command that a script may call, or returns the text of an error.
func (h *scriptHost) resolve(args [][]byte) (spec *command.Spec, errText string) {
	spec = registry.Commands.LookupArgs(args)
	switch {
	case spec == nil:
		return nil, resp.ErrScriptCommand
	case !spec.ArityFits(len(args)):
		return nil, resp.ErrScriptArity
	case spec.Flags&command.FlagNoScript != 0:
		return nil, resp.ErrNotInScript
	case h.readsOnly && spec.Class == command.Write:
		return nil, resp.ErrReadOnlyWrite
	case h.isOutOfMemory && spec.Flags&command.FlagDenyOOM != 0 && !h.hasChanged():
		return nil, h.call.store.memoryRefusal()
	case h.call.store.entry.isDiskFull && spec.Class == command.Write && spec.Frees == command.Never && !h.hasChanged():
		return nil, resp.ErrMisconf
	case spec.Group == "stream" && MayWait(spec, args):
		return nil, resp.BlocksInScript(args[0])
	}
	return spec, ""
}

func (h *scriptHost) hasChanged() bool {
	space := h.call.store.space
	return space.Changes() != h.changesBefore || space.Bytes() != h.bytesBefore
}

// scriptsMayCall reports whether resolve and answer accept the command.
func scriptsMayCall(s *command.Spec) bool {
	return s.Flags&command.FlagNoScript == 0 && (s.Class != command.Session || s.InScripts)
}

// answer replies to a Session command. It returns false if scripts must not call the command,
// because it concerns the node or the connection of the client.
func (h *scriptHost) answer(spec *command.Spec, args [][]byte) (ok bool) {
	if errText := h.excess(spec, args); errText != "" {
		h.reply = resp.AppendError(h.reply, errText)
		return true
	}
	switch spec.Name {
	case "echo":
		h.echo(args[1])
	case "ping":
		if len(args) == 1 {
			h.reply = resp.AppendSimple(h.reply, "PONG")
		} else {
			h.echo(args[1])
		}
	case "select":
		db, ok := resp.ParseInt(args[1])
		switch {
		case !ok:
			h.reply = resp.AppendError(h.reply, resp.ErrNotInteger)
		case !h.call.isDatabase(db):
			h.reply = resp.AppendError(h.reply, resp.ErrDBIndex)
		default:
			h.command.DB, h.reply = int(db), resp.AppendOK(h.reply)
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

func (h *scriptHost) echo(text []byte) {
	h.reply = resp.AppendBulk(h.call.store.reserveReply(h.reply, len(text)+4*frameBytes), text)
}

// excess returns the error for a Session command with too many arguments, or with a number that is too large.
func (h *scriptHost) excess(spec *command.Spec, args [][]byte) (errText string) {
	last, _ := resp.ParseInt(args[len(args)-1])
	switch {
	case spec.Name == "ping" && len(args) > 2:
		return resp.WrongArity(spec.Name)
	case spec.Name == "select" && last != int64(int32(last)):
		return resp.OutOfRange(math.MinInt32, math.MaxInt32)
	case spec.Name == "wait" && last > math.MaxInt64-h.call.store.Date():
		if _, isNumber := resp.ParseInt(args[1]); isNumber {
			return resp.ErrTimeoutRange
		}
	}
	return ""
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
	spec := registry.Commands.LookupArgs(args)
	if spec == nil {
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

// Log implements script.Host. It writes nothing: otherwise a script could fill the log file of the leader.
func (h *scriptHost) Log(int, string) {}

// Seed implements script.Host.
func (h *scriptHost) Seed() uint32 { return uint32(h.call.random()) }

// scriptIDBytes is the length of a SHA1 in hex.
const scriptIDBytes = 2 * sha1.Size

// scriptID returns the SHA1 name of a script, as EVALSHA expects it.
func scriptID(body []byte) []byte { return []byte(script.SHA1(body)) }

// compileSteps is the cost of compiling an empty script.
const compileSteps = 100

func scriptLoad(c *call) {
	s, body := c.store, c.copied(c.args[2])
	c.count(compileSteps + len(body)/hashedBytes)
	id := scriptID(body)
	_, err := s.compiler.program(c, id, &keyspace.Record{Short: body})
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
		_, ok := c.store.codeNamed(scriptCode, command.LowerASCII(nil, c.copied(id)))
		c.bool(ok)
	}
}

func scriptFlush(c *call) {
	c.flushOption(c.from(2), resp.ErrScriptFlush)
	c.store.flushCode(scriptCode)
	c.store.compiler.forgetPrograms()
	c.store.observer.scriptsFlushed()
	c.ok()
}

// killScript implements SCRIPT KILL and FUNCTION KILL. They run between two entries, so they can end only a
// long script that reads, on this node.
func killScript(c *call) {
	c.refuseIf(c.store.killScript == nil || !c.store.killScript(), resp.ErrNotBusy)
	c.ok()
}

// scriptDebug accepts only the mode that disables the debugger: there is no debugger.
func scriptDebug(c *call) {
	c.refuseIf(c.oneOf(c.args[2], resp.ErrScriptDebug, "no", "yes", "sync") > 0, resp.ErrNoDebugger)
	c.ok()
}

// Functions belong to libraries. The replicated state contains the source code of the
// libraries. The compiler has the compiled code.

// maxLibraries bounds the number of libraries: each has its own globals.
const maxLibraries = 1000

// maxLoaded is the maximum number of libraries that stay loaded. loadSteps is the approximate
// cost of loading one, see call.count.
const (
	maxLoaded = 100
	loadSteps = 1000
)

// library returns a library of the state in its loaded form.
func (c *call) library(name []byte) (*script.Library, error) {
	code, _ := c.store.codeNamed(libraryCode, name)
	return c.store.compiler.library(c, &code)
}

func stepsToLoad(l *script.Library) int { return int(l.LoadInstructions() / stepInstructions) }

// fcall implements FCALL and FCALL_RO function numkeys [key ...] [arg ...].
func fcall(c *call) {
	r, ok := c.store.codeNamed(functionNames, command.LowerASCII(nil, c.copied(c.args[1])))
	c.refuseIf(!ok, resp.ErrNoSuchFunction)
	keys, args := c.scriptArguments(resp.ErrFunctionNumKeys)
	c.needSteps()
	c.count(r.Len() / hashedBytes) // the name of the library
	l, err := c.library(r.Bytes())
	c.refuseOn(err)
	i := slices.IndexFunc(l.Functions, func(f script.Function) bool { return optionIs(c.args[1], f.Name) })
	f := &l.Functions[i]
	c.count(i / 8)
	c.runIn(f.Flags, func(m *script.Machine, h script.Host) ([]byte, error) {
		return m.CallFunction(l, f.Name, keys, args, h, c.proto, c.out)
	})
}

// addLibraries adds either all libraries or none. With flush they replace all others.
func (c *call) addLibraries(libraries []*script.Library, replace, flush bool) {
	s := c.store
	var before keyspace.Savepoint
	s.saveAllSpaces() // the outer savepoints must come first
	s.code.Savepoint(&before)
	if flush {
		s.flushLibraries()
	}
	if errText := c.tryLibraries(libraries, replace); errText != "" {
		s.code.RollBack(&before)
		c.refuse(errText)
	}
	s.code.Keep(&before)
}

func (c *call) tryLibraries(libraries []*script.Library, replace bool) (errText string) {
	s := c.store
	for _, l := range libraries {
		if c.deleteLibrary([]byte(l.Name)) && !replace {
			return resp.LibraryExists(l.Name)
		}
	}
	for _, l := range libraries {
		name := []byte(l.Name)
		if _, twice := s.codeNamed(libraryCode, name); twice {
			return resp.LibraryExists(l.Name)
		}
		s.putCode(libraryCode, name, l.Code, 0)
		for _, f := range l.Functions {
			function := command.LowerASCII(nil, []byte(f.Name)) // FCALL ignores the case of the name
			if _, taken := s.codeNamed(functionNames, function); taken {
				return resp.FunctionExists(f.Name)
			}
			s.putCode(functionNames, function, name, 0)
		}
	}
	if !s.limitCode() || s.code.Len(libraryCode) > maxLibraries {
		return resp.ErrTooMuchCode
	}
	return ""
}

// deleteLibrary deletes a library with its functions, and reports whether it existed.
func (c *call) deleteLibrary(name []byte) bool {
	s := c.store
	if _, ok := s.codeNamed(libraryCode, name); !ok {
		return false
	}
	var functions [][]byte
	s.eachCode(functionNames, func(r *keyspace.Record) {
		if string(r.Bytes()) == string(name) {
			functions = collect(c, functions, bytes.Clone(r.Key))
		}
	})
	for _, f := range functions {
		s.removeCode(functionNames, f)
	}
	s.removeCode(libraryCode, name)
	return true
}

func functionLoad(c *call) {
	options, code := c.args[2:len(c.args)-1], c.args[len(c.args)-1]
	for _, option := range options {
		if !optionIs(option, "REPLACE") {
			c.refuse(resp.UnknownOption("Unknown option given:", c.copied(option)))
		}
	}
	name, err := script.LibraryName(c.copied(code))
	c.refuseOn(err)
	replace := len(options) > 0
	if _, known := c.store.codeNamed(libraryCode, []byte(name)); known && !replace {
		c.refuse(resp.LibraryExists("'" + name + "'"))
	}
	c.needSteps()
	l := c.load(code)
	c.addLibraries([]*script.Library{l}, replace, false)
	c.functionsChanged()
	c.bulkString(l.Name)
}

// functionsChanged emits an event for what was done to the libraries.
func (c *call) functionsChanged() {
	c.store.compiler.forgetRemovedLibraries(c.store)
	c.store.dataChanged()
	c.changed(c.db, FunctionEvent, nil)
}

func functionDelete(c *call) {
	c.refuseIf(!c.deleteLibrary(c.args[2]), resp.ErrNoSuchLibrary)
	c.functionsChanged()
	c.ok()
}

func functionFlush(c *call) {
	if len(c.args) > 3 {
		c.refuse(resp.SubcommandSyntax("function", c.args[1]))
	}
	c.flushOption(c.from(2), resp.ErrFunctionFlush)
	c.store.flushLibraries()
	c.functionsChanged()
	c.ok()
}

func (s *executor) flushLibraries() {
	s.flushCode(libraryCode)
	s.flushCode(functionNames)
}

func functionDump(c *call) {
	c.allocate(c.store.librariesDumpBytes())
	c.bulk(c.store.dumpLibraries())
}

func (s *executor) librariesDumpBytes() int {
	bytes := payloadFrameBytes
	s.code.Walk(libraryCode, 0, func(_ keyspace.Place, r *keyspace.Record) bool {
		bytes += r.Len() + payloadFrameBytes
		return true
	})
	return bytes
}

func (s *executor) dumpLibraries() []byte {
	var w rdb.Writer
	w.Grow(s.librariesDumpBytes()) // a growing buffer would need three times the memory
	s.eachCode(libraryCode, func(r *keyspace.Record) {
		s.room.take(r.Len())
		w.Library(r.Bytes())
	})
	return w.Payload()
}

// functionRestore implements FUNCTION RESTORE payload [FLUSH | APPEND | REPLACE].
func functionRestore(c *call) {
	if len(c.args) > 4 {
		c.refuse(resp.SubcommandSyntax("function", c.args[1]))
	}
	const add, replace, flush = 0, 1, 2
	policy := add
	if len(c.args) == 4 {
		policy = c.oneOf(c.args[3], resp.ErrFunctionPolicy, "append", "replace", "flush")
	}
	payload, ok := rdb.OpenLibraries(c.args[2], int(c.store.codeBound()))
	c.refuseIf(!ok, resp.ErrDumpPayload)
	payload.SetMeter(payloadMeter{c})
	c.addLibraries(c.loadAll(payload), policy == replace, policy == flush)
	c.countMemory(int(c.store.code.Bytes())) // for the event
	// The payload itself may be of a version that others do not read.
	c.store.observer.computePropagated(func(c *call) {
		c.propagate("FUNCTION", "RESTORE", c.store.dumpLibraries(), "FLUSH")
	})
	c.functionsChanged()
	c.ok()
}

// load loads a library for the first time. This counts like a script, because it runs one.
func (c *call) load(code []byte) *script.Library {
	c.count(loadSteps + c.store.code.Len(functionNames)) // it may replace a library
	m := c.store.compiler.machine()
	m.OnLoad(c.store.room.takeFunc)
	l, err := m.LoadNew(bytes.Clone(code), c.store.loadBound())
	c.store.scriptSteps += m.LoadInstructions() / stepInstructions
	c.refuseOn(err)
	for _, f := range l.Functions { // each is stored with the name of its library
		c.countMemory(2*len(f.Name) + len(l.Name) + openedBytes)
	}
	return l
}

// loadAll loads the libraries of a payload.
func (c *call) loadAll(payload *rdb.Libraries) (all []*script.Library) {
	for {
		c.needSteps()
		code, err := payload.Next()
		c.refuseIf(err != nil, resp.ErrFunctionPayload)
		if code == nil {
			return all
		}
		c.refuseIf(len(all) == maxLibraries, resp.ErrTooMuchCode)
		all = collect(c, all, c.load(c.copied(code)))
	}
}

// functionList implements FUNCTION LIST [LIBRARYNAME pattern] [WITHCODE].
func functionList(c *call) {
	var pattern []byte
	hasPattern, withCode := false, false
	for args := c.from(2); len(args) > 0; {
		switch {
		case !withCode && args.option("WITHCODE", 0):
			withCode = true
		case !hasPattern && args.option("LIBRARYNAME", 0):
			c.refuseIf(len(args) == 0, resp.ErrLibraryNameGiven)
			pattern, hasPattern = command.LowerASCII(nil, c.copied(args.next())), true
		default:
			c.refuse(resp.UnknownOption("Unknown argument", c.copied(args[0])))
		}
	}
	s := c.store
	var names [][]byte
	s.eachCode(libraryCode, func(r *keyspace.Record) {
		if !hasPattern || c.match(pattern, command.LowerASCII(nil, r.Key)) {
			names = collect(c, names, bytes.Clone(r.Key))
		}
	})
	c.array(len(names))
	for _, name := range names {
		c.count(loadSteps)
		l, err := c.library(name)
		if err != nil {
			c.err(err.Error()) // the error is an element of the reply
			continue
		}
		c.describe(l, withCode)
	}
}

func (c *call) describe(l *script.Library, withCode bool) {
	c.mapHeader(3 + countPresent(withCode))
	c.named("library_name").bulkString(l.Name)
	c.named("engine").bulkString(l.Engine)
	c.named("functions").array(len(l.Functions))
	for _, f := range l.Functions {
		c.mapHeader(3)
		c.named("name").bulkString(f.Name)
		if f.HasDescription {
			c.named("description").bulkString(f.Description)
		} else {
			c.named("description").null()
		}
		c.named("flags").flags("", f.Flags.Names())
	}
	if withCode {
		c.named("library_code").bulk(l.Code)
	}
}

func functionStats(c *call) {
	c.mapHeader(2)
	c.named("running_script").null() // no script is running: this command runs between two scripts
	c.named("engines").mapHeader(1)
	c.named("LUA").mapHeader(2)
	c.named("libraries_count").int(int64(c.store.code.Len(libraryCode)))
	c.named("functions_count").int(int64(c.store.code.Len(functionNames)))
}

// The scripts and libraries that clients have loaded are part of the state. They are stored in
// a separate keyspace, state.code. So clones, hashes and snapshots work as for keys. These are
// its databases.
const (
	scriptCode    = 0 // SHA1 in hex → script
	libraryCode   = 1 // name of a library → its code
	functionNames = 2 // name of a function → name of its library

	codeDatabases = 3
)

// Redis keeps all scripts until SCRIPT FLUSH. But some clients create a new script for every
// call. So the number of scripts and the memory of all code are bounded.
const (
	maxScripts   = 10_000
	maxCodeBytes = 128 << 20
)

// codeBudget keeps the undo of state.code small, because it cannot go to the disk.
func codeBudget() Budget { return Budget{CommandBytes: 256 << 10} }

// codeNamed returns the record with a name; ok is false if there is none.
func (s *executor) codeNamed(kind int, name []byte) (r keyspace.Record, ok bool) {
	ok = s.code.Get(kind, s.code.Place(name), name, &r)
	return r, ok
}

func (s *executor) putCode(kind int, name, text []byte, expireAt int64) {
	s.saveAllSpaces()
	s.code.Put(kind, s.code.Place(name), &keyspace.Record{
		Kind: keyspace.String, Encoding: keyspace.EncodingRaw, Key: name, Short: text, ExpireAt: expireAt,
	})
}

func (s *executor) removeCode(kind int, name []byte) {
	s.saveAllSpaces()
	s.code.Remove(kind, s.code.Place(name), name)
}

func (s *executor) flushCode(kind int) {
	s.saveAllSpaces()
	s.code.Flush(kind)
}

// eachCode calls visit for all records of a kind.
func (s *executor) eachCode(kind int, visit func(r *keyspace.Record)) {
	s.code.Walk(kind, 0, func(_ keyspace.Place, r *keyspace.Record) bool {
		s.meter.Count(1+(len(r.Key)+r.Len())/copiedBytes, 0)
		visit(r)
		return true
	})
}

// noteScript stores a script that EVAL received, so that all nodes know it, and records its
// use.
//
// ExpireAt of the record is the total number of scripts at the time of the last use. So the
// script with the oldest use is removed first.
func (s *executor) noteScript(id []byte, text *keyspace.Record) {
	s.scripts++
	s.putCode(scriptCode, id, text.Bytes(), int64(s.scripts))
	s.limitCode()
}

// isScriptNoted reports whether the use of a script needs no noteScript. To avoid a change for every use, ExpireAt is
// updated only after many new scripts.
func (s *executor) isScriptNoted(stored *keyspace.Record) bool {
	return stored.Exists() && (stored.ExpireAt == 0 || int64(s.scripts)-stored.ExpireAt < maxScripts/4)
}

// limitCode removes scripts of EVAL until the code is within its limits. It returns false if
// this is impossible because the rest was loaded explicitly.
func (s *executor) limitCode() bool {
	for s.code.Len(scriptCode) > maxScripts || s.code.Bytes() > s.codeBound() {
		_, _, oldest, ok := s.code.Soonest()
		if !ok {
			return false
		}
		s.removeCode(scriptCode, oldest.Key)
	}
	return true
}
