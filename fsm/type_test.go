package fsm

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"redoubt/fsm/registry"
	"redoubt/fsm/syntax"
	"redoubt/fsm/types/hll"
	"redoubt/internal/slow"
	"redoubt/lab/commandgen"
	"redoubt/resp"
)

// expectReplies runs lines of the form "command -> reply".
func expectReplies(t *testing.T, s *session, lines string) {
	t.Helper()
	for line := range strings.Lines(strings.TrimSpace(lines)) {
		command, want, isChecked := strings.Cut(strings.TrimSpace(line), " -> ")
		got := showReply(s.run(t, parseTranscript(t, command))[0])
		if isChecked && got != want || !isChecked && got[0] == '-' {
			t.Errorf("%.100s: got %.300s, want %.300s", command, got, want)
		}
	}
}

func fixedSession() *session { return newSession(2, func() int64 { return transcriptAt }) }

// numbered returns n words, which a format makes of the numbers from n down to 1.
func numbered(format string, n int) string {
	var words []string
	for i := n; i > 0; i-- {
		words = append(words, fmt.Sprintf(format, i))
	}
	return strings.Join(words, " ")
}

func TestEncodingOfSets(t *testing.T) {
	expectReplies(t, fixedSession(), `
SADD a 1 2
OBJECT ENCODING a -> "intset"
SADD a x
SREM a x
OBJECT ENCODING a -> "listpack"
SADD a `+strings.Repeat("m", 64)+`
OBJECT ENCODING a -> "listpack"
SADD a `+strings.Repeat("m", 65)+`
OBJECT ENCODING a -> "hashtable"
SADD b `+numbered("m%d", 128)+`
SADD b m1
OBJECT ENCODING b -> "listpack"
SADD b x
SREM b x m1
OBJECT ENCODING b -> "hashtable"
SADD c `+numbered("%d", 512)+`
OBJECT ENCODING c -> "intset"
SADD c 0
OBJECT ENCODING c -> "hashtable"
SADD d `+numbered("%d", 128)+`
SADD d x
OBJECT ENCODING d -> "hashtable"
REDOUBT SET set-max-listpack-entries 2 set-max-listpack-value 3 set-max-intset-entries 1
SADD e 1 2
OBJECT ENCODING e -> "listpack"
SADD e 1 1 1
OBJECT ENCODING e -> "hashtable"
SADD f four
OBJECT ENCODING f -> "hashtable"`)
}

