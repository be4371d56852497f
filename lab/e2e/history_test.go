package e2e

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"redoubt/lab/cluster"
	"redoubt/resp"
)

// reply sends one command on a new connection.
func (n *testNode) reply(t *testing.T, args ...string) resp.Value {
	t.Helper()
	client, err := resp.Login(n.Addr, nil, time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	v, err := client.Do(args...)
	if err != nil {
		t.Fatal(err)
	}
	return v
}

// startReady starts nodes, and waits until they are ready.
func (c *testCluster) startReady(nodes ...*testNode) {
	for _, n := range nodes {
		c.start(n)
	}
	c.awaitReady(nodes...)
}

func (c *testCluster) killAll() {
	for _, n := range c.nodes {
		n.Kill()
	}
}

// keepOnly makes n the only node and the only founder.
func (c *testCluster) keepOnly(n *testNode) {
	for _, other := range c.nodes {
		if other != n {
			c.forget(other)
		}
	}
	c.Founders = []*cluster.Node{n.Node}
}

func removeData(t *testing.T, nodes ...*testNode) {
	for _, n := range nodes {
		if err := os.RemoveAll(n.DataDir); err != nil {
			t.Fatal(err)
		}
	}
}

// Each way to a new history ends the positions of the feed, and the backup, of the old one. This holds
// while the new log is shorter than the old one, and afterwards.
func TestNewHistory(t *testing.T) {
	t.Parallel()
	for name, begin := range map[string]func(t *testing.T, c *testCluster, place string) []*testNode{
		"created anew": func(t *testing.T, c *testCluster, _ string) []*testNode {
			removeData(t, c.nodes...)
			return c.nodes
		},
		"restored": func(t *testing.T, c *testCluster, place string) []*testNode {
			n := c.nodes[0]
			removeData(t, n)
			say(t, exitOK, "restore", "--from", place, "--data-dir", n.DataDir, "--id", n.ID, "--announce", n.Announced())
			c.keepOnly(c.nodes[0])
			return c.nodes
		},
		"recovered": func(t *testing.T, c *testCluster, _ string) []*testNode {
			mustRecover(t, c.nodes[0], "--yes")
			c.keepOnly(c.nodes[0])
			return c.nodes
		},
	} {
		t.Run(name, func(t *testing.T) {
			c, place := newCluster(t, 3, "--changes-retention", "1gb"), filepath.Join(t.TempDir(), "backup")
			c.startReady(c.nodes...)
			n := c.nodes[0]
			write := func(count int) {
				for range count {
					c.set("k", "v")
				}
				c.wantGet(n, "k", "v")
			}
			write(5)
			say(t, exitOK, "backup", "--to", place, "--addr", n.Addr)
			write(10)
			old := n.reply(t, "REDOUBT", "CHANGES", "AFTER", "$").Array[0].Str
			c.killAll()
			c.startReady(begin(t, c, place)...)
			for _, count := range []int{1, 30} {
				write(count)
				if v := n.reply(t, "REDOUBT", "CHANGES", "AFTER", old); !strings.HasPrefix(v.Str, "GAP ") {
					t.Errorf("after %s: %v", old, v)
				}
				if code, body := changesOverHTTP(t, n, old); code != http.StatusGone {
					t.Errorf("after %s over HTTP: %d %s", old, code, body)
				}
				if text := say(t, exitError, "backup", "--to", place, "--addr", n.Addr); !strings.Contains(text, "place of its own") {
					t.Errorf("the backup says: %s", text)
				}
			}
			now := n.reply(t, "REDOUBT", "CHANGES", "AFTER", "$").Array[0].Str
			c.set("new", "1")
			s, _ := n.status()
			if code, body := changesOverHTTP(t, n, now); code != http.StatusOK || !strings.Contains(body, ".0@"+s.HistoryID+`"`) {
				t.Errorf("after %s: %d %s", now, code, body)
			}
		})
	}
}

func changesOverHTTP(t *testing.T, n *testNode, after string) (int, string) {
	res, err := http.Get("http://" + n.HTTPAddr + "/v1/changes?count=1&after=" + after)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	body, _ := io.ReadAll(res.Body)
	return res.StatusCode, string(body)
}

// A node of an earlier cluster with the same flags stops, and the new cluster continues.
func TestNodeOfAnEarlierHistory(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.startAll()
	for range 20 { // its log is longer
		c.set("k", "old")
	}
	c.awaitEqualState()
	c.killAll()
	n := c.nodes[2]
	if err := os.Rename(n.DataDir, n.DataDir+".old"); err != nil {
		t.Fatal(err)
	}
	removeData(t, c.nodes...)
	c.startAll()
	c.set("k", "new")
	c.awaitEqualState()
	n.Kill()
	n.DataDir += ".old"
	c.start(n)
	if code := c.awaitExit(n); code != exitRefused {
		t.Errorf("the node of the earlier cluster ends with code %d", code)
	}
	for _, other := range c.nodes[:2] {
		c.awaitReady(other)
		c.wantGet(other, "k", "new")
	}
}
