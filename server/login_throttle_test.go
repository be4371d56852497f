package server

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"redoubt/internal/await"
	"redoubt/metrics"
	"redoubt/resp"
	"redoubt/server/stats"
)

// withBrake runs a test in which the clock moves only when all goroutines wait. try sends a password,
// and leaves if there is no answer within patience.
func withBrake(t *testing.T, test func(t *testing.T, try func(from, password string, patience time.Duration) error)) {
	synctest.Test(t, func(t *testing.T) {
		s := &Server{throttle: newLoginThrottle(0), metrics: metrics.New(prometheus.NewRegistry()).Server, log: slog.New(slog.DiscardHandler)}
		test(t, func(from, password string, patience time.Duration) error {
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			return s.CheckToken(ctx, password, "right", &net.TCPAddr{IP: net.ParseIP(from), Port: 1})
		})
	})
}

func TestGuessingIsSlow(t *testing.T) {
	t.Parallel()
	const seconds = 20
	for _, c := range []struct {
		name        string
		connections int
		patience    time.Duration
		perSecond   int64
	}{
		{"one connection", 1, time.Hour, 1},
		{"many connections", 50, time.Hour, 10},
		{"connections that close early", 50, 20 * time.Millisecond, 10},
	} {
		withBrake(t, func(t *testing.T, try func(string, string, time.Duration) error) {
			var sent, answered atomic.Int64
			var guessers sync.WaitGroup
			end := time.Now().Add(seconds * time.Second)
			for i := range c.connections {
				guessers.Go(func() {
					for time.Now().Before(end) {
						if try(fmt.Sprint("2001:db8::", i), fmt.Sprint(sent.Add(1)), c.patience) == ErrWrongSecret && time.Now().Before(end) {
							answered.Add(1)
						}
					}
				})
			}
			_ = await.Time(t.Context(), seconds*time.Second/2)
			if err := try("2001:db8:1::1", "right", 0); err != nil {
				t.Errorf("%s: another network gets %v", c.name, err)
			}
			if err := try("2001:db8::1", "right", time.Hour); err != nil {
				t.Errorf("%s: a patient neighbour gets %v", c.name, err)
			}
			guessers.Wait()
			if n := answered.Load(); n > loginBurst+seconds*c.perSecond {
				t.Errorf("%s: %d passwords were tried in %d s", c.name, n, seconds)
			}
		})
	}
}

// Otherwise a guesser would take a short silence for a no.
func TestTheRightGuessIsNotFaster(t *testing.T) {
	t.Parallel()
	withBrake(t, func(t *testing.T, try func(string, string, time.Duration) error) {
		for i := range loginBurst {
			try("192.0.2.1", fmt.Sprint(i), 0)
		}
		for _, password := range []string{"wrong", "right"} {
			if err := try("192.0.2.1", password, time.Millisecond); err != ErrLoginThrottled {
				t.Errorf("the %s password gets %v", password, err)
			}
		}
	})
}

func TestOldPasswordsDoNotDelayTheNewOne(t *testing.T) {
	t.Parallel()
	withBrake(t, func(t *testing.T, try func(string, string, time.Duration) error) {
		for i := range 10_000 {
			if err := try("192.0.2.1", fmt.Sprint("old", i%3), time.Millisecond); err != ErrWrongSecret {
				t.Fatalf("the old password gets %v", err)
			}
			if err := try("192.0.2.1", "right", 0); err != nil {
				t.Fatalf("after %d old passwords, the new one gets %v", i, err)
			}
		}
	})
}

func TestMemoryOfGuessesIsBounded(t *testing.T) {
	t.Parallel()
	const clients = 1000
	g := newLoginThrottle(clients)
	for i := range 3 * maxAddrs {
		a := g.attempt(&net.TCPAddr{IP: net.IPv4(10, byte(i>>16), byte(i>>8), byte(i)), Port: 1}, secret{}, false)
		g.tryNow(a)
		g.failed(a.from)
	}
	var who addrThrottle
	for i := range 3 * maxWrong {
		who.wrongUntil = time.Time{}
		who.try(attempt{hash: uint64(i)})
	}
	if len(g.byAddr) > clients || len(who.wrong) != maxWrong {
		t.Errorf("%d addresses are stored, and %d passwords of one", len(g.byAddr), len(who.wrong))
	}
}

