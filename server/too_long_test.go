package server

import (
	"fmt"
	"strings"
	"testing"

	"redoubt/resp"
	"redoubt/server/config"
)

// A client that sends a command that is too long gets an error, even if it reads only after it has sent
// everything. Then it can continue.
func TestTooLongCommandsAreAnswered(t *testing.T) {
	var in *instance
	t.Cleanup(func() { // after Shutdown, when the log can be read
		if n := strings.Count(in.log.String(), "level=WARN msg=\"command refused: it is too long\""); n != 6 {
			t.Errorf("the log has %d refused commands, want 6: %s", n, in.log)
		}
	})
	in = start(t, func(v *config.Settings) { v.MaxBulkBytes, v.MaxQueryBytes = 1<<20, 2<<20 })
	w := dial(t, "tcp", in.addr)
	value := strings.Repeat("x", 40<<20)
	c := connect(t, in.addr)
	for range 2 {
		if v, err := c.Do("SET", "big", value, "PX", "1000"); err != nil || v.Str != resp.ArgumentTooLong(40<<20, 1<<20) {
			t.Errorf("the reply to a long value is %.100q, %v", v.Str, err)
		}
		if v, err := c.Do("MSET", "a", value[:1<<20], "b", value[:1<<20], "c", value); err != nil || v.Str != resp.CommandTooLong(2<<20) {
			t.Errorf("the reply to long values is %.100q, %v", v.Str, err)
		}
	}
	long := fmt.Sprintf("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$%d\r\n%s\r\n", 2<<20, value[:2<<20])
	refused := "-" + resp.ArgumentTooLong(2<<20, 1<<20) + "\r\n"
	w.send(t, "MULTI\r\nSET k v\r\n"+long+"EXEC\r\n")
	for _, want := range []string{"+OK\r\n", "+QUEUED\r\n", refused, "-" + resp.ErrExecAbort + "\r\n"} {
		if got := w.reply(t); got != want {
			t.Errorf("in a transaction: %q, want %q", got, want)
		}
	}
	w.send(t, "CLIENT REPLY SKIP\r\n"+long+"EXISTS k big a\r\n")
	if got := w.reply(t); got != ":0\r\n" {
		t.Errorf("after a long command with a skipped reply: %q", got)
	}
	w.want(t, "INFO errorstats", "$66\r\n# Errorstats\r\nerrorstat_ERR:count=6\r\nerrorstat_EXECABORT:count=1\r\n\r\n")
}
