package fsm

import (
	"slices"
	"strings"
	"testing"

	"redoubt/fsm/command"
)

func TestEveryRowHasExactlyOneHandler(t *testing.T) {
	rows := 0
	command.Each(func(s *command.Spec) {
		isExecuted := s.Class != command.Session
		if hasHandler := handlerByNumber[s.Number()] != nil; hasHandler != isExecuted {
			t.Errorf("%s has the class %s; has a handler: %t", s.Name, s.Class, hasHandler)
		}
		if isExecuted {
			rows++
		}
	})
	if len(handlerByName) != rows {
		t.Errorf("there are %d handlers for %d rows", len(handlerByName), rows)
	}
}

// infoOf returns what COMMAND INFO says about a row, which need not be in the table.
func infoOf(s *command.Spec) []byte {
	c := call{store: &executor{maxReplyBytes: MaxReplyBytes, meter: unmetered()}, proto: 2}
	c.commandInfo(s)
	return c.out
}

// TestRepliesOfCommandAreWhole splits the replies, which detects every wrong length.
func TestRepliesOfCommandAreWhole(t *testing.T) {
	for _, proto := range []int{2, 3} {
		for _, line := range []string{
			"command", "command info", "command info get nosuch", "command docs", "command docs set nosuch client|kill",
			"command count", "command list", "command list filterby aclcat write", "command help",
			"command getkeysandflags mset a 1 b 2",
		} {
			reply := AppendCommandReply([]byte("+before\r\n"), proto, words(strings.Fields(line)...))
			splitReplies(t, reply, 2)
		}
		command.Each(func(s *command.Spec) {
			if s.Container() {
				splitReplies(t, AppendHelp(nil, s), 1)
			}
		})
	}
}

// Commands whose reply changes without a write need the current time.
func TestRepliesThatDependOnTheTime(t *testing.T) {
	var names []string
	for _, line := range []string{"TTL k", "PTTL k", "OBJECT IDLETIME k", "GET k", "EXPIRETIME k", "OBJECT FREQ k", "EXISTS k"} {
		if c := commandIn(0, strings.Fields(line)...); c.NeedsClock() {
			names = append(names, line)
		}
	}
	if want := []string{"TTL k", "PTTL k", "OBJECT IDLETIME k"}; !slices.Equal(names, want) {
		t.Errorf("got %q, want %q", names, want)
	}
}
