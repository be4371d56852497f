package server

import (
	"strings"
	"testing"

	"redoubt/internal/await"
	"redoubt/resp"
)

// revocations take all rights from the user ann.
var revocations = []string{"ACL DELUSER ann", "ACL SETUSER ann resetkeys resetchannels -@all"}

// loginAnn creates the user ann with all rights, and returns a connection of her.
func loginAnn(t *testing.T, admin *wire, addr string) *wire {
	admin.want(t, "ACL SETUSER ann reset on nopass ~* &* +@all", "+OK\r\n")
	w := dial(t, "tcp", addr)
	w.do(t, "HELLO 3 AUTH ann x")
	return w
}

// A client can delay the end of its connection, here with a MIGRATE to a target that does not answer.
// Meanwhile it must get nothing that has happened after the loss of its right.
func TestBusyListenerLosesItsRight(t *testing.T) {
	in, to := start(t, nil), start(t, nil)
	admin := dial(t, "tcp", in.addr)
	for _, revoke := range revocations {
		for _, command := range []string{"SUBSCRIBE a", "PSUBSCRIBE *", "MONITOR"} {
			w := loginAnn(t, admin, in.addr)
			admin.want(t, "SET k v", "+OK\r\n")
			w.do(t, command)
			l, listener := link{bytes: 1}, listen(t)
			l.between = func(step int) {
				if step == 0 {
					admin.do(t, revoke, "PUBLISH a secret", "PING")
				}
			}
			w.send(t, "MIGRATE "+strings.Replace(listener.Addr().String(), ":", " ", 1)+" k 0 60000\r\n")
			l.serve(t, listener, to.addr)
			if got := w.rest(t); strings.Contains(got, "secret") {
				t.Errorf("%s, %s: the client got %q", command, revoke, got)
			}
		}
	}
}

// Subscriptions stay after AUTH only if the new user may have them.
func TestListenerChangesItsUser(t *testing.T) {
	in := start(t, nil)
	admin := dial(t, "tcp", in.addr)
	admin.want(t, "ACL SETUSER bob on nopass &a +ping", "+OK\r\n")
	for command, stays := range map[string]bool{"SUBSCRIBE a": true, "SUBSCRIBE b": false, "PSUBSCRIBE *": false, "MONITOR": false} {
		w := loginAnn(t, admin, in.addr)
		w.do(t, command)
		w.want(t, "AUTH bob x", "+OK\r\n")
		w.send(t, "PING\r\n")
		if _, err := w.readReply(nil); (err == nil) != stays {
			t.Errorf("%s: %v", command, err)
		}
	}
}

// The target decides how long MIGRATE takes. The user loses the right at each step of it.
func TestMigrateLosesItsRight(t *testing.T) {
	in, to := start(t, nil), start(t, nil)
	admin, target := dial(t, "tcp", in.addr), dial(t, "tcp", to.addr)
	for _, revoke := range revocations {
		for at := range 4 { // SELECT, RESTORE and their replies
			w := loginAnn(t, admin, in.addr)
			admin.want(t, "SET k old", "+OK\r\n")
			target.do(t, "DEL k")
			l := link{bytes: 1 << 20, between: func(step int) {
				if step == at {
					admin.do(t, revoke)
				}
			}}
			reply, _ := migrateThrough(t, l, w, to.addr, "k 0 60000")
			wasSent := target.do(t, "EXISTS k") == ":1\r\n"
			if kept := admin.do(t, "EXISTS k"); reply[0] != '-' || kept != ":1\r\n" || wasSent != (at >= 2) {
				t.Errorf("%s at step %d: reply %q, kept %q, sent %v", revoke, at, reply, kept, wasSent)
			}
		}
	}
}

// A client delays the state of SYNC, because it does not read an earlier reply.
func TestStateAfterTheRightIsLost(t *testing.T) {
	in := start(t, nil)
	admin := dial(t, "tcp", in.addr)
	admin.do(t, "SETRANGE long 16000000 x")
	for _, revoke := range revocations {
		for _, command := range []string{"SYNC", "REDOUBT BACKUP STATE"} {
			w := loginAnn(t, admin, in.addr)
			admin.do(t, "DEL k")
			w.send(t, "REPLCONF capa eof\r\nGET long\r\n"+command+"\r\n")
			awaitSyncs := func(done func(syncs, clients int) bool) {
				await.Until(t, command, func() bool { return done(int(in.syncs.Load()), len(in.connections())) })
			}
			awaitSyncs(func(syncs, clients int) bool { return syncs == 1 || clients == 1 })
			admin.do(t, revoke, "SET k secret")
			if strings.Contains(w.rest(t), "secret") {
				t.Errorf("%s, %s: the client got a later value", command, revoke)
			}
			w.Close()
			awaitSyncs(func(syncs, clients int) bool { return syncs == 0 && clients == 1 })
		}
	}
}

// The node checks some commands itself. It must know the changes of the same pipeline.
func TestRightsChangeWithinAPipeline(t *testing.T) {
	in := start(t, nil)
	w := loginAnn(t, dial(t, "tcp", in.addr), in.addr)
	for _, tt := range []struct{ pipeline, last string }{
		{"ACL SETUSER ann -config,CONFIG SET timeout 0", "-NOPERM"},
		{"ACL SETUSER ann +config,CONFIG SET timeout 0", "+OK"},
		{"ACL SETUSER ann resetkeys,MIGRATE localhost 1 a 0 1", "-NOPERM"},
		{"ACL SETUSER ann ~a,MULTI,SET a 1,EXEC", "*1"},
	} {
		w.send(t, strings.ReplaceAll(tt.pipeline+",", ",", "\r\n"))
		var got string
		for range strings.SplitSeq(tt.pipeline, ",") {
			got = w.reply(t)
		}
		if !strings.HasPrefix(got, tt.last) {
			t.Errorf("%s: %q", tt.pipeline, got)
		}
	}
}

