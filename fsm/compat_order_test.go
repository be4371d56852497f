package fsm

import (
	"bytes"
	"slices"

	"redoubt/resp"
)

// orderedCommands have a definite order in Redis if no hash or set is a hash table.
var orderedCommands = []string{
	"hgetall", "hkeys", "hvals", "hscan", "hrandfield",
	"smembers", "sinter", "sunion", "sdiff", "sscan", "srandmember", "sort", "sort_ro",
}

// needsOrder reports whether our reply must have the order of Redis's reply.
func (c *comparer) needsOrder(name string, args [][]byte, redis []byte) bool {
	if !slices.Contains(c.ordered, name) {
		return false
	}
	switch name {
	case "hscan", "sscan":
		return string(args[2]) == "0"
	case "hrandfield", "srandmember": // only a reply with all items is not random
		if len(args) == 2 {
			return false
		}
		count, _ := resp.ParseInt(args[2])
		replied, _ := resp.ParseInt(redis[1:bytes.IndexByte(redis, '\r')])
		return replied < count
	case "sort", "sort_ro": // BY without a pattern keeps the stored order
		by := slices.IndexFunc(args[2:], func(arg []byte) bool { return optionIs(arg, "by") })
		return by >= 0 && by+3 < len(args) && !bytes.Contains(args[by+3], []byte("*"))
	}
	return true
}

// setUpOrder sets the longest value of a listpack on both servers. It returns the commands whose
// order can be compared.
func (r *comparison) setUpOrder(ours *session) (ordered []string) {
	longest := "64"
	if r.isOrdered {
		longest, ordered = "10000000", orderedCommands
	}
	settings := words("SET", "hash-max-listpack-value", longest, "set-max-listpack-value", longest)
	theirs := r.redis.pipeline(r.t, [][][]byte{append(words("CONFIG"), settings...)})[0]
	own := ours.run(r.t, [][][]byte{append(words("REDOUBT"), settings...)})[0]
	if theirs[0] != '+' || own[0] != '+' {
		r.t.Fatalf("the settings for the order: Redis replies %q, redoubt %q", theirs, own)
	}
	return ordered
}
