package monitor_test

import (
	"bufio"
	"cmp"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"redoubt/admin/monitor"
	"redoubt/admin/monitor/monitortest"
	"redoubt/internal/await"
	"redoubt/resp"
	"redoubt/server/status"
)

// guarded is a node with a password. others returns its reply to REDOUBT MEMBER STATUS.
type guarded struct {
	stub
	logins atomic.Int64
}

func listenGuarded(t *testing.T, own, others func() string) *guarded {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	g := &guarded{stub: stub{l, make(chan net.Conn, 100)}}
	t.Cleanup(g.end)
	serve := func(conn net.Conn) {
		for r := bufio.NewReader(conn); ; {
			v, err := resp.ReadValue(r)
			if err != nil {
				return
			}
			reply := "+OK\r\n"
			switch v.Array[1].Str {
			case "STATUS":
				reply = own()
			case "MEMBER":
				reply = others()
			case "secret":
				g.logins.Add(1)
			default:
				reply = "-" + resp.ErrWrongPass + "\r\n"
			}
			_, _ = conn.Write([]byte(reply))
		}
	}
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			g.conns <- conn
			go serve(conn)
		}
	}()
	return g
}

func (g *guarded) end() {
	g.Close()
	g.hangUp()
}

// n3 is down, and an attacker listens at its address.
func TestPasswordGoesOnlyToMembers(t *testing.T) {
	w := monitortest.Three()
	for _, tt := range []struct {
		name, others string // the reply of n1; "" = the page of n2
		logins       int64  // at n2
	}{
		{"n1 asks n2", "", 0},
		{"n1 is older", "-ERR unknown subcommand or wrong number of arguments\r\n", 1},
		{"n2 is older", "*2\r\n$2\r\nn2\r\n-ERR its version answers no questions\r\n", 1},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var list atomic.Pointer[[]status.Member]
			page := func(i int) func() string { return func() string { return pageOf(w.Node(i), *list.Load()...) } }
			n1 := listenGuarded(t, page(1), func() string { return cmp.Or(tt.others, "*2\r\n$2\r\nn2\r\n"+page(2)()) })
			n2 := listenGuarded(t, page(2), func() string { return "*0\r\n" })
			attacker := listenGuarded(t, page(3), page(3))
			list.Store(&[]status.Member{
				{ID: "n1", Role: "voter", Addr: n1.addr(), Up: true},
				{ID: "n2", Role: "voter", Addr: n2.addr(), Up: true},
				{ID: "n3", Role: "voter", Addr: attacker.addr()},
			})
			c := monitor.Collector{Seeds: []string{n1.addr()}, Credentials: []resp.Credential{{Password: "secret"}}, Timeout: await.Patience}
			defer c.Close()
			for range 3 {
				if s := c.Collect(); s.MembersUp != 2 || s.Member("n2").Addr != n2.addr() || !strings.Contains(s.Member("n3").Error, "is connected to it") {
					t.Fatalf("%+v", s)
				}
			}
			if got := n2.logins.Load(); got != tt.logins {
				t.Errorf("%d logins at n2, want %d", got, tt.logins)
			}
			n1.end()
			for range 3 {
				if s := c.Collect(); s.MembersUp != 1 || s.Member("n2").Figures == nil {
					t.Fatalf("without the seed: %+v", s)
				}
			}
			if got := attacker.logins.Load(); got != 0 {
				t.Errorf("the attacker has got the password %d times", got)
			}
		})
	}
}

func TestDeniedIsNotUnreachable(t *testing.T) {
	n1 := listenGuarded(t, func() string { return "-" + resp.ErrNoAuth + "\r\n" }, nil)
	for password, want := range map[string]string{"": "a password is needed", "wrong": "the password is wrong"} {
		c := monitor.Collector{Seeds: []string{n1.addr()}, Credentials: []resp.Credential{{Password: password}}, Timeout: await.Patience}
		s := c.Collect()
		var table strings.Builder
		_ = monitor.WriteTable(&table, &s)
		if _, verdict := s.Verdict(); !strings.HasPrefix(verdict, want) || strings.Contains(table.String(), monitor.RoleUnreachable) {
			t.Errorf("password %q: %s", password, &table)
		}
	}
}
