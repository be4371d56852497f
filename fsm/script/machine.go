package script

import (
	"errors"
	"fmt"

	"redoubt/fsm/script/lua"
	"redoubt/resp"
)

// Host is the server, as a script sees it.
type Host interface {
	// Call runs a command and returns its reply in RESP2 or RESP3. Errors are replies, too,
	// also for an unknown command or one that scripts must not call. Call must not change or
	// keep args. The reply must stay unchanged until the next Call.
	//
	// left is the number of instructions that the script may still execute. instructions is the
	// cost of the command, as a number of instructions that take the same time.
	Call(args [][]byte, proto int, left int64) (reply []byte, instructions int64)

	// MayCall reports whether the user may run a command, and whether the command exists.
	// instructions is the cost of the check.
	MayCall(args [][]byte) (allowed, exists bool, instructions int64)

	// Log handles redis.log. The level is one of LogDebug to LogWarning.
	Log(level int, message string)

	// Seed returns the seed of math.random. It is called when a script first needs a random
	// number, and must return the same value on all nodes.
	Seed() uint32
}

// The levels of Host.Log.
const (
	LogDebug   = 0
	LogVerbose = 1
	LogNotice  = 2
	LogWarning = 3
)

// Machine runs scripts. It belongs to one goroutine.
type Machine struct {
	limits  Limits
	left    int64        // instructions that the last run did not use
	loading int64        // instructions that the last Load has used
	spares  lua.Spares   // of all environments
	scripts *environment // nil if the next script needs a new environment
}

// New returns a Machine that applies the limits to scripts and functions.
func New(limits Limits) *Machine { return &Machine{limits: limits} }

// Program is a compiled script. It never changes.
type Program struct {
	// Flags are the flags that its first line declares.
	Flags Flags
	// MemoryBytes is about the most that the code takes. It depends only on the text.
	MemoryBytes int
	sha         string
	code        *lua.Program
}

// CompileWithin compiles the script with this SHA1, and passes the parts of Program.MemoryBytes to allocate. That may
// panic. The text of the error is meant for the client.
func (m *Machine) CompileWithin(sha string, body []byte, allocate func(bytes int)) (*Program, error) {
	flags, source, errText := scriptFlags(body)
	if errText != "" {
		return nil, errors.New(errText)
	}
	e := m.environment()
	limits, memoryBytes := compileLimits, 0
	limits.MakeRoom = func(bytes int) {
		memoryBytes += bytes
		allocate(bytes)
	}
	e.lua.Start(lua.Run, limits)
	code, err := e.lua.Compile("@user_script", string(source))
	if err != nil {
		return nil, errors.New(resp.ScriptSyntax(err.Error()))
	}
	return &Program{Flags: flags, MemoryBytes: memoryBytes, sha: sha, code: code}, nil
}

// environment returns the environment of scripts.
func (m *Machine) environment() *environment {
	if m.scripts == nil {
		m.scripts = newEnvironment()
		m.scripts.openToScripts()
	}
	return m.scripts
}

// Run runs a script for a client that uses the protocol version proto, and appends one reply to
// dst. An error of the script is a reply.
//
// Run returns an error, a *lua.OverLimit, only if the script passed a limit. Then dst is
// unchanged, and the caller must undo the writes of the script.
func (m *Machine) Run(p *Program, keys, args [][]byte, host Host, proto int, dst []byte) ([]byte, error) {
	e := m.environment()
	e.start(m.limits, &m.spares, host, proto)
	dst, err := e.reply(p.sha, dst, func() (lua.Value, []lua.Value) {
		*e.keys, *e.argv = e.list(keys), e.list(args)
		return e.lua.Load(p.code), nil
	})
	*e.keys, *e.argv = lua.False, lua.False // they may be long
	m.left = e.lua.InstructionsLeft()
	if e.lua.Touched() { // a script can change only the settings of cjson
		m.payForEnvironment()
	}
	if e.lua.Touched() || e.lua.NeedsReplacement() {
		m.scripts = nil
	}
	return dst, err
}

// payForEnvironment is for a run that has changed its environment, so that the next one needs a new one.
func (m *Machine) payForEnvironment() {
	const instructions = 20_000
	m.left = max(0, m.left-instructions)
}

// reply appends the result of a function, or its error. prepare returns the function and its
// arguments. It runs inside reply because it may pass the limits, too.
func (e *environment) reply(name string, dst []byte, prepare func() (f lua.Value, args []lua.Value)) ([]byte, error) {
	defer e.end()
	var f lua.Value
	var args, results []lua.Value
	err := e.lua.Protect(func() { f, args = prepare() })
	if err == nil {
		results, err = e.lua.Call(f, args...)
	}
	if err == nil {
		result := lua.Nil
		if len(results) > 0 {
			result = results[0]
		}
		e.run.reply = dst
		_, err = e.lua.Call(e.convert, result)
	}
	if failure, ok := errors.AsType[*lua.Error](err); ok {
		err = e.lua.Protect(func() {
			e.lua.Copied(failure.Source)
			e.lua.Copied(plainErrorText(failure))
			text, w := errorText(failure, name), e.replyWriter(dst)
			w.reserve(len(text))
			dst = resp.AppendError(w.dst, text)
		})
		return dst, err
	}
	if err != nil {
		return dst, err
	}
	return e.run.reply, nil
}

// errorText returns the text that the client gets for an uncaught error.
func errorText(e *lua.Error, name string) string {
	if e.Line < 0 {
		return plainErrorText(e)
	}
	return fmt.Sprintf("%s script: %s, on %s:%d.", plainErrorText(e), name, e.Source, e.Line)
}

// plainErrorText returns the text of an error without its position. If the error is a table,
// the text is in its field err.
func plainErrorText(err error) string {
	var e *lua.Error
	if !errors.As(err, &e) || e.Value.AsTable() == nil {
		return "ERR " + err.Error()
	}
	text, ok := e.Value.AsTable().GetString("err").ToString()
	if !ok {
		return "ERR unknown error"
	}
	return text
}
