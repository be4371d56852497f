package script

import (
	"strings"

	"redoubt/fsm/script/lua"
	"redoubt/fsm/script/number"
	"redoubt/resp"
)

// maxReplyDepth is the maximum nesting of tables in a reply.
const maxReplyDepth = 7995

// replyWriter converts Lua values to a reply.
type replyWriter struct {
	m           *lua.Machine
	dst         []byte
	proto       int // of the client
	scriptProto int // the version that the script selected with redis.setresp
}

// spend charges for n bytes of the reply before they are written.
func (w *replyWriter) spend(n int) {
	w.m.Charge(1 + n/16)
	w.m.Alloc(16 + n)
}

func (w *replyWriter) value(v lua.Value, depth int) {
	switch v.Kind() {
	case lua.KindString:
		s, _ := v.AsString()
		w.spend(len(s))
		w.dst = resp.AppendBulkString(w.dst, s)
	case lua.KindBoolean:
		w.spend(0)
		switch {
		case w.scriptProto == 3:
			w.dst = resp.AppendBool(w.dst, v.Truth(), w.proto)
		case v.Truth():
			w.dst = resp.AppendInt(w.dst, 1)
		default:
			w.dst = resp.AppendNull(w.dst, w.proto)
		}
	case lua.KindNumber:
		w.spend(0)
		f, _ := v.AsNumber()
		w.dst = resp.AppendInt(w.dst, number.ToInt64(f))
	case lua.KindTable:
		w.spend(0)
		if depth == maxReplyDepth {
			w.dst = resp.AppendError(w.dst, "ERR reached lua stack limit")
			return
		}
		w.table(v.AsTable(), depth+1)
	default:
		w.spend(0)
		w.dst = resp.AppendNull(w.dst, w.proto)
	}
}

// table writes a table. The first of these fields that the table has determines the type: err,
// ok, double, big_number, verbatim_string, map, set. A table without them is an array.
func (w *replyWriter) table(t *lua.Table, depth int) {
	if text, ok := t.GetString("err").AsString(); ok {
		w.spend(len(text))
		w.dst = resp.AppendError(w.dst, text)
	} else if text, ok := t.GetString("ok").AsString(); ok {
		w.spend(len(text))
		w.dst = resp.AppendSimple(w.dst, text)
	} else if f, ok := t.GetString("double").AsNumber(); ok {
		w.dst = resp.AppendDouble(w.dst, f, w.proto)
	} else if digits, ok := t.GetString("big_number").AsString(); ok {
		w.spend(len(digits))
		w.dst = resp.AppendBigNumber(w.dst, strings.NewReplacer("\r", " ", "\n", " ").Replace(digits), w.proto)
	} else if w.verbatim(t.GetString("verbatim_string").AsTable()) {
		return
	} else if m := t.GetString("map").AsTable(); m != nil {
		w.dst = resp.AppendMap(w.dst, w.count(m), w.proto)
		for key, value := range m.All {
			w.value(key, depth)
			w.value(value, depth)
		}
	} else if s := t.GetString("set").AsTable(); s != nil {
		w.dst = resp.AppendSet(w.dst, w.count(s), w.proto)
		for key := range s.All {
			w.value(key, depth)
		}
	} else {
		w.array(t, depth)
	}
}

func (w *replyWriter) count(t *lua.Table) (n int) {
	for range t.All {
		n++
	}
	w.m.ChargeVisits(n)
	return n
}

// array writes the elements up to the first nil.
func (w *replyWriter) array(t *lua.Table, depth int) {
	n := 0
	for !t.GetInt(n + 1).IsNil() {
		n++
	}
	w.m.ChargeVisits(n)
	w.dst = resp.AppendArray(w.dst, n)
	for i := range n {
		w.value(t.GetInt(i+1), depth)
	}
}

// verbatim writes a table that has the fields format and string. Otherwise it returns false.
func (w *replyWriter) verbatim(t *lua.Table) bool {
	if t == nil {
		return false
	}
	format, ok := t.GetString("format").AsString()
	text, hasText := t.GetString("string").AsString()
	if !ok || !hasText {
		return false
	}
	w.spend(len(text))
	format = format[:min(len(format), 3)]
	w.dst = resp.AppendVerbatim(w.dst, (format + "   ")[:3], text, w.proto)
	return true
}
