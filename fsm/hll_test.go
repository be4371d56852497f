package fsm

import (
	"bytes"
	"fmt"
	"testing"

	"redoubt/fsm/hll"
)

// TestCompatHyperLogLog adds the same elements in Redis and in redoubt until the registers are
// dense. The values must be equal byte by byte.
func TestCompatHyperLogLog(t *testing.T) {
	redis, ours := startRedis(t)(2), newSession(2, wallClock)
	both := func(what string, commands ...[][]byte) {
		t.Helper()
		theirs, replies := redis.pipeline(t, commands), ours.run(t, commands)
		for i, args := range commands {
			if !bytes.Equal(theirs[i], replies[i]) {
				t.Fatalf("%s: to %.100s Redis replies\n%.300q, redoubt\n%.300q", what, quoteCommand(args), theirs[i], replies[i])
			}
		}
	}
	element := 0
	for element < 30_000 {
		add := words("PFADD", fmt.Sprint("h", element/7%3))
		for range 1 + element/10 {
			add = append(add, fmt.Appendf(nil, "element %d", element))
			element++
		}
		what := fmt.Sprint("after ", element, " elements")
		both(what, add, words("GET", string(add[1])), words("PFCOUNT", "h0", "h1", "h2"))
		both(what, words("PFMERGE", "all", "h0", "h1", "h2"), words("GET", "all"), words("PFCOUNT", "all"), words("DEL", "all"))
	}
}

// FuzzHyperLogLog: even if a client changes a HyperLogLog with SET or SETRANGE, the commands
// reply and do not panic.
func FuzzHyperLogLog(f *testing.F) {
	h := hll.New()
	for n := range 100 {
		if n%10 == 0 {
			f.Add([]byte(h), "element")
			f.Add([]byte(h[:len(h)-1]), "element")
		}
		h, _, _ = h.Add(fmt.Appendf(nil, "element %d", n), 3000)
	}
	f.Fuzz(func(t *testing.T, value []byte, element string) {
		if len(value) < hll.HeadBytes {
			return
		}
		copy(value, "HYLL")
		s := newSession(2, func() int64 { return transcriptAt })
		commands := [][][]byte{words("SET", "h", string(value))}
		for i := range 20 {
			commands = append(commands, words("PFADD", "h", element+fmt.Sprint(i)), words("PFCOUNT", "h", "h"), words("PFMERGE", "to", "h"))
		}
		s.run(t, commands)
	})
}
