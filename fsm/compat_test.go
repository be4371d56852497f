package fsm

import (
	"bytes"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
)

const (
	transcripts  = "testdata/compat/*.txt"
	transcriptAt = 1_700_000_000_000 // ms, when transcripts take place
)

// TestTranscripts runs the transcripts: commands with their expected replies. -rewrite updates
// the replies.
func TestTranscripts(t *testing.T) {
	eachTranscript(t, func(t *testing.T, path string) {
		s := newSession(2, func() int64 { return transcriptAt })
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			s.proto = 2
			if d.HasArg("resp3") {
				s.proto = 3
			}
			var b strings.Builder
			for _, reply := range s.run(t, parseTranscript(t, d.Input)) {
				fmt.Fprintln(&b, showReply(reply))
			}
			return b.String()
		})
	})
}

// TestCompatTranscripts sends the transcripts to Redis and to redoubt, in both protocols, and
// compares every reply byte by byte.
func TestCompatTranscripts(t *testing.T) {
	eachTranscript(t, func(t *testing.T, path string) {
		dial := startRedisVersion(t, versionOfTranscript(path))
		for _, proto := range []int{2, 3} {
			var pipeline [][][]byte
			datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
				pipeline = append(pipeline, parseTranscript(t, d.Input)...)
				return d.Expected
			})
			redis, ours := dial(proto), newSession(proto, wallClock)
			for _, at := range (&comparer{ordered: orderedCommands}).compare(t, pipeline, redis.pipeline(t, pipeline), ours.run(t, pipeline)) {
				t.Errorf("RESP%d, command %d: %s", proto, at.index, at.text)
			}
		}
	})
}

func eachTranscript(t *testing.T, run func(t *testing.T, path string)) {
	paths, err := filepath.Glob(transcripts)
	if err != nil || len(paths) == 0 {
		t.Fatalf("no transcripts in %s: %v", transcripts, err)
	}
	for _, path := range paths {
		t.Run(strings.TrimSuffix(filepath.Base(path), ".txt"), func(t *testing.T) { run(t, path) })
	}
}

// parseTranscript reads one command per line. Arguments with special characters are quoted as
// in Go.
func parseTranscript(t *testing.T, input string) [][][]byte {
	t.Helper()
	var commands [][][]byte
	for line := range strings.Lines(input) {
		var args [][]byte
		for rest := strings.TrimSpace(line); rest != ""; rest = strings.TrimLeft(rest, " ") {
			word, after, _ := strings.Cut(rest, " ")
			if rest[0] == '"' {
				quoted, err := strconv.QuotedPrefix(rest)
				if err != nil {
					t.Fatalf("%s: %v", line, err)
				}
				word, _ = strconv.Unquote(quoted)
				after = rest[len(quoted):]
			}
			args, rest = append(args, []byte(word)), after
		}
		if len(args) > 0 {
			commands = append(commands, args)
		}
	}
	return commands
}

// compareExec searches for the first queued command whose replies differ.
func (c *comparer) compareExec(t *testing.T, queued [][][]byte, redis, ours []byte) (args [][]byte, r, o []byte, same bool) {
	head := fmt.Appendf(nil, "*%d\r\n", len(queued))
	if !bytes.HasPrefix(redis, head) || !bytes.HasPrefix(ours, head) {
		return words("EXEC"), redis, ours, bytes.Equal(redis, ours)
	}
	rs := splitReplies(t, redis[len(head):], len(queued))
	os := splitReplies(t, ours[len(head):], len(queued))
	for i, args := range queued {
		if !c.sameReply(args, rs[i], os[i]) {
			return args, rs[i], os[i], false
		}
	}
	return nil, redis, ours, true
}
