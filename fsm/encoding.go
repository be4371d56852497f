package fsm

import (
	"math"

	"redoubt/fsm/keyspace"
	"redoubt/resp"
)

// Redis has compact encodings for small collections, and clients see their order. The record of a
// hash or a set says which encoding Redis would use. The keyspace keeps the items in that order.
//
//	EncodingListed   listpack: in the order of insertion
//	EncodingNumeric  intset: sorted
//	EncodingRaw      hashtable: no order; the collection keeps this encoding when it shrinks
//	EncodingAuto     a listpack or an intset without order, from before level 3; the next new item
//	                 gives it one of the other encodings

// maxOrdered bounds the settings for the number of items. A search in a listpack
// reads all its keys, and a change of the encoding moves all items.
const maxOrdered = 1024

// fits reports whether a setting allows a compact encoding for this number of items.
func (c *call) fits(items, setting int) bool {
	return items <= c.store.limit(setting) && items <= maxOrdered
}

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
	const headBytes, elementBytes = 7, 2 // of a listpack, in addition to the texts
	maxCount, maxBytes := math.MaxInt, 8<<10
	if size := c.store.limit(listMaxSize); size >= 0 {
		maxCount = max(size, 1)
	} else {
		maxBytes = 2 << 10 << min(-size, 5) // -1 means 4 KB, and -5 means 64 KB
	}
	items, bytes := c.store.space.Items(r), headBytes
	items.Between(0, items.Len(), func(element *keyspace.Record) bool {
		bytes += elementBytes + element.Len()
		return bytes <= maxBytes
	})
	if bytes > maxBytes || items.Len() > maxCount {
		return "quicklist"
	}
	return "listpack"
}

// setFieldUntil sets a field that expires at a log time in ms; 0 means never.
func (c *call) setFieldUntil(r *keyspace.Record, name, value []byte, expireAt int64) {
	if r.Encoding == keyspace.EncodingAuto && c.fits(r.Items.Len(), hashMaxEntries) {
		r.SetEncoding(keyspace.EncodingListed)
	}
	r.Items.Put(&keyspace.Record{Kind: keyspace.String, Key: name, Short: value, ExpireAt: expireAt})
	if max(len(name), len(value)) > c.store.limit(hashMaxValue) || !c.fits(r.Items.Len(), hashMaxEntries) {
		r.SetEncoding(keyspace.EncodingRaw)
	}
}

// addMember adds a member to a set.
func (c *call) addMember(r *keyspace.Record, member []byte) {
	if r.Encoding != keyspace.EncodingRaw {
		if next := c.encodingWith(r, member); next != r.Encoding && !hasItem(r.Items, member) {
			r.SetEncoding(next)
		}
	}
	r.Items.Put(&keyspace.Record{Kind: keyspace.String, Key: member})
}

// encodingWith returns the encoding of a small set with one more member.
func (c *call) encodingWith(r *keyspace.Record, member []byte) keyspace.Encoding {
	size := r.Items.Len() + 1
	switch isIntset := r.Encoding != keyspace.EncodingListed && isInteger(member); {
	case isIntset && c.fits(size, setMaxIntegers):
		return keyspace.EncodingNumeric
	case !isIntset && c.fits(size, setMaxEntries) && len(member) <= c.store.limit(setMaxValue):
		return keyspace.EncodingListed
	}
	return keyspace.EncodingRaw
}

// prepareSet chooses the encoding of a set for the arguments of SADD. Like Redis, it looks only at
// their number and at the first one.
func (c *call) prepareSet(r *keyspace.Record, members [][]byte) {
	if r.Encoding == keyspace.EncodingRaw {
		return
	}
	if r.Items.Len() == 0 && !(isInteger(members[0]) && c.fits(len(members), setMaxIntegers)) {
		r.SetEncoding(keyspace.EncodingListed)
	}
	setting := setMaxIntegers
	if r.Encoding == keyspace.EncodingListed {
		setting = setMaxEntries
	}
	if !c.fits(len(members), setting) {
		r.SetEncoding(keyspace.EncodingRaw)
	}
}

// appendMember is addMember for a new set that keeps the order of its source. So the set is an
// intset only as long as the integers come in ascending order.
func (c *call) appendMember(r *keyspace.Record, member []byte) {
	if r.Encoding == keyspace.EncodingNumeric && isInteger(member) {
		if last := r.Items.At(r.Items.Len() - 1); keyspace.CompareIntegers(member, last.Key) < 0 {
			r.SetEncoding(keyspace.EncodingListed)
		}
	}
	c.addMember(r, member)
}

// preferIntset makes a set an intset if it can be one.
func (c *call) preferIntset(r *keyspace.Record) {
	if !c.fits(r.Items.Len(), setMaxIntegers) {
		return
	}
	hasText := false
	r.Items.Between(0, r.Items.Len(), func(member *keyspace.Record) bool {
		hasText = !isInteger(member.Key)
		return !hasText
	})
	if !hasText {
		r.SetEncoding(keyspace.EncodingNumeric)
	}
}

func isInteger(text []byte) bool {
	_, ok := resp.ParseInt(text)
	return ok
}
