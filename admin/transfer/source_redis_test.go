package transfer

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"redoubt/resp"
)

// TestUpdatesEndOutsideTransactions cuts a replication stream after every byte. A second connection
// continues from the position of the last update. Together they give each command once.
func TestUpdatesEndOutsideTransactions(t *testing.T) {
	var stream []byte
	for text := range strings.SplitSeq("PING|SET a 0|SELECT 1|MULTI|SET a one|select 2|SET b two|EXEC|REPLCONF GETACK *|DEL a|SELECT 0|MULTI|INCR n|EXEC", "|") {
		stream = resp.AppendCommand(stream, strings.Fields(text)...)
	}
	const start, want = 1000, "[{3 [SET a 0]} {1 [SET a one]} {2 [SET b two]} {2 [DEL a]} {0 [INCR n]}]"
	s, err := newRedisSource(newProcess(context.Background(), Options{World: System{}}, 0))
	if err != nil {
		t.Fatal(err)
	}
	defer s.close()
	for cut := range len(stream) + 1 {
		var got []dbCommand
		at := position{"h", start, 3, 0}
		for _, end := range []int{cut, len(stream)} {
			if err := s.start(at); err != nil {
				t.Fatal(err)
			}
			if _, err := s.spool.Write(stream[at.offset-start : end]); err != nil {
				t.Fatal(err)
			}
			p, err := s.parse()
			if err != nil || len(p.commands) == 2 && end == cut {
				t.Fatalf("cut after %d bytes: %v, %v", cut, p.commands, err)
			}
			got, at = append(got, p.commands...), p.end
		}
		if fmt.Sprint(got) != want || at.offset != start+int64(len(stream)) {
			t.Fatalf("cut after %d bytes: got %v up to %d, want %s", cut, got, at.offset, want)
		}
	}
}

func TestRelationOfARedis(t *testing.T) {
	source := info{
		"master_replid": "new", "master_repl_offset": "900", "master_replid2": "old", "second_repl_offset": "501",
		"repl_backlog_active": "1", "repl_backlog_first_byte_offset": "301",
	}
	for at, want := range map[position]relation{
		{"new", 900, 0, 0}: continues, {"new", 901, 0, 0}: isOlder, {"new", 300, 0, 0}: continues, {"new", 299, 0, 0}: hasGap,
		{"old", 500, 0, 0}: continues, {"old", 501, 0, 0}: isOlder, {"old", 299, 0, 0}: hasGap, {"other", 500, 0, 0}: isOther,
	} {
		if got := relationOf(source, at); got != want {
			t.Errorf("%v: got %d, want %d", at, got, want)
		}
	}
}
