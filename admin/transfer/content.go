package transfer

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strconv"

	"github.com/cespare/xxhash/v2"

	"redoubt/fsm/keyspace"
	"redoubt/fsm/rdb"
	"redoubt/fsm/registry"
	"redoubt/fsm/types/hll"
)

// content is the digest of a key: its type, value and expiry. It does not depend on the encoding or
// on the order of reading. The zero value is a key that does not exist.
//
// It leaves out what Redis does not send to its replicas: how often and when a stream entry was
// delivered, consumers without entries, and the count that a HyperLogLog remembers.
type content struct {
	kind     keyspace.Kind
	items    int64  // without fields that expire
	sum      uint64 // of the hashes of these items
	expiring []expiringField
	expireAt int64 // Unix time in ms; 0: never
	bytes    int64 // of names and values
	// asOfMs may be a time. Then expiring stays empty: a field counts like any other unless it expires before that.
	asOfMs int64

	header []byte // of a registered type, see datatype.Type.Content

	omission string // the server has more than its DUMP shows; this says what to do

	isModule  bool
	isDamaged bool // it cannot be read, or it changed its type while it was read
}

type expiringField struct {
	expireAt int64
	hash     uint64
}

// chunkBytes is the size of the parts in which a string is read and hashed.
const chunkBytes = 1 << 20

func hashOf(n uint64, parts ...[]byte) uint64 {
	var d xxhash.Digest
	var word [8]byte
	d.ResetWithSeed(n)
	for _, part := range parts {
		binary.LittleEndian.PutUint64(word[:], uint64(len(part)))
		_, _ = d.Write(word[:]) // a Digest never fails
		_, _ = d.Write(part)
	}
	return d.Sum64()
}

func (c *content) add(hash uint64) {
	c.items++
	c.sum += hash
}

// addChunk adds the next chunkBytes of a string, or its end.
func (c *content) addChunk(text []byte) {
	c.bytes += int64(len(text))
	if c.items == 0 {
		text = registersOf(text)
	}
	c.add(hashOf(uint64(c.items), text))
}

// addItem adds the next element of a list, or any member or field.
func (c *content) addItem(item rdb.Item) {
	c.bytes += int64(len(item.Text))
	switch c.kind {
	case keyspace.List:
		c.add(hashOf(uint64(c.items), item.Text))
	case keyspace.SortedSet:
		score, _ := strconv.ParseFloat(string(item.Value), 64)
		if score == 0 {
			score = 0 // Redis keeps the sign of zero only in some encodings
		}
		c.add(hashOf(math.Float64bits(score), item.Text))
	default:
		c.bytes += int64(len(item.Value))
		item.ExpireAt = withoutDelay(item.ExpireAt)
		switch hash := hashOf(uint64(item.ExpireAt), item.Text, item.Value); {
		case item.ExpireAt != 0 && c.asOfMs == 0:
			c.expiring = append(c.expiring, expiringField{item.ExpireAt, hash})
		case item.ExpireAt == 0 || item.ExpireAt >= c.asOfMs:
			c.add(hash)
		}
	}
}

// The parts of a stream.
const (
	streamEntry = iota
	streamLastID
	streamGroup
	streamPending
)

// addOfStream adds a part of a stream.
func (c *content) addOfStream(part uint64, id string, texts ...[]byte) {
	c.add(hashOf(hashOf(part, []byte(id)), texts...))
}

func streamID(id rdb.StreamID) string {
	return strconv.FormatUint(id.Ms, 10) + "-" + strconv.FormatUint(id.Seq, 10)
}

// contentOf reads a value. For a stream it also returns what the stream has besides its entries. asOfMs is that of
// the content.
func contentOf(v *rdb.Value, asOfMs int64) (c content, s *rdb.Stream, err error) {
	c.kind, c.asOfMs = v.Kind, asOfMs
	switch v.Kind {
	case keyspace.Missing:
		err = c.addRegistered(v)
	case keyspace.String:
		err = v.Chunks(chunkBytes, c.addChunk)
	case keyspace.Stream:
		s, err = v.Stream(func(id rdb.StreamID, fields [][]byte) {
			for i := 1; i < len(fields); i += 2 {
				c.bytes += int64(len(fields[i]))
			}
			c.addOfStream(streamEntry, streamID(id), fields...)
		})
		if err == nil {
			c.addGroups(s)
		}
	default:
		err = v.Items(c.addItem)
	}
	c.isDamaged = err != nil
	return c, s, err
}

func (c *content) addGroups(s *rdb.Stream) {
	c.addOfStream(streamLastID, streamID(s.Last))
	for _, g := range s.Groups {
		c.addOfStream(streamGroup, streamID(g.Last), g.Name)
		for _, p := range g.Pending {
			c.addOfStream(streamPending, streamID(p.ID), g.Name, g.Consumers[p.Consumer].Name)
		}
	}
}

// contentOfPayload reads a reply of DUMP.
func contentOfPayload(payload []byte) content {
	v, ok := rdb.OpenAnyVersion(payload, math.MaxInt32)
	if !ok {
		return content{isDamaged: true}
	}
	c, _, _ := contentOf(v, 0) // isDamaged is set
	return c
}

// digest returns one number for what clients see at a time, or 0 if the key has expired by then.
func (c *content) digest(nowMs int64) uint64 {
	items, sum := c.items, c.sum
	for _, f := range c.expiring {
		if f.expireAt > nowMs {
			items, sum = items+1, sum+f.hash
		}
	}
	if items == 0 || c.expireAt != 0 && c.expireAt <= nowMs {
		return 0
	}
	return hashOf(sum + hashOf(uint64(c.expireAt), []byte{byte(c.kind)}))
}

// share returns what a key adds to the sum over all keys.
func (c *content) share(k key) uint64 {
	if d := c.digest(0); d != 0 {
		return hashOf(d+uint64(k.db), []byte(k.name))
	}
	return 0
}

// difference says how the content at the target differs from that at the source, or returns "".
func difference(source, target *content, nowMs int64) string {
	switch a, b := source.digest(nowMs), target.digest(nowMs); {
	case source.isDamaged || target.isDamaged:
		return "cannot be read"
	case source.omission != "":
		return source.omission
	case a == b:
		return ""
	case a == 0:
		return "only at the target"
	case b == 0:
		return "missing at the target"
	case source.kind != target.kind:
		return "another type"
	case source.expireAt != target.expireAt:
		return fmt.Sprintf("expires at %d instead of %d", target.expireAt, source.expireAt)
	}
	return fmt.Sprintf("another value of the type %s", registry.NameOf(source.kind))
}

// registersOf returns the registers of a HyperLogLog, one in each byte, and any other text as it
// is. Two servers may encode the same registers differently.
func registersOf(text []byte) []byte {
	if len(text) <= hll.HeadBytes || !bytes.HasPrefix(text, []byte("HYLL")) {
		return text
	}
	if registers, ok := hll.RegistersOf(text); ok {
		return registers
	}
	// A client has damaged it, but Redis may have stored a count before.
	return slices.Concat(text[:8], text[hll.HeadBytes:])
}
