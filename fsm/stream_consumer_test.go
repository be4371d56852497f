package fsm

import (
	"fmt"
	"testing"
)

// TestTimesOfConsumers runs a command each second, and checks the ms since the consumer was seen and
// since it was active. The consumer "old" has read the entry 1 at level 2.
func TestTimesOfConsumers(t *testing.T) {
	now := int64(1_000_000)
	s := newSession(2, func() int64 { return now })
	do := func(args [][]byte) any { return decodeReply(s.run(t, [][][]byte{args})[0]) }
	times := func(key string) (text string) {
		for _, c := range do(words("XINFO", "CONSUMERS", key, "g")).([]any) {
			text += fmt.Sprintf("%v %v %v. ", pairs(c)["name"], pairs(c)["idle"], pairs(c)["inactive"])
		}
		return text
	}
	s.continueFrom(t, "consumer")
	for _, step := range []struct{ commands, want string }{
		{"XLEN s", "old 1000 1000. "},
		{"XREADGROUP GROUP g old STREAMS s >", "old 0 2000. "},
		{"XREADGROUP GROUP g old STREAMS s 0", "old 0 3000. "},
		{"XGROUP CREATECONSUMER s g new", "new 0 -1. old 1000 4000. "},
		{"XREADGROUP GROUP g new BLOCK 1 STREAMS s >", "new 0 -1. old 2000 5000. "},
		{"XADD s 2 a b\nXREADGROUP GROUP g new NOACK STREAMS s >", "new 0 -1. old 3000 6000. "},
		{"XCLAIM s g new 99000 1", "new 0 -1. old 4000 7000. "},
		{"XCLAIM s g new 0 1", "new 0 0. old 5000 8000. "},
		{"XAUTOCLAIM s g old 99000 0", "new 1000 1000. old 0 9000. "},
		{"XAUTOCLAIM s g old 0 0", "new 2000 2000. old 0 0. "},
		{"XADD s 3 a b\nXREADGROUP GROUP g new STREAMS s >", "new 0 0. old 1000 1000. "},
	} {
		now += 1000
		s.run(t, parseTranscript(t, step.commands))
		s.origin, s.replica = restored(t, s.origin), restored(t, s.replica)
		do(words("RESTORE", "copy", "0", do(words("DUMP", "s")).(string), "REPLACE"))
		if got, copied := times("s"), times("copy"); got != step.want || copied != step.want {
			t.Errorf("after %s: got %q, after RESTORE %q, want %q", step.commands, got, copied, step.want)
		}
	}
}
