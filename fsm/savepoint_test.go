package fsm

import (
	"bytes"
	"testing"
)

// Their spaces get a savepoint only when they change, see executor.saveAllSpaces.
func TestEndedTransactionLeavesNoCodeAndNoRequest(t *testing.T) {
	library := func(name string) string {
		return "#!lua name=" + name + "\nredis.register_function('" + name + "', function() end)"
	}
	for _, words := range [][]string{
		{"SCRIPT", "LOAD", "return 2"}, {"EVAL", "return 3", "0"}, {"SCRIPT", "FLUSH"},
		{"FUNCTION", "LOAD", library("second")}, {"FUNCTION", "DELETE", "first"}, {"FUNCTION", "FLUSH"},
		{"REDOUBT", "ONCE", "1800000000000-a", "INCR", "n"},
	} {
		s := newest(Config{})
		run := func(commands ...Command) []byte {
			return s.Apply(s.Index()+1, entryOf(someDateMs, 1, commands...), nil).Replies
		}
		const endless = "while true do end"
		run(commandIn(0, "SCRIPT", "LOAD", endless), commandIn(0, "FUNCTION", "LOAD", library("first")))
		s.settings[scriptMaxSteps] = 10_000
		before := s.Hash()
		reply := run(Command{Proto: 2, Exec: &Exec{Commands: []Command{
			commandIn(0, "SET", "k", "v"), commandIn(0, words...), commandIn(0, "EVAL", endless, "0"),
		}}})
		if !bytes.HasPrefix(reply, []byte("-")) || s.Hash() != before {
			t.Errorf("%q: the reply is %q, and the hash has gone from %x to %x", words, reply, before, s.Hash())
		}
		code, requests := s.code.Digest(), s.requests.Digest()
		if reply := run(commandIn(0, words...)); s.code.Digest() == code && s.requests.Digest() == requests {
			t.Errorf("%q changes nothing anyway: %q", words, reply)
		}
	}
}
