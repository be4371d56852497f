package e2e

import (
	"encoding/json"
	"os"
	"regexp"
	"strings"
	"testing"
)

func TestCheckGivesItsVerdictAsExitCode(t *testing.T) {
	t.Parallel()
	const exitWouldFail, exitWouldDiffer = 5, 6
	addr := runRedis(t, t.TempDir())
	redis := dialRedis(t, addr)
	send(t, redis, "SET k v")
	wantSaid(t, say(t, exitOK, "check", "--from", addr), "Nothing that was seen would fail or differ")
	send(t, redis, "OBJECT IDLETIME k")
	wantSaid(t, say(t, exitWouldDiffer, "check", "--from", addr), "Would differ\n  command OBJECT IDLETIME (1 call)")

	page, err := os.ReadFile("../../docs/MIGRATION.md")
	check(t, err)
	rights := regexp.MustCompile("the Redis of `check` \\| `(.*?)`").FindSubmatch(page)[1]
	send(t, redis, "DEBUG SLEEP 0; EVAL return 0; ACL SETUSER looker on >secret "+
		strings.ReplaceAll(string(rights), `\`, "")+"; ACL SETUSER default off")
	wantSaid(t, say(t, exitError, "check", "--from", addr), "NOAUTH")
	said := say(t, exitWouldFail, "check", "--json", "--from", "redis://looker:secret@"+addr)
	var report struct {
		Findings []struct{ Level, Subject string }
	}
	check(t, json.Unmarshal([]byte(said), &report))
	if f := report.Findings[0]; f.Level != "fails" || f.Subject != "DEBUG (1 call)" || strings.Contains(said, "NOPERM") {
		t.Errorf("want DEBUG first, and no missing right:\n%s", said)
	}
	say(t, exitUsage, "check")
}
