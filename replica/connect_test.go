package replica

import (
	"errors"
	"testing"

	"redoubt/internal/await"
	"redoubt/raft"
	"redoubt/replica/peer"
)

func password(text string) func() []string { return func() []string { return []string{text} } }

// The leader has no password, so only the followers know that the next level would divide the cluster.
func TestDifferentPasswordsKeepTheLevel(t *testing.T) {
	g := newGroup(t, 3, func(c *Config) {
		if id := c.Identity.NodeID; id != "n1" {
			c.Passwords, c.ElectionTicks = password(string(id)), 1_000_000
		}
	})
	for i, n := range g.nodes {
		await.Until(t, "the problem is shown", func() bool { return i == 0 || n.Recent().Problems.Has(problemSecret) })
	}
	g.want(0, "+OK\r\n", "SET a 1")
	if level := g.nodes[0].Status().Level; level != 1 {
		t.Errorf("the level is %d", level)
	}
}

func TestOtherSecretIsShown(t *testing.T) {
	g := newGroup(t, 2, func(c *Config) { c.ClusterSecrets = []string{string(c.Identity.NodeID)} })
	await.Until(t, "the problem is shown", func() bool { return g.nodes[0].Recent().Problems.Has(problemSecret) })
	g.close(1)
	await.Until(t, "the problem ends", func() bool { return !g.nodes[0].Recent().Problems.Has(problemSecret) })
}

func TestNodeWithoutALogRequiresThePassword(t *testing.T) {
	g := newGroup(t, 1, nil)
	for _, tt := range []struct {
		bootstrap raft.Configuration
		joined    uint64
		refuses   bool
	}{{bootstrap: members(3), refuses: true}, {joined: 2, refuses: true}, {joined: 1}} {
		n := g.openBeside(0, func(c *Config) {
			c.DataDir, c.Passwords, c.Identity.Bootstrap, c.JoinedLevel = newDir(t), password("p"), tt.bootstrap, tt.joined
			if err := c.DataDir.CreateIdentity(c.Identity); err != nil {
				t.Fatal(err)
			}
		})
		caller := peer.Config{Self: peer.Identity{ClusterID: n.config.Identity.ClusterID, NodeID: "n9", Incarnation: 9}}
		if err := peer.Probe(caller, "n1", n.config.PeerAddr); errors.Is(err, peer.ErrSecret) != tt.refuses {
			t.Errorf("%+v: %v", tt, err)
		}
	}
}

// Such a node would join, and then refuse all members.
func TestProbeWithAPasswordThatTheClusterLacks(t *testing.T) {
	g := newGroup(t, 1, nil)
	caller := peer.Config{Passwords: password("p"), PasswordFirst: true}
	if err := peer.Probe(caller, "n1", g.config.Members[0].PeerAddr); !errors.Is(err, peer.ErrSecret) {
		t.Errorf("got %v", err)
	}
}
