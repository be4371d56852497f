package script

import (
	"math"
	"unsafe"

	"redoubt/fsm/script/library"
	"redoubt/fsm/script/lua"
	"redoubt/fsm/script/number"
	"redoubt/resp"
)

// environment is a Lua machine with the globals of Redis. All scripts share one environment.
// Each library has its own.
type environment struct {
	lua        *lua.Machine
	convert    lua.Value // converts its argument to a reply and appends it to run.reply
	run        run
	hidden     *lua.Table // the globals that a library cannot use while it loads
	keys, argv *lua.Value // the globals KEYS and ARGV of scripts
	args       [][]byte   // of redis.call; kept to reuse the memory
	numbers    []byte     // the digits of the arguments that are numbers
}

// run is one call of a script or function.
type run struct {
	host        Host
	limit       int64 // of instructions
	replyBytes  int64 // the longest buffer of replies that the caller can deliver
	proto       int   // of the client
	scriptProto int   // of the replies that redis.call gives
	random      random
	reply       []byte
}

func newEnvironment() *environment {
	e := &environment{lua: lua.New()}
	library.Add(e.lua)
	// pcall is made again because scripts can print its number and those of the objects after it.
	e.setFunction(e.lua.Globals(), "pcall", lua.Pcall)
	e.addRandom(e.lua.Globals().GetString("math").AsTable())
	e.addClock()
	e.convert = e.lua.NewFunction(func(c *lua.Call) {
		w := e.replyWriter(e.run.reply)
		w.write(c.Arg(1))
		e.run.reply = w.dst
	})
	return e
}

// addClock adds os.clock, which newer releases of Redis have. A real clock would differ between
// nodes, so the time is computed from the number of executed instructions.
func (e *environment) addClock() {
	const instructionsPerSecond = 100_000_000
	t := e.lua.NewTable(0, 1)
	e.setFunction(t, "clock", func(c *lua.Call) {
		c.Push(lua.Number(float64(e.run.limit-e.lua.InstructionsLeft()) / instructionsPerSecond))
	})
	e.lua.Globals().SetString("os", t.Value())
}

func (e *environment) start(limits Limits, spares *lua.Spares, host Host, proto int) {
	limits.Spares = spares
	e.lua.Start(lua.Run, limits)
	e.run = run{host: host, limit: limits.Instructions, replyBytes: limits.ReplyBytes, proto: proto, scriptProto: 2}
}

// maxIdleArgs bounds the memory that an environment keeps for the next run.
const maxIdleArgs = 256

// end frees what a run has left. No limit would count it, and each loaded library has its own environment.
func (e *environment) end() {
	e.run = run{}
	e.lua.End()
	clear(e.args)
	if cap(e.args) > maxIdleArgs {
		e.args, e.numbers = nil, nil
	}
}

// list returns a table of strings.
func (e *environment) list(texts [][]byte) lua.Value {
	t := e.lua.NewTable(len(texts), 0)
	for i, text := range texts {
		t.SetInt(i+1, e.lua.NewString(text))
	}
	return t.Value()
}

// openToScripts adds the globals that scripts of EVAL use.
func (e *environment) openToScripts() {
	t := e.redisTable()
	e.setFunction(t, "breakpoint", func(c *lua.Call) { c.Push(lua.False) })
	e.setFunction(t, "debug", func(*lua.Call) {})
	e.setFunction(t, "replicate_commands", func(c *lua.Call) { c.Push(lua.True) })
	globals := e.lua.Globals()
	globals.SetString("redis", t.Value())
	globals.SetString("KEYS", lua.False)
	globals.SetString("ARGV", lua.False)
	e.protect()
	e.keys, e.argv = globals.Field("KEYS"), globals.Field("ARGV")
}

// openToLoading leaves only the table redis, with the functions that a loading library may
// call.
func (e *environment) openToLoading(l *Library) {
	globals := e.lua.Globals()
	e.hidden = e.lua.NewTable(0, 64)
	for name, v := range globals.All {
		e.hidden.Set(name, v)
		globals.Set(name, lua.Nil)
	}
	t := e.lua.NewTable(0, 8)
	e.addLogAndVersion(t)
	e.setFunction(t, "register_function", l.register)
	t.SetMetatable(e.failingIndex())
	globals.SetString("redis", t.Value())
	e.protect()
}

