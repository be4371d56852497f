package script

import (
	"strings"

	"redoubt/fsm/script/lua"
	"redoubt/resp"
)

// wordCost is the length of a text whose scan takes as long as to recognize a word.
const wordCost = 64

// registerInstructions take as long as to add a function to a library.
const registerInstructions = 100

// register is redis.register_function, which adds a function to the library while it loads.
func (l *Library) register(c *lua.Call) {
	if l.loaded != nil {
		fail(c, "redis.register_function can only be called on FUNCTION LOAD command")
	}
	var f Function
	switch c.Count() {
	case 1:
		f = namedArguments(c)
	case 2:
		f = positionalArguments(c)
	default:
		fail(c, "wrong number of arguments to redis.register_function")
	}
	if !isFunctionName(f.Name) {
		fail(c, "%s", strings.TrimPrefix(resp.ErrLibraryName, "ERR "))
	}
	c.Machine().Surcharge(registerInstructions + len(f.Name))
	if l.registered[f.Name] {
		fail(c, "Function already exists in the library")
	}
	l.registered[f.Name] = true
	c.Keep(lua.String(f.Name), lua.String(f.Description), f.callback)
	l.Functions = append(l.Functions, f)
}

func positionalArguments(c *lua.Call) Function {
	name, ok := c.Arg(1).ToString()
	if !ok {
		fail(c, "first argument to redis.register_function must be a string")
	}
	if c.Arg(2).AsFunction() == nil {
		fail(c, "second argument to redis.register_function must be a function")
	}
	return Function{Name: name, callback: c.Arg(2)}
}

func namedArguments(c *lua.Call) (f Function) {
	arguments := c.Arg(1).AsTable()
	if arguments == nil {
		fail(c, "calling redis.register_function with a single argument is only applicable to Lua table (representing named arguments).")
	}
	hasName := false
	for key, value := range arguments.All {
		name, ok := key.ToString()
		if !ok {
			fail(c, "named argument key given to redis.register_function is not a string")
		}
		c.Machine().ChargeScan(wordCost)
		switch strings.ToLower(name) {
		case "function_name":
			f.Name, hasName = value.ToString()
			if !hasName {
				fail(c, "function_name argument given to redis.register_function must be a string")
			}
		case "description":
			f.Description, f.HasDescription = value.ToString()
			if !f.HasDescription {
				fail(c, "description argument given to redis.register_function must be a string")
			}
		case "callback":
			f.callback = value
			if value.AsFunction() == nil {
				fail(c, "callback argument given to redis.register_function must be a function")
			}
		case "flags":
			f.Flags = functionFlags(c, value)
		default:
			fail(c, "unknown argument given to redis.register_function")
		}
	}
	if !hasName {
		fail(c, "redis.register_function must get a function name argument")
	}
	if f.callback.IsNil() {
		fail(c, "redis.register_function must get a callback argument")
	}
	return f
}

func functionFlags(c *lua.Call, v lua.Value) (flags Flags) {
	names := v.AsTable()
	if names == nil {
		fail(c, "flags argument to redis.register_function must be a table representing function flags")
	}
	for i := 1; !names.GetInt(i).IsNil(); i++ {
		name, _ := names.GetInt(i).ToString()
		c.Machine().ChargeScan(wordCost)
		flag := parseFlag(strings.ToLower(name))
		if flag == 0 {
			fail(c, "unknown flag given")
		}
		flags |= flag
	}
	return flags
}
