package fsm

import (
	"strings"
	"testing"
)

// TestSettings: a command changes settings of the cluster. They determine the encoding of new
// values, and are part of a snapshot.
func TestSettings(t *testing.T) {
	s := newSession(2, func() int64 { return transcriptAt })
	for _, line := range strings.Split(strings.TrimSpace(`
HSET h a 1 b 2 c 3 -> :3
OBJECT ENCODING h -> "listpack"
REDOUBT SET hash-max-listpack-entries 2 SET-MAX-INTSET-ENTRIES 1 -> OK
OBJECT ENCODING h -> "listpack"
HSET h a 2 -> :0
OBJECT ENCODING h -> "hashtable"
SADD s 1 -> :1
SADD s 2 -> :1
OBJECT ENCODING s -> "hashtable"
REDOUBT SET zset-max-ziplist-value 1kb zset-max-ziplist-entries 1 -> OK
ZADD z 1 `+strings.Repeat("m", 1024)+` -> :1
OBJECT ENCODING z -> "listpack"
ZADD z 2 b -> :1
OBJECT ENCODING z -> "skiplist"
REDOUBT SET stream-node-max-entries 2 hll-sparse-max-bytes 0 list-max-ziplist-size -5 -> OK
XADD x 1-0 a 1 -> "1-0"
XADD x 2-0 a 1 -> "2-0"
XADD x 3-0 a 1 -> "3-0"
XTRIM x MAXLEN ~ 2 -> :0
XTRIM x MAXLEN ~ 1 -> :2
PFADD p a -> :1
STRLEN p -> :12304
REDOUBT SET list-max-listpack-size -3000000000 -> -ERR CONFIG SET failed (possibly related to argument 'list-max-listpack-size') - argument must be between -2147483648 and 2147483647 inclusive
REDOUBT SET hash-max-listpack-entries x -> -ERR CONFIG SET failed (possibly related to argument 'hash-max-listpack-entries') - argument couldn't be parsed into an integer
REDOUBT SET notify-keyspace-events KEA -> OK
REDOUBT SET notify-keyspace-events Kx! -> -ERR CONFIG SET failed (possibly related to argument 'notify-keyspace-events') - Invalid event class character. Use 'Ag$lshzxeKEtmdn'.
REDOUBT SET hash-max-listpack-entries 3 nosuch 1 -> -ERR Unknown option or number of arguments for CONFIG SET - 'nosuch'
`), "\n") {
		command, want, _ := strings.Cut(line, " -> ")
		if got := showReply(s.run(t, parseTranscript(t, command))[0]); got != want {
			t.Errorf("%.100s: got %s, want %s", command, got, want)
		}
	}
	restored, err := Restore(strings.NewReader(string(snapshotOf(s.origin))), Config{})
	if err != nil || restored.Hash() != s.origin.Hash() || restored.limit(hashMaxEntries) != 2 {
		t.Errorf("%v: a snapshot has %d for 2", err, restored.limit(hashMaxEntries))
	}
}

// TestEventClasses: CONFIG GET shows the classes as Redis does.
func TestEventClasses(t *testing.T) {
	for text, want := range map[string]string{
		"": "", "KEA": "AKE", "Elg$": "g$lE", "g$lshzxetd": "A", "mEKn": "nKEm", "AnK": "AnK", "KK": "K",
	} {
		classes, ok := parseEventClasses(text)
		if got := classes.String(); !ok || got != want {
			t.Errorf("%q is %q, want %q", text, got, want)
		}
	}
}
