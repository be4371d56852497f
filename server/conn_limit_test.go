package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"redoubt/fsm"
	"redoubt/internal/await"
	"redoubt/internal/tlsconf"
	"redoubt/resp"
	"redoubt/server/config"
	"redoubt/server/stats"
)

const tooMany = "-" + resp.ErrMaxClients + "\r\n"

// startLimited runs a node on which only a lack of places ends a connection.
func startLimited(t *testing.T, password string, clients, spare int) *instance {
	return start(t, func(v *config.Settings) {
		v.RequirePass, v.MaxClients, v.MaxUnauthenticated = password, clients, spare
		v.AuthTimeout, v.PlaceTimeout = 2*testTimeout, 2*testTimeout
	})
}

func dialMany(t *testing.T, addr string, n int) (all []*wire) {
	for range n {
		all = append(all, dial(t, "tcp", addr))
	}
	return all
}

// After a failover, all clients connect before the first one logs in.
func TestAllClientsComeAtOnce(t *testing.T) {
	t.Parallel()
	in := startLimited(t, "secret", 200, 4)
	l := listen(t)
	var served sync.WaitGroup
	served.Go(func() { in.Serve(remote{l}) })
	defer served.Wait()
	defer l.Close()
	for i, w := range dialMany(t, l.Addr().String(), 200) {
		if got := w.do(t, "AUTH secret", "PING"); got != "+OK\r\n+PONG\r\n" {
			t.Fatalf("client %d got %q", i, got)
		}
	}
}

func TestIdleConnectionsKeepNobodyOut(t *testing.T) {
	t.Parallel()
	in := startLimited(t, "secret", 20, 20)
	known := dial(t, "tcp", in.addr)
	known.want(t, "AUTH secret", "+OK\r\n")
	reset := dial(t, "tcp", in.addr)
	reset.do(t, "AUTH secret", "RESET")
	idle := dialMany(t, in.addr, 100)
	dial(t, "tcp", in.addr).want(t, "AUTH secret", "+OK\r\n")
	known.want(t, "PING", "+PONG\r\n")
	for _, w := range append(idle[:62:62], reset) {
		w.closed(t)
	}
	for _, w := range idle[62:] {
		w.want(t, "PING", "-"+resp.ErrNoAuth+"\r\n")
	}
	for _, w := range append(idle, known) {
		w.Close()
	}
	in.shutDownForLog(t, "the places for connections without a login")
}

// shutDownForLog checks that the log has a text exactly once.
func (in *instance) shutDownForLog(t *testing.T, text string) {
	t.Helper()
	if err := in.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	if n := strings.Count(in.log.String(), text); n != 1 {
		t.Errorf("the log has %q %d times: %s", text, n, in.log)
	}
}

// Few connections without a login may have large buffers, in a command or in a TLS handshake.
func TestMemoryWithoutALoginIsBounded(t *testing.T) {
	t.Parallel()
	record := "\x16\x03\x01\x40\x00" + "\x01\x00\xff\x00" + strings.Repeat("x", 16<<10-4)
	for name, sent := range map[string]string{"command": "*2\r\n$16000\r\n" + strings.Repeat("x", 9000), "handshake": record + "\x16"} {
		t.Run(name, func(t *testing.T) {
			in := startLimited(t, "secret", 1000, 1000)
			addr, most := in.addr, maxLargeLogins
			if name == "handshake" {
				addr, most = listenTLS(t, in, tlsconf.No).addr, tlsconf.MaxLargeHandshakes
			}
			silent := dial(t, "tcp", in.addr)
			for _, w := range dialMany(t, addr, most+10) {
				w.send(t, sent)
			}
			awaitStats(t, in, "ten are closed", func(st stats.Clients) bool { return st.Rejected.SinceReset() == 10 && st.Connected == most+1 })
			silent.want(t, "AUTH secret", "+OK\r\n")
		})
	}
}