// Another node has confirmed a new right, and this one does not know it yet.
func TestNewRightOnANodeThatIsBehind(t *testing.T) {
	p := startParted(t, "Strong")
	for _, calls := range [][]string{{"CONFIG GET timeout"}, {"SELECT 1"}, {"SUBSCRIBE a"}, {"MULTI", "SET a 1"}} {
		w := dial(t, "tcp", p.addr)
		p.set("eve", "-@all +multi")
		w.want(t, "AUTH eve e", "+OK\r\n")
		news := func() { p.set("eve", "+@all") }
		p.node.news.Store(&news)
		if got := w.do(t, calls...); strings.Contains(got, "-NOPERM") {
			t.Errorf("%q: %q", calls, got)
		}
		p.node.news.Store(nil)
	}
}

// A node without a leader accepts SELECT with the users that it knows. This must not outlive them.
func TestDatabaseIsCheckedAgain(t *testing.T) {
	for rules, want := range map[string]string{"-select +select|0": "-" + resp.ErrNoAuth + "\r\n", "-select +select|1": "$-1\r\n"} {
		p := startParted(t, "Strong")
		p.node.cut(true)
		w := dial(t, "tcp", p.addr)
		w.want(t, "AUTH eve e", "+OK\r\n")
		w.want(t, "SELECT 1", "+OK\r\n")
		news := func() { p.set("eve", rules) }
		p.node.news.Store(&news)
		p.node.cut(false)
		w.want(t, "GET a", want)
	}
}

// BCAST shows the names of all changed keys. It ends with the right to CLIENT TRACKING, as MONITOR does.
func TestBroadcastLosesItsRight(t *testing.T) {
	in := start(t, nil)
	admin := dial(t, "tcp", in.addr)
	admin.want(t, "ACL SETUSER bob on nopass +ping", "+OK\r\n")
	for _, tt := range []struct {
		own, ofAdmin string
		stays        bool
	}{{"PING", "ACL SETUSER ann -get", true}, {"PING", "ACL SETUSER ann -client|tracking", false}, {"AUTH bob x", "PING", false}} {
		w := loginAnn(t, admin, in.addr)
		w.want(t, "CLIENT TRACKING ON BCAST", "+OK\r\n")
		w.do(t, tt.own)
		admin.do(t, tt.ofAdmin, "SET secret 1")
		if got, _ := w.readReply(nil); strings.Contains(string(got), "secret") != tt.stays {
			t.Errorf("%+v: %q", tt, got)
		}
		w.Close()
	}
}

// The same holds for the right to subscribe. As in Redis, a confirmed client keeps its subscription.
func TestSubscriptionIsCheckedAgain(t *testing.T) {
	for _, name := range []string{"subscribe", "psubscribe", "ssubscribe"} {
		for _, isCut := range []bool{false, true} {
			p := startParted(t, "Strong")
			p.node.cut(isCut)
			w := dial(t, "tcp", p.addr)
			w.do(t, "AUTH Strong", name+" a")
			p.set("default", "-get")
			w.do(t, "PING")
			p.set("default", "-"+name)
			if got := p.connections(); (len(got) == 0 || got[0].isExpelled()) != isCut {
				t.Errorf("%s, without a leader %v: wrong state of the connection", name, isCut)
			}
		}
	}
}

// The login becomes final in the same pipeline, before the subscription is active.
func TestSubscriptionBeforeAConfirmation(t *testing.T) {
	p := startParted(t, "Strong")
	p.node.knows.Store(true)
	w := dial(t, "tcp", p.addr)
	w.do(t, "HELLO 3 AUTH default Strong")
	news := func() { p.set("default", "-subscribe") }
	p.node.news.Store(&news)
	w.send(t, "SUBSCRIBE a\r\nCONFIG GET timeout\r\n")
	w.rest(t) // the server closes the connection
}

// A busy client has redirected its invalidations to the connection of another user.
func TestRedirectLosesItsRight(t *testing.T) {
	in, to := start(t, nil), start(t, nil)
	admin := dial(t, "tcp", in.addr)
	for _, revoke := range revocations {
		w, other := loginAnn(t, admin, in.addr), dial(t, "tcp", in.addr)
		admin.want(t, "SET k v", "+OK\r\n")
		other.do(t, "HELLO 3", "CLIENT TRACKING ON BCAST PREFIX end")
		id := strings.Trim(other.do(t, "CLIENT ID"), ":\r\n")
		w.want(t, "CLIENT TRACKING ON BCAST PREFIX secret REDIRECT "+id, "+OK\r\n")
		l, listener := link{bytes: 1}, listen(t)
		l.between = func(int) {
			admin.do(t, revoke, "SET secret 1")
			in.tracking.CatchUp()
			admin.do(t, "SET end 1")
			if got := other.reply(t); strings.Contains(got, "secret") {
				t.Errorf("%s: the other client got %q", revoke, got)
			}
		}
		w.send(t, "MIGRATE "+strings.Replace(listener.Addr().String(), ":", " ", 1)+" k 0 60000\r\n")
		l.serve(t, listener, to.addr)
		w.rest(t)
	}
}
