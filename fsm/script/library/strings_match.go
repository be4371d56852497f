package library

import (
	"strings"

	"redoubt/fsm/script/lua"
	"redoubt/fsm/script/pattern"
)

func stringFind(c *lua.Call)  { find(c, true) }
func stringMatch(c *lua.Call) { find(c, false) }

// find implements string.find, which also returns the position, and string.match.
func find(c *lua.Call, withPlace bool) {
	s, p := c.String(1), c.String(2)
	c.Machine().ChargeScan(len(p))
	start := min(max(fromEnd(c.OptInt(3, 1), len(s))-1, 0), len(s))
	if withPlace && (c.Arg(4).Truth() || pattern.IsPlain(p)) {
		findPlain(c, s, p, start)
		return
	}
	m := pattern.New(s, p, c.Machine())
	from, to, err := m.Find(start)
	m.Done()
	checkPattern(c, err)
	if from < 0 {
		c.Push(lua.Nil)
		return
	}
	captures := m.Captures()
	if withPlace {
		pushInt(c, from+1)
		pushInt(c, to)
	} else {
		captures = max(captures, 1)
	}
	for i := range captures {
		c.Push(captured(c, &m, i, from, to))
	}
}

func findPlain(c *lua.Call, s, wanted string, start int) {
	chargeBytes(c.Machine(), len(s)-start)
	at := indexOf(c.Machine(), s[start:], wanted)
	if at < 0 {
		c.Push(lua.Nil)
		return
	}
	pushInt(c, start+at+1)
	pushInt(c, start+at+len(wanted))
}

// indexOf is strings.Index, which takes quadratic time for some long texts. So this charges for each comparison.
func indexOf(m *lua.Machine, s, wanted string) int {
	const prefixBytes = 32
	if len(wanted) <= prefixBytes {
		return strings.Index(s, wanted)
	}
	for at := 0; ; at++ {
		skipped := strings.Index(s[at:], wanted[:prefixBytes])
		at += skipped
		switch {
		case skipped < 0 || len(s)-at < len(wanted):
			return -1
		case strings.HasPrefix(s[at:], wanted):
			return at
		}
		m.Surcharge(4 + len(wanted)/128)
	}
}

func checkPattern(c *lua.Call, err error) {
	if err != nil {
		c.Errorf("%s", err)
	}
}

// captured returns a capture of the match between two positions.
func captured(c *lua.Call, m *pattern.Matcher, i, from, to int) lua.Value {
	s, position, err := m.Capture(i, from, to)
	checkPattern(c, err)
	if position > 0 {
		return lua.Number(float64(position))
	}
	return substring(c.Machine(), s)
}

func stringGmatch(c *lua.Call) {
	s, p := lua.String(c.String(1)), lua.String(c.String(2))
	c.Push(c.Machine().NewFunction(nextMatch, s, p, lua.Number(0)))
}

// nextMatch is the iterator of string.gmatch. It holds the text, the pattern, and the next
// position.
func nextMatch(c *lua.Call) {
	s, _ := c.Held(0).AsString()
	p, _ := c.Held(1).AsString()
	start, _ := c.Held(2).AsNumber()
	c.Machine().ChargeScan(len(p))
	m := pattern.New(s, p, c.Machine())
	if m.Anchored {
		c.Machine().Announce(len(p))
		m = pattern.New(s, "%"+p, c.Machine()) // in gmatch, ^ is an ordinary character
	}
	from, to, err := m.Find(int(start))
	m.Done()
	checkPattern(c, err)
	if from < 0 {
		return
	}
	next := to
	if from == to {
		next++
	}
	c.SetHeld(2, lua.Number(float64(next)))
	for i := range max(m.Captures(), 1) {
		c.Push(captured(c, &m, i, from, to))
	}
}

func stringGsub(c *lua.Call) {
	s, p, replacement := c.String(1), c.String(2), c.Arg(3)
	c.Machine().ChargeScan(len(p))
	limit := optInt32(c, 4, len(s)+1)
	switch replacement.Kind() {
	case lua.KindNumber, lua.KindString, lua.KindTable, lua.KindFunction:
	default:
		c.BadArgument(3, "string/function/table expected")
	}
	m := pattern.New(s, p, c.Machine())
	t := text{m: c.Machine()}
	at, count := 0, 0
	for count < limit {
		next := m.Skip(at)
		t.add(s[at:next])
		at = next
		end, err := m.Match(at)
		checkPattern(c, err)
		if end >= 0 {
			count++
			addReplacement(c, &t, &m, replacement, s[at:end], at)
		}
		switch {
		case end > at:
			at = end
		case at < len(s):
			t.addByte(s[at])
			at++
		default:
			limit = count
		}
		if m.Anchored {
			break
		}
	}
	m.Done()
	t.add(s[at:])
	c.Push(t.value())
	pushInt(c, count)
}

// addReplacement adds the replacement of the match that begins at a position.
func addReplacement(c *lua.Call, t *text, m *pattern.Matcher, replacement lua.Value, match string, at int) {
	var result lua.Value
	switch replacement.Kind() {
	case lua.KindTable:
		result = index(c, replacement, captured(c, m, 0, at, at+len(match)))
	case lua.KindFunction:
		var args [32]lua.Value
		count := max(m.Captures(), 1)
		for i := range count {
			args[i] = captured(c, m, i, at, at+len(match))
		}
		result = c.Call(replacement, args[:count]...)
	default:
		template, _ := t.m.ToString(replacement)
		addTemplate(c, t, m, template, match, at)
		return
	}
	if !result.Truth() {
		t.add(match)
		return
	}
	s, ok := t.m.ToString(result)
	if !ok {
		c.Errorf("invalid replacement value (a %s)", result.Kind())
	}
	t.add(s)
}

// addTemplate adds a text in which %0 to %9 mean the match and its captures.
func addTemplate(c *lua.Call, t *text, m *pattern.Matcher, template, match string, at int) {
	for {
		escape := strings.IndexByte(template, '%')
		if escape < 0 {
			t.add(template)
			return
		}
		t.add(template[:escape])
		if escape+1 == len(template) {
			t.addByte(0) // C reads the zero byte after the end of the text
			return
		}
		switch next := template[escape+1]; {
		case next == '0':
			t.add(match)
		case '1' <= next && next <= '9':
			s, _ := t.m.ToString(captured(c, m, int(next-'1'), at, at+len(match)))
			t.add(s)
		default:
			t.addByte(next)
		}
		template = template[escape+2:]
	}
}