func TestOperatorsHaveReservedSlots(t *testing.T) {
	t.Parallel()
	for _, password := range []string{"", "secret"} {
		in := startLimited(t, password, 2, 8)
		login := func(as string) *wire {
			w := dial(t, "tcp", in.addr)
			w.want(t, "AUTH "+as, "+OK\r\n")
			return w
		}
		const admin, app = "default secret", "app x"
		first := login(admin)
		first.want(t, "ACL SETUSER app on >x ~* +@all -@admin", "+OK\r\n")
		login(app)
		for _, c := range [][2]string{{admin, "PING"}, {admin, "GET k"}, {admin, "SENTINEL MASTERS"}, {app, "REDOUBT STATUS"}} {
			w := login(c[0])
			w.want(t, "SELECT 0", "+OK\r\n")
			w.send(t, c[1]+"\r\nPING\r\n")
			if w.rest(t) != tooMany {
				t.Errorf("%s: %s was not refused", c[0], c[1])
			}
			w.Close()
		}
		var operators []*wire
		for i := range operatorSlots + 1 {
			w := login(admin)
			command := []string{"REDOUBT STATUS", "REDOUBT MEMBER LIST", "REDOUBT BACKUP HISTORY", "INFO", "CONFIG GET databases", "CLIENT LIST"}[i%6]
			if got := w.do(t, command); got[0] == '-' {
				t.Fatalf("%s: %s", command, got)
			}
			operators = append(operators, w)
		}
		awaitStats(t, in, "one operator has lost its place", func(st stats.Clients) bool { return st.Connected == 2+operatorSlots })
		last := operators[operatorSlots]
		dialMany(t, in.addr, 20)
		login(admin).want(t, "CONFIG SET maxclients 3", "+OK\r\n")
		last.want(t, "PING", "+PONG\r\n")
		login(admin).want(t, "PING", tooMany)
		first.Close()
		awaitStats(t, in, "a client that has left has no place", func(stats.Clients) bool { return in.slots.clients.Kept() == 2 })
		login(admin).want(t, "PING", "+PONG\r\n")
	}
}

func TestMaxClientsFitsTheOpenFiles(t *testing.T) {
	t.Parallel()
	in := start(t, func(v *config.Settings) {
		v.MaxClients, v.MaxConnections, v.AuthTimeout = 5, 10+SpareFiles, 2*testTimeout
	})
	w := dial(t, "tcp", in.addr)
	w.want(t, "CONFIG SET timeout 0 MaxClients 11", "-ERR CONFIG SET failed (possibly related to argument 'maxclients') - "+
		"The operating system is not able to handle the specified number of clients, try with 10\r\n")
	w.want(t, "CONFIG SET maxclients 10 requirepass secret", "+OK\r\n")
	const places = 10 + SpareFiles - operatorSlots
	dialMany(t, in.addr, 100)
	awaitStats(t, in, "idle connections leave files for the node", func(st stats.Clients) bool { return st.Connections.SinceReset() == 101 && st.Connected == places })
}

func TestConnectionsAreClosedForAFile(t *testing.T) {
	t.Parallel()
	in := startLimited(t, "secret", 100, 100)
	all := dialMany(t, in.addr, 12)
	for _, w := range all[2:] {
		w.want(t, "AUTH secret", "+OK\r\n")
	}
	in.CannotOpen(errors.New("no memory"), false)
	in.CannotOpen(errors.New("no files"), true)
	for i, w := range all {
		if i >= 2 && i < 6 { // the oldest of those that have logged in
			w.want(t, "PING", "+PONG\r\n")
		} else {
			w.closed(t)
		}
		w.Close()
	}
	in.shutDownForLog(t, "the limit of open files")
}