// A pool still has the old password. Its connections give up before they get their replies.
func TestApplicationWithAnOldPassword(t *testing.T) {
	t.Parallel()
	in := startLimited(t, "new", 100, 100)
	for round := range 4 {
		for _, w := range dialMany(t, in.addr, 50) {
			w.send(t, []string{"AUTH old\r\n", "HELLO 3 AUTH default old\r\n"}[round%2])
			w.Close()
		}
		w := dial(t, "tcp", in.addr)
		w.want(t, "AUTH new", "+OK\r\n")
		w.Close()
		awaitStats(t, in, "clients that have left have no place", func(st stats.Clients) bool { return st.Connected == 0 })
	}
	if n := testutil.ToFloat64(in.metrics.FailedLogins); n != 200 {
		t.Errorf("the metric has %v failed logins", n)
	}
	in.shutDownForLog(t, "authentication failed")
}

// AUTH and HELLO wait for the turn of their address, and notice when the client leaves.
func TestLoginsWaitForTheirTurn(t *testing.T) {
	t.Parallel()
	in := startLimited(t, "secret", 100, 100)
	in.throttle.mu.Lock()
	in.throttle.get(addrOf(&net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})).wrongUntil = time.Now().Add(time.Hour)
	in.throttle.mu.Unlock()
	for _, login := range []string{"AUTH secret", "AUTH wrong", "HELLO 2 AUTH default secret"} {
		w := dial(t, "tcp", in.addr)
		w.send(t, login+"\r\n")
		w.Conn.(*net.TCPConn).CloseWrite()
		if got := w.rest(t); got != "-"+resp.ErrLoginThrottled+"\r\n" {
			t.Errorf("%s: %q", login, got)
		}
	}
}

// In a transaction, HELLO changes the protocol of the later replies. This must not reveal the result of
// a login that has no turn.
func TestNoGuessingInATransaction(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	w := dial(t, "tcp", in.addr)
	w.want(t, "ACL SETUSER ann on >right ~* +@all", "+OK\r\n")
	transaction := []string{"MULTI", "HELLO 3 AUTH ann right", "GET missing", "EXEC"}
	if got := dial(t, "tcp", in.addr).do(t, transaction...); !strings.HasSuffix(got, "_\r\n") {
		t.Errorf("with a turn: %q", got)
	}
	in.throttle.mu.Lock()
	in.throttle.get(addrOf(w.LocalAddr())).wrongUntil = time.Now().Add(time.Hour)
	in.throttle.mu.Unlock()
	if got := w.do(t, transaction...); !strings.HasSuffix(got, resp.ErrLoginThrottled+"\r\n$-1\r\n") {
		t.Errorf("without a turn: %q", got)
	}
}

// Many libraries send their queued commands right behind AUTH.
func TestPipelineBehindALoginThatWaits(t *testing.T) {
	t.Parallel()
	in := startLimited(t, "secret", 1000, 1000)
	in.throttle.mu.Lock()
	who := in.throttle.get(addrOf(&net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}))
	who.turn <- struct{}{} // a guesser has the turn
	who.waiting++
	in.throttle.mu.Unlock()
	clients, word := dialMany(t, in.addr, maxLargeLogins+10), strings.Repeat("x", 1000)
	for _, w := range clients {
		go io.WriteString(w, "AUTH secret\r\n"+strings.Repeat("ECHO "+word+"\r\n", 100)+"QUIT\r\n")
	}
	awaitStats(t, in, "all wait, or one was refused", func(st stats.Clients) bool {
		return in.stats.Blocked.Load() == int64(len(clients)) || st.Rejected.SinceReset() > 0 || testutil.ToFloat64(in.metrics.FailedLogins) > 0
	})
	<-who.turn
	for i, w := range clients {
		if got := w.closed(t); got != "+OK\r\n"+strings.Repeat("$1000\r\n"+word+"\r\n", 100)+"+OK\r\n" {
			t.Fatalf("client %d got %.80q", i, got)
		}
		w.Close()
	}
}

func TestPortForNodesSlowsDownGuessing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		awaitTurn, began := NewPeerThrottle(), time.Now()
		guesser, member := &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1)}, &net.TCPAddr{IP: net.IPv4(192, 0, 2, 2)}
		for i := range loginBurst + 100 {
			awaitTurn(t.Context(), guesser, []byte{byte(i)}, false)
		}
		if !awaitTurn(t.Context(), member, nil, true) || time.Since(began) != 100*loginInterval {
			t.Errorf("100 guesses beyond the burst, and a member, took %v", time.Since(began))
		}
	})
}
