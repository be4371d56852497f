package resp

import "testing"

func TestCutReply(t *testing.T) {
	for _, reply := range []string{
		"+OK\r\n", "-ERR x\r\n", ":12\r\n", "$-1\r\n",
		"$0\r\n\r\n", "$4\r\na\r\nb\r\n", "*-1\r\n", "*0\r\n",
		"*2\r\n$1\r\na\r\n*1\r\n:1\r\n", "_\r\n", "#t\r\n", ",1.5\r\n",
		"%1\r\n+a\r\n*2\r\n+b\r\n+c\r\n", "~2\r\n:1\r\n:2\r\n",
		"=7\r\ntxt:a\r\n\r\n", "(123\r\n", "|1\r\n+a\r\n+b\r\n:1\r\n", "%0\r\n", ">2\r\n+a\r\n+b\r\n",
	} {
		first, rest, complete := CutReply([]byte(reply + "+NEXT\r\n"))
		if string(first) != reply || string(rest) != "+NEXT\r\n" || !complete {
			t.Errorf("%q is cut into %q and %q, complete: %t", reply, first, rest, complete)
		}
		for n := range len(reply) + 1 {
			if first, _, complete := CutReply([]byte(reply[:n])); len(first) != n || complete != (n == len(reply)) {
				t.Errorf("%d bytes of %q give %q, complete: %t", n, reply, first, complete)
			}
		}
	}
}

// The replies come from the state machine. An error there must not cause an endless loop or a panic here.
func FuzzCutReply(f *testing.F) {
	f.Add([]byte("*2\r\n$1\r\na\r\n*1\r\n:1\r\n"))
	f.Add([]byte("*9999999999999999999999\r\n"))
	f.Add([]byte("$99999999999999999999\r\n"))
	f.Fuzz(func(t *testing.T, b []byte) {
		if first, rest, _ := CutReply(b); len(first)+len(rest) != len(b) || len(first) == 0 && len(b) > 0 {
			t.Fatalf("%d of %d bytes", len(first), len(b))
		}
	})
}