// The confirmation of a login takes long if the leader is far away or has just failed.
func TestLoginKeepsItsPlaceWhileItIsConfirmed(t *testing.T) {
	t.Parallel()
	p := startParted(t, "secret")
	p.settings.update(func(v *config.Settings) bool {
		v.MaxClients, v.MaxUnauthenticated = 2, 2
		return true
	})
	flood := func() {
		for p.slots.clients.CloseOldest() || p.slots.largeLogins.CloseOldest() {
		}
	}
	long := strings.Repeat("x", 2*smallLoginBytes)
	p.set("eve", ">"+long)
	for _, login := range []string{"AUTH secret", "AUTH eve " + long} {
		p.node.news.Store(&flood)
		w := dial(t, "tcp", p.addr)
		w.want(t, login, "+OK\r\n")
		w.Close()
	}
	await.Until(t, "the clients have left", func() bool { return p.slots.clients.Kept() == 0 })

	off := func() { p.set("eve", "off") }
	p.node.news.Store(&off)
	dial(t, "tcp", p.addr).want(t, "AUTH eve e", "-"+resp.ErrWrongPass+"\r\n")
	if p.slots.clients.Kept() > 0 {
		t.Error("a login that has failed keeps its place")
	}
}

// Libraries such as ioredis send INFO whenever they connect.
func TestApplicationsDoNotReplaceOperators(t *testing.T) {
	t.Parallel()
	in := startLimited(t, "", 1, 100)
	dial(t, "tcp", in.addr).want(t, "PING", "+PONG\r\n")
	operator := dial(t, "tcp", in.addr)
	operator.do(t, "CLIENT LIST")
	for _, w := range dialMany(t, in.addr, 2*operatorSlots) {
		if got := w.do(t, "INFO server"); got[0] == '-' {
			t.Fatal(got)
		}
	}
	operator.want(t, "CONFIG SET maxclients 2", "+OK\r\n")
}

// Some libraries send CONFIG GET when they connect. Without a leader, each keeps its place for seconds.
func TestStatusWhileAllReservedSlotsAreBusy(t *testing.T) {
	t.Parallel()
	in := startLimited(t, "", 1, 100)
	dial(t, "tcp", in.addr).want(t, "PING", "+PONG\r\n")
	for range operatorSlots {
		in.slots.operators.Enter(operatorSlots, func() {}).Keep(operatorSlots)
	}
	for _, command := range []string{"REDOUBT STATUS", "REDOUBT MEMBER LIST", "INFO"} {
		if got := dial(t, "tcp", in.addr).do(t, command); got[0] == '-' {
			t.Errorf("%s: %s", command, got)
		}
	}
	dial(t, "tcp", in.addr).want(t, "CONFIG GET timeout", tooMany)
}

