package fsm

import (
	"math"

	"redoubt/keyspace"
	"redoubt/resp"
)

// Redis has compact encodings for small collections. The record of a hash or a set says which
// encoding Redis would use:
//
//	EncodingAuto    listpack for a hash, intset for a set
//	EncodingListed  listpack for a set, from Level3 on
//	EncodingRaw     hashtable; the collection keeps this encoding when it shrinks

func hashEncoding(r *keyspace.Record) string {
	switch {
	case r.Encoding == keyspace.EncodingRaw:
		return "hashtable"
	case r.Items != nil && r.Items.SoonestMs() != math.MaxInt64:
		return "listpackex"
	}
	return "listpack"
}

func setEncoding(r *keyspace.Record) string {
	switch r.Encoding {
	case keyspace.EncodingRaw:
		return "hashtable"
	case keyspace.EncodingListed:
		return "listpack"
	}
	return "intset"
}

// listEncoding depends only on the present elements. Redis also remembers that a list was larger,
// until it has shrunk to half of the limit.
func (c *call) listEncoding(r *keyspace.Record) string {
	if c.level() < Level3 {
		return "quicklist"
	}
	const headBytes, elementBytes = 7, 2 // of a listpack, in addition to the texts
	maxCount, maxBytes := math.MaxInt, 8<<10
	if size := c.store.limit(listMaxSize); size >= 0 {
		maxCount = max(size, 1)
	} else {
		maxBytes = 2 << 10 << min(-size, 5) // -1 means 4 KB, and -5 means 64 KB
	}
	items, bytes := c.store.space.Items(r), headBytes
	c.between(&items, 0, items.Len(), func(element *keyspace.Record) bool {
		bytes += elementBytes + element.Len()
		return bytes <= maxBytes
	})
	if bytes > maxBytes || items.Len() > maxCount {
		return "quicklist"
	}
	return "listpack"
}

// encode changes the encoding of a hash or a set that is being edited.
func (c *call) encode(r *keyspace.Record, encoding keyspace.Encoding) { r.Encoding = encoding }

// addMember adds a member to a set.
func (c *call) addMember(r *keyspace.Record, member []byte) {
	if c.level() >= Level3 && r.Encoding != keyspace.EncodingRaw {
		if next := c.encodingWith(r, member); next != r.Encoding && !hasItem(r.Items, member) {
			c.encode(r, next)
		}
	}
	r.Items.Put(&keyspace.Record{Kind: keyspace.String, Key: member})
	if c.level() < Level3 && (!isInteger(member) || r.Items.Len() > c.store.limit(setMaxIntegers)) {
		r.Encoding = keyspace.EncodingRaw
	}
}

// encodingWith returns the encoding of a small set with one more member.
func (c *call) encodingWith(r *keyspace.Record, member []byte) keyspace.Encoding {
	size := r.Items.Len() + 1
	switch isIntset := r.Encoding != keyspace.EncodingListed && isInteger(member); {
	case isIntset && size <= c.store.limit(setMaxIntegers):
		return keyspace.EncodingAuto
	case !isIntset && size <= c.store.limit(setMaxEntries) && len(member) <= c.store.limit(setMaxValue):
		return keyspace.EncodingListed
	}
	return keyspace.EncodingRaw
}

// prepareSet chooses the encoding of a set for the arguments of SADD. Like Redis, it looks only at
// their number and at the first one.
func (c *call) prepareSet(r *keyspace.Record, members [][]byte) {
	if c.level() < Level3 || r.Encoding == keyspace.EncodingRaw {
		return
	}
	fitsIntset := len(members) <= c.store.limit(setMaxIntegers)
	if r.Items.Len() == 0 && !(fitsIntset && isInteger(members[0])) {
		c.encode(r, keyspace.EncodingListed)
	}
	if isListed := r.Encoding == keyspace.EncodingListed; isListed && len(members) > c.store.limit(setMaxEntries) || !isListed && !fitsIntset {
		c.encode(r, keyspace.EncodingRaw)
	}
}

func isInteger(text []byte) bool {
	_, ok := resp.ParseInt(text)
	return ok
}
