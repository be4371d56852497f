package chaos

import (
	"bufio"
	"strings"
	"testing"

	"redoubt/resp"
)

// parseTranscript reads pipelines with "|" between them. A command is w or r, and then its reply.
func parseTranscript(t *testing.T, text string) *transcript {
	parsed := &transcript{}
	for pipeline := range strings.SplitSeq(text, "|") {
		first := len(parsed.commands)
		for word := range strings.FieldsSeq(pipeline) {
			parsed.commands = append(parsed.commands, sentCommand{word[0] == 'w', first, parseReply(t, word[1:])})
		}
	}
	return parsed
}

func parseReply(t *testing.T, text string) resp.Value {
	if text == "" {
		return resp.Value{}
	}
	v, err := resp.ReadValue(bufio.NewReader(strings.NewReader(text + "\r\n")))
	if err != nil {
		t.Fatal(err)
	}
	return v
}

func expectMistake(t *testing.T, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}

func TestTranscriptFindsMistakes(t *testing.T) {
	for _, tt := range []struct{ name, commands, list, want string }{
		{"all is well", "r$-1 w:1 r+1 | w:2 r+3", "1 3", ""},
		{"unknown outcomes that were executed", "w-UNCERTAIN r+0 w:2 w", "0 2 3", ""},
		{"unknown outcomes that were not", "w-UNCERTAIN r$-1 w:1 w", "2", ""},
		{"refusals", "w:1 | r-TRYAGAIN w-TRYAGAIN | r-NOTEXECUTED w:2 w-MISCONF", "0 4", ""},

		{"a lost write", "w:1 w:2", "0", "it was not executed"},
		{"a repeated write", "w-UNCERTAIN", "0 0", "write 0 was executed twice"},
		{"writes out of order", "w:2 w:1", "1 0", "write 0 was executed after write 1"},
		{"a late uncertain write", "w-UNCERTAIN | w:1", "1 0", "write 0 was executed after write 1"},
		{"an invented write", "w:1 r+0", "0 1", `nobody has written "1"`},
		{"replies out of order", "w:2 w:1", "0 1", "it is at position 1"},
		{"a read with the reply of a write", "r:1 w$-1", "1", "it is a read"},
		{"a refused write that was executed", "w-NOTEXECUTED", "0", "it was executed"},
		{"an error without a reason", "w-ERR", "", "no fault explains"},
		{"a stale read", "w:1 w:2 r+0", "0 1", "write 1 was confirmed before"},
		{"a read that finds nothing", "w:1 r$-1", "0", "write 0 was confirmed before"},
		{"a read of a later write", "r+1 | w:1", "1", "sent later"},
		{"a read of a write that vanishes", "w-UNCERTAIN r+0", "", "not in the list"},
		{"a retry before an uncertain write", "r-TRYAGAIN w-UNCERTAIN", "", "repeat write 1"},
		{"a retry after a write", "w:1 w-CLUSTERDOWN", "0", "repeat write 0"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			expectMistake(t, parseTranscript(t, tt.commands).check(strings.Fields(tt.list)), tt.want)
		})
	}
}

func TestOtherNodesMustSeeAConfirmedWrite(t *testing.T) {
	const stale = "write 1 was confirmed before"
	for reply, want := range map[string]string{"$-1": stale, "+0": stale, "+1": "", "+2": "", "+3": "not in the list"} {
		parsed := parseTranscript(t, "w:1 w:2 w:3 w")
		parsed.remoteReads = []remoteRead{{"n2", 1, parseReply(t, reply)}}
		expectMistake(t, parsed.check([]string{"0", "1", "2"}), want)
	}
}