// Each of these streams would stop or block a server that does not check requests before it parses
// them, or would use too much of its memory.
func TestAttacks(t *testing.T) {
	attacks := []struct {
		name   string
		stream func(w io.Writer) // ends early if the server closes the connection
		want   string            // in the reply before the connection closes; "" = any reply
	}{
		{"bulk length overflows", text("*1\r\n$9223372036854775807\r\n"), "-ERR Protocol error: "},
		{"array length overflows", text("*9223372036854775807\r\n"), "-ERR Protocol error: "},
		{"huge array announced", text("*1000000000\r\n"), "-ERR Protocol error: "},
		{"negative bulk", text("*1\r\n$-1\r\n"), "-ERR Protocol error: "},
		{"endless array of one byte arguments", repeated("*1048576\r\n", "$1\r\nx\r\n", 1<<16), ""},
		{"one byte at a time", trickle("*2\r\n$4\r\nECHO\r\n$5\r\nhello\r\n*1\r\n$x\r\n"), ""},
		{"200000 arguments in 2000 writes", repeated("*200000\r\n", strings.Repeat("$1\r\nx\r\n", 100), 2000), ""},
		{"inline without end", repeated("", strings.Repeat("a", 4096), 64), "-ERR Protocol error: too big inline request"},
		{"inline of many arguments", text(strings.Repeat("a ", 1<<15) + "\r\n"), ""},
		{"inline of unbalanced quotes", text("SET \"a b\r\n"), "-ERR Protocol error: unbalanced quotes"},
		{"http", text("POST / HTTP/1.1\r\nHost: x\r\n\r\nSET http 1\r\n"), ""},
		{"http get", text("GET / HTTP/1.1\r\nHost: x\r\n\r\nSET http 1\r\n"), ""},
		{"tls", text("\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03\x00"), ""},
		{"lying bulk length", text("*2\r\n$4\r\nECHO\r\n$1\r\nhello\r\n"), ""},
		{"empty requests", repeated("", "*0\r\n*-1\r\n\r\n", 1<<14), ""},
		{"nulls", repeated("", strings.Repeat("\x00", 4096), 64), ""},
		{"deep transaction", repeated("MULTI\r\n", strings.Repeat("SET k v\r\n", 100), 100), ""},
		{"a word of every kind", text("*1\r\n%1\r\n"), "-ERR Protocol error: expected '$', got '%'"},
	}
	const secret = "attack"
	for _, authenticated := range []bool{false, true} {
		in := start(t, func(v *config.Settings) { v.RequirePass = secret })
		other := dial(t, "tcp", in.addr)
		other.want(t, "AUTH "+secret, "+OK\r\n")
		for _, a := range attacks {
			t.Run(fmt.Sprintf("%s/auth=%t", a.name, authenticated), func(t *testing.T) {
				before := heapBytes()
				w := dial(t, "tcp", in.addr)
				if authenticated {
					w.want(t, "AUTH "+secret, "+OK\r\n")
				}
				sent := make(chan struct{})
				go func() {
					defer close(sent)
					a.stream(w)
					w.Conn.(*net.TCPConn).CloseWrite()
				}()
				got, _ := io.ReadAll(w.r) // the server may also reset the connection
				<-sent
				if authenticated && a.want != "" && !strings.Contains(string(got), a.want) && len(got) > 0 {
					t.Errorf("answered %.200q, want %q in it", got, a.want)
				}
				if grown := int64(heapBytes()) - int64(before); grown > 40<<20 {
					t.Errorf("the heap has grown by %d bytes", grown)
				}
				other.want(t, "GET http", "$-1\r\n")
			})
		}
	}
}

func text(s string) func(w io.Writer) {
	return func(w io.Writer) { _, _ = io.WriteString(w, s) }
}

func repeated(head, s string, n int) func(w io.Writer) {
	return func(w io.Writer) {
		if _, err := io.WriteString(w, head); err != nil {
			return
		}
		for range n {
			if _, err := io.WriteString(w, s); err != nil {
				return
			}
		}
	}
}

func trickle(s string) func(w io.Writer) {
	return func(w io.Writer) {
		for i := range len(s) {
			if _, err := io.WriteString(w, s[i:i+1]); err != nil {
				return
			}
		}
	}
}

func heapBytes() uint64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}

func TestUnauthenticatedOutputIsBounded(t *testing.T) {
	t.Parallel()
	in := start(t, func(v *config.Settings) { v.RequirePass = "secret" })
	w := dial(t, "tcp", in.addr)
	go func() { // until the server closes the connection
		for {
			if _, err := io.WriteString(w, strings.Repeat("PING\r\n", 100)); err != nil {
				return
			}
		}
	}()
	if got := len(w.closed(t)); got > 2*maxUnauthOutputBytes {
		t.Fatalf("an unauthenticated client got %d bytes", got)
	}
}

func TestSilentUnauthenticatedConnectionsAreClosed(t *testing.T) {
	t.Parallel()
	in := start(t, func(v *config.Settings) { v.RequirePass = "secret" })
	known := dial(t, "tcp", in.addr)
	known.want(t, "AUTH secret", "+OK\r\n")
	in.settings.update(func(v *config.Settings) bool { v.AuthTimeout = 50 * time.Millisecond; return true })
	if got := dial(t, "tcp", in.addr).rest(t); got != "" {
		t.Fatalf("the silent client got %q", got)
	}
	known.want(t, "PING", "+PONG\r\n") // after AUTH there is no such limit
	known.want(t, "RESET", "+RESET\r\n")
	known.rest(t) // after RESET the limit applies again
}

