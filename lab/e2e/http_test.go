package e2e

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"syscall"
	"testing"
)

// ask sends a request to a node. headers have the format "Name: value".
func (n *testNode) ask(t testing.TB, method, path, body string, headers ...string) (code int, answer string, header http.Header) {
	t.Helper()
	r, err := http.NewRequestWithContext(background(t), method, "http://"+n.HTTPAddr+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ": ")
		r.Header.Set(name, value)
	}
	res, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatalf("%s: %s %s: %v", n.ID, method, path, err)
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	if err != nil {
		t.Fatalf("%s: %s %s: %v", n.ID, method, path, err)
	}
	return res.StatusCode, string(text), res.Header
}

func (n *testNode) want(t testing.TB, code int, answer, method, path, body string, headers ...string) http.Header {
	t.Helper()
	gotCode, got, header := n.ask(t, method, path, body, headers...)
	if gotCode != code || got != answer {
		t.Fatalf("%s: %s %s: %d %q, want %d %q", n.ID, method, path, gotCode, got, code, answer)
	}
	return header
}

// The REST API works for all keys on every node, and an ETag of one node is valid on the others.
func TestRESTOnEveryNode(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.startAll()
	key := func(i int) string { return fmt.Sprint("/v1/keys/", i) }
	for i, at := range c.nodes {
		etag := at.want(t, 201, "", "PUT", key(i), "first").Get("ETag")
		for j, by := range c.nodes {
			if got := by.want(t, 200, "first", "GET", key(i), "").Get("ETag"); got != etag {
				t.Errorf("n%d answers ETag %s, the writer n%d was given %s", j+1, got, i+1, etag)
			}
		}
		other := c.nodes[(i+1)%3]
		other.want(t, 204, "", "PUT", key(i), "second", "If-Match: "+etag)
		if code, _, _ := at.ask(t, "PUT", key(i), "third", "If-Match: "+etag); code != 412 {
			t.Errorf("n%d took an ETag of the past: %d", i+1, code)
		}
	}

	// the versions stay the same after the leader is killed, and the cluster reports the missing
	// member
	leader := c.leader()
	etag := leader.want(t, 200, "second", "GET", key(0), "").Get("ETag")
	leader.Kill()
	for _, n := range c.nodes {
		if n == leader {
			continue
		}
		n.want(t, 304, "", "GET", key(0), "", "If-None-Match: "+etag)
		c.await(leader.ID+" to be missed by "+n.ID, func() bool {
			return answers(t, n)[leader.ID] == "no"
		})
	}
	c.start(leader)
	c.awaitReady(leader)
	leader.want(t, 204, "", "DELETE", key(0), "", "If-Match: "+etag)
	for _, n := range c.nodes {
		n.want(t, 404, `{"code":"NOTFOUND","message":"there is no such key"}`+"\n", "GET", key(0), "")
		c.await("all answers at "+n.ID, func() bool {
			a := answers(t, n)
			return a["n1"] == "yes" && a["n2"] == "yes" && a["n3"] == "yes"
		})
	}
}

// answers returns, for each member, whether it answers n.
func answers(t testing.TB, n *testNode) map[string]string {
	t.Helper()
	_, text, _ := n.ask(t, "GET", "/v1/cluster", "")
	var page struct {
		Members []struct {
			ID      string
			Answers string
			Status  *struct{ Node string }
		}
	}
	if err := json.Unmarshal([]byte(text), &page); err != nil {
		t.Fatal(err)
	}
	out := map[string]string{}
	for _, m := range page.Members {
		out[m.ID] = m.Answers
		if m.Answers == "yes" && (m.Status == nil || m.Status.Node != m.ID) {
			t.Errorf("the status of %s is that of %+v", m.ID, m.Status)
		}
	}
	return out
}

