package lua

import (
	"strings"

	"redoubt/fsm/script/number"
)

// addBasics adds the basic functions that scripts of Redis have.
func (m *Machine) addBasics() {
	g := m.globals
	for _, f := range []struct {
		name string
		f    GoFunction
	}{
		{"assert", basicAssert}, {"collectgarbage", basicCollectGarbage}, {"error", basicError},
		{"gcinfo", basicGCInfo}, {"getmetatable", basicGetMetatable},
		{"load", basicLoad}, {"loadstring", basicLoadString}, {"next", basicNext},
		{"pcall", Pcall}, {"rawequal", basicRawEqual}, {"rawget", basicRawGet},
		{"rawset", basicRawSet}, {"select", basicSelect}, {"setmetatable", basicSetMetatable},
		{"tonumber", basicToNumber}, {"tostring", basicToString}, {"type", basicType},
		{"unpack", basicUnpack}, {"xpcall", basicXpcall},
	} {
		g.SetString(f.name, m.NewFunction(f.f))
	}
	next := g.GetString("next")
	m.next = next.function()
	g.SetString("pairs", m.NewFunction(basicPairs, next))
	step := m.NewFunction(ipairsStep)
	m.ipairsStep = step.function()
	g.SetString("ipairs", m.NewFunction(basicIpairs, step))
	g.SetString("_G", g.Value())
	g.SetString("_VERSION", String("Lua 5.1"))
}

func basicAssert(c *Call) {
	if !c.Any(1).Truth() {
		c.Errorf("%s", c.OptString(2, "assertion failed!"))
	}
	c.PushAll(c.args(1))
}

// basicCollectGarbage does nothing. A script must not see when Go collects garbage, because the
// time differs between nodes.
func basicCollectGarbage(c *Call) {
	switch option := c.OptString(1, "collect"); option {
	case "count":
		c.Push(Number(float64(c.m.memory.fresh) / 1024))
	case "step":
		c.Push(True)
	case "stop", "restart", "collect", "setpause", "setstepmul":
		c.Push(Number(0))
	default:
		c.BadArgument(1, "invalid option '"+c.m.Announced(option, 1)+"'")
	}
}

func basicGCInfo(c *Call) { c.Push(Number(float64(c.m.memory.fresh / 1024))) }

func basicError(c *Call) {
	v, level := c.Arg(1), c.OptInt(2, 1)
	if text, ok := c.m.ToString(v); ok && level > 0 {
		c.m.Surcharge(min(int(level), len(c.m.running.frames)) / 2)
		v = String(c.m.place(level) + c.m.Announced(text, 1))
	}
	c.Throw(v)
}

func basicGetMetatable(c *Call) {
	meta := c.m.metatable(c.Any(1))
	switch protected := meta.event(eventMetatable); {
	case meta == nil:
		c.Push(Nil)
	case protected.IsNil():
		c.Push(meta.Value())
	default:
		c.Push(protected)
	}
}

func basicSetMetatable(c *Call) {
	t := c.Table(1)
	if k := c.Arg(2).Kind(); k != KindTable && (k != KindNil || c.Count() < 2) {
		c.BadArgument(2, "nil or table expected")
	}
	if !t.meta.event(eventMetatable).IsNil() {
		c.Errorf("cannot change a protected metatable")
	}
	t.SetMetatable(c.Arg(2).AsTable())
	c.Push(c.Arg(1))
}

func basicNext(c *Call) {
	k, v := c.Table(1).Next(c.Arg(2))
	c.Push(k)
	if !k.IsNil() {
		c.Push(v)
	}
}

func basicPairs(c *Call) {
	c.Table(1)
	c.Push(c.Held(0))
	c.Push(c.Arg(1))
	c.Push(Nil)
}

func basicIpairs(c *Call) {
	c.Table(1)
	c.Push(c.Held(0))
	c.Push(c.Arg(1))
	c.Push(Number(0))
}

func ipairsStep(c *Call) {
	i := c.Int(2) + 1
	if v := c.Table(1).GetInt(i); !v.IsNil() {
		c.Push(Number(float64(i)))
		c.Push(v)
	}
}

func basicRawEqual(c *Call) {
	if s, ok := c.Any(1).AsString(); ok {
		c.m.Surcharge(len(s) / bytesPerInstruction)
	}
	c.Push(Bool(RawEqual(c.Any(1), c.Any(2))))
}

func basicRawGet(c *Call) { c.Push(c.Table(1).Get(c.Any(2))) }

func basicRawSet(c *Call) {
	t := c.Table(1)
	t.Set(c.Any(2), c.Any(3))
	c.Push(c.Arg(1))
}