func TestMaxClients(t *testing.T) {
	t.Parallel()
	in := start(t, func(v *config.Settings) { v.MaxClients = 2 })
	a, b := dial(t, "tcp", in.addr), dial(t, "tcp", in.addr)
	a.want(t, "PING", "+PONG\r\n")
	b.want(t, "PING", "+PONG\r\n")
	if got := dial(t, "tcp", in.addr).closed(t); got != "-ERR max number of clients reached\r\n" {
		t.Fatalf("the third client got %q", got)
	}
	a.want(t, "CONFIG SET maxclients 3", "+OK\r\n")
	dial(t, "tcp", in.addr).want(t, "PING", "+PONG\r\n")
	if got := in.Stats(); got.Rejected.SinceReset() != 1 || got.Connected != 3 || got.MaxClients != 3 {
		t.Errorf("counted %+v", got)
	}
}

func TestIdleTimeout(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	idle, busy := dial(t, "tcp", in.addr), dial(t, "tcp", in.addr)
	idle.want(t, "PING", "+PONG\r\n")
	busy.want(t, "CONFIG SET timeout 1", "+OK\r\n") // also applies to waiting connections
	if got := idle.rest(t); got != "" {
		t.Fatalf("the idle client got %q", got)
	}
	busy.rest(t)
}

func TestOutputLimit(t *testing.T) {
	t.Parallel()
	in := start(t, func(v *config.Settings) { v.Output.Normal.HardBytes = 1 << 20 })
	w := dial(t, "tcp", in.addr)
	value := strings.Repeat("x", 300<<10)
	w.send(t, fmt.Sprintf("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$%d\r\n%s\r\n", len(value), value))
	if got := w.reply(t); got != "+OK\r\n" {
		t.Fatal(got)
	}
	w.do(t, "MGET k k k") // below the limit
	w.send(t, "MGET k k k k\r\n")
	if got := w.closed(t); got != "" {
		t.Fatalf("got %d bytes of a reply above the limit", len(got))
	}
	dial(t, "tcp", in.addr).want(t, "PING", "+PONG\r\n")
}

// SETRANGE builds such a string with a short command. If its reply closed the connection, GETDEL would lose it.
func TestLongestStringIsReadWithDefaultSettings(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("takes 512 MB")
	}
	const size = fsm.DefaultMaxBulkBytes
	w := dial(t, "tcp", start(t, nil).addr)
	w.want(t, fmt.Sprint("SETRANGE k ", size-1, " x"), fmt.Sprint(":", size, "\r\n"))
	w.send(t, "GETDEL k\r\n")
	want := int64(len(fmt.Sprint("$", size, "\r\n")) + size + len("\r\n"))
	if n, err := io.CopyN(io.Discard, w.r, want); err != nil {
		t.Fatalf("got %d of %d bytes: %v", n, want, err)
	}
	w.want(t, "EXISTS k", ":0\r\n")
}

// The limit also counts the replies to session commands, and counts them before all are complete.
func TestOutputLimitOfSessionCommands(t *testing.T) {
	docs := func(n int) string { return strings.Repeat("COMMAND DOCS\r\n", n) }
	for _, c := range []struct{ name, sent string }{
		{"alone", docs(200)},
		{"after a read", "GET k\r\n" + docs(200)},
		{"in a transaction", "MULTI\r\n" + docs(200) + "EXEC\r\n"},
	} {
		t.Run(c.name, func(t *testing.T) {
			in := start(t, func(v *config.Settings) { v.Output.Normal.HardBytes = 100 << 10 })
			w := dial(t, "tcp", in.addr)
			before := allocatedBytes()
			w.send(t, c.sent)
			if got := w.closed(t); strings.Contains(got, "summary") {
				t.Errorf("got %d bytes of replies above the limit", len(got))
			}
			if bytes := allocatedBytes() - before; bytes > 50<<20 {
				t.Errorf("200 replies that were not sent took %d bytes", bytes)
			}
			dial(t, "tcp", in.addr).want(t, "PING", "+PONG\r\n")
		})
	}
}

