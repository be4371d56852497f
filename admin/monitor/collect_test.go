package monitor_test

import (
	"bufio"
	"encoding/json"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"redoubt/admin/monitor"
	"redoubt/admin/monitor/monitortest"
	"redoubt/internal/freeport"
	"redoubt/resp"
	"redoubt/server/status"
)

// stub answers each REDOUBT STATUS with the result of reply. With "" it does not answer.
type stub struct {
	net.Listener
	conns chan net.Conn // accepted so far
}

func listen(t *testing.T, reply func() string) *stub {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := &stub{l, make(chan net.Conn, 100)}
	t.Cleanup(func() { l.Close(); s.hangUp() })
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			s.conns <- conn
			go func() {
				for lines := bufio.NewScanner(conn); lines.Scan(); {
					if lines.Text() == "STATUS" {
						_, _ = conn.Write([]byte(reply()))
					}
				}
			}()
		}
	}()
	return s
}

func (s *stub) addr() string { return s.Addr().String() }

// hangUp breaks all connections.
func (s *stub) hangUp() {
	for {
		select {
		case conn := <-s.conns:
			conn.Close()
		default:
			return
		}
	}
}

// pageOf is the reply of a node.
func pageOf(n *monitortest.Node, members ...status.Member) string {
	page := n.Page
	page.Members = members
	text, err := json.Marshal(page)
	if err != nil {
		panic(err)
	}
	return string(resp.AppendBulk(nil, text))
}

// In a pod, the seed is loopback, and the members have names.
func TestAMemberBehindLoopbackIsShownWithItsName(t *testing.T) {
	const name = "redoubt-0.redoubt-nodes:6379"
	own := listen(t, func() string {
		return pageOf(monitortest.Three().Node(1), status.Member{ID: "n1", Role: "voter", Addr: name})
	})
	c := monitor.Collector{Seeds: []string{own.addr()}, Timeout: 10 * time.Second}
	defer c.Close()
	for range 2 {
		if s := c.Collect(); s.MembersUp != 1 || s.Member("n1").Addr != name {
			t.Errorf("%+v", s)
		}
	}
}

// TestCollectFindsTheOthers: one address is enough. If a node replies at a seed address, it is
// asked there, even if the cluster lists another address for it.
func TestCollectFindsTheOthers(t *testing.T) {
	w := monitortest.Three()
	var members []status.Member
	var first, second *stub
	first = listen(t, func() string { return pageOf(w.Node(1), members...) })
	second = listen(t, func() string { return pageOf(w.Node(2), members...) })
	dead := freeport.Addrs(t, 1)[0]
	members = []status.Member{
		{ID: "n1", Role: "voter", Addr: "192.0.2.1:6379"}, // unreachable
		{ID: "n2", Role: "voter", Addr: second.addr()},
		{ID: "n3", Role: "voter", Addr: dead},
	}
	c := monitor.Collector{Seeds: []string{first.addr()}, Timeout: 10 * time.Second}
	defer c.Close()
	check := func(when string) {
		t.Helper()
		s := c.Collect()
		if s.MembersUp != 2 || s.Leader != "n1" || len(s.Members) != 3 || s.Member("n1").Addr != first.addr() ||
			s.Member("n3").Role != monitor.RoleUnreachable || s.Member("n3").Error != "connection refused" {
			t.Errorf("%s: %+v", when, s)
		}
	}
	check("at first")
	check("again")
	first.hangUp()
	second.hangUp()
	check("over new connections")

	first.Close()
	first.hangUp()
	if s := c.Collect(); s.MembersUp != 1 || s.Member("n2").Figures == nil || s.ClusterID == "" {
		t.Errorf("without the seed: %+v", s)
	}
}

// After a restart of all nodes, the first answer may come from one that still loads its data.
func TestCollectKeepsTheMembersWhileANodeLoads(t *testing.T) {
	w := monitortest.Three()
	var reply atomic.Value
	first := listen(t, func() string { return reply.Load().(string) })
	dead := freeport.Addrs(t, 1)[0]
	reply.Store(pageOf(w.Node(1),
		status.Member{ID: "n1", Role: "voter", Addr: first.addr()},
		status.Member{ID: "n2", Role: "voter", Addr: dead}))
	c := monitor.Collector{Seeds: []string{first.addr()}, Timeout: 10 * time.Second}
	defer c.Close()
	c.Collect()
	loading := monitortest.NewNode(1)
	loading.ClusterID, loading.Role = "", "loading"
	reply.Store(pageOf(loading))
	if s := c.Collect(); s.Member("n2") == nil {
		t.Errorf("n2 is no longer a member: %+v", s)
	}
}

