package fsm

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"redoubt/fsm/rdb"
	"redoubt/resp"
	"redoubt/resp/redistest"
)

// expectAll runs lines of the form "command -> reply".
func (s *session) expectAll(t *testing.T, lines string) {
	t.Helper()
	for line := range strings.Lines(strings.TrimSpace(lines)) {
		command, want, _ := strings.Cut(strings.TrimSpace(line), " -> ")
		s.expect(t, "", command, want)
	}
}

func (s *session) expectTracked(t *testing.T, key string, producers, iids int) {
	t.Helper()
	want := fmt.Sprintf(`"pids-tracked" :%d "iids-tracked" :%d `, producers, iids)
	if got := s.say(t, "", "XINFO STREAM "+key); !strings.Contains(got, want) {
		t.Errorf("%s lacks %s", got, want)
	}
}

func TestIIDsGoAwayWithoutAWriteToTheirStream(t *testing.T) {
	nowMs := int64(1_000_000)
	s := newSession(2, func() int64 { return nowMs })
	long := strings.Repeat("x", 70_000)
	s.expectAll(t, `
REDOUBT SET stream-idmp-duration 10 -> OK
XADD s IDMP p i * f v -> "1000000-0"
XADD s IDMP `+long+" "+long+` * f v -> "1000000-1"`)
	for i := range 500 {
		s.say(t, "", fmt.Sprintf("XADD s IDMPAUTO q%d * f %d", i%50, i))
	}
	nowMs += 9_999
	s.expectAll(t, `
XADD s IDMP p i * f v -> "1000000-0"
XADD s IDMP `+long+" "+long+` * f v -> "1000000-1"
XADD s IDMP p j * f v -> "1009999-0"
WATCH s -> OK`)
	s.expectTracked(t, "s", 52, 503)
	if dueMs, ok := s.origin.NextExpiry(); !ok || dueMs != 1_010_001 {
		t.Errorf("the next entry is due at %d, %v", dueMs, ok)
	}
	for nowMs += 2; s.origin.space.SoonestMs() < nowMs; {
		s.apply(t, nil)
	}
	s.expectTracked(t, "s", 1, 1)
	s.expectAll(t, `
MULTI -> OK
EXEC -> []
XLEN s -> :503
XADD s IDMP p i * f v -> "1010001-0"`)
	nowMs += 20_000
	s.apply(t, nil)
	s.expectTracked(t, "s", 0, 0)
	if dueMs, ok := s.origin.NextExpiry(); ok {
		t.Errorf("an entry is due at %d", dueMs)
	}
}

func TestAnIIDEndsWhileExpiryIsPaused(t *testing.T) {
	nowMs := int64(1_000_000)
	s := newSession(2, func() int64 { return nowMs })
	s.expectAll(t, `
REDOUBT SET import-mode yes -> OK
XADD s IDMP p i * f v -> "1000000-0"`)
	nowMs += 100_000
	s.expectAll(t, `
XADD s IDMP p i * f v -> "1100000-0"
XADD s 1200000-0 f v -> "1200000-0"
XIDMPRECORD s p i 1200000-0 -> OK
XADD s IDMP p i * f v -> "1200000-0"`)
	s.expectTracked(t, "s", 1, 1)
}

func TestANewStreamKeepsTheIIDOfATrimmedEntry(t *testing.T) {
	for _, trim := range []string{"MAXLEN 0", "MAXLEN 0 ACKED", "MINID 9999 DELREF"} {
		s := newSession(2, func() int64 { return 1000 })
		for range 2 {
			s.expectAll(t, "XADD s IDMP p i "+trim+` * f v -> "1000-0"`+"\nXLEN s -> :0")
		}
	}
}

func TestLevel6StoresNothingNewInStreams(t *testing.T) {
	newer, s := newSession(2, wallClock), newSession(2, wallClock)
	s.origin.level, s.replica.level = LevelEffects, LevelEffects
	for _, each := range []*session{newer, s} {
		each.run(t, parseTranscript(t, "XADD s 1 f v\nXGROUP CREATE s g 0\nXREADGROUP GROUP g c STREAMS s >"))
	}
	newer.say(t, "", "XNACK s g FAIL IDS 1 1")
	released := newer.say(t, "", "DUMP s")
	newer.say(t, "", "XCFGSET s IDMP-MAXSIZE 5")
	before := s.say(t, "", "DUMP s")
	for _, line := range []string{
		"XNACK s g FAIL IDS 1 1", "XADD s IDMP p i * f v", "XADD t IDMPAUTO p * f v", "XCFGSET s IDMP-MAXSIZE 5",
		"XIDMPRECORD s p i 1", "RESTORE s 0 " + newer.say(t, "", "DUMP s") + " REPLACE",
	} {
		s.expect(t, "", line, "-"+resp.ErrLevel)
	}
	s.expectAll(t, "DUMP s -> "+before+`
DBSIZE -> :1
INCREX n UBOUND 5 -> [:1 :1]
RESTORE t 0 `+released+` -> OK
XPENDING t g -> [:1 "1-0" "1-0" [["" "1"]]]`)
}

