package probe

import (
	"bufio"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"redoubt/resp"
)

func TestOutcomesOfReplies(t *testing.T) {
	for _, c := range []struct {
		replies string
		want    Result
		why     string
	}{
		{"+OK\r\n", Acknowledged, ""},
		{"$-1\r\n", Acknowledged, ""},
		{"-CLUSTERDOWN no leader\r\n", Refused, "CLUSTERDOWN"},
		{"-TRYAGAIN\r\n", Refused, "TRYAGAIN"},
		{"-MISCONF full\r\n", Refused, "MISCONF"},
		{"-UNCERTAIN who knows\r\n", UnknownOutcome, "UNCERTAIN"},
		{"-ERR no such thing\r\n", UnexpectedReply, "ERR no such thing"},
		{"-WRONGTYPE x\r\n", UnexpectedReply, "WRONGTYPE x"},
		{"+OK\r\n-CLUSTERDOWN x\r\n-EXECABORT y\r\n", Refused, "CLUSTERDOWN"},
		{"+OK\r\n-ERR x\r\n-EXECABORT y\r\n", UnexpectedReply, "EXECABORT y"},
		{"+OK\r\n+QUEUED\r\n-UNCERTAIN\r\n", UnknownOutcome, "UNCERTAIN"},
	} {
		var values []resp.Value
		for r := bufio.NewReader(strings.NewReader(c.replies)); ; {
			v, err := resp.ReadValue(r)
			if err != nil {
				break
			}
			values = append(values, v)
		}
		if got := classify(values); got.Result != c.want || got.Why != c.why {
			t.Errorf("%q: %+v", c.replies, got)
		}
	}
}

type address string

func (a address) Name() string { return string(a) }

func (a address) Dial(timeout time.Duration) (*resp.Client, error) {
	return resp.Dial(string(a), timeout)
}

// server answers each connection with one of the texts and closes it. After the last one it stops
// listening.
func server(t *testing.T, answers ...string) address {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for i, a := range answers {
			c, err := l.Accept()
			if err != nil {
				return
			}
			if i == len(answers)-1 {
				l.Close()
			}
			if _, err := c.Read(make([]byte, 4096)); err == nil {
				io.WriteString(c, a)
			}
			c.Close()
		}
	}()
	return address(l.Addr().String())
}

// After an unknown outcome, the client number is not used again, and the operation has no end.
func TestClientRetiresAfterAnUnknownOutcome(t *testing.T) {
	n := server(t, "", "-UNCERTAIN\r\n:1\r\n", ":2\r\n")
	c := Caller[address]{Nodes: []address{n}, Recorder: NewRecorder()}
	do := func() (Operation, Outcome) {
		op := Operation{Verb: Incr, Key: "k"}
		out := c.Do(&op)
		return op, out
	}
	broken, out := do()
	if out.Result != UnknownOutcome || broken.Known || broken.Return != Forever {
		t.Errorf("connection lost: %+v, %+v", broken, out)
	}
	uncertain, out := do()
	if out.Result != UnknownOutcome || uncertain.Known || uncertain.Client == broken.Client {
		t.Errorf("UNCERTAIN: %+v, %+v", uncertain, out)
	}
	done, out := do() // on the same connection, with another client number
	if out.Result != Acknowledged || !done.Known || done.Reply != "1" || done.Client == uncertain.Client || done.Return < done.Call {
		t.Errorf("done: %+v, %+v", done, out)
	}
	c.Disconnect()
	again, out := do()
	if out.Result != Acknowledged || again.Client != done.Client || again.Reply != "2" {
		t.Errorf("again: %+v, %+v", again, out)
	}
	c.Disconnect()
	if _, out := do(); out.Result != Refused {
		t.Errorf("no server: %+v", out)
	}
}

func TestOutcomeOfAReply(t *testing.T) {
	for _, tt := range []struct {
		reply string
		want  Result
	}{
		{"", Acknowledged},
		{resp.ErrClusterDown, Refused},
		{"TRYAGAIN the leader changes", Refused},
		{"UNCERTAIN leadership was lost", UnknownOutcome},
		{"ERR something unexpected", UnexpectedReply},
	} {
		v := resp.Value{Type: '-', Str: tt.reply}
		if tt.reply == "" {
			v = resp.Value{Type: '+', Str: "OK"}
		}
		if got := classify([]resp.Value{v}).Result; got != tt.want {
			t.Errorf("%q is %d, want %d", tt.reply, got, tt.want)
		}
	}
}
