package fsm

import (
	"bytes"
	"slices"
	"strings"
	"testing"
)

// expectOrder compares the keys of a hash, or the members of a set, with words.
func expectOrder(t *testing.T, s *Store, key, want string) {
	t.Helper()
	read := "SMEMBERS"
	if string(s.ReadBatch([]Command{commandIn(0, "TYPE", key)}, 1, nil)) == "+hash\r\n" {
		read = "HKEYS"
	}
	var got []string
	for _, word := range decodeReply(s.ReadBatch([]Command{commandIn(0, read, key)}, 1, nil)).([]any) {
		got = append(got, word.(string))
	}
	if !slices.Equal(got, strings.Fields(want)) {
		t.Errorf("%s %s: got %.200s, want %.200s", read, key, strings.Join(got, " "), want)
	}
}

func reversed(text string) string {
	words := strings.Fields(text)
	slices.Reverse(words)
	return strings.Join(words, " ")
}

// The order survives everything that copies a value. The collections are packed ones and trees.
func TestOrderSurvivesCopies(t *testing.T) {
	value := strings.Repeat("v", 50)
	for _, tc := range []struct{ write, want string }{
		{"HSET k name bob age 7 city rome zip 123", "name age city zip"},
		{"HSET k " + numbered("f%d "+value, 30), numbered("f%d", 30)},
		{"HSET k " + numbered("f%d "+value, 512), numbered("f%d", 512)},
		{"HSETEX k EX 100 FIELDS 9 " + numbered("f%d v", 9), numbered("f%d", 9)},
		{"SADD k 10 -3 9 -9223372036854775808 0 -20", "-9223372036854775808 -20 -3 0 9 10"},
		{"SADD k " + numbered("%d", 512), reversed(numbered("%d", 512))},
		{"SADD k " + numbered(value+"%d", 128), numbered(value+"%d", 128)},
		{`EVAL "redis.call('sadd','k','x',3,1,2) redis.call('srem','k','x')" 0`, "3 1 2"},
		{`EVAL "redis.call('sadd','k','x',3,1,'y') redis.call('srem','k','x')" 0`, "3 1 y"},
	} {
		s, long := fixedSession(), strings.Repeat("k", 2000)
		expectReplies(t, s, tc.write+`
COPY k copy
COPY k `+long+`
COPY k moved DB 1
SELECT 1
RENAME moved renamed
MOVE renamed 0
SELECT 0
EVAL "return redis.call('restore','restored',0,redis.call('dump','k'))" 0`)
		var file bytes.Buffer
		if err := s.origin.WriteRDB(false, func(piece []byte) error { file.Write(piece); return nil }); err != nil {
			t.Fatal(err)
		}
		for _, store := range []*Store{s.origin, s.replica, restored(t, s.origin), s.origin.View(), load(t, file.Bytes())} {
			for _, key := range []string{"k", "copy", long, "renamed", "restored"} {
				expectOrder(t, store, key, tc.want)
			}
		}
	}
}

// A script that is undone leaves the order and the encoding as they were.
func TestOrderSurvivesAnUndoneScript(t *testing.T) {
	s := fixedSession()
	expectReplies(t, s, `
REDOUBT SET script-max-steps 100000
HSET h `+numbered("f%d "+strings.Repeat("v", 50), 40)+`
SADD s `+numbered("%d", 300))
	script := `redis.call('hdel','h','f7') redis.call('hset','h','f7',1,'long',string.rep('x',65)) redis.call('sadd','s',0,'x') while true do end`
	if reply := s.run(t, [][][]byte{words("EVAL", script, "0")})[0]; reply[0] != '-' {
		t.Fatalf("the script replies %q", reply)
	}
	expectOrder(t, s.origin, "h", numbered("f%d", 40))
	expectOrder(t, s.origin, "s", reversed(numbered("%d", 300)))
	checkStore(t, s.origin)
}

// Fields keep their order when others expire, also before the expired ones are removed.
func TestOrderSurvivesExpiry(t *testing.T) {
	s := fixedSession()
	expectReplies(t, s, `
HSET h `+numbered("f%d v", 400)+`
HPEXPIRE h 10 FIELDS 300 `+numbered("f%d", 300)+`
HPEXPIRE h 99999 FIELDS 2 f350 f399
HPERSIST h FIELDS 1 f350`)
	want := strings.Join(strings.Fields(numbered("f%d", 400))[:100], " ")
	s.now = func() int64 { return transcriptAt + 1000 }
	for range 2 { // one entry removes only some of the fields
		expectReplies(t, s, "SET other 1")
		expectOrder(t, s.origin, "h", want)
	}
}

// Collections from level 2 stay as they are. With the next new item they get an order.
// The snapshot has a hash h of 40 fields, the sets n (300 integers) and texts, and the compact hash large
// and set many with more than maxOrdered items.
func TestOldCollectionsGetAnOrder(t *testing.T) {
	s := fixedSession()
	s.continueFrom(t, "order")
	expectReplies(t, s, `
OBJECT ENCODING large -> "listpack"
OBJECT ENCODING many -> "intset"`)
	var old string
	for _, name := range decodeReply(s.run(t, [][][]byte{words("HKEYS", "h")})[0]).([]any) {
		old += name.(string) + " "
	}
	if strings.TrimSpace(old) == numbered("f%d", 40) {
		t.Error("a hash has the order of insertion at level 2")
	}
	expectOrder(t, s.origin, "h", old)
	expectReplies(t, s, `
HSET h z 1 y 1 x 1 f1 1 -> :3
SADD n 0 1 -> :1
SADD texts a d -> :1
HSET large f1 1 x 1 -> :1
SADD many 0 1 -> :1
OBJECT ENCODING large -> "hashtable"
OBJECT ENCODING many -> "hashtable"`)
	expectOrder(t, s.origin, "h", old+"z y x")
	expectOrder(t, s.origin, "n", "0 "+reversed(numbered("%d", 300)))
	checkStore(t, s.origin)
}

// A scan that is under way when a hash gets an order still returns all fields.
func TestScanOfAnOrderedHashIsComplete(t *testing.T) {
	s := fixedSession()
	expectReplies(t, s, "HSET h "+numbered("f%d v", 200))
	for _, cursor := range []string{"0", "4000000000"} {
		reply := decodeReply(s.run(t, [][][]byte{words("HSCAN", "h", cursor, "COUNT", "1")})[0]).([]any)
		if reply[0] != "0" || len(reply[1].([]any)) != 400 {
			t.Errorf("cursor %s: %.100v", cursor, reply)
		}
	}
}
