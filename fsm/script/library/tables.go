package library

import "redoubt/fsm/script/lua"

var tableFunctions = functions{
	{"concat", tableConcat},
	{"foreach", tableForeach},
	{"foreachi", tableForeachi},
	{"getn", func(c *lua.Call) { pushInt(c, c.Table(1).Len()) }},
	{"maxn", tableMaxn},
	{"insert", tableInsert},
	{"remove", tableRemove},
	{"setn", tableSetn},
	{"sort", tableSort},
}

func tableConcat(c *lua.Call) {
	separator := c.OptString(2, "")
	t := c.Table(1)
	i, last := optInt32(c, 3, 1), optInt32(c, 4, t.Len())
	all := text{m: c.Machine(), b: c.Machine().Scratch()}
	for ; i <= last; i++ {
		v := t.GetInt(i)
		s, ok := c.Machine().ToString(v)
		if !ok {
			c.Errorf("invalid value (%s) at index %d in table for 'concat'", v.Kind(), i)
		}
		all.add(s)
		if i < last {
			all.add(separator)
		}
	}
	c.Push(all.value())
}

func tableForeach(c *lua.Call) {
	t, f := c.Table(1), c.Function(2)
	for key, value := t.Next(lua.Nil); !key.IsNil(); key, value = t.Next(key) {
		if result := c.Call(f, key, value); !result.IsNil() {
			c.Push(result)
			return
		}
	}
}

func tableForeachi(c *lua.Call) {
	t, f := c.Table(1), c.Function(2)
	for i := range t.Len() {
		if result := c.Call(f, lua.Number(float64(i+1)), t.GetInt(i+1)); !result.IsNil() {
			c.Push(result)
			return
		}
	}
}

func tableMaxn(c *lua.Call) {
	highest, count := 0.0, 0
	for key := range c.Table(1).All {
		count++
		if f, ok := key.AsNumber(); ok && f > highest {
			highest = f
		}
	}
	c.Machine().Charge(count)
	c.Push(lua.Number(highest))
}

func tableInsert(c *lua.Call) {
	t := c.Table(1)
	end := t.Len() + 1
	switch c.Count() {
	case 2:
		t.SetInt(end, c.Arg(2))
	case 3:
		at := int32Argument(c, 2)
		end = max(end, at)
		c.Machine().Charge(end - at)
		for i := end; i > at; i-- {
			t.SetInt(i, t.GetInt(i-1))
		}
		t.SetInt(at, c.Arg(3))
	default:
		c.Errorf("wrong number of arguments to 'insert'")
	}
}

func tableRemove(c *lua.Call) {
	t := c.Table(1)
	end := t.Len()
	at := optInt32(c, 2, end)
	if at < 1 || at > end {
		return
	}
	c.Machine().Charge(end - at)
	c.Push(t.GetInt(at))
	for ; at < end; at++ {
		t.SetInt(at, t.GetInt(at+1))
	}
	t.SetInt(end, lua.Nil)
}

func tableSetn(c *lua.Call) {
	c.Table(1)
	c.Errorf("'setn' is obsolete")
}