// A transaction runs completely, even if its replies exceed the limit.
func TestTransactionAboveTheOutputLimit(t *testing.T) {
	t.Parallel()
	in := start(t, func(v *config.Settings) { v.Output.Normal.HardBytes = 100 << 10 })
	w := dial(t, "tcp", in.addr)
	w.send(t, "MULTI\r\nSET k v\r\n"+strings.Repeat("COMMAND DOCS\r\n", 20)+"CONFIG SET timeout 77\r\nEXEC\r\nSET k after\r\n")
	w.closed(t)
	other := dial(t, "tcp", in.addr)
	awaitField(t, other, "CONFIG GET timeout", "77") // the connection was closed before the end of the transaction
	other.want(t, "GET k", "$1\r\nv\r\n")
}

// Suppressed replies do not count for the limit, and take no memory.
func TestOutputLimitOfMutedReplies(t *testing.T) {
	in := start(t, func(v *config.Settings) { v.Output.Normal.HardBytes = 100 << 10 })
	w := dial(t, "tcp", in.addr)
	before := allocatedBytes()
	w.send(t, "CLIENT REPLY OFF\r\nGET k\r\n"+strings.Repeat("COMMAND DOCS\r\n", 200)+"CLIENT REPLY ON\r\n")
	if got := w.reply(t); got != "+OK\r\n" {
		t.Errorf("got %.80q", got)
	}
	if bytes := allocatedBytes() - before; bytes > 50<<20 {
		t.Errorf("200 replies that were not sent took %d bytes", bytes)
	}
}

// Repeated arguments do not make a reply longer without limit.
func TestRepeatedArgumentsOfSessionCommands(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	w := dial(t, "tcp", in.addr)
	id := w.id(t)
	if got := w.do(t, "CLIENT LIST ID"+strings.Repeat(" "+id+" 99", 3000)); strings.Count(got, "id="+id+" ") != 1 {
		t.Errorf("CLIENT LIST of one client replied %d bytes", len(got))
	}
	for _, sub := range []string{"DOCS", "INFO"} {
		w.want(t, "COMMAND "+sub+strings.Repeat(" get", maxCommandNames+1), "-"+errTooManyNames+"\r\n")
		if got := w.do(t, "COMMAND "+sub+strings.Repeat(" get", maxCommandNames)); got[0] == '-' {
			t.Errorf("COMMAND %s of %d names: %s", sub, maxCommandNames, got)
		}
	}
}

// allocatedBytes returns the total size of all allocations since the start.
func allocatedBytes() uint64 {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.TotalAlloc
}

func TestClientThatDoesNotReadIsClosed(t *testing.T) {
	t.Parallel()
	in := start(t, func(v *config.Settings) { v.WriteTimeout = 50 * time.Millisecond })
	w := dial(t, "tcp", in.addr)
	value := strings.Repeat("x", 16<<20) // more than the kernel buffers
	w.send(t, fmt.Sprintf("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$%d\r\n%s\r\n", len(value), value))
	w.reply(t)
	w.send(t, "GET k\r\n")
	awaitStats(t, in, "the client is disconnected", func(st stats.Clients) bool { return st.Connected == 0 })
}

