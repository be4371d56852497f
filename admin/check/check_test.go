package check

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"redoubt/fsm"
	"redoubt/internal/await"
	"redoubt/resp"
	"redoubt/resp/redistest"
)

// server is a real Redis or Valkey.
type server struct {
	*testing.T
	socket string
	client *resp.Client
}

func start(t *testing.T, v redistest.Version, flags ...string) *server {
	s := &server{T: t, socket: redistest.StartVersion(t, v, flags...)}
	s.client = s.dial()
	return s
}

func eachServer(t *testing.T, flags string, test func(*server)) {
	for _, v := range []redistest.Version{redistest.Redis72, redistest.Redis8, redistest.Valkey9} {
		t.Run(string(v), func(t *testing.T) { test(start(t, v, strings.Fields(flags)...)) })
	}
}

func (s *server) dial() *resp.Client {
	return resp.NewClient(redistest.Dial(s.T, s.socket), await.Patience)
}

func (s *server) do(args ...string) resp.Value {
	s.Helper()
	v, err := s.client.Call(args...)
	if err != nil {
		s.Fatalf("%.100q: %v", args, err)
	}
	return v
}

func (s *server) doAll(commands string) {
	s.Helper()
	for command := range strings.SplitSeq(commands, ";") {
		s.do(strings.Fields(command)...)
	}
}

func (s *server) check(conn *resp.Client) *Report {
	s.Helper()
	r, err := Run(conn, 1000)
	if err != nil {
		s.Fatal(err)
	}
	return r
}

// wantFindings takes the beginning of each finding, and a part of its text.
func (s *server) wantFindings(r *Report, want map[string]string) {
	s.Helper()
	for beginning, part := range want {
		if !slices.ContainsFunc(r.Findings, func(f Finding) bool {
			return strings.HasPrefix(fmt.Sprint(f.Level, " ", f.Kind, " ", f.Subject), beginning) &&
				strings.Contains(f.Text, part)
		}) {
			s.Errorf("no finding %s with %q", beginning, part)
		}
	}
	if s.Failed() || len(r.Findings) != len(want) {
		s.Errorf("want %d findings:\n%s", len(want), r.Text(false))
	}
}

func tooManyRules() string {
	var b strings.Builder
	for i := range 1100 {
		fmt.Fprintf(&b, " ~tenant%d:*", i)
	}
	return b.String()
}

func TestPlantedDifferencesAreFound(t *testing.T) {
	const flags = "--enable-debug-command yes --databases 2000 --rename-command FLUSHALL wipe"
	eachServer(t, flags, func(s *server) {
		const script = "if ARGV[1] then return redis.call('PUBSUB', 'numpat') end"
		s.doAll("SET k v; DEBUG SLEEP 0; PFSELFTEST; OBJECT IDLETIME k; REPLICAOF NO ONE; " +
			"ACL SETUSER tester on" + tooManyRules() + "; SELECT 3; SETRANGE long 34000000 x; " +
			"CONFIG SET replica-priority 0 bind-source-addr 127.0.0.1 slowlog-log-slower-than 0")
		s.do("FUNCTION", "LOAD", "#!lua name=report\n"+
			`redis.register_function('f', function() return redis.call("info") end)`)
		s.do("EVAL", script, "0")
		s.wantFindings(s.check(s.dial()), map[string]string{
			"fails command DEBUG (1 call)":       "For tests of Redis itself",
			"fails command PFSELFTEST":           "does not have it",
			"differs command OBJECT IDLETIME":    "needs a policy of LRU",
			"differs command REPLICAOF":          "cannot follow another server",
			"differs command FLUSHALL":           "deny the command with a rule",
			`fails setting databases "2000"`:     "1024",
			`fails setting replica-priority "0"`: "Every voter",
			"fails setting bind-source-addr":     "source address",
			`fails user "tester"`:                "rule",
			`fails library "report"`:             "It calls INFO",
			`fails script "if ARGV[1]`:           "It calls PUBSUB NUMPAT",
			`differs key "long" of database 3`:   "Raise proto-max-bulk-len",
		})
	})
}