// openToFunctions adds the globals that functions use when they run.
func (e *environment) openToFunctions() {
	globals := e.lua.Globals()
	globals.SetReadonly(false)
	for name, v := range e.hidden.All {
		globals.Set(name, v)
	}
	globals.SetString("redis", e.redisTable().Value())
	e.hidden = nil
	e.protect()
}

// protect makes the globals and all tables in them readonly. Reading an unknown global is then
// an error.
func (e *environment) protect() {
	globals := e.lua.Globals()
	for _, v := range globals.All {
		if t := v.AsTable(); t != nil && t != globals {
			t.SetReadonly(true)
		}
	}
	if json := globals.GetString("cjson").AsTable(); json != nil {
		e.lua.Watch(json.GetString("encode")) // encode holds the settings, which scripts can change
	}
	if globals.Metatable() == nil {
		globals.SetMetatable(e.failingIndex())
	}
	globals.SetReadonly(true)
}

// failingIndex returns a metatable that makes reading a missing field an error.
func (e *environment) failingIndex() *lua.Table {
	meta := e.lua.NewTable(0, 1)
	meta.SetString("__index", e.lua.NewFunction(func(c *lua.Call) {
		name, ok := c.Arg(2).ToString()
		if !ok {
			c.Errorf("Second argument to luaProtectedTableError must be a string or number")
		}
		c.Errorf("Script attempted to access nonexistent global variable '%s'", name)
	}))
	meta.SetReadonly(true)
	return meta
}

// commandArguments returns the arguments of redis.call or redis.pcall, or the text of an error.
// The arguments are valid until the next call of commandArguments.
func (e *environment) commandArguments(c *lua.Call) (args [][]byte, errText string) {
	if c.Count() == 0 {
		return nil, "Please specify at least one argument for this redis lib call"
	}
	clear(e.args) // a shorter command would keep the last ones
	if c.Count() > cap(e.args) {
		e.args = make([][]byte, c.Count())
	}
	args = e.args[:c.Count()]
	e.args, e.numbers = args, e.numbers[:0]
	instructions := 0
	for i, v := range c.Args() {
		if s, ok := v.AsString(); ok {
			args[i] = lend(s)
			instructions += len(s) / 16
			continue
		}
		f, ok := v.AsNumber()
		if !ok {
			args, errText = nil, "Lua redis lib command arguments must be strings or integers"
			break
		}
		start := len(e.numbers)
		e.numbers = e.appendArgument(e.numbers, f) // if numbers grows, earlier arguments keep the old memory
		e.lua.Surcharge(len(e.numbers) - start)
		args[i] = e.numbers[start:len(e.numbers):len(e.numbers)]
	}
	e.lua.Charge(instructions)
	return args, errText
}

// appendArgument appends a number as an argument of a command.
func (e *environment) appendArgument(dst []byte, f float64) []byte {
	switch {
	case math.IsNaN(f): // NaN keeps its sign
		return number.AppendExact(dst, f)
	case f == 0: // -0 loses its sign
		return append(dst, '0')
	}
	return resp.AppendFloat(dst, f)
}

// numberArgument converts a value like tonumber. It charges for long texts.
func numberArgument(c *lua.Call, i int) (float64, bool) {
	if s, ok := c.Arg(i).AsString(); ok {
		c.Machine().Charge(len(s))
		c.Machine().Surcharge(number.ParseCost(s))
		c.Machine().Announced(s, number.ParseCopies)
	}
	return c.Arg(i).ToNumber()
}

// lend returns the bytes of a string without a copy. The caller must not change them.
func lend(s string) []byte {
	if s == "" {
		return []byte{}
	}
	return unsafe.Slice(unsafe.StringData(s), len(s))
}

// fail ends the script with an error that has the form of a command's error: it begins with a
// code.
func fail(c *lua.Call, format string, args ...any) {
	c.Throw(errorTable(c.Machine(), "ERR "+c.Machine().Sprintf(format, args...)))
}
