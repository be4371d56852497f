package suggest

import (
	"encoding/binary"
	"math"
	"slices"

	"redoubt/fsm/datatype"
	"redoubt/fsm/murmur"
	"redoubt/fsm/rdb"
)

// The RDB form has the number of suggestions, and then the string, the score and the payload of each. Texts end with a
// zero byte. Version 0 has no payloads.
const rdbVersion = 1

func save(v datatype.Value, w *rdb.ModuleWriter) {
	t := trie{v}
	from, to := t.span(nil)
	w.Unsigned(uint64(to - from))
	for s := range t.between(from, to) {
		w.Chunks(len(s.text())+1, slices.Values([][]byte{s.text(), {0}}))
		w.Double(float64(s.score))
		w.Chunks(len(s.payload)+1, slices.Values([][]byte{s.payload, {0}}))
	}
}

func eachSaved(r *rdb.ModuleReader, visit func(s []byte, score float32, payload []byte)) {
	text := func() []byte {
		b := r.Text()
		r.Require(len(b) > 0)
		return b[:len(b)-1]
	}
	r.Require(r.Version <= rdbVersion)
	for range r.Unsigned() {
		s, score := text(), r.Double()
		r.Require(fits(s) && !hasZeroByte(s) && !math.IsNaN(score))
		var payload []byte
		if r.Version > 0 {
			payload = text()
		}
		visit(s, float32(score), payload)
	}
}

func load(r *rdb.ModuleReader, e datatype.Edit) {
	e.SetItem([]byte{headItem}, nil)
	eachSaved(r, func(s []byte, score float32, payload []byte) { put(e, suggestion{pathOf(s), score, payload}) })
}

// content adds hashes up, because the order in Redis depends on the history of the value.
func content(r *rdb.ModuleReader, _ func([]byte)) (header []byte) {
	var sum uint64
	eachSaved(r, func(s []byte, score float32, payload []byte) {
		if score != 0 { // Redis drops it when it loads the value
			sum += murmur.Sum64(payload, murmur.Sum64(append(appendFloat(nil, score), s...), 0))
		}
	})
	return binary.LittleEndian.AppendUint64(nil, sum)
}