// Without a majority, no write is acknowledged, and a write that may still happen gets the outcome
// "uncertain".
func TestRESTWithoutMajority(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, "--command-timeout", "500ms")
	c.startAll()
	last := c.leader()
	last.want(t, 201, "", "PUT", "/v1/keys/a", "1")
	for _, n := range c.nodes {
		if n != last {
			n.Kill()
		}
	}
	code, text, header := last.ask(t, "PUT", "/v1/keys/a", "2")
	switch {
	case code == 504 && strings.Contains(text, `"executed":"unknown"`) && header.Get("Retry-After") == "":
	case code == 503 && strings.Contains(text, `"executed":"no"`) && header.Get("Retry-After") == "1":
	default:
		t.Errorf("PUT: %d %s", code, text)
	}
	if code, text, _ := last.ask(t, "GET", "/v1/keys/a", ""); code != 503 {
		t.Errorf("GET: %d %s, want 503", code, text)
	}
	last.want(t, 200, "1", "GET", "/v1/keys/a?consistency=local", "")
	last.want(t, 200, "ok\n", "GET", "/livez", "")
	if code, text, _ := last.ask(t, "GET", "/readyz", ""); code != 503 || !strings.Contains(text, "[-] caught_up: unknown without a leader\n") {
		t.Errorf("/readyz: %d %s, want 503, and no figure that looks caught up", code, text)
	}
}

// The REST API needs the password of the cluster. The nodes use it for requests to each other, and
// any node forwards an action to the leader.
func TestRESTWithPassword(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, "--requirepass", "geheim", "--http-token", "t0ken")
	c.startAll()
	leader := c.leader()
	follower := c.nodes[0]
	if follower == leader {
		follower = c.nodes[1]
	}
	if code, _, _ := follower.ask(t, "GET", "/v1/keys/a", ""); code != 401 {
		t.Errorf("without the password: %d, want 401", code)
	}
	follower.want(t, 201, "", "PUT", "/v1/keys/a", "1", "Authorization: Bearer geheim")
	c.await("all answers", func() bool {
		a := answers(t, follower)
		return a["n1"] == "yes" && a["n2"] == "yes" && a["n3"] == "yes"
	})
	const act, to = "Redoubt-Action: transfer", "/v1/actions/transfer"
	body := fmt.Sprintf(`{"to": %q}`, follower.ID)
	if code, _, _ := follower.ask(t, "POST", to, body, act, "Authorization: Bearer geheim"); code != 401 {
		t.Errorf("the password in place of the token: %d, want 401", code)
	}
	if code, text, _ := follower.ask(t, "POST", to, body, act, "Authorization: Bearer t0ken"); code != 200 {
		t.Fatalf("transfer: %d %s", code, text)
	}
	c.await(follower.ID+" leads", func() bool {
		s, ok := follower.status()
		return ok && s.Role == "leader"
	})
	snapshot := fmt.Sprintf(`{"node": %q}`, leader.ID)
	if code, text, _ := follower.ask(t, "POST", "/v1/actions/snapshot", snapshot, "Redoubt-Action: snapshot", "Authorization: Bearer t0ken"); code != 200 {
		t.Fatalf("snapshot: %d %s", code, text)
	}
	if s, ok := leader.status(); !ok || s.Snapshot == 0 {
		t.Errorf("%s has no snapshot", leader.ID)
	}
}

// A large value is accepted, and one above the limit is refused.
func TestRESTLimits(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, "--proto-max-bulk-len", "20mb")
	c.startAll()
	n := c.nodes[0]
	value := string(bytes.Repeat([]byte("0123456789abcdef"), 20<<20/16))
	n.want(t, 201, "", "PUT", "/v1/keys/large", value)
	if _, got, _ := n.ask(t, "GET", "/v1/keys/large", ""); got != value {
		t.Errorf("%d bytes came back, not those of the value", len(got))
	}
	if code, text, _ := n.ask(t, "PUT", "/v1/keys/large", value+"x"); code != 413 {
		t.Errorf("a byte more: %d %s, want 413", code, text)
	}
}

// A node that is stopping reports this while it still answers its clients.
func TestNodeThatStopsIsNotReady(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, "--shutdown-timeout", "30s")
	c.startAll()
	n := c.nodes[0]
	n.want(t, 200, "ready\n", "GET", "/readyz", "")
	n.want(t, 201, "", "PUT", "/v1/keys/big", strings.Repeat("x", 1<<20))
	slow, err := net.Dial("tcp", n.Addr) // it requests much data and reads nothing
	if err != nil {
		t.Fatal(err)
	}
	defer slow.Close()
	if _, err := io.WriteString(slow, strings.Repeat("GET big\r\n", 64)); err != nil {
		t.Fatal(err)
	}
	c.await("the client to be served", func() bool {
		s, ok := n.status()
		return ok && s.CommandsTotal > 10
	})
	n.signal(syscall.SIGTERM)
	c.await("a node that is not ready", func() bool {
		code, text, _ := n.ask(t, "GET", "/readyz?verbose", "")
		return code == 503 && strings.Contains(text, "[-] running: stopping")
	})
}
