package server

import (
	"fmt"
	"strings"
	"testing"

	"redoubt/internal/await"
	"redoubt/replica"
	"redoubt/replica/peer"
	"redoubt/server/config"
)

// Members answer each other without a login, so also if all places for clients are taken.
func TestMembersAnswerOverTheirLink(t *testing.T) {
	nodes := startNodes(t, 3, func(v *config.Settings) { v.RequirePass = "secret" }, patient)
	await.Until(t, "all links are up", func() bool {
		up := 0
		for _, in := range nodes {
			for _, l := range in.replica.Status().Links {
				if l.Up {
					up++
				}
			}
		}
		return up == 6
	})
	pages := nodes[0].MemberPages(testTimeout)
	if len(pages) != 2 {
		t.Fatalf("%+v", pages)
	}
	for _, p := range pages {
		if p.Err != nil || p.Page.Node != p.ID || p.Page.ConnectedClients != 0 {
			t.Errorf("%s: %+v, %v", p.ID, p.Page, p.Err)
		}
	}
	reply := dial(t, "tcp", nodes[0].addr).do(t, "AUTH secret", "REDOUBT MEMBER STATUS 60000")
	if !strings.Contains(reply, `"node":"n2"`) || !strings.Contains(reply, `"node":"n3"`) {
		t.Errorf("REDOUBT MEMBER STATUS: %s", reply)
	}
	if err := nodes[0].SnapshotOn(t.Context(), "n2"); err != nil || nodes[1].replica.Status().SnapshotIndex == 0 {
		t.Errorf("n2 has no snapshot: %v", err)
	}
	nodes[2].nodeClosed = true
	_ = nodes[2].replica.Close()
	await.Until(t, "the link to n3 is down", func() bool { return !nodes[0].replica.Status().Links[1].Up })
	await.Until(t, "only n2 answers", func() bool {
		pages = nodes[0].MemberPages(testTimeout / 10)
		return pages[0].Page != nil && pages[1].Err == peer.ErrNotConnected
	})
}

// Users protect only the port for clients.
func TestOpenPortForNodesIsAProblem(t *testing.T) {
	for _, tt := range []struct {
		rules, secret, password string
		want                    bool
	}{
		{"off", "", "", true}, {">p", "", "", true}, {"-flushall", "", "", true},
		{"on", "", "", false}, {"off", "s", "", false}, {"off", "", "p", false},
	} {
		in := startNodes(t, 1, nil, func(c *replica.Config) {
			c.ClusterSecrets, c.Passwords = []string{tt.secret}, func() []string { return []string{tt.password} }
		})[0]
		w := dial(t, "tcp", in.addr)
		shows := func(want bool) {
			t.Helper()
			before := in.replica.Recent()
			await.Until(t, "a newer status", func() bool { return in.replica.Recent() != before })
			await.Until(t, fmt.Sprintf("%+v: the problem is shown: %t", tt, want), func() bool { return in.replica.Recent().Problems.Has("no_secret") == want })
		}
		w.want(t, "ACL SETUSER default "+tt.rules, "+OK\r\n")
		shows(tt.want)
		w.want(t, "ACL SETUSER default on nopass +@all", "+OK\r\n")
		shows(false)
	}
}
