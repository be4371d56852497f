package script

import (
	"crypto/sha1"
	"encoding/hex"
	"strings"

	"redoubt/fsm/script/lua"
	"redoubt/fsm/script/number"
)

const (
	// RedisVersion is the release of Redis whose commands scripts can count on. It is the default of the setting
	// redis-version, which only changes what clients are told.
	RedisVersion    = "8.6.0"
	redisVersionNum = 8<<16 | 6<<8
)

// SHA1 returns the name of a script: the SHA1 of its text in hexadecimal digits.
func SHA1(text []byte) string {
	sum := sha1.Sum(text)
	return hex.EncodeToString(sum[:])
}

func (e *environment) setFunction(t *lua.Table, name string, f lua.GoFunction) {
	t.SetString(name, e.lua.NewFunction(f))
}

// redisTable returns the table redis that scripts and functions have when they run.
func (e *environment) redisTable() *lua.Table {
	t := e.lua.NewTable(0, 32)
	e.addLogAndVersion(t)
	e.setFunction(t, "call", func(c *lua.Call) { e.call(c, true) })
	e.setFunction(t, "pcall", func(c *lua.Call) { e.call(c, false) })
	e.setFunction(t, "setresp", e.setResp)
	e.setFunction(t, "sha1hex", sha1hex)
	e.setFunction(t, "error_reply", errorReply)
	e.setFunction(t, "status_reply", statusReply)
	e.setFunction(t, "set_repl", e.setRepl)
	e.setFunction(t, "acl_check_cmd", e.aclCheckCmd)
	t.SetString("REPL_NONE", lua.Number(0))
	t.SetString("REPL_AOF", lua.Number(1))
	t.SetString("REPL_SLAVE", lua.Number(2))
	t.SetString("REPL_REPLICA", lua.Number(2))
	t.SetString("REPL_ALL", lua.Number(replicateAll))
	return t
}

func (e *environment) addLogAndVersion(t *lua.Table) {
	e.setFunction(t, "log", e.log)
	t.SetString("LOG_DEBUG", lua.Number(LogDebug))
	t.SetString("LOG_VERBOSE", lua.Number(LogVerbose))
	t.SetString("LOG_NOTICE", lua.Number(LogNotice))
	t.SetString("LOG_WARNING", lua.Number(LogWarning))
	t.SetString("REDIS_VERSION", lua.String(RedisVersion))
	t.SetString("REDIS_VERSION_NUM", lua.Number(redisVersionNum))
}

// callInstructions is the cost of a command, without its arguments and its reply.
const callInstructions = 50

// call implements redis.call, which raises errors, and redis.pcall, which returns them.
func (e *environment) call(c *lua.Call, raises bool) {
	e.lua.Charge(callInstructions)
	args, errText := e.commandArguments(c)
	if errText != "" {
		v := errorTable(e.lua, "ERR "+errText)
		if raises {
			c.Throw(v)
		}
		c.Push(v)
		return
	}
	reply, instructions := e.run.host.Call(args, e.run.scriptProto, e.lua.InstructionsLeft())
	e.lua.Charge(int(instructions))
	reader := replyReader{m: e.lua, rest: reply}
	v := reader.value()
	if raises && reply[0] == '-' {
		c.Throw(v)
	}
	c.Push(v)
}

func (e *environment) setResp(c *lua.Call) {
	if c.Count() != 1 {
		fail(c, "redis.setresp() requires one argument.")
	}
	proto, _ := numberArgument(c, 1)
	proto = float64(int32(number.ToInt64(proto)))
	if proto != 2 && proto != 3 {
		fail(c, "RESP version must be 2 or 3.")
	}
	e.run.scriptProto = int(proto)
}

func sha1hex(c *lua.Call) {
	if c.Count() != 1 {
		fail(c, "wrong number of arguments")
	}
	s, _ := c.Machine().ToString(c.Arg(1))
	c.Machine().Charge(10 + len(s)/4)
	c.Machine().SurchargeLazily(60) // the last block, and the digits
	c.Push(c.Machine().NewText(SHA1(lend(s))))
}

// onlyString returns the only argument if it is a string. Otherwise it pushes an error.
func onlyString(c *lua.Call) (string, bool) {
	s, ok := c.Arg(1).AsString()
	if ok = ok && c.Count() == 1; !ok {
		c.Push(errorTable(c.Machine(), "ERR wrong number or type of arguments"))
	}
	return s, ok
}

func errorReply(c *lua.Call) {
	if text, ok := onlyString(c); ok {
		c.Push(errorTable(c.Machine(), strings.TrimPrefix(text, "-")))
	}
}

func statusReply(c *lua.Call) {
	if text, ok := onlyString(c); ok {
		t := c.Machine().NewTable(0, 1)
		t.SetString("ok", lua.String(text))
		c.Push(t.Value())
	}
}

const replicateAll = 3

// setRepl checks its argument and has no effect: all nodes always have the same data.
func (e *environment) setRepl(c *lua.Call) {
	if c.Count() != 1 {
		fail(c, "redis.set_repl() requires one argument.")
	}
	if flags, _ := numberArgument(c, 1); number.ToInt64(flags)&^replicateAll != 0 {
		fail(c, "Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.")
	}
}

func (e *environment) aclCheckCmd(c *lua.Call) {
	args, errText := e.commandArguments(c)
	if errText != "" {
		fail(c, "%s", errText)
	}
	allowed, exists, instructions := e.run.host.MayCall(args)
	e.lua.Charge(int(instructions))
	if !exists {
		fail(c, "Invalid command passed to redis.acl_check_cmd()")
	}
	c.Push(lua.Bool(allowed))
}

func (e *environment) log(c *lua.Call) {
	if c.Count() < 2 {
		fail(c, "redis.log() requires two arguments or more.")
	}
	f, ok := numberArgument(c, 1)
	if !ok {
		fail(c, "First argument must be a number (log level).")
	}
	level := number.ToInt64(f)
	if level < LogDebug || level > LogWarning {
		fail(c, "Invalid debug level.")
	}
	var words []string
	for i := 2; i <= c.Count(); i++ {
		if s, ok := e.lua.ToString(c.Arg(i)); ok {
			e.lua.Charge(len(s) / 4)
			e.lua.Alloc(len(s))
			words = append(words, s)
		}
	}
	if e.run.host != nil { // there is no host while a library loads
		e.run.host.Log(int(level), strings.Join(words, " "))
	}
}
