package fsm

import (
	"fmt"
	"strings"
	"testing"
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
