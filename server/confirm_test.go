package server

import (
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"redoubt/fsm"
	"redoubt/fsm/acl"
	"redoubt/internal/await"
	"redoubt/metrics"
	"redoubt/raft"
	"redoubt/replica"
	"redoubt/replica/machine"
	"redoubt/resp"
	"redoubt/server/config"
)

// partedNode is a real node whose contact with the cluster a test controls. Batches still work, so
// that only the server can refuse a command.
type partedNode struct {
	Node
	isCut    atomic.Bool            // no read is confirmed
	knows    atomic.Bool            // the status shows this
	news     atomic.Pointer[func()] // runs in the next confirmation
	confirms atomic.Int64
}

func (n *partedNode) Recent() *replica.Status {
	st := *n.Node.Recent()
	st.CaughtUp = !n.knows.Load()
	if !st.CaughtUp {
		st.Leader, st.Role = "", raft.Follower
	}
	return &st
}

func (n *partedNode) Confirm(reads machine.Consistency) error {
	n.confirms.Add(1)
	if reads == machine.ReadsLocal {
		return nil
	}
	if n.isCut.Load() {
		return resp.ErrorReply(resp.ErrClusterDown)
	}
	if news := n.news.Swap(nil); news != nil {
		(*news)()
	}
	return nil
}

func (n *partedNode) cut(isCut bool) {
	n.isCut.Store(isCut)
	n.knows.Store(isCut)
}

// parted is a server of a partedNode. Its users are default and eve, with all rights.
type parted struct {
	*Server
	*testing.T
	node              *partedNode
	addr, clusterAddr string
	stopped           atomic.Bool
}

func startParted(t *testing.T, requirePass string) *parted {
	p := &parted{T: t, node: &partedNode{Node: start(t, nil).node}}
	v := config.Default()
	v.RequirePass = requirePass
	p.Server = New(Config{
		Node: p.node, Settings: NewSettings(v), Metrics: metrics.New(prometheus.NewRegistry()).Server,
		Log: slog.New(slog.DiscardHandler), Shutdown: func() { p.stopped.Store(true) },
	})
	p.UsersChanged(fsm.NewUsers())
	p.set("eve", "on >e ~* &* +@all")
	dial(t, "tcp", p.node.Recent().Config.Members[0].Addr).want(t, "ACL SETUSER eve on >e ~* &* +@all", "+OK\r\n")
	clients, cluster := listen(t), listen(t)
	p.addr, p.clusterAddr = clients.Addr().String(), cluster.Addr().String()
	go p.Serve(clients)
	go p.ServeCluster(cluster)
	t.Cleanup(func() { _ = p.Shutdown(t.Context()) })
	return p
}

// set changes a user in the server's copy.
func (p *parted) set(name, rules string) {
	users, errText := p.users.Load().Set(name, strings.Fields(rules), acl.Options{})
	if errText != "" {
		p.Error(errText)
		return
	}
	p.UsersChanged(users)
}

// anyCall returns a command with enough arguments.
func anyCall(spec *fsm.Spec) string {
	if call, ok := map[string]string{
		"redoubt|set": "redoubt set maxmemory 1", "redoubt|backup": "redoubt backup state local", "redoubt|member": "redoubt member remove n1",
	}[spec.Name]; ok {
		return call
	}
	words := strings.Split(spec.Name, "|")
	for len(words) < max(spec.Arity, -spec.Arity) {
		words = append(words, "1")
	}
	return strings.Join(words, " ")
}

const clusterDown = "-" + resp.ErrClusterDown + "\r\n"

// All commands of the table are sent to a node that cannot confirm its users.
func TestWithoutALeaderOnlyTheStatus(t *testing.T) {
	// Administrators may look at these. Each other command in @admin or @dangerous must be refused.
	const shown = " info role lastsave replconf redoubt|status module|list slowlog|len cluster|count-failure-reports cluster|replicas " +
		"cluster|slaves latency|doctor latency|graph latency|histogram latency|history latency|latest sentinel|ckquorum " +
		"sentinel|get-master-addr-by-name sentinel|master sentinel|masters sentinel|myid sentinel|replicas sentinel|sentinels sentinel|slaves "
	for _, when := range []string{"login before the cut", "login after the cut", "the node does not know"} {
		p := startParted(t, "Strong")
		for _, cmd := range p.commands {
			spec := cmd.spec
			isDangerous := spec.Categories&(fsm.CategoryAdmin|fsm.CategoryDangerous) != 0 && !strings.Contains(shown, " "+spec.Name+" ")
			refused := isDangerous || cmd.confirmed || spec.Class != fsm.Session
			if spec.Container() || !refused || spec.Class != fsm.Session && when == "login before the cut" { // the state machine checks these
				continue
			}
			p.node.cut(when == "login after the cut")
			p.node.isCut.Store(when != "login before the cut")
			w, call := dial(t, "tcp", p.addr), anyCall(spec)
			w.want(t, "AUTH eve e", "+OK\r\n")
			p.node.isCut.Store(true)
			if got := w.do(t, call); got != clusterDown {
				t.Errorf("%s: %s: %q", when, call, got)
			}
			if spec.Name != "watch" {
				// EXECABORT would say that the transaction is wrong, and that it is useless to try again.
				want := "+OK\r\n+QUEUED\r\n" + clusterDown
				if got := w.do(t, "MULTI", call, "EXEC"); got != want && !strings.HasPrefix(got, "+OK\r\n-"+resp.ErrNotAllowedInMulti+"\r\n-") {
					t.Errorf("%s: %s in a transaction: %q", when, call, got)
				}
				w.want(t, "DISCARD", "-ERR DISCARD without MULTI\r\n")
			}
			w.Close()
		}
		if p.stopped.Load() {
			t.Errorf("%s: the node was stopped", when)
		}
	}
}

