package server

import (
	"errors"
	"strings"
	"sync"
	"testing"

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
	record := "\x16\x03\x01\x40\x00" + "\x01\x00\xff\x00" + strings.Repeat("x", 16<<10-4)
	for name, sent := range map[string]string{"command": "*2\r\n$16000\r\n" + strings.Repeat("x", 9000), "handshake": record + "\x16"} {
		t.Run(name, func(t *testing.T) {
			in := startLimited(t, "secret", 1000, 1000)
			addr := in.addr
			if name == "handshake" {
				addr = listenTLS(t, in, tlsconf.No).addr
			}
			silent := dial(t, "tcp", in.addr)
			for _, w := range dialMany(t, addr, maxLargeLogins+10) {
				w.send(t, sent)
			}
			awaitStats(t, in, "ten are closed", func(st stats.Clients) bool { return st.Rejected.SinceReset() == 10 && st.Connected == maxLargeLogins+1 })
			silent.want(t, "AUTH secret", "+OK\r\n")
		})
	}
}

func TestOperatorsHaveReservedPlaces(t *testing.T) {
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
		for i := range operatorPlaces + 1 {
			w := login(admin)
			command := []string{"REDOUBT STATUS", "REDOUBT MEMBER LIST", "REDOUBT BACKUP HISTORY", "INFO", "CONFIG GET databases", "CLIENT LIST"}[i%6]
			if got := w.do(t, command); got[0] == '-' {
				t.Fatalf("%s: %s", command, got)
			}
			operators = append(operators, w)
		}
		awaitStats(t, in, "one operator has lost its place", func(st stats.Clients) bool { return st.Connected == 2+operatorPlaces })
		last := operators[operatorPlaces]
		dialMany(t, in.addr, 20)
		login(admin).want(t, "CONFIG SET maxclients 3", "+OK\r\n")
		last.want(t, "PING", "+PONG\r\n")
		login(admin).want(t, "PING", tooMany)
		first.Close()
		awaitStats(t, in, "a client that has left has no place", func(stats.Clients) bool { return in.places.clients.Kept() == 2 })
		login(admin).want(t, "PING", "+PONG\r\n")
	}
}

func TestMaxClientsFitsTheOpenFiles(t *testing.T) {
	in := start(t, func(v *config.Settings) {
		v.MaxClients, v.MaxConnections, v.AuthTimeout = 5, 10+SpareFiles, 2*testTimeout
	})
	w := dial(t, "tcp", in.addr)
	w.want(t, "CONFIG SET timeout 0 MaxClients 11", "-ERR CONFIG SET failed (possibly related to argument 'maxclients') - "+
		"The operating system is not able to handle the specified number of clients, try with 10\r\n")
	w.want(t, "CONFIG SET maxclients 10 requirepass secret", "+OK\r\n")
	const places = 10 + SpareFiles - operatorPlaces
	dialMany(t, in.addr, 100)
	awaitStats(t, in, "idle connections leave files for the node", func(st stats.Clients) bool { return st.Connections.SinceReset() == 101 && st.Connected == places })
}

func TestConnectionsAreClosedForAFile(t *testing.T) {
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
	p := startParted(t, "secret")
	p.settings.update(func(v *config.Settings) bool {
		v.MaxClients, v.MaxUnauthenticated = 2, 2
		return true
	})
	flood := func() {
		for p.places.clients.CloseOldest() || p.places.largeLogins.CloseOldest() {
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
	await.Until(t, "the clients have left", func() bool { return p.places.clients.Kept() == 0 })

	off := func() { p.set("eve", "off") }
	p.node.news.Store(&off)
	dial(t, "tcp", p.addr).want(t, "AUTH eve e", "-"+resp.ErrWrongPass+"\r\n")
	if p.places.clients.Kept() > 0 {
		t.Error("a login that has failed keeps its place")
	}
}

// Libraries such as ioredis send INFO whenever they connect.
func TestApplicationsDoNotReplaceOperators(t *testing.T) {
	in := startLimited(t, "", 1, 100)
	dial(t, "tcp", in.addr).want(t, "PING", "+PONG\r\n")
	operator := dial(t, "tcp", in.addr)
	operator.do(t, "CLIENT LIST")
	for _, w := range dialMany(t, in.addr, 2*operatorPlaces) {
		if got := w.do(t, "INFO server"); got[0] == '-' {
			t.Fatal(got)
		}
	}
	operator.want(t, "CONFIG SET maxclients 2", "+OK\r\n")
}

// Some libraries send CONFIG GET when they connect. Without a leader, each keeps its place for seconds.
func TestStatusWhileAllReservedPlacesAreBusy(t *testing.T) {
	in := startLimited(t, "", 1, 100)
	dial(t, "tcp", in.addr).want(t, "PING", "+PONG\r\n")
	for range operatorPlaces {
		in.places.operators.Enter(operatorPlaces, func() {}).Keep(operatorPlaces)
	}
	for _, command := range []string{"REDOUBT STATUS", "REDOUBT MEMBER LIST", "INFO"} {
		if got := dial(t, "tcp", in.addr).do(t, command); got[0] == '-' {
			t.Errorf("%s: %s", command, got)
		}
	}
	dial(t, "tcp", in.addr).want(t, "CONFIG GET timeout", tooMany)
}
