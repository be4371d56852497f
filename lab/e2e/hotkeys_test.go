package e2e

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"redoubt/resp"
	"redoubt/resp/redistest"
)

func TestHotKeysReplyAsInRedis(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.startAll()
	_, redis := runVersion(t, redistest.Redis8, t.TempDir())
	times := regexp.MustCompile(`(-us"|-ms") \d+|"by-cpu-time-us" \[[^]]*]`)
	for _, n := range c.nodes { // the leader measures the writes of the others
		node := c.dialled(n.Addr)
		for line := range strings.SplitSeq("FLUSHALL; HOTKEYS GET; HOTKEYS STOP; HOTKEYS START; HOTKEYS START METRICS 3 CPU; "+
			"HOTKEYS START METRICS 2 CPU; HOTKEYS START METRICS 2 CPU cpu; HOTKEYS START METRICS 2 NET NET; "+
			"HOTKEYS START METRICS 1 x; HOTKEYS START METRICS 1 CPU COUNT; HOTKEYS START METRICS 1 CPU COUNT 65; "+
			"HOTKEYS START METRICS 1 CPU DURATION 0; HOTKEYS START METRICS 1 CPU SAMPLE x; HOTKEYS START METRICS 1 CPU x y; "+
			"HOTKEYS START METRICS 1 CPU SLOTS 1 1; HOTKEYS START METRICS 2 NET CPU COUNT 3; HOTKEYS START; HOTKEYS RESET; "+
			"CONFIG SET slowlog-max-len 100; SET a 1234567890; GET a; MGET b c; INCR b; INCR d; PING; HOTKEYS GET; HOTKEYS STOP; GET a; "+
			"HOTKEYS GET; HOTKEYS RESET; HOTKEYS GET", "; ") {
			reply := func(to *resp.Client) string {
				v, err := to.Do(strings.Fields(line)...)
				return times.ReplaceAllString(fmt.Sprint(v, err), "$1")
			}
			if got, want := reply(node), reply(redis); got != want {
				t.Errorf("%s: %s\n got %s\nwant %s", n.ID, line, got, want)
			}
		}
		for _, line := range []string{"HOTKEYS START METRICS 1 CPU COUNT 1", "MULTI", "GET a", "SETBIT slow 20000000 1", "EXEC"} {
			must(t, node, strings.Fields(line)...)
		}
		if got := must(t, node, "HOTKEYS", "GET").String(); !regexp.MustCompile(`"by-cpu-time-us" \["(slow|a)" [1-9]`).MatchString(got) {
			t.Errorf("%s has no time for a transaction: %s", n.ID, got)
		}
	}
}

func TestCLIAddsUpTheHotKeysOfAllNodes(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.startAll()
	var stdout, stderr strings.Builder
	ended := make(chan int, 1)
	go func() {
		args := []string{"cli", "--addr", c.nodes[0].Addr, "--hotkeys", "--hotkeys-time", "3"}
		ended <- runProgram(t.Context(), args, &stdout, &stderr)
	}()
	for _, n := range c.nodes {
		node := c.dialled(n.Addr)
		c.await("HOTKEYS START", func() bool { return !must(t, node, "HOTKEYS", "GET").Null })
		must(t, node, "GET", "all") // 22 bytes and 5 in the reply
		must(t, node, "GET", n.ID)
	}
	code := <-ended
	for _, want := range []string{"Nodes: 3", "Bytes  Key\n          81  \"all\"\n", c.nodes[1].ID, c.nodes[2].ID} {
		if code != exitOK || !strings.Contains(stdout.String(), want) {
			t.Errorf("code %d, and %q is missing:\n%s%s", code, want, &stdout, &stderr)
		}
	}
	must(t, c.dialled(c.nodes[1].Addr), "HOTKEYS", "START", "METRICS", "1", "CPU")
	code = runProgram(t.Context(), []string{"cli", "--addr", c.nodes[0].Addr, "--hotkeys", "--hotkeys-time", "1"}, &stdout, &stderr)
	if code != exitError || !strings.Contains(stderr.String(), c.nodes[1].Addr+" are missing") || !strings.Contains(stdout.String(), "Nodes: 2") {
		t.Errorf("a busy node gives code %d:\n%s%s", code, &stdout, &stderr)
	}
}
