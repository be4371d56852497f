package library

import "redoubt/fsm/script/lua"

// functions are the functions of one library, in the order in which pairs returns them.
type functions []struct {
	name string
	call lua.GoFunction
}

// Add adds all libraries to the globals of m.
func Add(m *lua.Machine) {
	texts := addTable(m, "string", stringFunctions)
	texts.SetString("gfind", texts.GetString("gmatch")) // the old name of gmatch
	meta := m.NewTable(0, 1)
	meta.SetString("__index", texts.Value())
	meta.SetReadonly(true)
	m.SetStringMetatable(meta)
	addTable(m, "table", tableFunctions)
	addMath(m)
	addTable(m, "bit", bitFunctions)
	addTable(m, "struct", structFunctions)
	m.Globals().SetString("cjson", newJSON(m).Value())
	addMessagePack(m)
}

// addTable adds a global table of functions.
func addTable(m *lua.Machine, name string, all functions) *lua.Table {
	t := m.NewTable(0, len(all))
	for _, f := range all {
		t.SetString(f.name, m.NewFunction(f.call))
	}
	m.Globals().SetString(name, t.Value())
	return t
}

// int32Argument returns an argument as C's int: it keeps the lower 32 bits.
func int32Argument(c *lua.Call, i int) int { return int(int32(c.Int(i))) }

// optInt32 is like int32Argument, with a default for an argument that is missing or nil.
func optInt32(c *lua.Call, i, missing int) int {
	if c.Arg(i).IsNil() {
		return missing
	}
	return int32Argument(c, i)
}

// index returns t[key] as in Lua code, with the metamethod __index.
func index(c *lua.Call, t, key lua.Value) lua.Value {
	const maxTables = 100
	for range maxTables {
		if v := t.AsTable().Get(key); !v.IsNil() || t.AsTable().Metatable() == nil {
			return v
		}
		next := t.AsTable().Metatable().GetString("__index")
		switch next.Kind() {
		case lua.KindNil:
			return lua.Nil
		case lua.KindTable:
			c.Machine().Surcharge(4)
			t = next
		default:
			return c.Call(next, t, key)
		}
	}
	c.Errorf("loop in gettable")
	return lua.Nil
}

func pushInt(c *lua.Call, n int) { c.Push(lua.Number(float64(n))) }

// maxResults is the maximum number of results of a function. In Lua, the stack limits it.
const maxResults = 8000

// checkResults fails if there are too many results.
func checkResults(c *lua.Call, n int, message string) {
	if n+c.Count() > maxResults {
		c.Errorf("stack overflow (%s)", message)
	}
}

// chargeBytes charges for processing n bytes.
func chargeBytes(m *lua.Machine, n int) { m.Charge(1 + n/16) }

// singleBytes contains every byte once. Strings of one byte are parts of it.
var singleBytes = func() string {
	var all [256]byte
	for i := range all {
		all[i] = byte(i)
	}
	return string(all[:])
}()

// substring returns a copy of a part of a string. So the whole string need not stay in memory.
func substring(m *lua.Machine, s string) lua.Value {
	switch len(s) {
	case 0:
		return lua.String("")
	case 1:
		return lua.String(singleBytes[s[0] : int(s[0])+1])
	}
	m.Alloc(len(s))
	return m.Clone(s)
}

// text is a buffer for a string. It charges for every added byte.
type text struct {
	m *lua.Machine
	b []byte
}

func (t *text) reserve(n int) {
	if cap(t.b)-len(t.b) >= n {
		return
	}
	size := max(2*cap(t.b), len(t.b)+n, 64)
	t.m.Alloc(size)
	t.b = append(make([]byte, 0, size), t.b...)
}

func (t *text) add(s string) {
	t.reserve(len(s))
	chargeBytes(t.m, len(s))
	t.b = append(t.b, s...)
}

func (t *text) addByte(b byte) {
	t.reserve(1)
	t.b = append(t.b, b)
}

func (t *text) value() lua.Value { return t.m.NewString(t.b) }