func TestClientsReconnectWithoutALeader(t *testing.T) {
	p := startParted(t, "Strong")
	p.node.cut(true)
	w := dial(t, "tcp", p.addr)
	for _, line := range []string{
		"AUTH Strong", "HELLO 3 AUTH eve e SETNAME a", "SELECT 1", "CLIENT SETNAME a", "CLIENT SETINFO lib-name a", "PING", "INFO", "ROLE",
		"COMMAND DOCS get", "REDOUBT STATUS", "REDOUBT MEMBER LIST", "REDOUBT MEMBER STATUS 1", "CLIENT TRACKING ON", "SUBSCRIBE a",
	} {
		if got := w.do(t, line); got[0] == '-' {
			t.Errorf("%s: %q", line, got)
		}
	}
	if n := p.node.confirms.Load(); n > 0 {
		t.Errorf("the client has waited for a leader %d times", n)
	}
	w.want(t, "CLIENT TRACKING ON BCAST", clusterDown)
	p.node.confirms.Store(0)
	p.node.cut(false)
	w.want(t, "SET a 1", "+OK\r\n")
	w.want(t, "SET a 2", "+OK\r\n")
	if n := p.node.confirms.Load(); n != 1 {
		t.Errorf("%d confirmations of one login", n)
	}
}

// The cluster has changed the user. The node learns it while a command waits.
func TestLoginIsCheckedAgain(t *testing.T) {
	for _, tt := range []struct{ requirePass, login, user, rules string }{
		{"", "PING", "default", ">new"},
		{"", "RESET", "default", "off"},
		{"Strong", "AUTH Strong", "default", "off"},
		{"Strong", "AUTH eve e", "eve", "resetpass >new"},
		{"Strong", "HELLO 2 AUTH eve e", "eve", "off"},
	} {
		t.Run(fmt.Sprint(tt.login, " ", tt.rules), func(t *testing.T) {
			p := startParted(t, tt.requirePass)
			p.node.cut(true)
			calls := []string{"GET a", "SET a 1", "CONFIG SET requirepass evil", "SHUTDOWN", "INFO"}
			var wires []*wire
			for range len(calls) + 1 {
				wires = append(wires, dial(t, "tcp", p.addr))
				wires[len(wires)-1].do(t, tt.login)
			}
			listener := wires[len(calls)]
			listener.do(t, "SUBSCRIBE a")
			news := func() { p.set(tt.user, tt.rules) }
			p.node.news.Store(&news)
			p.node.cut(false)
			for i, call := range calls {
				wires[i].want(t, call, "-"+resp.ErrNoAuth+"\r\n")
				wires[i].closed(t)
			}
			listener.closed(t)
		})
	}
}

// A leader does not know yet that another one has changed the users.
func TestDeposedLeaderLearnsFirst(t *testing.T) {
	p := startParted(t, "Strong")
	w := dial(t, "tcp", p.addr)
	w.want(t, "AUTH eve e", "+OK\r\n")
	for _, tt := range []struct{ user, rules, call, want string }{
		{"eve", "-config", "CONFIG GET requirepass", "-NOPERM"},
		{"default", "off", "AUTH Strong", "-WRONGPASS"},
		{"eve", "resetpass", "AUTH eve e", "-WRONGPASS"},
	} {
		news := func() { p.set(tt.user, tt.rules) }
		p.node.news.Store(&news)
		if got := w.do(t, tt.call); !strings.HasPrefix(got, tt.want) {
			t.Errorf("%+v: %q", tt, got)
		}
	}
}

func TestLocalReadsNeedNoConfirmation(t *testing.T) {
	p := startParted(t, "Strong")
	p.node.cut(true)
	w := dial(t, "tcp", p.clusterAddr)
	w.do(t, "AUTH eve e", "READONLY")
	if got := w.do(t, "DBSIZE"); got != ":0\r\n" {
		t.Errorf("%q", got)
	}
}

// The same with a real partition: the majority ends.
func TestLastNodeAcceptsNothing(t *testing.T) {
	nodes := startNodes(t, 2, nil, func(c *replica.Config) { c.CommandTimeout = 300 * time.Millisecond })
	w := dial(t, "tcp", nodes[0].addr)
	nodes[1].nodeClosed = true
	_ = nodes[1].replica.Close()
	got := w.do(t, "CONFIG SET requirepass evil", "SHUTDOWN", "ECHO a")
	if strings.Count(got, "-CLUSTERDOWN") != 2 || !strings.HasSuffix(got, "a\r\n") || nodes[0].NeedsPassword() {
		t.Errorf("%q", got)
	}
	await.Until(t, "the node knows it", func() bool { return !nodes[0].IsCurrent() })
}
