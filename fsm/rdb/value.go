package rdb

import (
	"encoding/binary"
	"math"
	"strconv"

	"redoubt/fsm/keyspace"
)

// Value is a value in a payload or a file. It can be read only once.
type Value struct {
	Kind   keyspace.Kind // Missing for the type of a module
	Module string        // the name of that type
	form   byte
	in     *reader
}

// Open checks the version and the checksum of a DUMP payload. If they are wrong, ok is false.
// maxBytes limits the total size of the decompressed strings.
func Open(payload []byte, maxBytes int) (v *Value, ok bool) {
	n := len(payload) - footBytes
	if n < 1 || binary.LittleEndian.Uint16(payload[n:]) > newestVersion || !isIntact(payload) {
		return nil, false
	}
	return &Value{Kind: kinds[payload[0]], form: payload[0], in: &reader{b: payload[1:n], spare: uint64(maxBytes)}}, true
}

// OpenAnyVersion is like Open, but also accepts payloads of newer servers, whose usual types have
// not changed, and values of modules. ok is false for a type that this package does not know.
func OpenAnyVersion(payload []byte, maxBytes int) (v *Value, ok bool) {
	n := len(payload) - footBytes
	if n < 1 || !isIntact(payload) {
		return nil, false
	}
	v = new(valueOf(payload[0], payload[1:n], &reader{b: payload[1:n], spare: uint64(maxBytes)}))
	return v, v.Kind != keyspace.Missing || v.Module != ""
}

// valueOf returns a Value whose bytes begin with head.
func valueOf(form byte, head []byte, in *reader) Value {
	v := Value{Kind: kindOf(form), form: form, in: in}
	if form == formModule {
		v.Module = moduleName((&reader{b: head}).number())
	}
	return v
}

// Text returns the value of a string. It may share memory with the payload.
func (v *Value) Text() ([]byte, error) {
	text := v.in.text()
	return text, v.end()
}

// Chunks calls visit for the value of a string, at least once. All parts but the last have chunkBytes. A part is valid
// during the call, and may be of a damaged value.
func (v *Value) Chunks(chunkBytes int, visit func([]byte)) error {
	v.in.chunks(chunkBytes, visit)
	return v.end()
}

// end returns an error if the value was invalid or has unread bytes.
func (v *Value) end() error {
	if v.in.window == nil && len(v.in.b) > 0 {
		v.in.fail("%d bytes after the end of the value", len(v.in.b))
	}
	return v.in.err
}

// Item is an element of a list, a member of a set or a sorted set, or a field of a hash. The slices
// may share memory with the payload.
type Item struct {
	Text     []byte
	Value    []byte // value of a field, or a score in decimal
	ExpireAt int64  // Unix time in ms at which a field expires; 0 = never
}

// AnnouncedFields returns how many fields the payload of a large hash claims to have, or else 0. Call it before Items.
func (v *Value) AnnouncedFields() int {
	if v.form != formHash {
		return 0
	}
	return int(min((&reader{b: v.in.b}).number(), math.MaxInt32))
}

// IsSkiplist reports whether the value is a sorted set that was not stored as one string.
func (v *Value) IsSkiplist() bool { return v.form == formSortedSet || v.form == formSortedSet2 }

// Items calls visit for all items of a list, a set, a sorted set or a hash.
func (v *Value) Items(visit func(Item)) error {
	size := 1 // number of strings per item
	switch {
	case v.form == formHashExpiring || v.form == formHashTriples || v.form == formHashValkey:
		size = 3
	case v.Kind == keyspace.Hash || v.Kind == keyspace.SortedSet:
		size = 2
	}
	texts := make([][]byte, 0, 3)
	v.items(func(text []byte) {
		texts = append(texts, text)
		if len(texts) < size {
			return
		}
		item := Item{Text: texts[0]}
		if size > 1 {
			item.Value = texts[1]
		}
		if size > 2 {
			var ok bool
			if item.ExpireAt, ok = parseInt(texts[2]); !ok || item.ExpireAt < 0 {
				v.in.fail("a field has the invalid expiry %q", texts[2][:min(len(texts[2]), maxDigits)])
			}
		}
		texts = texts[:0]
		visit(item)
	})
	if len(texts) > 0 {
		v.in.fail("the last item is not complete")
	}
	return v.end()
}

func (v *Value) items(visit func(item []byte)) {
	r := v.in
	switch v.form {
	case formListZiplist, formZsetZiplist, formHashZiplist:
		r.ziplist(r.text(), visit)
		return
	case formHashListpack, formZsetListpack, formSetListpack:
		r.listpack(r.text(), visit)
		return
	case formSetIntset:
		r.intset(r.text(), visit)
		return
	case formHashZipmap:
		r.zipmap(r.text(), visit)
		return
	case formHashTriples:
		r.uint64() // the earliest expiry
		r.listpack(r.text(), visit)
		return
	case formHashExpiring:
		r.expiringHash(visit)
		return
	}
	for n := r.number(); n > 0 && r.err == nil; n-- {
		switch v.form {
		case formList, formSet:
			visit(r.text())
		case formHash:
			visit(r.text())
			visit(r.text())
		case formHashValkey:
			visit(r.text())
			visit(r.text())
			visit(r.decimal(max(int64(r.uint64()), 0))) // -1: never
		case formSortedSet:
			visit(r.text())
			visit(r.scoreText())
		case formSortedSet2:
			visit(r.text())
			visit(strconv.AppendFloat(nil, math.Float64frombits(r.uint64()), 'g', -1, 64))
		case formQuicklist:
			r.ziplist(r.text(), visit)
		case formQuicklist2:
			r.quicklistNode(visit)
		default:
			r.fail("unknown type %d", v.form)
		}
	}
}

// expiringHash reads a hash whose fields can expire. The expiry of a field is stored before it: 0
// for never, or the distance from the earliest expiry plus 1.
func (r *reader) expiringHash(visit func(text []byte)) {
	earliest := r.uint64()
	for n := r.number(); n > 0 && r.err == nil; n-- {
		expireAt := r.number()
		if expireAt > 0 {
			expireAt += earliest - 1
		}
		visit(r.text())
		visit(r.text())
		visit(r.decimal(int64(expireAt)))
	}
}

func (r *reader) quicklistNode(visit func(item []byte)) {
	switch r.number() {
	case nodeElement:
		visit(r.text())
	case nodeListpack:
		r.listpack(r.text(), visit)
	default:
		r.fail("a node of a list is neither an element nor a listpack")
	}
}

// scoreText reads a score as a decimal string. Its length is one byte, whose highest values mean
// NaN and infinity.
func (r *reader) scoreText() []byte {
	switch n := r.byte(); n {
	case 253:
		return []byte("nan")
	case 254:
		return []byte("inf")
	case 255:
		return []byte("-inf")
	default:
		return r.take(uint64(n))
	}
}