// CONFIG SET also changes the limits of open connections.
func TestQueryLimitsAreLive(t *testing.T) {
	t.Parallel()
	in := start(t, func(v *config.Settings) { v.RequirePass = "secret" })
	w, operator := dial(t, "tcp", in.addr), dial(t, "tcp", in.addr)
	w.want(t, "AUTH secret", "+OK\r\n")
	operator.want(t, "AUTH secret", "+OK\r\n")
	echo := fmt.Sprintf("*2\r\n$4\r\nECHO\r\n$5000\r\n%05000d\r\n", 1)
	w.send(t, echo)
	if got := w.reply(t); len(got) < 5000 {
		t.Fatalf("the reply to a long argument is %q", got)
	}
	operator.want(t, "CONFIG SET proto-max-bulk-len 1kb", "+OK\r\n")
	w.send(t, echo)
	if got := w.reply(t); got != "-"+resp.ArgumentTooLong(5000, 1024)+"\r\n" {
		t.Errorf("the reply above the new limit is %.80q", got)
	}
}

func TestTransactionsAreBounded(t *testing.T) {
	t.Parallel()
	in := start(t, func(v *config.Settings) { v.MaxQueryBytes = 16 << 10 })
	w := dial(t, "tcp", in.addr)
	w.want(t, "MULTI", "+OK\r\n")
	got := ""
	for i := 0; got == "" && i < 1000; i++ {
		if r := w.do(t, "SET k v"); r != "+QUEUED\r\n" {
			got = r
		}
	}
	if got != "-"+errTransactionTooLong+"\r\n" {
		t.Fatalf("got %q", got)
	}
	w.want(t, "EXEC", "-EXECABORT Transaction discarded because of previous errors.\r\n")
	w.want(t, "GET k", "$-1\r\n")
	got = ""
	for i := 0; got == "" && i < 1000; i++ {
		if r := w.do(t, fmt.Sprintf("WATCH key%d", i)); r != "+OK\r\n" {
			got = r
		}
	}
	if got != "-"+errWatchTooLong+"\r\n" {
		t.Fatalf("got %q", got)
	}
	w.want(t, "MULTI", "+OK\r\n")
	w.want(t, "SET k v", "+QUEUED\r\n")
	w.want(t, "EXEC", "*-1\r\n")
}

// A queued command does not keep the memory of its whole pipeline. Otherwise a transaction could use
// more memory than its limit.
func TestTransactionKeepsOnlyItsCommands(t *testing.T) {
	in := start(t, nil)
	w := dial(t, "tcp", in.addr)
	w.want(t, "MULTI", "+OK\r\n")
	before := heapBytes()
	// WATCH is refused within MULTI, so it is not part of the transaction.
	pipeline := strings.Repeat("WATCH "+strings.Repeat("x", 8<<10)+"\r\nSET k v\r\n", 64)
	for range 64 {
		w.send(t, pipeline)
		for range 64 {
			if got := w.reply(t); !strings.HasPrefix(got, "-ERR WATCH inside MULTI") {
				t.Fatalf("WATCH replied %.80q", got)
			}
			if got := w.reply(t); got != "+QUEUED\r\n" {
				t.Fatalf("SET replied %.80q", got)
			}
		}
	}
	if grown := int64(heapBytes()) - int64(before); grown > 16<<20 {
		t.Errorf("4096 short commands keep %d bytes", grown)
	}
}

// A transaction that is longer than a batch forms its own batch, and keeps its place in the order.
func TestLongTransaction(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	w := dial(t, "tcp", in.addr)
	value := strings.Repeat("x", 2*maxBatchBytes)
	set := fmt.Sprintf("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$%d\r\n%s\r\n", len(value), value)
	w.send(t, "SET k before\r\nMULTI\r\nGET k\r\n"+set+"STRLEN k\r\nEXEC\r\nSTRLEN k\r\n")
	want := fmt.Sprintf("+OK\r\n+OK\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n*3\r\n$6\r\nbefore\r\n+OK\r\n:%d\r\n:%d\r\n", len(value), len(value))
	got := ""
	for range 7 {
		got += w.reply(t)
	}
	if got != want {
		t.Fatalf("replied %q, want %q", got, want)
	}
}