func TestValkeyShowsTheScriptsOfEvalsha(t *testing.T) {
	s := start(t, redistest.Valkey9, "--slowlog-log-slower-than", "0")
	sha := s.do("SCRIPT", "LOAD", "return ARGV[1] and server.pcall('commandlog', 'len')").Str
	s.do("EVALSHA", sha, "0")
	s.wantFindings(s.check(s.dial()), map[string]string{`fails script "` + sha: "COMMANDLOG, which redoubt does not have"})
}

func TestValkeyHasRulesForDatabases(t *testing.T) {
	s := start(t, redistest.Valkey9)
	s.doAll("ACL SETUSER all on ~* +@read; ACL SETUSER one on ~* +@read db=1")
	s.wantFindings(s.check(s.dial()), map[string]string{`fails user "one"`: "db=1"})
}

func TestKeysOfAMissingTypeGiveOneFinding(t *testing.T) {
	s := start(t, redistest.Redis88)
	s.doAll("ARSET a 0 x; ARSET b 0 x; ARSET c 0 x; SET d x; RPUSH e x; SADD f x; ZADD g 1 x; HSET h x y; XADD i * x y")
	r := s.check(s.dial())
	s.wantFindings(r, map[string]string{"fails command ARSET (3 calls)": "", "fails key": `the type "array"`})
	if !strings.Contains(r.Text(false), "of database 0 and 2 more") {
		t.Errorf("the keys are not counted:\n%s", r.Text(false))
	}
}

// A second run sees the commands of the first one.
func TestJobsAndSessionsHaveNoFindings(t *testing.T) {
	const addJob = `local id = redis.call("INCR", "q:id") redis.call("HMSET", "q:" .. id, "data", cmsgpack.pack({}))
		redis.call("LPUSH", "q:wait", id) redis.call("ZADD", "q:marker", 0, "0")
		redis.call("XADD", "q:events", "MAXLEN", "~", 10000, "*", "event", "added")
		redis.call("XTRIM", "q:events", "MAXLEN", "~", 10000) return redis.call("RPOPLPUSH", "q:wait", "q:active")`
	eachServer(t, "--slowlog-log-slower-than 0", func(s *server) {
		s.doAll("CLIENT SETNAME bull:q; CLIENT SETINFO LIB-NAME ioredis; INFO; CLIENT LIST")
		s.do("EVAL", addJob, "0")
		s.do("EVALSHA", s.do("SCRIPT", "LOAD", addJob).Str, "0")
		s.doAll("BZPOPMIN q:marker 1; XREAD STREAMS q:events 0; SET q:1:lock a PX 30000; LREM q:active -1 1; " +
			"SET sess:1 {} EX 86400; GET sess:1; EXPIRE sess:1 86400; SCAN 0 MATCH sess:*; DEL sess:1; MULTI; EXEC; " +
			"CONFIG SET notify-keyspace-events Egx")
		s.wantFindings(s.check(s.dial()), nil)
		s.wantFindings(s.check(s.dial()), nil)
	})
}

func TestItChangesNothingAndReadsOnlyASample(t *testing.T) {
	eachServer(t, "--enable-debug-command yes --maxmemory-policy allkeys-lfu --lfu-decay-time 0", func(s *server) {
		s.doAll("SELECT 1; DEBUG POPULATE 50000; SELECT 0; SETRANGE long 34000000 x; ACL SETUSER app on >secret; " +
			"EVAL return 0")
		s.do("FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function() end)")
		state := func() []string {
			_, dirty, _ := strings.Cut(s.do("INFO", "persistence").Str, "rdb_changes_since_last_save:")
			all := []string{"dirty " + strings.Fields(dirty)[0]}
			for pair := range slices.Chunk(s.do("CONFIG", "GET", "*").Array, 2) {
				all = append(all, pair[0].Str+" "+pair[1].Str)
			}
			for _, c := range []string{"OBJECT FREQ long", "DEBUG DIGEST", "ACL LIST", "FUNCTION DUMP"} {
				all = append(all, s.do(strings.Fields(c)...).String())
			}
			return slices.Sorted(slices.Values(all))
		}
		before := state()
		s.do("CONFIG", "RESETSTAT")
		r := s.check(s.dial())
		calls := map[string]int64{}
		for _, line := range strings.Fields(s.do("INFO", "commandstats").Str)[2:] {
			name, numbers, _ := strings.Cut(strings.TrimPrefix(line, "cmdstat_"), ":")
			calls[name] = numberIn(numbers, "calls")
		}
		if after := state(); !slices.Equal(before, after) {
			s.Errorf("before: %q\nafter: %q", before, after)
		}
		const harmless = "acl|list client|no-touch command|info config|get config|resetstat function|list info " +
			"memory|usage module|list scan select slowlog|get strlen type"
		if sent := strings.Join(slices.Sorted(maps.Keys(calls)), " "); sent != harmless {
			s.Errorf("it has sent %s, want %s", sent, harmless)
		}
		if r.Keys != 50001 || r.SampledKeys < 1000 || calls["type"] > 1200 || calls["scan"] > 15 {
			s.Errorf("%d of %d keys, want about 1000 of 50001; calls: %v", r.SampledKeys, r.Keys, calls)
		}
	})
}

