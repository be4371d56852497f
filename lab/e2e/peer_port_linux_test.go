package e2e

import (
	"net"
	"strings"
	"testing"

	"redoubt/lab/cluster"
	"redoubt/lab/cluster/testprogram"
)

// onOwnMachines prepares nodes that each have their own network.
func onOwnMachines(t *testing.T, size int) *testCluster {
	testprogram.NeedNamespaces(t)
	return newClusterWith(t, cluster.Config{Nodes: size, Namespaces: true})
}

// serve starts a node without --peer-addr and --announce.
func (c *testCluster) serve(n *testNode, flags ...string) {
	c.t.Helper()
	n.Kill()
	check(c.t, n.ExecInNamespace(program, append([]string{
		"serve", "--id", n.ID, "--addr", n.Addr, "--http-addr", n.HTTPAddr, "--data-dir", n.DataDir,
		"--command-timeout", "10s",
	}, flags...)...))
}

func (n *testNode) listensForNodes() bool {
	conn, err := net.Dial("tcp", n.PeerAddr)
	if err == nil {
		conn.Close()
	}
	return err == nil
}

func TestSingleNodeListensForNodesOnlyOnRequest(t *testing.T) {
	t.Parallel()
	c := onOwnMachines(t, 1)
	n := c.nodes[0]
	for flags, want := range map[string]bool{
		"--protected-mode no":                           false,
		"--requirepass p":                               false,
		"--requirepass p --cluster n1=" + n.Addr:        false,
		"--requirepass p --cluster-secret s":            true,
		"--protected-mode no --announce " + n.Addr:      true,
		"--protected-mode no --peer-addr " + n.PeerAddr: true,
	} {
		c.serve(n, strings.Fields(flags)...)
		c.awaitReady(n)
		if got := n.listensForNodes(); got != want {
			t.Errorf("%s: another machine reaches the port for nodes: %t", flags, got)
		}
	}
}

// The first node keeps the settings of a single one.
func TestFromOneNodeToThreeWithoutASecret(t *testing.T) {
	t.Parallel()
	c := onOwnMachines(t, 1)
	first := c.nodes[0]
	c.serve(first, "--protected-mode", "no")
	c.set("a", "1")

	second, third := c.joining("n2", first), c.joining("n3", first)
	c.serve(second, "--protected-mode", "no", "--join", first.Addr, "--cluster-secret", "s")
	if c.awaitExit(second) != 1 || !strings.Contains(second.logText(), "start it with the same --cluster-secret") {
		t.Errorf("a node with a secret: %s", second.logText())
	}
	c.serve(second, "--protected-mode", "no", "--join", first.Addr)
	c.serve(third, "--protected-mode", "no", "--join", first.Addr)
	c.awaitMembers(first, "n1 n2 n3")

	c.serve(first, "--requirepass", "p")
	if c.awaitExit(first) == 0 || !strings.Contains(first.logText(), "there is no secret") {
		t.Errorf("a member in protected mode: %s", first.logText())
	}
	c.serve(first, "--protected-mode", "no")
	third.Kill()
	c.set("a", "2")
	c.wantGet(first, "a", "2")
}

func TestNodeWithUsersRefusesOtherMachinesWithoutASecret(t *testing.T) {
	t.Parallel()
	c := onOwnMachines(t, 3)
	c.startAll()
	client := c.leader().client()
	defer client.Close()
	check(t, client.Do(t.Context(), "ACL", "SETUSER", "default", "-flushall").Err())
	c.set("a", "1")
	c.awaitEqualState()

	c.nodes[0].Kill()
	c.start(c.nodes[0])
	c.await("a refusal", func() bool { return strings.Contains(c.nodes[0].logText(), "refused: no-secret") })
	for _, n := range c.nodes {
		n.Kill()
		n.Args = []string{"--cluster-secret", "s"}
	}
	c.startAll()
	c.wantGet(c.nodes[0], "a", "1")
}
