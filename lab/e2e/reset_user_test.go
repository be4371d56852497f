package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"redoubt/internal/await"
	"redoubt/resp"
	"redoubt/wal"
)

// awaitLogin returns a connection to a node when it accepts a user and has a leader.
func (c *testCluster) awaitLogin(n *testNode, user, password string) (client *resp.Client) {
	c.t.Helper()
	c.awaitReady(n)
	c.await(user+" logs in at "+n.ID, func() bool {
		var err error
		client, err = resp.Login(n.Addr, []resp.Credential{{User: user, Password: password}}, await.Patience)
		return err == nil
	})
	c.t.Cleanup(func() { client.Close() })
	return client
}

// TestResetUser: an administrator who has locked himself out gets in again, and loses nothing.
func TestResetUser(t *testing.T) {
	t.Parallel()
	for _, way := range []struct {
		nodes   int
		lockOut string
	}{{1, "off"}, {1, ">forgotten"}, {3, "-@all"}} {
		if way.nodes > 1 && testing.Short() {
			continue
		}
		c := newCluster(t, way.nodes)
		c.startAll()
		c.awaitSet(c.nodes[0], "k", "v")
		first := c.awaitLogin(c.nodes[0], "default", "x")
		must(t, first, "ACL", "SETUSER", "app", "on", ">x", "~k", "+get")
		must(t, first, "ACL", "SETUSER", "default", way.lockOut)

		n := c.nodes[way.nodes-1]
		password := strings.Fields(say(t, exitOK, "reset-user", "--data-dir", n.DataDir, "--user", "rescue"))[3]
		restart := func() {
			n.Kill()
			c.start(n)
		}
		restart()
		c.await("the request is removed", func() bool {
			_, err := os.Stat(filepath.Join(n.DataDir, wal.ResetUserName))
			return os.IsNotExist(err)
		})
		for _, n := range c.nodes {
			wantReply(t, c.awaitLogin(n, "app", "x"), "GET k", must(t, c.awaitLogin(n, "rescue", password), "ECHO", "v").String())
		}
		must(t, c.awaitLogin(n, "rescue", password), "ACL", "SETUSER", "rescue", "resetpass", ">own")
		restart() // the request has no second effect
		must(t, c.awaitLogin(n, "rescue", "own"), "ACL", "SETUSER", "default", "on", "nopass", "+@all")
		c.awaitEqualState()
		log, err := os.ReadFile(n.LogFile)
		if err != nil || strings.Count(string(log), "has given a user") != 1 || !strings.Contains(string(log), "redoubt help reset-user") {
			t.Errorf("%v: the log does not show the way back, or not one reset: %v\n%s", way, err, log)
		}
		for _, n := range c.nodes {
			n.Kill()
		}
	}
}