func TestEncodingOfLists(t *testing.T) {
	expectReplies(t, fixedSession(), `
RPUSH l a b c
OBJECT ENCODING l -> "listpack"
RPUSH l `+strings.Repeat("x", 8192)+`
OBJECT ENCODING l -> "quicklist"
REDOUBT SET list-max-listpack-size -2147483648
OBJECT ENCODING l -> "listpack"
REDOUBT SET list-max-listpack-size 4
OBJECT ENCODING l -> "quicklist"
RPOP l
RPUSH l d
OBJECT ENCODING l -> "listpack"
RPUSH l e
OBJECT ENCODING l -> "quicklist"
REDOUBT SET list-max-listpack-size 0
LTRIM l 0 0
OBJECT ENCODING l -> "listpack"`)
}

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
		if err := s.origin.WriteRDB(RDBOptions{}, func(piece []byte) error { file.Write(piece); return nil }); err != nil {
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

// TestFieldExpiry: a line that begins with + advances the clock.
func TestFieldExpiry(t *testing.T) {
	now := int64(transcriptAt)
	s := newSession(2, func() int64 { return now })
	for _, line := range strings.Split(strings.TrimSpace(`
HSET h a 1 b 2 c 3 d 4 -> :4
HEXPIRE h 10 FIELDS 3 a b none -> [:1 :1 :-2]
HTTL h FIELDS 4 a b c none -> [:10 :10 :-1 :-2]
HPTTL h FIELDS 1 a -> [:10000]
HEXPIRETIME h FIELDS 1 a -> [:1700000010]
HPEXPIRETIME h FIELDS 1 a -> [:1700000010000]
OBJECT ENCODING h -> "listpackex"
HPEXPIRE h 20000 NX FIELDS 2 a c -> [:0 :1]
HEXPIRE h 30 XX FIELDS 2 a d -> [:1 :0]
HEXPIRE h 5 GT FIELDS 2 a d -> [:0 :0]
HEXPIRE h 40 GT FIELDS 1 a -> [:1]
HEXPIRE h 1000 LT FIELDS 2 a d -> [:0 :1]
HPERSIST h FIELDS 3 d d none -> [:1 :-1 :-2]
HINCRBY h b 5 -> :7
HTTL h FIELDS 1 b -> [:10]
HSET h b 2 -> :0
HTTL h FIELDS 1 b -> [:-1]
HEXPIRE h 10 FIELDS 1 b -> [:1]
+10s
HGETALL h -> ["c" "3" "b" "2" "d" "4" "a" "1"]
+1ms
HGETALL h -> ["c" "3" "d" "4" "a" "1"]
HLEN h -> :3
HEXPIREAT h 1 FIELDS 2 a none -> [:2 :-2]
HGETDEL h FIELDS 2 c none -> ["3" nil]
HGETEX h EX 1 FIELDS 2 d none -> ["4" nil]
HGETEX h FIELDS 1 d -> ["4"]
HTTL h FIELDS 1 d -> [:1]
HGETEX h PERSIST FIELDS 1 d -> ["4"]
HTTL h FIELDS 1 d -> [:-1]
HPEXPIRE h 100 FIELDS 1 d -> [:1]
COPY h copy -> :1
EXPIRE copy 1 -> :1
+101ms
EXISTS h copy -> :0
DBSIZE -> :0
HEXPIRE h 10 FIELDS 1 a -> [:-2]
HTTL h FIELDS 1 a -> [:-2]
HGETDEL h FIELDS 1 a -> [nil]
HGETEX h PX 5 FIELDS 1 a -> [nil]
EXISTS h -> :0
HSET h a 1 b 2 -> :2
HGETEX h EXAT 0 FIELDS 1 a -> ["1"]
HEXPIREAT h 0 FIELDS 2 a b -> [:-2 :2]
HSETEX h FXX FIELDS 1 a 1 -> :0
HSETEX h FNX EX 5 FIELDS 2 a 1 b 2 -> :1
HSETEX h FNX FIELDS 2 b 3 c 3 -> :0
HSETEX h KEEPTTL FIELDS 2 b 3 c 3 -> :1
HTTL h FIELDS 3 a b c -> [:5 :5 :-1]
HSETEX h PXAT 1 FIELDS 3 a 1 b 1 c 1 -> :1
EXISTS h -> :0
HEXPIRE h x FIELDS 1 a -> -ERR value is not an integer or out of range
HEXPIRE h -1 FIELDS 1 a -> -ERR invalid expire time, must be >= 0
HEXPIRE h 70368744178 FIELDS 1 a -> -ERR invalid expire time in 'hexpire' command
HPEXPIREAT h 70368744177664 FIELDS 1 a -> -ERR invalid expire time in 'hpexpireat' command
HEXPIRE h 1 FOO 1 a -> -ERR unknown argument: FOO
HEXPIRE h 1 FIELDS 0 a -> -ERR Parameter `+"`numFields`"+` should be greater than 0
HEXPIRE h 1 FIELDS 2 a -> -ERR wrong number of arguments
HTTL h FIELDS 2 a -> -ERR The `+"`numfields`"+` parameter must match the number of arguments
HTTL h FIELDS x a -> -ERR Number of fields must be a positive integer
HSETEX h EX 1 PX 1 FIELDS 1 a 1 -> -ERR Only one of EX, PX, EXAT, PXAT or KEEPTTL arguments can be specified
HSETEX h FNX FXX FIELDS 1 a 1 -> -ERR Only one of FXX or FNX arguments can be specified
HSETEX h FOO FIELDS 1 a 1 -> -ERR unknown argument: FOO
HSETEX h FIELDS 2 a 1 b -> -ERR wrong number of arguments
HSETEX h FIELDS x a 1 -> -ERR invalid number of fields
HSETEX h FNX FNX a EX -> -ERR Only one of FXX or FNX arguments can be specified
HSETEX h FNX EX 1 EX -> -ERR Only one of EX, PX, EXAT, PXAT or KEEPTTL arguments can be specified
SET s x -> OK
HTTL s FIELDS 1 a -> -WRONGTYPE Operation against a key holding the wrong kind of value
`), "\n") {
		if wait, isWait := strings.CutPrefix(line, "+"); isWait {
			d, err := time.ParseDuration(wait)
			if err != nil {
				t.Fatal(err)
			}
			now += d.Milliseconds()
			continue
		}
		command, want, _ := strings.Cut(line, " -> ")
		got := showReply(s.run(t, parseTranscript(t, command))[0])
		if sameWords(got, want) {
			continue
		}
		t.Errorf("%s: got %s, want %s", command, got, want)
	}
}

// sameWords compares replies whose order is undefined.
func sameWords(a, b string) bool {
	return a == b || strings.HasPrefix(a, `["`) && sameElements(nil, []byte(strings.ReplaceAll(a[1:len(a)-1], " ", "\r\n")), []byte(strings.ReplaceAll(b[1:len(b)-1], " ", "\r\n")))
}

// TestManyFieldsExpireAtOnce: more fields expire than one entry removes. No command can see the
// remaining ones.
func TestManyFieldsExpireAtOnce(t *testing.T) {
	now := int64(transcriptAt)
	s := newSession(2, func() int64 { return now })
	set, expire := words("HSET", "h", "kept", "x"), words("HPEXPIRE", "h", "5", "FIELDS", fmt.Sprint(5*piecesWithoutBudget))
	for i := range 5 * piecesWithoutBudget {
		set = append(set, fmt.Append(nil, i), []byte("v"))
		expire = append(expire, fmt.Append(nil, i))
	}
	s.run(t, [][][]byte{set, expire, words("COPY", "h", "other"), words("HDEL", "other", "kept")})
	now += 6
	for _, test := range []struct{ command, want string }{
		{"HLEN h", ":1"},
		{"EXISTS other", ":0"},
		{"HGETALL h", `["kept" "x"]`},
		{"HSET other a 1", ":1"},
		{"HLEN other", ":1"},
		{"HLEN h", ":1"},
	} {
		if got := showReply(s.run(t, parseTranscript(t, test.command))[0]); got != test.want {
			t.Errorf("%s: got %s, want %s", test.command, got, test.want)
		}
	}
}

// A read does not see expired fields that wait for their removal. Its work depends on them at most.
func TestReadsOfAHashWithExpiredFields(t *testing.T) {
	const n, bounded = 2000, "HLEN k,HRANDFIELD k 3,HSCAN k 0,EXISTS k,TYPE k,TTL k,GET k,SCARD k,ZRANDMEMBER k"
	const single = "HGET k 1,HGET k 7,HMGET k 1 2 3,HEXISTS k 1,HSTRLEN k 1,HTTL k FIELDS 2 1 7,SORT_RO s BY *->1 GET *->7"
	const whole = "HGETALL k,HKEYS k,HVALS k,HRANDFIELD k 5000 WITHVALUES,HRANDFIELD k -50,DUMP k"
	for _, every := range []int{n, 5, 1} {
		fill := fmt.Sprintf("r('sadd','s','k') for i=1,n do r('hset','k',i,i) end "+
			"for i=1,n,%d do r('hpexpire','k',1,'fields',1,i) end", every)
		behind := (&shape{fill: fill}).store(n)
		behind.now += 2
		removed := restored(t, behind)
		removed.expireWhile(func() bool { return true })
		for lines, maxSteps := range map[string]int64{single: 100, bounded: int64(100 + 10*n/every), whole: 100 * n} {
			for _, c := range commandsOf(strings.Split(lines, ",")...) {
				got, want := behind.ReadBatch([]Command{c}, 1, nil), removed.ReadBatch([]Command{c}, 1, nil)
				if !bytes.Equal(got, want) && c.Spec.Name != "hscan" {
					t.Errorf("every %d: %s replies %.80q, want %.80q", every, c.Args, got, want)
				}
				if steps := measure(fork(behind), c).steps; steps > maxSteps {
					t.Errorf("every %d: %s takes %d steps", every, c.Args, steps)
				}
			}
		}
		scan := commandsOf("HSCAN k 0 COUNT 5000")
		if got, want := behind.ReadBatch(scan, 1, nil), removed.ReadBatch(scan, 1, nil); !bytes.Equal(got, want) {
			t.Errorf("every %d: a whole scan replies %.80q, want %.80q", every, got, want)
		}
	}
}

// LIMIT and COUNT give a part of the whole result, although the commands then keep only some items.
func TestLimitedSortsAgreeWithWholeOnes(t *testing.T) {
	s := (&shape{fill: "for i=1,n do r('rpush','k',i*37%101) r('set','w'..i%50,i%7) r('geoadd','z',i%30/100,0,i) end"}).store(300)
	reply := func(line string) []any { return decodeReply(s.ReadBatch(commandsOf(line), 1, nil)).([]any) }
	for _, line := range []string{
		"SORT_RO k", "SORT_RO k DESC ALPHA", "SORT_RO k BY w*", "SORT_RO k BY w* ALPHA DESC", "SORT_RO k BY none DESC", "SORT_RO z BY none",
		"GEOSEARCH z FROMLONLAT 0.1 0 BYRADIUS 99 km ASC", "GEOSEARCH z FROMLONLAT 0.1 0 BYRADIUS 99 km DESC",
	} {
		for _, count := range []int{1, 7, 140, 290} {
			from, limit := 3, fmt.Sprint(" LIMIT 3 ", count)
			if strings.HasPrefix(line, "GEO") {
				from, limit = 0, fmt.Sprint(" COUNT ", count)
			}
			if got, want := reply(line+limit), reply(line)[from:from+count]; !slices.Equal(got, want) {
				t.Errorf("%s%s replies %v, want %v", line, limit, got, want)
			}
		}
	}
}

// SORT stores an empty string for a field that a hash lacks.
func TestSortWithAMissingField(t *testing.T) {
	s := newest(Config{})
	applyAlone(s, commandsOf("HSET h1 a b", "RPUSH l 1", "SORT l GET h*->none STORE m")...)
	if got := decodeReply([]byte(applyAlone(s, commandIn(0, "LPOP", "m")))); got != "" {
		t.Errorf("SORT stores %q", got)
	}
}

// TestDumpOfFieldExpiry: fields keep their expiry.
func TestDumpOfFieldExpiry(t *testing.T) {
	s := newSession(2, func() int64 { return transcriptAt })
	s.run(t, parseTranscript(t, "HSET h a 1 b 2 c 3\nHEXPIRE h 10 FIELDS 1 a\nHEXPIRE h 20 FIELDS 1 b"))
	payload := decodeReply(s.run(t, parseTranscript(t, "DUMP h"))[0]).(string)
	s.run(t, [][][]byte{words("RESTORE", "copy", "0", payload)})
	if got := showReply(s.run(t, parseTranscript(t, "HTTL copy FIELDS 3 a b c"))[0]); got != "[:10 :20 :-1]" {
		t.Error(got)
	}
}

// TestLposRank: RANK must be a number that can be negated. Redis before 7.2 accepts other
// numbers, too.
func TestLposRank(t *testing.T) {
	for rank, want := range map[string]string{
		"-9223372036854775807": "$-1\r\n",
		"-9223372036854775808": string(resp.AppendError(nil, resp.OutOfRange(-9223372036854775807, 9223372036854775807))),
	} {
		s := newSession(2, func() int64 { return transcriptAt })
		replies := s.run(t, [][][]byte{words("RPUSH", "l", "a", "a"), words("LPOS", "l", "a", "RANK", rank)})
		if string(replies[1]) != want {
			t.Errorf("RANK %s: %q, want %q", rank, replies[1], want)
		}
	}
}

// TestRandomMembers: SRANDMEMBER and SPOP with a count reply different members, for small and
// for large sets. SPOP keeps the others.
func TestRandomMembers(t *testing.T) {
	for _, size := range []int{1, 10, 5000} {
		s := newSession(2, func() int64 { return transcriptAt })
		var want []string
		add := []string{"SADD", "s"}
		for i := range size {
			want = append(want, fmt.Sprint("member", i))
		}
		s.run(t, [][][]byte{words(append(add, want...)...)})
		members := func(command ...string) (found []string) {
			for _, member := range decodeReply(s.run(t, [][][]byte{words(command...)})[0]).([]any) {
				found = append(found, member.(string))
			}
			slices.Sort(found)
			return found
		}
		slices.Sort(want)
		for _, count := range []int{1, size / 2, size - 1, size, size + 1} {
			got := members("SRANDMEMBER", "s", fmt.Sprint(count))
			if n := len(slices.Compact(slices.Clone(got))); n != min(count, size) {
				t.Errorf("SRANDMEMBER of %d out of %d replies %d different members", count, size, n)
			}
			if i := slices.IndexFunc(got, func(m string) bool { return !slices.Contains(want, m) }); i >= 0 {
				t.Errorf("SRANDMEMBER replies %s, which is no member", got[i])
			}
		}
		popped := members("SPOP", "s", fmt.Sprint(size/2))
		if len(popped) != size/2 {
			t.Errorf("SPOP of %d replies %d members", size/2, len(popped))
		}
		all := append(popped, members("SMEMBERS", "s")...)
		slices.Sort(all)
		if !slices.Equal(all, want) {
			t.Errorf("SPOP of %d out of %d: it and SMEMBERS do not reply each member once", size/2, size)
		}
		checkStore(t, s.origin)
	}
}

// TestSDiffOfSmallAndLargeSets: SDIFF gives the same reply for small and for large other sets.
func TestSDiffOfSmallAndLargeSets(t *testing.T) {
	s := newSession(2, func() int64 { return transcriptAt })
	run := func(command ...string) string { return showReply(s.run(t, [][][]byte{words(command...)})[0]) }
	run("SADD", "first", "a", "b", "c", "d", "e", "f", "g", "h", "i", "j")
	for _, extra := range []int{0, 100} {
		for i, member := range []string{"a", "c", "none", "j"} {
			other := []string{"SADD", fmt.Sprint("other", i), member}
			for j := range extra {
				other = append(other, fmt.Sprint(j))
			}
			run(other...)
		}
		if got := run("SDIFFSTORE", "d", "first", "other0", "other1", "other2", "other3"); got != ":7" {
			t.Errorf("others with %d more members: SDIFFSTORE replies %s, want 7", extra, got)
		}
		if got := run("SMISMEMBER", "d", "a", "b", "c", "d", "e", "f", "g", "h", "i", "j"); got != "[:0 :1 :0 :1 :1 :1 :1 :1 :1 :0]" {
			t.Errorf("others with %d more members: of a to j there are %s", extra, got)
		}
	}
}

func TestWholeScoresRoundLikeStrconv(t *testing.T) {
	seed := rand.Uint64()
	rng := rand.New(rand.NewPCG(seed, 0))
	texts := []string{"0", "-0", "007", "9007199254740993", "-9223372036854775808", "9223372036854775808"}
	for range 1000 {
		texts = append(texts, fmt.Sprint(int64(rng.Uint64())>>rng.IntN(64)))
	}
	for _, text := range texts {
		want, _ := strconv.ParseFloat(text, 64)
		if got, ok := parseDouble([]byte(text)); !ok || math.Float64bits(got) != math.Float64bits(want) {
			t.Errorf("seed %d: %s is %v, want %v", seed, text, got, want)
		}
	}
}

// TestRankWithScore: the option exists since Redis 7.2, which is not available for a
// comparison.
func TestRankWithScore(t *testing.T) {
	for _, test := range []struct{ command, resp2, resp3 string }{
		{"ZRANK z b WITHSCORE", `[:1 "2.5"]`, `[:1 ,2.5]`},
		{"ZREVRANK z a withscore", `[:2 "1"]`, `[:2 ,1]`},
		{"ZRANK z nothing WITHSCORE", "nil-array", "nil3"},
		{"ZRANK nothing a WITHSCORE", "nil-array", "nil3"},
		{"ZRANK z a WITHSCORES", "-ERR syntax error", "-ERR syntax error"},
		{"ZRANK z a WITHSCORE x", "-ERR wrong number of arguments for 'zrank' command", "-ERR wrong number of arguments for 'zrank' command"},
		{"ZRANK s a WITHSCORE", "-WRONGTYPE Operation against a key holding the wrong kind of value", "-WRONGTYPE Operation against a key holding the wrong kind of value"},
	} {
		for proto, want := range map[int]string{2: test.resp2, 3: test.resp3} {
			s := newSession(proto, func() int64 { return transcriptAt })
			s.run(t, [][][]byte{words("ZADD", "z", "1", "a", "2.5", "b", "3", "c"), words("SET", "s", "text")})
			reply := s.run(t, [][][]byte{words(strings.Fields(test.command)...)})[0]
			if got := showReply(reply); got != want {
				t.Errorf("RESP%d, %s: got %s, want %s", proto, test.command, got, want)
			}
		}
	}
}

// TestCompatLargeSortedSet compares commands on a sorted set with hundreds of members. Redis
// and redoubt store it in another format than small ones. Ranges by name are only defined if
// all scores are equal.
func TestCompatLargeSortedSet(t *testing.T) {
	slow.Test(t)
	dial := startRedis(t)
	redis, subscriber := dial(2), dial(2)
	subscriber.subscribe(t)
	var forms []syntax.Form
	for _, f := range registry.Commands.Forms() {
		if f.Group == "sorted-set" {
			forms = append(forms, f)
		}
	}
	for seed := range uint64(runsOf(40)) {
		rng := rand.New(rand.NewPCG(seed, 0))
		oneScore := seed%2 == 0
		populate := words("ZADD", "z")
		for i := range 700 {
			score := "0"
			if !oneScore {
				score = fmt.Sprint(rng.IntN(40) - 20)
			}
			populate = append(populate, []byte(score), fmt.Appendf(nil, "%c%d", "abcd"[i%4], i))
		}
		g := commandgen.NewGenerator(rng, commandgen.Config{Forms: forms, Keys: []string{"z"}, OddShare: 0.1,
			Value: func() string { return randomValue(rng) }})
		pipeline := [][][]byte{populate}
		for len(pipeline) < 100 {
			if args := g.Make(&forms[rng.IntN(len(forms))]); isByName(args) == oneScore && !isUnsent(args, &compatSession{oneScore: oneScore}) {
				pipeline = append(pipeline, args)
			}
		}
		r := &comparison{t: t, proto: 2, redis: redis, subscriber: subscriber}
		if d := r.run([][][][]byte{pipeline}); d != nil {
			t.Fatalf("seed %d: %.2000s", seed, d.text)
		}
	}
}

// TestSearchAcrossTheMapEdge: a search near the 180th meridian or a pole finds members
// that are near on the earth but far apart on the map.
func TestSearchAcrossTheMapEdge(t *testing.T) {
	s := newSession(2, func() int64 { return transcriptAt })
	for _, test := range []struct{ command, want string }{
		{"GEOADD z 179.9 0 east -179.9 0 west 0 85 pole 180 85 beyond", ":4"},
		{"GEOSEARCH z FROMMEMBER east BYRADIUS 50 km ASC", `["east" "west"]`},
		{"GEOSEARCH z FROMMEMBER west BYBOX 50 1 km DESC", `["east" "west"]`},
		{"GEOSEARCH z FROMMEMBER pole BYRADIUS 1200 km ASC", `["pole" "beyond"]`},
		{"GEOSEARCHSTORE d z FROMMEMBER east BYRADIUS 50 km STOREDIST", ":2"},
		{"ZCOUNT d 0 0", ":1"},
		{"ZCOUNT d 22.2 22.3", ":1"},
	} {
		if got := showReply(s.run(t, parseTranscript(t, test.command))[0]); got != test.want {
			t.Errorf("%s: got %s, want %s", test.command, got, test.want)
		}
	}
}

// TestCompatHyperLogLog adds the same elements in Redis and in redoubt until the registers are
// dense. The values must be equal byte by byte.
func TestCompatHyperLogLog(t *testing.T) {
	slow.Test(t)
	redis, ours := startRedis(t)(2), newSession(2, wallClock)
	both := func(what string, commands ...[][]byte) {
		t.Helper()
		theirs, replies := redis.pipeline(t, commands), ours.run(t, commands)
		for i, args := range commands {
			if !bytes.Equal(theirs[i], replies[i]) {
				t.Fatalf("%s: to %.100s Redis replies\n%.300q, redoubt\n%.300q", what, quoteCommand(args), theirs[i], replies[i])
			}
		}
	}
	element := 0
	for element < 30_000 {
		add := words("PFADD", fmt.Sprint("h", element/7%3))
		for range 1 + element/10 {
			add = append(add, fmt.Appendf(nil, "element %d", element))
			element++
		}
		what := fmt.Sprint("after ", element, " elements")
		both(what, add, words("GET", string(add[1])), words("PFCOUNT", "h0", "h1", "h2"))
		both(what, words("PFMERGE", "all", "h0", "h1", "h2"), words("GET", "all"), words("PFCOUNT", "all"), words("DEL", "all"))
	}
}

// PFADD changes dense registers in place. The model is one Sketch.
func TestPFAddAgreesWithASketch(t *testing.T) {
	for seed, config := range []Config{{}, withColdValues(Config{})} {
		rng := rand.New(rand.NewPCG(uint64(seed), 0))
		s, want := fixedSession(), hll.New()
		s.origin = newest(config)
		for round := range 400 {
			add, changed := words("PFADD", "h"), round == 0
			for range rng.IntN(1 + 30*(round%2) + 1) {
				element, raised := fmt.Append(nil, rng.IntN(6000)), false
				want, raised, _ = want.Add(element, 3000)
				add, changed = append(add, element), changed || raised
			}
			if changed {
				want.Outdate()
			}
			replies := s.run(t, [][][]byte{add, words("GET", "h")})
			if !bytes.Equal(bytes.Join(replies, nil), resp.AppendBulk(resp.AppendBool(nil, changed, 2), want)) {
				t.Fatalf("seed %d, round %d: PFADD replies %q, want %v, or the value differs", seed, round, replies[0], changed)
			}
			if round%10 == 9 { // only a value from Redis has a valid estimate
				want[hll.HeadBytes-1] = 0
				s.run(t, [][][]byte{words("SET", "h", string(want))})
			}
			for config.Values != nil && s.origin.Spill() {
			}
		}
		if !want.IsDense() {
			t.Errorf("seed %d: the registers are still sparse", seed)
		}
	}
}

// FuzzHyperLogLog: even if a client changes a HyperLogLog with SET or SETRANGE, the commands
// reply and do not panic.
func FuzzHyperLogLog(f *testing.F) {
	h := hll.New()
	for n := range 100 {
		if n%10 == 0 {
			f.Add([]byte(h), "element")
			f.Add([]byte(h[:len(h)-1]), "element")
		}
		h, _, _ = h.Add(fmt.Appendf(nil, "element %d", n), 3000)
	}
	f.Fuzz(func(t *testing.T, value []byte, element string) {
		if len(value) < hll.HeadBytes {
			return
		}
		copy(value, "HYLL")
		s := newSession(2, func() int64 { return transcriptAt })
		commands := [][][]byte{words("SET", "h", string(value))}
		for i := range 20 {
			commands = append(commands, words("PFADD", "h", element+fmt.Sprint(i)), words("PFCOUNT", "h", "h"), words("PFMERGE", "to", "h"))
		}
		s.run(t, commands)
	})
}

// Values stay cold when the data shrink. Each lookup in a cold leaf with long keys decodes a new page.
func TestSortKeepsNoPagesOfFewColdData(t *testing.T) {
	slow.Test(t)
	const elements = 10_000
	s, _ := onSlowDisk(fmt.Sprintf(`for h=0,19 do r('hset','h'..h,'f','v')
		for j=1,70 do r('hset','h'..h,j,('x'):rep(300)) end for j=1,22 do r('hset','h'..h,j..('n'):rep(1001),1) end end
		for i=1,%d do r('rpush','l',i%%20) end`, elements))
	baseBytes, mostBytes := liveBytes(), int64(0)
	s.room.makeRoom = func(int, bool) bool {
		mostBytes = max(mostBytes, liveBytes()-baseBytes)
		return true
	}
	s.OnPoll(func(bool) { s.room.ask() })
	reply := applyAlone(s, commandsOf("SORT l BY h*->f ALPHA STORE d")...)
	if reply != fmt.Sprintf(":%d\r\n", elements) || mostBytes == 0 || mostBytes > 300*elements {
		t.Errorf("SORT replies %q, and keeps %d bytes for each element", reply, mostBytes/elements)
	}
}
