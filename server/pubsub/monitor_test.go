package pubsub

import (
	"bytes"
	"testing"
)

func TestLongCommandsAreShortened(t *testing.T) {
	long := bytes.Repeat([]byte{0}, maxShownBytes+10)
	for end, args := range map[string][][]byte{
		` "set" "k"`: {[]byte("set"), []byte("k")},
		`\x00... (10 more bytes)" "... (2 more arguments)"`: {long, nil, nil},
		` "" "... (5 more arguments)"`:                      make([][]byte, maxShownBytes+5),
	} {
		if line := appendArguments(nil, args); !bytes.HasSuffix(line, []byte(end)) {
			t.Errorf("the line ends with %s, want %s", line[max(0, len(line)-len(end)):], end)
		}
	}
	if bytes.Count(long, []byte{0}) != len(long) {
		t.Error("the argument has changed")
	}
}
