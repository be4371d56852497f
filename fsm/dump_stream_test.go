package fsm

import (
	"encoding/binary"
	"fmt"
	"hash/crc64"
	"testing"

	"redoubt/fsm/rdb"
)

// Old versions of Redis have written streams with a wrong length, and Redis loads them. RESTORE counts
// the entries that are there.
func TestRestoreStreamWithWrongLength(t *testing.T) {
	for entries := range uint64(4) {
		for length := range uint64(5) {
			restore := commandIn(0, "RESTORE", "s", "0", streamPayload(entries, length))
			s := newest(Config{})
			got := fmt.Sprintf("%s%s%s", executeAlone(s, restore), executeAlone(s, commandIn(0, "XLEN", "s")),
				executeAlone(s, commandIn(0, "EVAL", "return redis.call('XINFO', 'STREAM', 's')[12]", "0")))
			if want := fmt.Sprintf("+OK\r\n:%d\r\n:%d\r\n", entries, max(entries, length)); got != want {
				t.Errorf("%d entries, length %d: RESTORE, XLEN and entries-added are %q, want %q", entries, length, got, want)
			}
			checkStore(t, s)
		}
	}
}

// streamPayload returns a stream that claims a length, and that as many entries were ever added.
func streamPayload(entries, length uint64) string {
	var w rdb.Writer
	w.Stream(&rdb.Stream{Entries: entries, Added: length, Last: rdb.StreamID{Ms: 9}}, func(yield func(rdb.StreamID, [][]byte) bool) {
		for i := range entries {
			yield(rdb.StreamID{Ms: i + 1}, words("f", "v"))
		}
	})
	b := w.Payload()
	b = b[:len(b)-8]
	b[len(b)-11] = byte(length) // three ids, two numbers and the version follow
	return string(binary.LittleEndian.AppendUint64(b, ^crc64.Update(^uint64(0), crc64.MakeTable(0x95ac9329ac4bc9b5), b)))
}
