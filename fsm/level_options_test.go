package fsm

import (
	"strings"
	"testing"

	"redoubt/resp"
)

// TestNewOptionsBeginAtLevel3: below level 3 a new option has the error of older versions, also in a
// script, which could store it. LevelOf knows these commands, and no others.
func TestNewOptionsBeginAtLevel3(t *testing.T) {
	const syntaxError, badID = "-" + resp.ErrSyntax, "-" + resp.ErrStreamID
	for line, old := range map[string]string{
		"SET s w IFEQ v":                                   syntaxError,
		"SET s w GET ifne x":                               syntaxError,
		"SET s w IFDEQ 0123456789abcdef":                   syntaxError,
		"SET s w EX 9 IFDNE 0123456789abcdef":              syntaxError,
		"HSCAN h 0 COUNT 5 NOVALUES":                       syntaxError,
		"HSCAN h 0 MATCH NOVALUES":                         "",
		"BITOP diff1 d s s":                                syntaxError,
		"BITOP ONE d s":                                    syntaxError,
		"BITOP OR ONE s":                                   "",
		"XREAD STREAMS x y 0 +":                            badID,
		"XREAD STREAMS + x 0 0":                            "",
		"XADD x NOMKSTREAM MAXLEN ~ 5 LIMIT 9 ACKED 2 f v": badID,
		"XADD x KEEPREF 2 f v":                             badID,
		"XADD x MAXLEN 5 2 ACKED DELREF":                   "",
		"XTRIM x MAXLEN 5 DELREF":                          syntaxError,
		"XREADGROUP GROUP g c NOACK CLAIM 5 STREAMS x >":   syntaxError,
		"XREADGROUP GROUP g CLAIM STREAMS x >":             "",
		"SET IFEQ IFEQ":                                    "",
	} {
		args := words(strings.Fields(line)...)
		if got := lookupArgs(args).LevelOf(args); (got == Level3) != (old != "") {
			t.Errorf("%s has the level %d", line, got)
		}
		for _, level := range []uint64{firstLevel, Level2, Level3} {
			s := New(Config{})
			s.level = level
			run := func(c Command) string { return showReply(s.Apply(s.Index()+1, entryOf(1000, 1, c), nil)) }
			for _, fill := range []string{"SET s v", "HSET h f v", "XADD x 1 f v", "XGROUP CREATE x g 0"} {
				run(command(0, strings.Fields(fill)...))
			}
			got := run(command(0, append([]string{"EVAL", "return redis.pcall(unpack(ARGV))", "0"}, strings.Fields(line)...)...))
			if isOld := level < Level3 && old != ""; isOld && got != old || !isOld && got[0] == '-' {
				t.Errorf("level %d, %s: %s", level, line, got)
			}
		}
	}
}

// Older versions do not know the new commands. A transaction of REDOUBT ONCE stores this reply.
func TestDryRunOfANewCommand(t *testing.T) {
	for level, isKnown := range map[uint64]bool{Level2: false, Level3: true} {
		s := New(Config{})
		s.level = level
		reply := s.ReadBatch([]Command{command(0, "ACL", "DRYRUN", "default", "DELEX", "k")}, 1, nil)
		if (reply[0] == '+') != isKnown {
			t.Errorf("level %d: %s", level, reply)
		}
	}
}
