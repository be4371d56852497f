package server

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"redoubt/secure"
)

// echoes returns a pipeline and its replies. Each has 16 MB, more than sockets usually buffer.
func echoes() (pipeline, replies string) {
	var sent, want strings.Builder
	for i := range 2 << 10 {
		word := fmt.Sprintf("%08192d", i)
		fmt.Fprintf(&sent, "*2\r\n$4\r\nECHO\r\n$8192\r\n%s\r\nGET k\r\n", word)
		fmt.Fprintf(&want, "$8192\r\n%s\r\n$-1\r\n", word)
	}
	return sent.String(), want.String()
}

// bothProtocols runs a test with and without TLS.
func bothProtocols(t *testing.T, edit func(*Values), test func(t *testing.T, in *instance, connect func() *wire)) {
	t.Run("plain", func(t *testing.T) {
		in := start(t, edit)
		test(t, in, func() *wire { return dial(t, "tcp", in.addr) })
	})
	t.Run("TLS", func(t *testing.T) {
		p := listenTLS(t, start(t, edit), secure.No)
		test(t, p.instance, func() *wire { return p.dial(t, "client") })
	})
}

// Most client libraries send a whole pipeline before they read the first reply.
func TestClientSendsEverythingBeforeItReads(t *testing.T) {
	pipeline, replies := echoes()
	bothProtocols(t, nil, func(t *testing.T, _ *instance, connect func() *wire) {
		for _, c := range []struct {
			before, after string
			want          string // the beginning of the reply to after
		}{
			{"PING", "PING", "+PONG"},
			{"PING", "QUIT", "+OK"},
			{"REPLCONF capa eof", "SYNC", "$EOF:"},
			{"PING", "SUBSCRIBE news", "*3\r\n$9\r\nsubscribe"},
			{"CLIENT TRACKING ON", "PING", "+PONG"},
		} {
			w := connect()
			w.do(t, c.before)
			w.send(t, pipeline+c.after+"\r\n")
			got := make([]byte, len(replies)+len(c.want))
			if n, err := io.ReadFull(w.r, got); err != nil || string(got) != replies+c.want {
				t.Fatalf("%s, a pipeline and %s: %d bytes that end with %q, %v", c.before, c.after, n, got[max(n-40, 0):n], err)
			}
			w.Close()
		}
	})
}

// A client that reads slowly is not closed, although its pipeline has more replies than may wait.
func TestPipelineWithMoreRepliesThanMayWait(t *testing.T) {
	pipeline, replies := echoes()
	bothProtocols(t, func(v *Values) { v.Output.Normal.HardBytes = 2 << 20 }, func(t *testing.T, _ *instance, connect func() *wire) {
		w := connect()
		go io.WriteString(w, pipeline)
		got := make([]byte, len(replies))
		if n, err := io.ReadFull(w.r, got); err != nil || string(got) != replies {
			t.Fatalf("got %d of %d bytes, %v", n, len(replies), err)
		}
	})
}

func TestClientThatOnlySendsIsClosed(t *testing.T) {
	pipeline, _ := echoes()
	edit := func(v *Values) { v.Output.Normal.HardBytes, v.WriteTimeout = 2<<20, 200*time.Millisecond }
	bothProtocols(t, edit, func(t *testing.T, in *instance, connect func() *wire) {
		w := connect()
		w.want(t, "PING", "+PONG\r\n")
		for sent := 0; ; sent++ {
			if _, err := io.WriteString(w, pipeline); errors.Is(err, os.ErrDeadlineExceeded) {
				t.Fatal("the connection is still open")
			} else if err != nil {
				break
			}
			if sent == 16 {
				t.Fatal("the server reads without a limit")
			}
		}
		awaitStats(t, in, "the client and its memory are gone", func(st Stats) bool { return st.Connected == 0 && st.ClientMemoryBytes == 0 })
	})
}
