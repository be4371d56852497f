package fsm

import (
	"strings"
	"testing"

	"redoubt/resp/redistest"
)

// versionDifferences has commands whose last reply differs between Redis 7.0 and 7.2. Of a long reply
// it has a part.
var versionDifferences = []struct{ commands, in70, in72 string }{
	{"ZINCRBY z 0.1 a", `"0.10000000000000001"`, `"0.1"`},
	{"ZINCRBY z 1e18 a", `"1e+18"`, `"1000000000000000000"`},
	{"ZADD z 0.1 a; ZSCAN z 0", `"0.10000000000000001"`, `"0.1"`},
	{`EVAL "return redis.call('ECHO', 0.1)" 0`, `"0.10000000000000001"`, `"0.1"`},
	{`EVAL "return redis.call('ECHO', -tonumber('0'))" 0`, `"-0"`, `"0"`},
	{`EVAL "return {double = 0.1}" 0`, `"0.10000000000000001"`, `"0.1"`},
	{`EVAL "return {double = 0/0}" 0`, `"-nan"`, `"nan"`},
	{`EVAL "redis.set_repl()" 0`, "requires two arguments", "requires one argument"},
	{`EVAL "return redis.call('BLPOP', 'l', 0)" 0`, "not allowed from script", "nil"},
	{`EVAL "return redis.call('BRPOP', 'l', 0)" 0`, "not allowed from script", "nil"},
	{`EVAL "return redis.call('BRPOPLPUSH', 'l', 'm', 0)" 0`, "not allowed from script", "nil"},
	{`RPUSH l a; EVAL "return redis.call('BLMOVE', 'l', 'm', 'LEFT', 'LEFT', 0)" 0`, "not allowed from script", `"a"`},
	{`EVAL "return redis.call('BZPOPMIN', 'z', 0)" 0`, "not allowed from script", "nil"},
	{`EVAL "return redis.call('BZPOPMAX', 'z', 0)" 0`, "not allowed from script", "nil"},
	{`EVAL "return redis.call('WAIT', 1, 0)" 0`, "not allowed from script", ":0"},
	{`EVAL "return redis.call('WAIT', 1, -1)" 0`, "not allowed from script", "timeout is negative"},
	{"BLPOP l 1e17", "-ERR timeout is", "timeout is out of range"},
	{"XADD s 1 a b; XREAD BLOCK 9223372036854775807 STREAMS s 0", `"1-0"`, "timeout is out of range"},
	{`RESTORE k 9223372036854775807 "\x00\x01b\n\x00\x16$\xb8\x91\xa6\xe3\x12\x83"; EXISTS k`, ":0", ":1"},
	{"XREAD STREAMS s t 0", "Unbalanced XREAD list", "Unbalanced 'xread' list"},
	{"XREADGROUP GROUP g c STREAMS s t 0", "an ID or '$'", "an ID or '>'"},
	{"XADD s 5 a b; XDEL s 5; XSETID s 4", "OK", "smaller than current max_deleted_entry_id"},
	{"XGROUP CREATE s g 0 MKSTREAM; XREADGROUP GROUP g c STREAMS s >; XGROUP CREATECONSUMER s g c", ":1", ":0"},
	{"XGROUP CREATE s g 0 MKSTREAM; XCLAIM s g c 0 1; XGROUP CREATECONSUMER s g c", ":1", ":0"},
	{"XGROUP CREATE s g 0 MKSTREAM; XAUTOCLAIM s g c 0 0; XGROUP CREATECONSUMER s g c", ":1", ":0"},
	{"XGROUP CREATE s g 5 MKSTREAM; XADD s MINID 5 1 a b; XINFO GROUPS s", `"lag" nil`, `"lag" :0`},
	{trimmedBeforeRead + "XINFO GROUPS s", `"lag" :2`, `"lag" :1`},
	{trimmedBeforeRead + "XREADGROUP GROUP g c STREAMS s >; XINFO GROUPS s", `"entries-read" :1 "lag" :1`, `"entries-read" :2 "lag" :0`},
	{"ACL SETUSER u; ACL DRYRUN u GET a", "This user has no", "User u has no"},
	{"ACL SETUSER u; ACL DRYRUN u COMMAND GETKEYS GET", "wrong number of arguments", "no permissions"},
	{"ACL SETUSER u; ACL GETUSER u", `["off"]`, `["off" "sanitize-payload"]`},
	{"ACL SETUSER u; ACL LIST", "default on nopass ~*", "default on nopass sanitize-payload ~*"},
	{"ACL SETUSER default -get; GET a", "this user has no permissions to run", "User default has no permissions to run"},
	{"ACL SETUSER default resetkeys; GET a", "one of the keys used", "No permissions to access a key"},
	{"ACL SETUSER default resetchannels; PUBLISH a b", "one of the channels used", "No permissions to access a channel"},
	{`ACL SETUSER default -get; EVAL "redis.call('GET', 'a')" 0`, "ERR The user executing the script can't run", "ERR ACL failure in script: User default has no"},
	{`ACL SETUSER default resetkeys; EVAL "redis.call('GET', 'a')" 0`, "can't access at least one", "ERR ACL failure in script: No permissions to access a key"},
	{`ACL SETUSER default resetchannels; EVAL "redis.call('PUBLISH', 'a', 'b')" 0`, "can't publish", "ERR ACL failure in script: No permissions to access a channel"},
}

