package client

import (
	"strings"
	"testing"

	"redoubt/resp/redistest"
)

func TestBigKeysHaveTheLinesOfRedisCli(t *testing.T) {
	server := "-s " + redistest.StartVersion(t, redistest.Redis8)
	fill := "MSET a 1 \"b\\n\" 123456789-123456789-123456789 c 12\nRPUSH l 1 2\nSADD s 1\nHSET h 1 2\nZADD z 1 a 2 b\nXADD x 1 f v\n"
	invocation{server, fill}.ours("redis-cli")
	for _, options := range []string{" --bigkeys", " -3 --bigkeys --count 2 --pattern [a-c]*", " --memkeys"} {
		in := invocation{line: server + options}
		ours, theirs := in.ours("redis-cli"), in.theirs(t, "redis-cli")
		if ours.code != 0 || !strings.Contains(ours.stdout, `Biggest string found "b\n"`) {
			t.Errorf("%s: %v", options, ours)
		}
		for line := range strings.Lines(ours.stdout) {
			if !strings.Contains(theirs.stdout, line) {
				t.Errorf("%s: redis-cli does not print %q:\n%s", options, line, theirs.stdout)
			}
		}
	}
}
