package fsm

import (
	"redoubt/fsm/keyspace"
	"redoubt/resp"
)

// getRange implements GETRANGE and SUBSTR.
func getRange(c *call) {
	start, end := c.integer(c.args[2]), c.integer(c.args[3])
	r := c.lookupString(c.args[1])
	if !r.Exists() || reversedFromEnd(start, end) {
		c.bulk(nil)
		return
	}
	from, to := clampRange(start, end, int64(r.Len()))
	c.stringRange(&r, int(from), int(to))
}

// clampRange converts Redis's inclusive range to a Go range. Negative positions count from the
// end. An empty range becomes 0, 0.
func clampRange(start, end, length int64) (from, to int64) {
	if start < 0 {
		start = max(0, length+start)
	}
	if end < 0 {
		end = max(0, length+end)
	}
	end = min(end, length-1)
	if start > end {
		return 0, 0
	}
	return start, end + 1
}

// reversedFromEnd reports whether a range is empty although clampRange may return the first
// element.
func reversedFromEnd(start, end int64) bool { return start < 0 && end < 0 && start > end }

func appendValue(c *call) {
	e, value := c.editString(c.args[1]), c.args[2]
	if e.existed {
		e.writeWithinLimit(int64(e.Len()), value)
	} else {
		e.setString(value, keyspace.EncodingAuto)
	}
	length := e.Len()
	e.done("append")
	c.int(int64(length))
}

func setRange(c *call) {
	offset, value := c.integer(c.args[2]), c.args[3]
	c.refuseIf(offset < 0, resp.ErrOffset)
	e := c.editString(c.args[1])
	if len(value) > 0 {
		e.writeWithinLimit(offset, value)
		e.done("setrange")
	}
	c.int(int64(e.Len()))
}

// writeWithinLimit is write. It refuses a string that would be longer than a bulk string may be.
func (e *edit) writeWithinLimit(at int64, b []byte) {
	e.call.refuseIf(int64(len(b)) > int64(e.call.store.maxBulkBytes)-at, resp.ErrStringTooLong)
	e.write(int(at), b)
}