const trimmedBeforeRead = "XGROUP CREATE s g 0 MKSTREAM ENTRIESREAD 0; XADD s 1 a b; XADD s MAXLEN 1 2 a b; "

// checkVersion checks the replies of a server that run starts anew for each pipeline.
func checkVersion(t *testing.T, is70 bool, run func(pipeline [][][]byte) (replies [][]byte)) {
	for _, d := range versionDifferences {
		want := d.in72
		if is70 {
			want = d.in70
		}
		replies := run(parseTranscript(t, strings.ReplaceAll(d.commands, "; ", "\n")))
		if got := showReply(replies[len(replies)-1]); !strings.Contains(got, want) {
			t.Errorf("7.0: %v: %s\n got %s\nwant %s", is70, d.commands, got, want)
		}
	}
}

func TestCommandsBehaveAsInRedis72(t *testing.T) {
	checkVersion(t, false, func(pipeline [][][]byte) [][]byte { return newSession(2, wallClock).run(t, pipeline) })
}

func TestCompatVersions(t *testing.T) {
	for _, v := range []redistest.Version{redistest.Redis70, redistest.Redis72} {
		t.Run(string(v), func(t *testing.T) {
			redis := startRedisVersion(t, v)(2)
			checkVersion(t, v == redistest.Redis70, func(pipeline [][][]byte) [][]byte {
				redis.pipeline(t, parseTranscript(t, "ACL SETUSER default +@all allkeys allchannels\nFLUSHALL"))
				return redis.pipeline(t, pipeline)
			})
		})
	}
}

// A client that has waited gets the errors of a new command.
func TestErrorsAfterWaiting(t *testing.T) {
	const group = "XGROUP CREATE s g $ MKSTREAM; XREADGROUP GROUP g c BLOCK 0 STREAMS s >"
	for _, c := range []struct{ before, then, want string }{
		{group, "DEL s", "a: -NOGROUP"},
		{group, "SET s x", "a: -WRONGTYPE"},
		{"DEL k; BLPOP k l 0", "SET k x; RPUSH l e", "a: -WRONGTYPE"},
		{group, "XGROUP DELCONSUMER s g c; XGROUP CREATECONSUMER s g c", "p: :1"}, // no change of the stream creates the consumer
	} {
		q := &queueWorld{t: t, store: newest(Config{}), waiting: map[string]waitingClient{}}
		send := func(client, commands string) {
			for _, args := range parseTranscript(t, strings.ReplaceAll(commands, "; ", "\n")) {
				q.send(client, 1, q.command(args))
				q.take()
			}
		}
		send("a", c.before)
		send("p", c.then)
		if !strings.Contains(q.out.String(), c.want) {
			t.Errorf("%s; %s\n got %s\nwant %s", c.before, c.then, &q.out, c.want)
		}
	}
}