// remote is a listener whose clients appear to be on another host.
type remote struct{ net.Listener }

type remoteConn struct{ net.Conn }

func (l remote) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return remoteConn{c}, err
}

func (remoteConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 1000} }

func TestProtectedMode(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	l := listen(t)
	served := make(chan error, 1)
	go func() { served <- in.Serve(remote{l}) }()
	defer func() {
		l.Close()
		<-served
	}()
	if got := dial(t, "tcp", l.Addr().String()).closed(t); !strings.HasPrefix(got, "-DENIED Redoubt is running in protected mode") {
		t.Fatalf("a client of another host got %q", got)
	}
	local := dial(t, "tcp", in.addr)
	local.want(t, "CONFIG SET protected-mode no", "+OK\r\n")
	dial(t, "tcp", l.Addr().String()).want(t, "PING", "+PONG\r\n")
	local.want(t, "CONFIG SET protected-mode yes requirepass secret", "+OK\r\n")
	dial(t, "tcp", l.Addr().String()).want(t, "PING", "-NOAUTH Authentication required.\r\n")
}

// brokenListener fails a few times, as when file descriptors run out.
type brokenListener struct {
	net.Listener
	failures int
}

func (l *brokenListener) Accept() (net.Conn, error) {
	if l.failures > 0 {
		l.failures--
		return nil, fmt.Errorf("accept: too many open files")
	}
	return l.Listener.Accept()
}

func TestServeContinuesAfterAcceptErrors(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	l := &brokenListener{listen(t), 3}
	served := make(chan error, 1)
	go func() { served <- in.Serve(l) }()
	dial(t, "tcp", l.Addr().String()).want(t, "PING", "+PONG\r\n")
	l.Close()
	<-served
}

func TestShutdownAnswersCommandsInProgress(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	paused, idle, waiting := dial(t, "tcp", in.addr), dial(t, "tcp", in.addr), dial(t, "tcp", in.addr)
	idle.want(t, "PING", "+PONG\r\n")
	paused.want(t, "CLIENT PAUSE 1000000 WRITE", "+OK\r\n")
	paused.send(t, "GET k\r\nSET k v\r\nGET k\r\n")
	if got := paused.reply(t); got != "$-1\r\n" { // the server has read all three commands
		t.Fatal(got)
	}
	waiting.send(t, "PING\r\nWAIT 1 0\r\n")
	awaitStats(t, in, "one client waits, and another is paused", func(st stats.Clients) bool { return int(st.Blocked.Load()) == 2 })
	ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
	defer cancel()
	done := make(chan error, 1)
	go func() { done <- in.Shutdown(ctx) }()
	if got := paused.rest(t); got != "" { // not executed: the data may have moved to another server
		t.Errorf("the paused client got %q", got)
	}
	if got := idle.rest(t); got != "" {
		t.Errorf("the idle client got %q", got)
	}
	if got := waiting.rest(t); got != "+PONG\r\n:0\r\n" {
		t.Errorf("the waiting client got %q", got)
	}
	for _, w := range []*wire{paused, idle, waiting} {
		w.Close()
	}
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	if _, err := net.Dial("tcp", in.addr); err == nil {
		t.Error("the port is still open")
	}
}

// A command that waits has its own timeout.
func TestNewIdleTimeoutSparesBlockedClients(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	blocked, operator := dial(t, "tcp", in.addr), dial(t, "tcp", in.addr)
	blocked.send(t, "BLPOP k 0\r\n")
	await.Until(t, "the client waits", func() bool {
		return slices.ContainsFunc(in.connections(), func(c *conn) bool {
			return c.loadView().phase.waits()
		})
	})
	operator.want(t, "CONFIG SET timeout 1", "+OK\r\n")
	operator.closed(t)
	dial(t, "tcp", in.addr).closed(t)
	if in.stats.Blocked.Load() != 1 {
		t.Errorf("BLPOP has ended with %q", blocked.reply(t))
	}
}
