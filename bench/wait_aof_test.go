package bench

import (
	"bufio"
	"net"
	"strings"
	"testing"
	"time"
)

// A write counts only when WAITAOF has succeeded after it.
func TestWaitAOFDecidesTheOutcome(t *testing.T) {
	for replies, want := range map[string]string{
		"+OK\r\n+OK\r\n*2\r\n:1\r\n:1\r\n": "+",
		"+OK\r\n+OK\r\n-ERR unknown\r\n":   "-",
		"+OK\r\n+OK\r\n":                   "no reply",
	} {
		near, far := net.Pipe()
		sent := make(chan string, 1)
		go func() {
			defer far.Close()
			request := make([]byte, 1000)
			n, _ := far.Read(request)
			sent <- string(request[:n])
			far.Write([]byte(replies))
		}()
		l := &rawLink{conn: near, timeout: time.Minute, waitsForAOF: true}
		l.r = bufio.NewReader(l)
		batch := []request{{args: [][]byte{[]byte("SET")}}, {args: [][]byte{[]byte("SET")}}}
		l.roundTrip(batch)
		if text := <-sent; !strings.HasSuffix(text, waitAOF) || strings.Count(text, "WAITAOF") != 1 {
			t.Errorf("it has sent %q", text)
		}
		for _, q := range batch {
			got := string(q.reply.kind)
			if q.arrived.IsZero() {
				got = "no reply"
			}
			if got != want {
				t.Errorf("%q: %s, want %s", replies, got, want)
			}
		}
	}
}

func TestReportOfTheNearestPromise(t *testing.T) {
	s := &Suite{WaitingRuns: []SuiteRun{
		{Workload: set1, System: redoubtThree, PerSecond: 2000},
		{Workload: set1, System: valkeyWaiting, PerSecond: 1000, Failed: 3, Round: 1},
	}}
	var m markdown
	s.writeWaiting(&m)
	for _, want := range []string{"| SET | 2,000 | 1,000 |", "3 requests of valkey with WAITAOF have not succeeded"} {
		if !strings.Contains(m.String(), want) {
			t.Errorf("no %q in %s", want, &m)
		}
	}
}
