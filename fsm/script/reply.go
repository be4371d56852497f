package script

import (
	"strings"

	"redoubt/fsm/script/lua"
	"redoubt/fsm/script/number"
	"redoubt/internal/bigbytes"
	"redoubt/resp"
)

// maxReplyDepth is the maximum nesting of tables in a reply.
const maxReplyDepth = 7995

// replyWriter converts Lua values to a reply.
type replyWriter struct {
	m           *lua.Machine
	dst         []byte
	maxBytes    int64 // bounds only the spare capacity of dst
	proto       int   // of the client
	scriptProto int   // the version that the script selected with redis.setresp

	// open has the tables whose heads are written, the innermost last. A recursion would take 8 MB of stack.
	open []openTable
}

func (e *environment) replyWriter(dst []byte) replyWriter {
	r := &e.run
	return replyWriter{m: e.lua, dst: dst, maxBytes: r.replyBytes, proto: r.proto, scriptProto: r.scriptProto}
}

// openTable is the position of a replyWriter in an array, a map or a set.
type openTable struct {
	table *lua.Table
	kind  tableKind
	at    int
	value lua.Value // of a map whose key was the last element; otherwise nil
}

type tableKind uint8

const (
	arrayTable tableKind = iota
	mapTable
	setTable
)

// next returns the next element, or nil after the last one.
func (o *openTable) next() (element lua.Value) {
	switch {
	case o.kind == arrayTable:
		o.at++
		element = o.table.GetInt(o.at)
	case o.kind == setTable:
		element, _, o.at = o.table.After(o.at)
	case o.value.IsNil():
		element, o.value, o.at = o.table.After(o.at)
	default:
		element, o.value = o.value, lua.Value{}
	}
	return element
}

// write writes a value with all its elements.
func (w *replyWriter) write(v lua.Value) {
	w.value(v)
	for len(w.open) > 0 {
		last := len(w.open) - 1
		if element := w.open[last].next(); element.IsNil() {
			w.open = w.open[:last]
		} else {
			w.value(element)
		}
	}
}

// spend charges for n bytes of the reply before they are written.
func (w *replyWriter) spend(n int) {
	w.m.Charge(1 + n/16)
	w.m.Alloc(16 + n)
	w.reserve(n)
}

// reserve makes room for a value of n bytes. It announces a long buffer.
func (w *replyWriter) reserve(n int) {
	const longBytes, frameBytes = 1 << 20, 512 // a frame may be a number with all its digits
	need := len(w.dst) + n + frameBytes
	if need <= max(cap(w.dst), longBytes) {
		return
	}
	leftBytes := int64(need) // the old and the new buffer are alive together
	if w.maxBytes >= int64(need) {
		leftBytes = min(leftBytes, w.maxBytes-int64(need))
	}
	capacity := bigbytes.Capacity(w.dst, need, int(leftBytes))
	w.m.Announce(capacity)
	w.dst = bigbytes.WithCapacity(w.dst, capacity)
}

// value writes a value. Of a table with elements it writes only the head.
func (w *replyWriter) value(v lua.Value) {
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
		if len(w.open) == maxReplyDepth {
			w.dst = resp.AppendError(w.dst, "ERR reached lua stack limit")
			return
		}
		w.table(v.AsTable())
	default:
		w.spend(0)
		w.dst = resp.AppendNull(w.dst, w.proto)
	}
}

// lineCopies is how often a text is copied to remove its line breaks.
const lineCopies = 3

// table writes a table. The first of these fields that the table has determines the type: err,
// ok, double, big_number, verbatim_string, map, set. A table without them is an array.
func (w *replyWriter) table(t *lua.Table) {
	if text, ok := t.GetString("err").AsString(); ok {
		w.spend(len(text))
		w.dst = resp.AppendError(w.dst, w.m.Announced(text, lineCopies))
	} else if text, ok := t.GetString("ok").AsString(); ok {
		w.spend(len(text))
		w.dst = resp.AppendSimple(w.dst, w.m.Announced(text, lineCopies))
	} else if f, ok := t.GetString("double").AsNumber(); ok {
		w.dst = resp.AppendDouble(w.dst, f, w.proto)
	} else if digits, ok := t.GetString("big_number").AsString(); ok {
		w.spend(len(digits))
		w.m.Announced(digits, lineCopies)
		w.dst = resp.AppendBigNumber(w.dst, strings.NewReplacer("\r", " ", "\n", " ").Replace(digits), w.proto)
	} else if w.verbatim(t.GetString("verbatim_string").AsTable()) {
		return
	} else if m := t.GetString("map").AsTable(); m != nil {
		w.dst = resp.AppendMap(w.dst, w.count(m), w.proto)
		w.open = append(w.open, openTable{table: m, kind: mapTable})
	} else if s := t.GetString("set").AsTable(); s != nil {
		w.dst = resp.AppendSet(w.dst, w.count(s), w.proto)
		w.open = append(w.open, openTable{table: s, kind: setTable})
	} else {
		w.array(t)
	}
}

func (w *replyWriter) count(t *lua.Table) (n int) {
	for range t.All {
		n++
	}
	w.m.Surcharge(n)
	return n
}

// array begins an array of the elements up to the first nil.
func (w *replyWriter) array(t *lua.Table) {
	n := 0
	for !t.GetInt(n + 1).IsNil() {
		n++
	}
	w.m.Surcharge(n)
	w.dst = resp.AppendArray(w.dst, n)
	w.open = append(w.open, openTable{table: t})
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
