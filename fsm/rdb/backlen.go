package rdb

import (
	"encoding/binary"
	"math"
	"math/bits"
	"strings"
)

// Each item of a listpack ends with its own length, for reading backwards: the "backlen". Each byte has seven bits of
// it. At the borders 2^14-1, 2^21-1 and 2^28-1, where the length just fills its bytes, servers disagree about their
// number. A server finds the next item by its own rule, and does not check a listpack that it loads. So the other form
// makes it abort when a client reads the value.

// Backlen is the form of the backlen at a border. It is 0 for a value without such an item, which suits all servers.
type Backlen uint8

// The forms are bits, because a damaged value may have both.
const (
	// ShortBacklen is the form of Redis since 8.8, and of Valkey since 9.1.
	ShortBacklen Backlen = 1 << iota
	// LongBacklen begins with an additional zero. It is the form of all older servers, of KeyDB and of Dragonfly.
	LongBacklen
)

// firstBorder is the length of the shortest item that has two forms, with its head.
const firstBorder = 1<<14 - 1

func isBorder(length int) bool {
	return length == firstBorder || length == 1<<21-1 || length == 1<<28-1
}

func shortBacklenBytes(length int) int { return (bits.Len(uint(length)) + 6) / 7 }

func appendBacklen(dst []byte, length int, form Backlen) []byte {
	n := shortBacklenBytes(length)
	if form == LongBacklen && isBorder(length) {
		n++
	}
	dst = append(dst, byte(length>>(7*(n-1))))
	for i := n - 2; i >= 0; i-- {
		dst = append(dst, byte(length>>(7*i))|0x80)
	}
	return dst
}

// skipBacklen skips the end of an item of this length.
func (r *reader) skipBacklen(length int) {
	switch {
	case !isBorder(length):
	case len(r.b) > 0 && r.b[0] == 0: // the short form begins with 0x7f
		r.backlen |= LongBacklen
		r.take(1)
	default:
		r.backlen |= ShortBacklen
	}
	r.take(uint64(shortBacklenBytes(length)))
}

// Backlen returns the form that the value has. It is known when the value was read.
func (v *Value) Backlen() Backlen { return v.in.backlen }

// BacklenOf returns the form that a payload has.
func BacklenOf(payload []byte) (form Backlen) {
	eachBorderListpack(payload, math.MaxInt32, func(l borderListpack) { form |= l.backlen })
	return form
}

// WithBacklen returns a payload in a form. Only listpacks that have the other form change, and are not compressed
// afterwards. The payload is returned as it is if it is damaged, if its long listpacks decompress to more than
// maxBytes, or if form is 0.
func WithBacklen(payload []byte, form Backlen, maxBytes int) []byte {
	if form == 0 {
		return payload
	}
	var w Writer
	copied := 0
	ok := eachBorderListpack(payload, maxBytes, func(l borderListpack) {
		if l.backlen != form {
			w.append(payload[copied:l.from])
			w.Text(listpackWith(l.bytes, form))
			copied = l.to
		}
	})
	if !ok || copied == 0 || !isIntact(payload) {
		return payload
	}
	w.append(payload[copied : len(payload)-8]) // with its version
	w.uint64(checksum(w.b))
	return w.b
}

// listpackWith returns a copy of an intact listpack in a form.
func listpackWith(listpack []byte, form Backlen) []byte {
	out := make([]byte, listpackHeadBytes, len(listpack)+len(listpack)/firstBorder)
	copy(out, listpack)
	for in := (reader{b: listpack[listpackHeadBytes:]}); in.b[0] != packedEnd; {
		item := in.b
		in.listpackItem()
		length := len(item) - len(in.b)
		in.skipBacklen(length)
		out = appendBacklen(append(out, item[:length]...), length, form)
	}
	out = append(out, packedEnd)
	binary.LittleEndian.PutUint32(out, uint32(len(out)))
	return out
}

// borderListpack is an intact listpack that has an item at a border.
type borderListpack struct {
	bytes    []byte // without compression
	from, to int    // where the payload has its string
	backlen  Backlen
}

// eachBorderListpack visits those of a payload, and reports whether it could read all listpacks. It neither
// decompresses nor decodes short ones, so it costs a usual value next to nothing.
func eachBorderListpack(payload []byte, maxBytes int, visit func(borderListpack)) bool {
	end := len(payload) - footBytes
	if end < 1 {
		return false
	}
	r := &reader{b: payload[1:end], spare: uint64(maxBytes)}
	r.eachListpack(payload[0], func() {
		if r.nextTextBytes() < firstBorder {
			r.skipText()
			return
		}
		l := borderListpack{from: end - len(r.b)}
		l.bytes, r.backlen = r.text(), 0
		r.listpack(l.bytes, func([]byte) {})
		l.to, l.backlen = end-len(r.b), r.backlen
		if r.err == nil && l.backlen != 0 {
			visit(l)
		}
	})
	return r.err == nil
}

// eachListpack calls read in front of each string of a value that is a listpack. read must take that string.
func (r *reader) eachListpack(form byte, read func()) {
	switch form {
	case formHashListpack, formZsetListpack, formSetListpack:
		read()
	case formHashTriples:
		r.uint64() // the earliest expiry
		read()
	case formQuicklist2:
		for n := r.number(); n > 0 && r.err == nil; n-- {
			if r.number() == nodeListpack {
				read()
			} else {
				r.skipText()
			}
		}
	case formStream, formStream2, formStream3, formStream4, formStream5:
		for n := r.number(); n > 0 && r.err == nil; n-- {
			r.skipText() // the first ID
			read()
		}
	}
}

// nextTextBytes returns the length of the next string in a payload after decompression, or 0 for a number. It takes no
// byte.
func (r *reader) nextTextBytes() uint64 {
	ahead := reader{b: r.b}
	switch n, isEncoded := ahead.length(); {
	case !isEncoded:
		return n
	case n == textLZF:
		ahead.number() // the compressed length
		return ahead.number()
	}
	return 0
}

// BacklenProbe returns a transaction that makes a server show its form. Its version would only allow a guess: there are
// forks and backports. The key must not exist, and no client sees it. BacklenOf takes the element BacklenProbeReply of
// the last reply.
func BacklenProbe(key string) [][]string {
	const headBytes = 5
	text := strings.Repeat("x", firstBorder-headBytes)
	return [][]string{{"MULTI"}, {"XADD", key, "1-1", "f", text}, {"DUMP", key}, {"DEL", key}, {"EXEC"}}
}

// BacklenProbeReply is the place of DUMP in the transaction of BacklenProbe.
const BacklenProbeReply = 1