func basicSelect(c *Call) {
	if s, is := c.Arg(1).AsString(); is && strings.HasPrefix(s, "#") {
		c.Push(Number(float64(c.Count() - 1)))
		return
	}
	i := c.Int(1)
	if i < 0 {
		i += c.Count()
	}
	if i < 1 {
		c.BadArgument(1, "index out of range")
	}
	c.PushAll(c.args(i + 1))
}

func basicToNumber(c *Call) {
	base := c.OptInt(2, 10)
	if base == 10 {
		if f, ok := c.m.number(c.Any(1)); ok {
			c.Push(Number(f))
		} else {
			c.Push(Nil)
		}
		return
	}
	s := c.String(1)
	c.m.Charge(len(s) / bytesPerInstruction)
	if base < 2 || base > 36 {
		c.BadArgument(2, "base out of range")
	}
	if f, ok := number.ParseBase(c.m.Announced(s, number.ParseCopies), base); ok {
		c.Push(Number(f))
	} else {
		c.Push(Nil)
	}
}

func basicToString(c *Call) {
	v := c.Any(1)
	if h := c.m.metamethod(v, eventToString); !h.IsNil() {
		c.Push(c.Call(h, v))
		return
	}
	if v.isString() {
		c.Push(v)
		return
	}
	text, ok := c.m.ToString(v)
	if !ok {
		c.m.SurchargeLazily(addressCharge)
		text = v.text()
	}
	c.Push(c.m.NewString([]byte(text)))
}

func basicType(c *Call) { c.Push(String(c.Any(1).Kind().String())) }

// maxUnpacked is the maximum number of values that unpack may put on the stack.
const maxUnpacked = 8000

func basicUnpack(c *Call) {
	t := c.Table(1)
	from := int(int32(c.OptInt(2, 1)))
	to := int(int32(c.OptInt(3, t.Len())))
	if from > to {
		return
	}
	if to-from+1+c.Count() > maxUnpacked {
		c.Errorf("too many results to unpack")
	}
	c.m.Charge(to - from)
	for i := from; i <= to; i++ {
		c.Push(t.GetInt(i))
	}
}

// Pcall is Lua's pcall with one difference. For an error with a text in its field err, such as
// that of redis.call, it returns only the text, as Redis did before version 7.
func Pcall(c *Call) {
	if c.Count() == 0 { // Redis then calls its own result, true
		c.Push(False)
		c.Push(String("attempt to call a boolean value"))
		return
	}
	results, err := c.Protected(c.Any(1), c.args(2)...)
	if err == nil {
		c.pushBehind(True, results)
		return
	}
	c.Push(False)
	t := err.Value.AsTable()
	if t == nil {
		c.Push(err.Value)
		return
	}
	text := t.GetString("err")
	if !isText(text) {
		c.Push(err.Value) // and the field err, as Redis does
	}
	c.Push(text)
}

// args returns the arguments from index from on.
func (c *Call) args(from int) []Value {
	if from > c.count {
		return nil
	}
	return c.co.stack[c.base+from-1 : c.base+c.count]
}

// pushBehind pushes a value and then the results of a call. The results start at the position
// where the value belongs, so they move up by one.
func (c *Call) pushBehind(first Value, results []Value) {
	last := first
	for _, v := range results {
		c.Push(last)
		last = v
	}
	c.Push(last)
}

func basicXpcall(c *Call) {
	handler := c.Any(2) // Redis misses it first
	f := c.Any(1)
	results, err := c.Protected(f)
	if err == nil {
		c.pushBehind(True, results)
		return
	}
	results, err = c.Protected(handler, err.Value)
	if err != nil {
		c.Push(False)
		c.Push(String("error in error handling"))
		return
	}
	c.pushBehind(False, results[:min(1, len(results))])
}

func basicLoadString(c *Call) {
	source := c.String(1)
	c.load(source, c.OptString(2, source))
}

func basicLoad(c *Call) {
	reader, name := c.Function(1), c.OptString(2, "=(load)")
	var source strings.Builder
	for {
		r, err := c.Protected(reader)
		if err != nil {
			c.Push(Nil)
			c.Push(err.Value)
			return
		}
		if len(r) == 0 || r[0].IsNil() {
			break
		}
		piece, ok := c.m.ToString(r[0])
		if !ok {
			c.Push(Nil)
			c.Push(c.m.NewText(c.m.place(1) + "reader function must return a string"))
			return
		}
		if piece == "" {
			break
		}
		c.m.Alloc(2 * len(piece))
		source.WriteString(piece)
	}
	c.load(source.String(), name)
}

func (c *Call) load(source, name string) {
	p, err := c.m.Compile(name, source)
	switch e := err.(type) {
	case nil:
		c.Push(c.m.Load(p))
	case *Error:
		c.Push(Nil)
		c.Push(e.Value)
	default:
		panic(err)
	}
}

// Load makes a function from a program.
func (m *Machine) Load(p *Program) Value { return m.closure(nil, nil, p.main).Value() }