func TestReleasedEntriesKeepTheirOrderInAPayload(t *testing.T) {
	lines := parseTranscript(t, `
XADD s 1 f v
XADD s 2 f v
XADD s 3 f v
XADD s 4 f v
XGROUP CREATE s g 0
XREADGROUP GROUP g c STREAMS s >
XNACK s g FATAL IDS 2 3 1
XNACK s g SILENT IDS 1 2
DUMP s`)
	redis := startRedisVersion(t, redistest.Redis88)(2)
	for source, replies := range map[string][][]byte{"ours": newSession(2, wallClock).run(t, lines), "Redis": redis.pipeline(t, lines)} {
		t.Run(source, func(t *testing.T) {
			s := newSession(2, func() int64 { return transcriptAt })
			s.expectAll(t, "RESTORE s 0 "+showReply(replies[len(replies)-1])+` -> OK
XPENDING s g -> [:4 "1-0" "4-0" [["c" "1"]]]
XPENDING s g - 2 10 -> [["1-0" "" :-1 :9223372036854775807] ["2-0" "" :-1 :0]]
XNACK s g FAIL IDS 1 4 -> :1`)
			for _, id := range []string{"3-0", "1-0", "2-0", "4-0"} {
				if got := s.say(t, "", "XREADGROUP GROUP g d COUNT 1 CLAIM 1000 STREAMS s >"); !strings.Contains(got, id) {
					t.Errorf("got %s, want %s", got, id)
				}
			}
		})
	}
}

// TestIIDsMoveWithRedis: the other server finds the duplicates, also those of IDMPAUTO.
func TestIIDsMoveWithRedis(t *testing.T) {
	const adds = "XADD s IDMP p 1 * f v\nXADD s IDMP p 2 * f v\nXADD s IDMPAUTO q * f v g 12\n"
	fill := parseTranscript(t, "FLUSHALL\nXADD s 4102444800000-1 f v\nXCFGSET s IDMP-MAXSIZE 2\nXGROUP CREATE s g 0\n"+
		"XREADGROUP GROUP g c STREAMS s >\n"+adds+"XADD s IDMPAUTO q * f "+strings.Repeat("long", 300)+"\nDUMP s")
	probe := parseTranscript(t, adds+"XADD s IDMPAUTO q * f "+strings.Repeat("long", 300)+"\nXADD s IDMP p 3 * f v\n"+adds+"XINFO STREAM s")
	redis := startRedisVersion(t, redistest.Redis8)(2)
	do := func(args ...string) []byte { return redis.pipeline(t, [][][]byte{words(args...)})[0] }
	path := filepath.Join(decodeReply(do("CONFIG", "GET", "dir")).([]any)[1].(string), "dump.rdb")
	for name, exchange := range map[string]func(ours *session, theirDump, ourDump string){
		"payloads": func(ours *session, theirDump, ourDump string) {
			ours.expect(t, "", fmt.Sprintf("RESTORE s 0 %q REPLACE", theirDump), "OK")
			if reply := do("RESTORE", "s", "0", ourDump, "REPLACE"); reply[0] != '+' {
				t.Errorf("RESTORE: %s", reply)
			}
		},
		"files": func(ours *session, _, _ string) {
			do("SAVE")
			theirs, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			var file bytes.Buffer
			err = load(t, theirs).WriteRDB(RDBOptions{Dialect: rdb.Redis86}, func(piece []byte) error { file.Write(piece); return nil })
			if err != nil || os.WriteFile(path, file.Bytes(), 0o600) != nil || do("DEBUG", "RELOAD", "NOSAVE")[0] != '+' {
				t.Fatal("Redis does not load the file", err)
			}
		},
	} {
		ours := newSession(2, wallClock)
		dump := func(replies [][]byte) string { return decodeReply(replies[len(replies)-1]).(string) }
		exchange(ours, dump(redis.pipeline(t, fill)), dump(ours.run(t, fill)))
		for _, d := range new(comparer).compare(t, probe, redis.pipeline(t, probe), ours.run(t, probe)) {
			t.Errorf("%s: %s", name, d.text)
		}
	}
}

// TestRulesForCommandsThatOlderMembersLack: a name has the same effect as for any command, and so has a category.
func TestRulesForCommandsThatOlderMembersLack(t *testing.T) {
	for name, line := range map[string]string{
		"increx": "INCREX k", "xnack": "XNACK k g FAIL IDS 1 1", "xcfgset": "XCFGSET k", "xidmprecord": "XIDMPRECORD k p i 1",
		"hotkeys": "HOTKEYS GET", "hotkeys|start": "HOTKEYS START",
	} {
		s := newSession(2, wallClock)
		for rules, isAllowed := range map[string]bool{
			"+@all": true, "+" + name: true, "+@all -" + name: false, "+@read +incr +xadd +xack": false, "+@all -@write -@admin": false,
		} {
			s.expect(t, "", "ACL SETUSER u reset ~* "+rules, "OK")
			if got := s.say(t, "", "ACL DRYRUN u "+line); (got == "OK") != isAllowed {
				t.Errorf("%s with %s: %s", line, rules, got)
			}
		}
	}
}

func TestXInfoShowsIDMPOnlyForAStreamThatUsesIt(t *testing.T) {
	for options, want := range map[string]bool{"": false, "IDMP p i": true} {
		reply := applyAlone(newest(Config{}), commandsOf("XADD k "+options+" * f v", "XINFO STREAM k")...)
		if strings.Contains(reply, "idmp-duration") != want {
			t.Errorf("XADD with %q: %q", options, reply)
		}
	}
}
