package web

import (
	"net"
	"strings"
	"testing"
	"time"

	"redoubt/admin/monitor"
	"redoubt/server/config"
	"redoubt/server/status"
)

// An attacker listens at the address of a member that is down.
func TestAddressOfAMemberIsNeverDialled(t *testing.T) {
	t.Parallel()
	attacker, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer attacker.Close()
	p := start(t, options{
		absent: 1, absentAddr: attacker.Addr().String(),
		values: func(v *config.Settings) { v.RequirePass = "secret" }, config: func(c *Config) { c.Token = "token" },
	})
	p.run([]step{
		{request: "GET /v1/cluster", code: 200, want: `~"answers": "no"`},
		{request: `POST /v1/actions/snapshot {"node":"n2"}`, headers: []string{"Redoubt-Action: snapshot", "Authorization: Bearer token"}, code: 503, want: "~UNREACHABLE"},
	})
	own, err := net.Dial("tcp", attacker.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer own.Close()
	first, err := attacker.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer first.Close()
	if first.RemoteAddr().String() != own.LocalAddr().String() {
		t.Error("the node has connected to the attacker")
	}
}

func TestNoIncarnationWithoutThePassword(t *testing.T) {
	t.Parallel()
	for password, want := range map[string]bool{"": true, "secret": false} {
		p := start(t, options{values: func(v *config.Settings) { v.RequirePass = password }})
		for _, path := range []string{"/status", "/v1/cluster"} {
			if body := p.do("GET", path, "").Body.String(); strings.Contains(body, `"incarnation": "0`) != want {
				t.Errorf("password %q, %s: %s", password, path, body)
			}
		}
	}
}

func TestRates(t *testing.T) {
	t.Parallel()
	m := &member{}
	began := time.Now()
	answer := func(after time.Duration, runID string, commands uint64) {
		m.answered(&monitor.Figures{
			AnsweredAt: began.Add(after), Page: &status.Page{RunID: runID, CommandsTotal: commands},
		})
	}
	want := func(what string, ops float64) {
		t.Helper()
		switch {
		case ops < 0 && m.ops != nil:
			t.Errorf("%s: %v, want none", what, *m.ops)
		case ops >= 0 && (m.ops == nil || *m.ops != ops):
			t.Errorf("%s: %v, want %v", what, m.ops, ops)
		}
	}
	answer(0, "a", 100)
	want("the first answer", -1)
	answer(time.Second, "a", 150)
	want("after a second", 50)
	answer(1100*time.Millisecond, "a", 151)
	want("too early for another rate", 50)
	answer(3*time.Second, "a", 170)
	want("over two seconds", 10)
	answer(4*time.Second, "a", 10)
	want("the counter was reset", -1)
	answer(5*time.Second, "b", 500)
	want("the node was restarted", -1)
	answer(5500*time.Millisecond, "b", 501)
	answer(6*time.Second, "b", 532)
	want("32 commands since the last rate", 32)
	answer(60*time.Second, "b", 533)
	want("after a long time without answers", -1)
}

// A member that does not answer has an error. Without readers it is not asked.
func TestSilentMember(t *testing.T) {
	t.Parallel()
	p := start(t, options{absent: 1})
	for _, tt := range []struct {
		others bool
		want   string
	}{{true, answersNo}, {false, notAsked}, {true, answersNo}} {
		page := p.cluster.state(tt.others, nil)
		own, other := page.Members[0], page.Members[1]
		if own.Answers != answersYes || own.Status == nil || own.Status.Node != "n1" || !own.Link {
			t.Errorf("this node: %+v", own)
		}
		if other.Answers != tt.want || (other.Error == "no connection") != tt.others || other.Status != nil {
			t.Errorf("others: %t, the other member: %+v", tt.others, other)
		}
	}
}

// While a member hangs, a flood of requests would otherwise leave more and more handlers.
func TestARequestEndsWithItsConnection(t *testing.T) {
	t.Parallel()
	c, closed := newCluster(Config{}), make(chan struct{})
	c.turn <- struct{}{}
	close(closed)
	if page := c.state(true, closed); page != nil {
		t.Errorf("got %+v", page)
	}
}

// A caller that waited for a round gets its answers if that round began after the call.
func TestAnswersAreShared(t *testing.T) {
	t.Parallel()
	p := start(t, options{absent: 1})
	share := func(others bool) {
		p.cluster.began, p.cluster.complete = time.Now().Add(time.Hour), others
		p.cluster.page = clusterPage{Node: "shared"}
	}
	for _, tt := range []struct{ have, want, shared bool }{{true, true, true}, {true, false, true}, {false, false, true}, {false, true, false}} {
		share(tt.have)
		if page := p.cluster.state(tt.want, nil); (page.Node == "shared") != tt.shared {
			t.Errorf("others asked: %t, others wanted: %t: the page of %s", tt.have, tt.want, page.Node)
		}
	}
}
