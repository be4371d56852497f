package fsm

import (
	"redoubt/fsm/keyspace"
	"redoubt/resp"
)

// reportMeter bounds the memory that the reports of an entry take on a node with a listener.
// A command that passes the limit is refused. So a listener gets all changes of the other commands.
//
// Invariant: every node counts the same, with or without a listener. So the count is an estimate from the
// lengths of keys and values. TestReportsAreCounted compares it with the real reports.
//
// Expiry and eviction are not counted, because no client could get the error. Their reports have only
// the names of what they remove.
type reportMeter struct {
	isOn  bool
	bytes int64 // that may still be reported
	long  longest
}

func (m *reportMeter) count(bytes int64) {
	if !m.isOn {
		return
	}
	m.bytes += m.long.grow(bytes) - bytes
	if m.bytes < 0 {
		panic(overLimit(resp.ErrTooManyChanges))
	}
}

// countOutcome counts a plain command, or a part of it, before it is built.
func (c *call) countOutcome(bytes int64) {
	c.hasOutcome = true
	c.store.meter.reports.count(bytes)
}

// countChange counts a report and its notifications. Without an outcome, the first report of a command
// has its arguments.
func (c *call) countChange(key []byte) {
	const headBytes = 8
	if !c.hasOutcome {
		c.countOutcome(wordBytes(c.args...))
	}
	reports := 1 + countPresent(c.store.notifies(classKeyspace), c.store.notifies(classKeyevent))
	c.store.meter.reports.count(int64(reports) * (headBytes + wordBytes(key)))
}

// countValue counts the plain command of outcomeValue. The feed must be able to reply with it. Only a
// very large collection is serialized to check this.
func (c *call) countValue(key []byte, r *keyspace.Record) {
	c.countOutcome(plainBytes("RESTORE", []any{key, 0, "REPLACE", "ABSTTL"}) + r.ValueBytes())
	most := c.store.maxReplyBytes
	if c.store.meter.reports.isOn && r.Items != nil && r.ValueBytes() > int64(most/2) && len(c.payload(r)) > most {
		panic(overLimit(resp.ErrTooManyChanges))
	}
}

// plainBytes returns about the length of the command that plainCommand.of builds.
func plainBytes(name string, args []any) int64 {
	const numberBytes, idBytes = 12, 24
	n := int64(len(name))
	for _, arg := range args {
		switch arg := arg.(type) {
		case []byte:
			n += wordBytes(arg)
		case [][]byte:
			n += wordBytes(arg...)
		case *keyspace.Record:
			n += int64(arg.Len())
		case []streamID:
			n += idBytes * int64(len(arg))
		case streamID:
			n += idBytes
		default: // a number or the name of an option
			n += numberBytes
		}
	}
	return n
}

// wordBytes returns about the length of words in a report.
func wordBytes(words ...[]byte) (n int64) {
	for _, word := range words {
		n += 1 + int64(len(word))
	}
	return n
}
