package e2e

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"redoubt/resp"
)

// seesAll reports whether /v1/cluster of a node has an answer from every member.
func (n *testNode) seesAll() bool {
	res, err := http.Get("http://" + n.HTTPAddr + "/v1/cluster")
	if err != nil {
		return false
	}
	defer res.Body.Close()
	var page struct{ Members []struct{ Answers string } }
	if json.NewDecoder(res.Body).Decode(&page) != nil || len(page.Members) == 0 {
		return false
	}
	for _, m := range page.Members {
		if m.Answers != "yes" {
			return false
		}
	}
	return true
}

// A rolling restart, done twice, changes the cluster secret and the password. The first ones are
// set in the same way. After each step, all nodes are connected and can send requests to each
// other, and all accept the password of that round.
func TestSecretsChangeWithoutAnOutage(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.startAll()
	for _, round := range []struct {
		settings []string
		password string
	}{
		{[]string{"--cluster-secret-second", "s1", "--requirepass-second", "p1"}, ""},
		{[]string{"--cluster-secret", "s1", "--requirepass", "p1"}, "p1"},
		{[]string{"--cluster-secret", "s1", "--cluster-secret-second", "s2", "--requirepass", "p1", "--requirepass-second", "p2"}, "p1"},
		{[]string{"--cluster-secret", "s2", "--requirepass", "p2"}, "p2"},
	} {
		for _, n := range c.nodes {
			n.signal(syscall.SIGTERM)
			c.awaitExit(n)
			n.Args = round.settings
			c.start(n)
			c.awaitReady(c.nodes...)
			for _, other := range c.nodes {
				c.await(other.ID+" sees all members after the start of "+n.ID, other.seesAll)
				c.await(other.ID+" is connected with all", func() bool {
					s, ok := other.status()
					for _, m := range s.Members {
						ok = ok && m.Up
					}
					return ok
				})
			}
			// Until all nodes have their first secret, those that know a password say so. Nothing else is wrong.
			out, code := c.run("status", "--addr", n.Addr, "--password", round.password)
			lacksSecret := slices.ContainsFunc(c.nodes, func(n *testNode) bool { return !slices.Contains(n.Args, "--cluster-secret") })
			hasOtherProblem := strings.Count(out, "has the problem") > strings.Count(out, "has the problem no_secret")
			if (code != exitOK) != lacksSecret || hasOtherProblem || !strings.Contains(out, "3 of 3 members up") {
				t.Errorf("%q, after the start of %s: exit code %d\n%s", round.settings, n.ID, code, out)
			}
		}
	}
	for password, want := range map[string]bool{"p1": false, "p2": true} {
		expectLogin(t, c.nodes[0], password, want)
	}
}

// The password can also be changed without a restart.
func TestPasswordIsChangedLive(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, "--requirepass", "p1")
	c.startAll()
	admin, err := resp.Login(c.nodes[0].Addr, []resp.Credential{{Password: "p1"}}, 10*time.Second)
	if err != nil {
		t.Fatal(err)
	}
	defer admin.Close()
	for _, step := range []struct {
		set      []string
		accepted map[string]bool
	}{
		{[]string{"requirepass-second", "p2"}, map[string]bool{"p1": true, "p2": true, "p3": false}},
		{[]string{"requirepass", "p2", "requirepass-second", ""}, map[string]bool{"p1": false, "p2": true}},
	} {
		if v, err := admin.Do(append([]string{"CONFIG", "SET"}, step.set...)...); err != nil || v.Err() != nil {
			t.Fatalf("CONFIG SET %q: %v, %v", step.set, v.Err(), err)
		}
		for password, want := range step.accepted {
			expectLogin(t, c.nodes[0], password, want)
		}
	}
}

func expectLogin(t *testing.T, n *testNode, password string, want bool) {
	t.Helper()
	link, err := resp.Login(n.Addr, []resp.Credential{{Password: password}}, 10*time.Second)
	if (err == nil) != want {
		t.Errorf("login with %s: %v", password, err)
	}
	if err == nil {
		link.Close()
	}
}
