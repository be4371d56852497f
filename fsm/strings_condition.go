package fsm

import (
	"encoding/binary"
	"encoding/hex"

	"github.com/zeebo/xxh3"

	"redoubt/fsm/command"
	"redoubt/fsm/keyspace"
	"redoubt/resp"
)

// Commands that compare a string, or its digest, before they change it.

// stringCondition is one of conditionWords with its argument. The zero value is no condition.
type stringCondition struct {
	word string
	with []byte
}

// option reads a condition. It returns false if args begin with something else. As in Redis, only
// the same word may be repeated.
func (o *stringCondition) option(args *arguments) bool {
	for _, word := range command.ConditionWords {
		if (o.word == "" || o.word == word) && args.option(word, 1) {
			o.word, o.with = word, args.next()
			return true
		}
	}
	return false
}

// holds reports whether a string fulfils the condition. A missing key is equal to nothing.
func (c *call) holds(o stringCondition, r *keyspace.Record) bool {
	switch o.word {
	case "IFEQ", "IFNE":
		return (r.Exists() && r.Equals(o.with)) == (o.word == "IFEQ")
	case "IFDEQ", "IFDNE":
		c.refuseIf(r.Exists() && len(o.with) != digestDigits, resp.ErrDigestLength)
		return (r.Exists() && optionIs(o.with, c.digestOf(r))) == (o.word == "IFDEQ")
	}
	return true
}

const digestDigits = 16

// digestOf returns the XXH3 hash of a string in hexadecimal digits.
func (c *call) digestOf(r *keyspace.Record) string {
	c.countBytes(r.Len())
	var h xxh3.Hasher
	for chunk := range r.Chunks(0, r.Len()) {
		_, _ = h.Write(chunk)
	}
	return hex.EncodeToString(binary.BigEndian.AppendUint64(nil, h.Sum64()))
}

func digest(c *call) {
	if r := c.lookupString(c.args[1]); r.Exists() {
		c.bulkString(c.digestOf(&r))
	} else {
		c.null()
	}
}

func delEx(c *call) {
	c.refuseArityIf(len(c.args) != 2 && len(c.args) != 4)
	e := c.edit(c.args[1])
	var o stringCondition
	if args := c.from(2); e.existed && len(args) > 0 { // for a missing key, Redis does not check the condition
		c.refuseIf(e.Kind != keyspace.String, resp.ErrConditionType)
		c.refuseIf(!o.option(&args), resp.ErrCondition)
	}
	c.deleteIf(&e, o)
}

func delIfEq(c *call) {
	e := c.editString(c.args[1])
	c.deleteIf(&e, stringCondition{"IFEQ", c.args[2]})
}

// deleteIf removes a key that fulfils a condition, and replies whether it did.
func (c *call) deleteIf(e *edit, o stringCondition) {
	removes := e.existed && c.holds(o, &e.Record)
	if removes {
		e.remove()
	}
	c.bool(removes)
}
