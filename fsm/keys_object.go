package fsm

import (
	"math"

	"redoubt/fsm/keyspace"
	"redoubt/resp"
)

// The subcommands of OBJECT. They describe the encoding that Redis would use for the value.

// maxEmbstrBytes is the maximum length of a string that Redis stores in one allocation with its
// header.
const maxEmbstrBytes = 44

// lookupObject is lookup for the key of OBJECT. For a missing key, it also replies.
func (c *call) lookupObject() keyspace.Record {
	r := c.lookup(c.args[2])
	if !r.Exists() {
		c.null()
	}
	return r
}

func objectEncoding(c *call) {
	if r := c.lookupObject(); r.Exists() {
		c.bulkString(c.encodingName(&r))
	}
}

func (c *call) encodingName(r *keyspace.Record) string {
	switch {
	case r.Kind == keyspace.List:
		return c.listEncoding(r)
	case r.Kind == keyspace.Hash:
		return hashEncoding(r)
	case r.Kind == keyspace.Set:
		return setEncoding(r)
	case r.Kind == keyspace.Stream:
		return "stream"
	case r.Kind == keyspace.SortedSet:
		return zsetEncoding(r)
	case r.Encoding == keyspace.EncodingRaw || r.Len() > maxEmbstrBytes:
		return "raw"
	case r.Encoding == keyspace.EncodingAuto:
		if _, isInt := resp.ParseInt(r.Bytes()); isInt {
			return "int"
		}
	}
	return "embstr"
}

// objectRefCount replies 1. For integers below 10000, which Redis shares between keys, it
// replies the highest number, as Redis does.
func objectRefCount(c *call) {
	r := c.lookupObject()
	if !r.Exists() {
		return
	}
	const shared = 10000
	if n, ok := resp.ParseInt(numberText(&r)); ok && 0 <= n && n < shared && c.encodingName(&r) == "int" {
		c.int(math.MaxInt32)
		return
	}
	c.int(1)
}

// objectIdleTime replies the time since the last change. Reads are not recorded, because only
// some nodes execute them.
func objectIdleTime(c *call) {
	if r := c.lookupObject(); r.Exists() {
		c.int(max(c.now-versionTime(r.Version), 0) / 1000)
	}
}

func objectFreq(c *call) {
	if c.lookupObject().Exists() {
		c.refuse(resp.ErrNotLFU)
	}
}
