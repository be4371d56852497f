package fsm

import (
	"math"
	"strconv"
	"strings"
	"testing"
)

const scannedItems = 400

var scans = []string{"SCAN", "HSCAN h", "SSCAN s", "ZSCAN z"}

func storeToScan() *Store {
	const fill = "for i=1,n do r('set',i,i) r('hset','h',i,('x'):rep(99)) r('sadd','s','m'..i) r('zadd','z',i,i) end"
	return (&shape{fill: fill}).store(scannedItems)
}

// scanPage returns one page of a scan, as a read or from a script in the log.
func scanPage(s *Store, scan string, cursor uint64, isLogged bool) (next uint64, items []any) {
	words := append(strings.Fields(scan), strconv.FormatUint(cursor, 10), "COUNT", "7")
	var reply []byte
	if isLogged {
		reply = []byte(applyAlone(s, commandIn(0, append([]string{"EVAL", "return redis.call(unpack(ARGV))", "0"}, words...)...)))
	} else {
		reply = s.ReadBatch([]Command{commandIn(0, words...)}, 1, nil)
	}
	page := decodeReply(reply).([]any)
	next, _ = strconv.ParseUint(page[0].(string), 10, 64)
	return next, page[1].([]any)
}

// scanAll returns the number of replied items, and the highest cursor.
func scanAll(s *Store, scan string, isLogged bool) (items int, highest uint64) {
	for cursor, pages := uint64(0), 1; pages == 1 || cursor != 0; pages++ {
		var page []any
		cursor, page = scanPage(s, scan, cursor, isLogged)
		items, highest = items+len(page), max(highest, cursor)
	}
	return items, highest
}

// Programs keep a cursor in a signed number of 32 bits, because those of Redis are small.
func TestCursorsHave31Bits(t *testing.T) {
	s := storeToScan()
	for _, scan := range scans {
		want := len(decodeReply(s.ReadBatch(commandsOf(scan+" 0 COUNT 9999"), 1, nil)).([]any)[1].([]any))
		if want < scannedItems {
			t.Errorf("%s in one page: %d items", scan, want)
		}
		for _, isLogged := range []bool{false, true} {
			if got, highest := scanAll(s, scan, isLogged); got != want || highest > math.MaxInt32 {
				t.Errorf("%s, logged %t: %d of %d items, and cursors up to %d", scan, isLogged, got, want, highest)
			}
		}
	}
}

// Redis returns a whole collection only if it is small in bytes too.
func TestAScanOfFewLongItemsObeysItsCount(t *testing.T) {
	for scan, add := range map[string]string{"HSCAN": "'hset','k',i,v", "SSCAN": "'sadd','k',v..i"} {
		s := newest(Config{})
		applyAlone(s, evalOf("local v=('v'):rep(1e5) for i=1,40 do r("+add+") end"))
		if reply := s.ReadBatch(commandsOf(scan+" k 0 COUNT 1"), 1, nil); len(reply) > 3e5 || len(reply) < 1e5 {
			t.Errorf("%s replies %d bytes", scan, len(reply))
		}
	}
}
