package fsm

import (
	"bytes"
	"fmt"
	"math"
	"strconv"
	"strings"
	"testing"

	"redoubt/fsm/rdb"
)

// A keyspace uses the highest time for itself. No command may store it so that the value is damaged.
func TestTheLatestExpiryLeavesAValidState(t *testing.T) {
	latest := strconv.FormatInt(math.MaxInt64, 10)
	hashOf := func(fields int) string {
		var w rdb.Writer
		w.ExpiringHash(fields, math.MaxInt64)
		for i := range fields {
			w.ExpiringField(fmt.Append(nil, "f", i), []byte("v"), math.MaxInt64)
		}
		return string(w.Payload())
	}
	for _, args := range [][]string{
		{"RESTORE", "h", "0", hashOf(1), "REPLACE"},
		{"RESTORE", "h", "0", hashOf(1000), "REPLACE"},
		{"RESTORE", "h", latest, hashOf(1), "REPLACE", "ABSTTL"},
		{"PEXPIREAT", "h", latest},
		{"HPEXPIREAT", "h", latest, "FIELDS", "1", "f0"},
		{"HGETEX", "h", "PXAT", latest, "FIELDS", "1", "f0"},
		{"HSETEX", "h", "PXAT", latest, "FIELDS", "1", "f0", "v"},
	} {
		s := storeWithHeap(Config{}, 1024, 0)
		applyAlone(s, commandIn(0, "HSET", "h", "f0", "v"))
		reply := applyAlone(s, commandIn(0, args...))
		if args[0] == "RESTORE" && reply != "+OK\r\n" {
			t.Errorf("%.40q replies %q", args, reply)
		}
		restored, err := Restore(bytes.NewReader(snapshotOf(s)), Config{})
		if err != nil {
			t.Fatalf("%.40q: %v", args, err)
		}
		if fields, _ := executeWords(restored, []string{"HGETALL", "h"}); !strings.Contains(fields, "f0\r\n$1\r\nv") {
			t.Errorf("%.40q leaves %.80q", args, fields)
		}
	}
}