func TestItSaysWhatItCannotSee(t *testing.T) {
	eachServer(t, "--rename-command CONFIG hidden --maxmemory-policy volatile-ttl", func(s *server) {
		s.doAll("SET a 1; SET b 1; ACL SETUSER few on nopass ~* +@connection +info +scan")
		conn := s.dial()
		if _, err := conn.Call("AUTH", "few", "x"); err != nil {
			s.Fatal(err)
		}
		r := s.check(conn)
		for _, want := range []string{"The settings: ERR unknown command", "The users: NOPERM", "TYPE gets NOPERM"} {
			if strings.Count(r.Text(false), want) != 1 {
				s.Errorf("want %q once in:\n%s", want, r.Text(false))
			}
		}
		if got := r.Node.Settings["maxmemory-policy"]; got != "volatile-ttl" {
			s.Errorf("the policy is %q, although INFO shows it", got)
		}
	})
}

func TestTheReportNamesWhatToSetButNoSecret(t *testing.T) {
	const flags = "--masterauth hush --tls-key-file-pass hush --databases 32 --notify-keyspace-events Ex"
	eachServer(t, flags, func(s *server) {
		s.doAll("SET k hush; ACL SETUSER app on >hush" + tooManyRules())
		r := s.check(s.dial())
		text, err := json.Marshal(r)
		hash := s.do("ACL", "GETUSER", "app").Array[3].Array[0].Str
		if err != nil || strings.Contains(string(text), "hush") || strings.Contains(string(text), hash) {
			s.Errorf("a secret, or %v: %s", err, text)
		}
		want := map[string]string{"databases": "32", "notify-keyspace-events": "xE"}
		if !maps.Equal(r.Node.Settings, want) || !slices.Equal(r.Node.Users, []string{"app"}) {
			s.Errorf("a node needs %+v, want %v and the user app", r.Node, want)
		}
	})
}

func TestABrokenConnectionGivesNoReport(t *testing.T) {
	conn := start(t, redistest.Redis72).dial()
	_ = conn.Close()
	if r, err := Run(conn, 1); err == nil {
		t.Errorf("no error, but %+v", r)
	}
}

func TestSizesFollowThePageAndThePlan(t *testing.T) {
	page, err := os.ReadFile("../../docs/operations/START.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, rule := range []string{
		fmt.Sprintf("%g × the keys + %g × the values", memoryPerKeys, memoryPerValues),
		fmt.Sprintf("its length and %d bytes", bytesPerKey),
		fmt.Sprintf("With %d × `used_memory`", memoryPerData),
		fmt.Sprintf("%d × the data + `changes-retention`, and at least %d MB", diskPerData, minDiskBytes>>20),
	} {
		if !strings.Contains(string(page), rule) {
			t.Errorf("START.md does not say %q", rule)
		}
	}
	c := &checker{Keys: 10e6, info: map[string]string{"used_memory": "4000000000"}}
	c.sizeNode(30)
	if want := (Node{MemoryBytes: 8e9, LeastMemoryBytes: 2e9, DiskBytes: 12e9}); !reflect.DeepEqual(c.Node, want) {
		t.Errorf("%+v, want %+v", c.Node, want)
	}
	if room := fsm.PlanMemory(fsm.HeapBytesOf(c.Node.LeastMemoryBytes)).KeyBytes; room < 800e6 {
		t.Errorf("such a node has %d bytes for keys, want 800 MB", room)
	}
}
