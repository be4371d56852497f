package replica

import (
	"errors"
	"slices"
	"testing"

	"redoubt/internal/await"
	"redoubt/raft"
	"redoubt/replica/peer"
)

func password(text string) func() []string { return func() []string { return []string{text} } }

// Each node dials the others and is refused. None of them may then accept less than its password.
func TestNodeWithAnotherPasswordStaysOutside(t *testing.T) {
	t.Parallel()
	for _, other := range []string{"wrong", ""} {
		g := newGroup(t, 3, func(c *Config) {
			c.Passwords = password("right")
			if c.Identity.NodeID == "n3" {
				c.Passwords = password(other)
			}
		})
		for _, n := range g.nodes {
			await.Until(t, "the problem is shown", func() bool { return n.Recent().Problems.Has(problemSecret) })
		}
		await.Until(t, "n1 and n2 are connected", func() bool { return slices.Equal(g.nodes[0].raft.missing(), []raft.NodeID{"n3"}) })
		if missing := g.nodes[2].raft.missing(); len(missing) != 2 {
			t.Errorf("password %q: n3 misses only %v", other, missing)
		}

		g.close(2)
		g.options = func(c *Config) { c.Passwords = password("right") }
		g.open(2)
		g.want(2, "+OK\r\n", "SET a 1")
	}
}

func TestOtherSecretIsShown(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 2, func(c *Config) { c.ClusterSecrets = []string{string(c.Identity.NodeID)} })
	await.Until(t, "the problem is shown", func() bool { return g.nodes[0].Recent().Problems.Has(problemSecret) })
	g.close(1)
	await.Until(t, "the problem ends", func() bool { return !g.nodes[0].Recent().Problems.Has(problemSecret) })
}

func TestNodeWithoutALogRequiresThePassword(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 1, nil)
	for _, bootstrap := range []raft.Configuration{members(3), {}} {
		n := g.openBeside(0, func(c *Config) {
			c.DataDir, c.Passwords, c.Identity.Bootstrap = newDir(t), password("p"), bootstrap
			if err := c.DataDir.CreateIdentity(c.Identity); err != nil {
				t.Fatal(err)
			}
		})
		caller := peer.Config{Self: peer.Identity{ClusterID: n.config.Identity.ClusterID, NodeID: "n9", Incarnation: 9}}
		if err := peer.Probe(caller, "n1", n.config.PeerAddr); !errors.Is(err, peer.ErrSecret) {
			t.Errorf("%d members: %v", len(bootstrap.Members), err)
		}
	}
}

// Such a node would join, and then refuse all members.
func TestProbeWithAPasswordThatTheClusterLacks(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 1, nil)
	caller := peer.Config{Passwords: password("p")}
	if err := peer.Probe(caller, "n1", g.config.Members[0].PeerAddr); !errors.Is(err, peer.ErrSecret) {
		t.Errorf("got %v", err)
	}
}
