package rdb

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"
)

// Portable returns the payload of another server as one that our RESTORE or FUNCTION RESTORE accepts. Any other
// payload is returned as it is, also a damaged one and one of an unknown type.
func Portable(payload []byte) []byte {
	n := len(payload) - footBytes
	if n < 0 || binary.LittleEndian.Uint16(payload[n:]) <= newestVersion || !isIntact(payload) {
		return payload
	}
	if n > 0 && isNewStream(payload[0]) {
		return withOlderStream(payload, idmpVersion, Limits{})
	}
	if shapes[payload[0]] == "" && n > 0 && payload[0] != formLibrary {
		return payload
	}
	w := Writer{b: slices.Clone(payload[:n]), version: newestVersion}
	return w.Payload()
}

// ForRedis72 returns a payload as Redis 7.2 to 8.4 read it. A stream loses Stream.IDMP.
func ForRedis72(payload []byte) []byte {
	if len(payload) <= footBytes || payload[0] != formStream4 || !isIntact(payload) {
		return payload
	}
	return withOlderStream(payload, activeTimeVersion, Limits{})
}

// ForRedis70 returns a payload as Redis 7.0 reads it. A stream also loses Consumer.ActiveMs.
func ForRedis70(payload []byte) []byte {
	if len(payload) <= footBytes || payload[0] != formStream3 && payload[0] != formStream4 || !isIntact(payload) {
		return payload
	}
	return withOlderStream(payload, writtenVersion, Limits{})
}

// withOlderStream writes an intact payload of a stream again, in the oldest form that holds it. What needs more than
// a version of the format is left out. It returns a stream that cannot be read as it is.
func withOlderStream(payload []byte, version int, limits Limits) []byte {
	read := func(visit func(StreamID, [][]byte)) (*Stream, error) {
		v, _ := OpenAnyVersion(payload, math.MaxInt32)
		v.in.limits = limits
		return v.Stream(visit)
	}
	entries := uint64(0)
	s, err := read(func(StreamID, [][]byte) { entries++ })
	if err != nil {
		return payload
	}
	w := Writer{dropsActive: version < activeTimeVersion}
	if version < idmpVersion {
		s.IDMP = nil
	}
	s.Entries = entries
	w.Stream(s, func(yield func(StreamID, [][]byte) bool) { // a list of all entries would take much more memory
		wantsMore := true
		_, _ = read(func(id StreamID, fields [][]byte) { wantsMore = wantsMore && yield(id, fields) }) // as above
	})
	return w.Payload()
}

// ForValkey returns a payload as Valkey 9 reads it. Only hashes whose fields expire differ from Redis.
func ForValkey(payload []byte) []byte {
	v, ok := Open(payload, math.MaxInt32)
	if !ok || v.form != formHashExpiring && v.form != formHashTriples {
		return payload
	}
	var fields Writer
	n := uint64(0)
	err := v.Items(func(item Item) {
		fields.Text(item.Text)
		fields.Text(item.Value)
		fields.uint64(uint64(cmp.Or(item.ExpireAt, -1)))
		n++
	})
	if err != nil {
		return payload
	}
	w := Writer{version: valkeyVersion}
	w.form(formHashValkey)
	w.number(n)
	w.append(fields.b)
	return w.Payload()
}

// WithFieldExpiries returns a payload in which change has replaced the expiry of each hash field that
// has one. Any other payload is returned as it is.
func WithFieldExpiries(payload []byte, change func(atMs int64) int64) []byte {
	if len(payload) == 0 || !slices.Contains([]byte{formHashExpiring, formHashTriples, formHashValkey}, payload[0]) {
		return payload
	}
	v, ok := OpenAnyVersion(payload, math.MaxInt32)
	var fields []Item
	earliest := int64(math.MaxInt64)
	ok = ok && v.Items(func(f Item) {
		if f.ExpireAt != 0 {
			f.ExpireAt = change(f.ExpireAt)
			earliest = min(earliest, f.ExpireAt)
		}
		fields = append(fields, f)
	}) == nil
	if !ok || earliest == math.MaxInt64 {
		return payload
	}
	var w Writer
	w.ExpiringHash(len(fields), earliest)
	for _, f := range fields {
		w.ExpiringField(f.Text, f.Value, f.ExpireAt)
	}
	return w.Payload()
}

func isIntact(payload []byte) bool {
	n := len(payload) - 8
	return binary.LittleEndian.Uint64(payload[n:]) == checksum(payload[:n])
}
