package server

import (
	"testing"

	"redoubt/await"
	"redoubt/peer"
)

// Members answer each other without a login, so also if all places for clients are taken.
func TestMembersAnswerOverTheirLink(t *testing.T) {
	nodes := startNodes(t, 3, func(v *Values) { v.RequirePass = "secret" }, patient)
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