// Seeds are only asked again while a member does not answer at its address.
func TestCollectSparesTheSeeds(t *testing.T) {
	w := monitortest.Three()
	var members []status.Member
	first := listen(t, func() string { return pageOf(w.Node(1), members...) })
	spare := listen(t, func() string { return "-ERR no member\r\n" })
	members = []status.Member{{ID: "n1", Role: "voter", Addr: first.addr(), Match: 7}}
	c := monitor.Collector{Seeds: []string{first.addr(), spare.addr()}, Timeout: 10 * time.Second}
	defer c.Close()
	for range 3 {
		if s := c.Collect(); s.MembersUp != 1 || s.Member("n1").Match != 7 || len(first.conns) != 1 || len(spare.conns) != 1 {
			t.Fatalf("%d and %d connections: %+v", len(first.conns), len(spare.conns), s)
		}
	}
}

// TestCollectStaysInOneCluster: the first cluster that answers counts.
func TestCollectStaysInOneCluster(t *testing.T) {
	foreign := monitortest.NewNode(1)
	foreign.ClusterID, foreign.Applied = "another", 1e9
	w := monitortest.Three()
	var members []status.Member
	first := listen(t, func() string { return pageOf(w.Node(1), members...) })
	second := listen(t, func() string { return pageOf(foreign, members...) })
	members = []status.Member{{ID: "n1", Role: "voter", Addr: first.addr()}}
	c := monitor.Collector{Seeds: []string{first.addr(), second.addr()}, Timeout: 10 * time.Second}
	defer c.Close()
	if s := c.Collect(); len(s.Members) != 1 || s.ClusterID != w.Node(1).ClusterID || s.Members[0].Addr != first.addr() {
		t.Errorf("%+v", s)
	}
}

// TestCollectAsksOnce: two members may have the same address for a while, when one replaces the other.
func TestCollectAsksOnce(t *testing.T) {
	w := monitortest.Three()
	var members []status.Member
	first := listen(t, func() string { return pageOf(w.Node(1), members...) })
	second := listen(t, func() string { return pageOf(w.Node(3), members...) })
	members = []status.Member{
		{ID: "n1", Role: "voter", Addr: first.addr()},
		{ID: "n2", Role: "voter", Addr: second.addr()},
		{ID: "n3", Role: "joining", Addr: second.addr()},
	}
	c := monitor.Collector{Seeds: []string{first.addr()}, Timeout: 10 * time.Second}
	defer c.Close()
	for range 3 {
		if s := c.Collect(); s.MembersUp != 2 || s.Member("n3").Figures == nil || s.Member("n2").Error != "node n3 answers there" {
			t.Fatalf("%+v", s)
		}
		if n := len(second.conns); n != 1 {
			t.Fatalf("%d connections to one address", n)
		}
	}
	second.Close()
	second.hangUp()
	s := c.Collect()
	for _, id := range []string{"n2", "n3"} {
		if m := s.Member(id); m.Figures != nil || m.Error != "connection refused" {
			t.Errorf("without a server: %+v", m)
		}
	}
}

func TestCollectRefuses(t *testing.T) {
	w := monitortest.Three()
	foreign := monitortest.NewNode(2)
	foreign.ClusterID = "another"
	moved := monitortest.NewNode(3)
	unprintable := monitortest.NewNode(2)
	unprintable.Version = "\x1b[2J"
	tests := []struct {
		name, reply, want string
	}{
		{"another cluster", pageOf(foreign), "node n2 of another cluster answers there"},
		{"another member", pageOf(moved), "node n3 answers there"},
		{"silence", "", "timed out"},
		{"another server", "-ERR unknown command 'REDOUBT', with args beginning with: 'STATUS' \r\n", "this server does not know REDOUBT STATUS"},
		{"no password", "-" + resp.ErrNoAuth + "\r\n", "a password is needed: set REDOUBT_PASSWORD or use --password"},
		{"no JSON", "+OK\r\n", `no status page in the reply: "OK"`},
		{"JSON of something else", "$2\r\n{}\r\n", `no status page in the reply: "{}"`},
		{"a page with control characters", pageOf(unprintable), "no status page in the reply"},
		{"an error with control characters", "-ERR \x1b[2J\r\n", `"ERR \x1b[2J"`},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			second := listen(t, func() string { return tt.reply })
			members := []status.Member{{ID: "n1", Role: "voter"}, {ID: "n2", Role: "voter", Addr: second.addr()}}
			first := listen(t, func() string { return pageOf(w.Node(1), members...) })
			members[0].Addr = first.addr()
			c := monitor.Collector{Seeds: []string{first.addr()}, Timeout: time.Second}
			defer c.Close()
			for range 2 {
				s := c.Collect()
				m := s.Member("n2")
				if m == nil || m.Figures != nil || !strings.HasPrefix(m.Error, tt.want) || s.Member("n1").Figures == nil {
					t.Fatalf("%+v, want n2 to be unreachable: %s", s, tt.want)
				}
			}
		})
	}
}
