package fsm

import (
	"fmt"
	"strings"
	"testing"
)

// The keyspace stores a long key in another form than a short one. A value keeps its content on every
// way from one form to the other.
func TestValuesMoveBetweenShortAndLongKeys(t *testing.T) {
	values := []struct{ write, read string }{
		{"SET %s v", "GET %s"},
		{"RPUSH %s a b", "LRANGE %s 0 -1"},
		{"HSET %s f v", "HGETALL %s"},
		{"SADD %s a", "SMEMBERS %s"},
		{"ZADD %s 1 a 2 b", "ZRANGE %s 0 -1 WITHSCORES"},
		{"XADD %s 1-1 f v", "XRANGE %s - +"},
	}
	long := strings.Repeat("k", 1500)
	for _, v := range values {
		for _, way := range []string{"COPY", "RENAME", "RENAMENX", "RESTORE"} {
			s := newest(Config{Databases: 1})
			s.OnFailure(func(f Failure) { t.Errorf("%s after %s: %v", way, v.write, f.Cause) })
			run := func(format string, args ...any) string {
				return applyAlone(s, commandsOf(fmt.Sprintf(format, args...))...)
			}
			run(v.write, "first")
			from, want := "first", run(v.read, "first")
			for _, to := range []string{long, long + "2", "last"} {
				if way == "RESTORE" {
					_, dump, _ := strings.Cut(run("DUMP %s", from), "\r\n")
					applyAlone(s, commandIn(0, way, to, "0", strings.TrimSuffix(dump, "\r\n")))
				} else {
					run("%s %s %s", way, from, to)
				}
				if got := run(v.read, to); got != want {
					t.Errorf("%s after %s, to a key of %d bytes: got %q, want %q", way, v.write, len(to), got, want)
				}
				from = to
			}
			if err := s.space.Check(); err != nil {
				t.Errorf("%s after %s: %v", way, v.write, err)
			}
		}
	}
}
