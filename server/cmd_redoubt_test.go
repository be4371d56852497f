package server

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"testing"

	"redoubt/fsm"
	"redoubt/internal/await"
	"redoubt/internal/slow"
	"redoubt/raft"
	"redoubt/replica"
	"redoubt/replica/changes"
	"redoubt/replica/machine"
	"redoubt/replica/peer"
	"redoubt/resp"
	"redoubt/server/config"
	"redoubt/server/status"
	"redoubt/wal"
)

func statusOf(t *testing.T, in *instance) (page status.Page) {
	t.Helper()
	c, err := resp.Dial(in.addr, testTimeout)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	v, err := c.Do("REDOUBT", "STATUS")
	if err != nil || v.Type != '$' {
		t.Fatalf("REDOUBT STATUS: %+v, %v", v, err)
	}
	if err := json.Unmarshal([]byte(v.Str), &page); err != nil {
		t.Fatalf("REDOUBT STATUS: %v in %s", err, v.Str)
	}
	return page
}

// awaitStatus repeats REDOUBT STATUS until ok returns true.
func awaitStatus(t *testing.T, in *instance, what string, ok func(*status.Page) bool) (s status.Page) {
	t.Helper()
	await.Until(t, what, func() bool {
		s = statusOf(t, in)
		return ok(&s)
	})
	return s
}

func allUp(s *status.Page) bool {
	return s.Ready && !slices.ContainsFunc(s.Members, func(m status.Member) bool { return !m.Up || m.NotReady })
}

func TestStatusOfACluster(t *testing.T) {
	t.Parallel()
	cluster := startCluster(t, 3, nil)
	w := dial(t, "tcp", cluster[0].addr)
	w.want(t, "SET k v", "+OK\r\n")
	leaders := 0
	for i, in := range cluster {
		s := awaitStatus(t, in, "all members are up", allUp)
		if s.Role == "leader" {
			leaders++
		} else if s.Role != "follower" {
			t.Errorf("%s is a %s", s.Node, s.Role)
		}
		if want := in.replica.Status().ID; s.Node != want || s.Leader == "" || s.Term == 0 || len(s.NotReady) > 0 {
			t.Errorf("node %d with id %s: %+v", i, want, s)
		}
		if s.RunID != in.runID || s.StartedAt.IsZero() || s.DiskFreeBytes == 0 || s.DiskUsedBytes == 0 || s.ConnectedClients == 0 {
			t.Errorf("%s: values of the process are missing: %+v", s.Node, s)
		}
		if len(s.Members) != 3 || s.Members[i].Addr != in.addr || s.Members[i].Role != "voter" {
			t.Errorf("%s: members %+v", s.Node, s.Members)
		}
	}
	if leaders != 1 {
		t.Errorf("%d leaders", leaders)
	}
	s := statusOf(t, cluster[0])
	if s.Keys != 1 || s.MemoryUsedBytes == 0 || s.CommandsTotal < 2 || s.Commit == 0 || s.Applied > s.Commit {
		t.Errorf("after SET: %+v", s)
	}
}

func TestStatusHasLatencies(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	dial(t, "tcp", in.addr).want(t, "SET k v", "+OK\r\n")
	if s := statusOf(t, in); s.LatencyP50Us == 0 || s.LatencyP99Us < s.LatencyP50Us {
		t.Errorf("p50 %d µs, p99 %d µs", s.LatencyP50Us, s.LatencyP99Us)
	}
}

func TestStatusNeedsThePassword(t *testing.T) {
	t.Parallel()
	in := start(t, func(v *config.Settings) { v.RequirePass = "secret" })
	w := dial(t, "tcp", in.addr)
	w.want(t, "REDOUBT STATUS", "-"+resp.ErrNoAuth+"\r\n")
	w.want(t, "AUTH secret", "+OK\r\n")
	if got := w.do(t, "REDOUBT STATUS"); !strings.HasPrefix(got, "$") {
		t.Errorf("REDOUBT STATUS replied %q", got)
	}
}

// Load balancers ask whether a node is ready. They have no password.
func TestReadyNeedsNoPassword(t *testing.T) {
	t.Parallel()
	cluster := startCluster(t, 2, func(v *config.Settings) { v.RequirePass = "secret" })
	w := dial(t, "tcp", cluster[0].addr)
	w.want(t, "REDOUBT READY", "+READY\r\n")
	w.want(t, "GET k", "-"+resp.ErrNoAuth+"\r\n")
	if err := cluster[1].replica.Close(); err != nil {
		t.Fatal(err)
	}
	awaitField(t, w, "REDOUBT READY", "-NOTREADY leader: none known in term ")
}

func TestRedoubtHelp(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	if got := dial(t, "tcp", in.addr).do(t, "REDOUBT HELP"); !strings.Contains(got, "+STATUS\r\n") {
		t.Errorf("REDOUBT HELP replied %q", got)
	}
}

func TestTransfer(t *testing.T) {
	t.Parallel()
	cluster := startNodes(t, 3, nil, patient)
	old := leaderOf(t, cluster)
	to := (old + 1) % len(cluster)
	name := string(statusOf(t, cluster[to]).Node)
	awaitStatus(t, cluster[old], "all members are up", allUp)
	for _, tt := range []struct {
		node        int
		line, reply string
	}{
		{old, "REDOUBT TRANSFER nobody", "-ERR "},
		{to, "REDOUBT TRANSFER nobody", "-ERR "},
		{old, "REDOUBT TRANSFER a b", "-ERR wrong number of arguments for 'redoubt|transfer' command"},
		{to, "REDOUBT TRANSFER " + name, "+OK\r\n"}, // sent to the future leader
		{old, "REDOUBT TRANSFER " + name, "+OK\r\n"},
	} {
		if got := dial(t, "tcp", cluster[tt.node].addr).do(t, tt.line); !strings.HasPrefix(got, tt.reply) {
			t.Fatalf("%s replied %q, want %q…", tt.line, got, tt.reply)
		}
	}
	awaitStatus(t, cluster[to], name+" leads", func(s *status.Page) bool { return s.Role == "leader" })
}

// startNewNode starts a node that is not in a cluster yet.
func startNewNode(t *testing.T, id string) (in *instance, announced string) {
	t.Helper()
	clients, peers := listen(t), listen(t)
	_, bus, _ := strings.Cut(peers.Addr().String(), ":")
	in = startInstance(t, wal.Identity{
		ClusterID: strings.Repeat("0", 32), NodeID: raft.NodeID(id), Incarnation: 77,
	}, clients, peers, nil, func(*replica.Config) {})
	return in, clients.Addr().String() + "@" + bus
}

// describe returns the members of a page, for example "n1 n4:joining".
func describe(s *status.Page) string {
	var parts []string
	for _, m := range s.Members {
		text := string(m.ID)
		if m.Role != "voter" {
			text += ":" + m.Role
		}
		parts = append(parts, text)
	}
	return strings.Join(parts, " ")
}

// awaitMembers waits until a node is ready and shows these members.
func awaitMembers(t *testing.T, in *instance, want string) {
	t.Helper()
	awaitStatus(t, in, "the members "+want, func(s *status.Page) bool { return s.Ready && describe(s) == want })
}

func TestMembersChange(t *testing.T) {
	t.Parallel()
	cluster := startCluster(t, 3, nil)
	at := dial(t, "tcp", cluster[0].addr)
	at.want(t, "SET k v", "+OK\r\n")
	fourth, addr := startNewNode(t, "n4")
	at.want(t, "REDOUBT MEMBER ADD n4 "+addr+" LEARNER", "+OK\r\n")
	awaitMembers(t, fourth, "n1 n2 n3 n4:learner")
	if s := statusOf(t, fourth); s.Role != "learner" {
		t.Errorf("the role of n4 is %s", s.Role)
	}
	at.want(t, "REDOUBT MEMBER PROMOTE n4", "+OK\r\n")
	awaitMembers(t, fourth, "n1 n2 n3 n4")

	// Any node accepts the command, also the new one.
	w := dial(t, "tcp", fourth.addr)
	w.want(t, "GET k", "$1\r\nv\r\n")
	w.want(t, "REDOUBT MEMBER DEMOTE n3", "+OK\r\n")
	awaitMembers(t, fourth, "n1 n2 n3:learner n4")
	if got := w.do(t, "REDOUBT MEMBER LIST"); !strings.HasPrefix(got, "*4\r\n*12\r\n$2\r\nid\r\n$2\r\nn1\r\n$4\r\nrole\r\n$5\r\nvoter\r\n$4\r\naddr\r\n") ||
		!strings.Contains(got, "$7\r\nlearner\r\n") || strings.Count(got, "$6\r\nleader\r\n:1\r\n") != 1 {
		t.Errorf("REDOUBT MEMBER LIST replied %q", got)
	}
	if got := w.do(t, "INFO raft"); !strings.Contains(got, "raft_voters:3\r\n") || !strings.Contains(got, "\r\nraft_member2:id=n3,role=learner,addr="+cluster[2].addr+"\r\n") {
		t.Errorf("INFO raft replied %q", got)
	}
	w.want(t, "REDOUBT MEMBER REMOVE n3", "+OK\r\n")
	s := awaitStatus(t, fourth, "n3 is removed", func(s *status.Page) bool { return describe(s) == "n1 n2 n4" && slices.Contains(s.Removed, "n3") })
	if i := slices.IndexFunc(s.Members, func(m status.Member) bool { return m.ID == "n4" }); s.Members[i].Incarnation != "000000000000004d" {
		t.Errorf("the incarnation of n4: %+v", s.Members[i])
	}
	<-cluster[2].replica.Done() // the removed node has stopped
	cluster[2].refused = true
}

func TestMemberIsReplaced(t *testing.T) {
	t.Parallel()
	cluster := startCluster(t, 3, nil)
	fourth, addr := startNewNode(t, "n4")
	dial(t, "tcp", cluster[1].addr).want(t, "REDOUBT MEMBER REPLACE n1 n4 "+addr, "+OK\r\n")
	awaitMembers(t, fourth, "n2 n3 n4")
	<-cluster[0].replica.Done()
	cluster[0].refused = true
}

func TestMemberRefusals(t *testing.T) {
	t.Parallel()
	cluster := startCluster(t, 3, nil)
	w := dial(t, "tcp", cluster[1].addr)
	for _, tt := range []struct{ line, reply string }{
		{"ADD n4", "-ERR wrong number of arguments for 'redoubt|member|add' command"},
		{"ADD n4 127.0.0.1:1 SPECTATOR", "-ERR wrong number of arguments for 'redoubt|member|add' command"},
		{"ADD n4 nowhere", `-ERR "nowhere" is not of the form HOST:PORT`},
		{"ADD n4 0.0.0.0:6379", `-ERR "0.0.0.0:6379": other nodes need a host they can reach`},
		{"ADD n/4 127.0.0.1:6379", "-ERR the name of a node has letters, digits, '-', '_' and '.', at most 64"},
		{"ADD n1 127.0.0.1:6379", "-ERR there is a member of this id"},
		{"REMOVE n9", "-ERR no member of this id"},
		{"REPLACE n9 n4 127.0.0.1:6379", "-ERR no member of this id"},
		{"PROMOTE n9", "-ERR no member of this id"},
		{"PROMOTE n1 NOW", "-ERR wrong number of arguments for 'redoubt|member|promote' command"},
		{"LIST all", "-ERR unknown subcommand or wrong number of arguments for 'LIST'. Try REDOUBT HELP."},
		{"FIRE n1", "-ERR unknown subcommand or wrong number of arguments for 'FIRE'. Try REDOUBT HELP."},
	} {
		w.want(t, "REDOUBT MEMBER "+tt.line, tt.reply+"\r\n")
	}
	w.want(t, "REDOUBT MEMBER", "-ERR wrong number of arguments for 'redoubt|member' command\r\n")
}

func TestLastVoterStays(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	dial(t, "tcp", in.addr).want(t, "REDOUBT MEMBER REMOVE n1", "-ERR no voter would be left\r\n")
}

// The reply shows whether the change was made, was not made, or may have been made.
func TestRepliesToMemberChanges(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		err  error
		want string
	}{
		{nil, `^\+OK\r\n$`},
		{machine.ErrNoLeader, "^-CLUSTERDOWN .*not executed"},
		{raft.ErrChanging, "^-TRYAGAIN .*not executed"},
		{raft.ErrTransferring, "^-TRYAGAIN .*not executed"},
		{raft.ErrNoQuorum, "^-ERR too few .*nothing was changed"},
		{raft.ErrRemoved, "^-ERR this id was removed and is not used again"},
		{fmt.Errorf("%w: cut short", machine.ErrUnclear), "^-UNCERTAIN .*may or may not"},
		{fmt.Errorf("something new"), "^-UNCERTAIN "},
	} {
		if got := string(appendOutcome(nil, tt.err)); !regexp.MustCompile(tt.want).MatchString(got) {
			t.Errorf("%v: %q, want %s", tt.err, got, tt.want)
		}
	}
}

// TestBackup reads the state and the log of a cluster from different nodes.
func TestBackup(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, 3, nil)
	clients := make([]*wire, len(nodes))
	for i, in := range nodes {
		clients[i] = dial(t, "tcp", in.addr)
	}
	clients[0].want(t, "SET k 1", "+OK\r\n")
	clients[1].send(t, "REDOUBT BACKUP STATE\r\n")
	var cluster, mark string
	var databases int
	var index, ms, hash uint64
	if _, err := fmt.Sscanf(clients[1].reply(t), "+STATE %s %d %d %d %x", &cluster, &databases, &index, &ms, &hash); err != nil {
		t.Fatal(err)
	}
	line, _ := clients[1].r.ReadString('\n')
	mark = strings.TrimPrefix(strings.TrimSpace(line), "$EOF:")
	file, isWhole := strings.CutSuffix(clients[1].rest(t), mark)
	if !isWhole {
		t.Fatal("the mark is not at the end")
	}
	r, err := wal.ReadSnapshot(strings.NewReader(file), "state")
	if err != nil {
		t.Fatal(err)
	}
	store, err := fsm.Restore(r, fsm.Config{Databases: databases})
	if err != nil || r.Meta().Index != index || r.Meta().Term == 0 || store.Hash() != hash {
		t.Fatalf("got %v, %+v, want index %d with hash %x", err, r.Meta(), index, hash)
	}

	clients[0].want(t, "SET k 2", "+OK\r\n")
	got := clients[2].do(t, fmt.Sprint("REDOUBT BACKUP AFTER ", index, " EFFECTS"))
	if !strings.HasPrefix(got, "*3\r\n$32\r\n"+cluster+"\r\n:") || !bytes.Contains([]byte(got), []byte("\x03set")) {
		t.Errorf("the log after entry %d is %q", index, got)
	}
	clients[2].want(t, "REDOUBT BACKUP DONE", "+OK\r\n")
	if nodes[2].Stats().LastBackupMs.Load() == 0 || nodes[0].Stats().LastBackupMs.Load() != 0 {
		t.Error("only the node that got REDOUBT BACKUP DONE must have the time of the backup")
	}
	for line, want := range map[string]string{
		"REDOUBT BACKUP AFTER 9999999": "-ERR This cluster has never had entry 9999999: its log ends at entry ",
		"REDOUBT BACKUP AFTER 1":       "-ERR This backup program is too old",
		"REDOUBT BACKUP AFTER 1 x":     "-ERR syntax error",
		"REDOUBT BACKUP AFTER x":       "-ERR value is not an integer or out of range",
		"REDOUBT BACKUP STATE now":     "-ERR syntax error",
		"REDOUBT BACKUP":               "-ERR wrong number of arguments",
	} {
		if got := clients[2].do(t, line); !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %q, want %q…", line, got, want)
		}
	}
	clients[0].want(t, "ACL SETUSER reader on nopass ~k +redoubt|backup", "+OK\r\n")
	clients[0].want(t, "AUTH reader x", "+OK\r\n")
	clients[0].want(t, "REDOUBT BACKUP AFTER 1", "-NOPERM this user has no permissions to read all keys\r\n")
}

// startWithChanges runs a node with a feed that the test fills.
func startWithChanges(t *testing.T) (*instance, *changes.Feed) {
	t.Helper()
	feed := changes.New(changes.Config{Dir: t.TempDir() + "/changes", Log: slog.New(slog.DiscardHandler)})
	in := startNodes(t, 1, nil, func(c *replica.Config) { c.Changes = feed })[0]
	return in, feed
}

// addChanges adds the changes of one log entry to the feed: SET key index for each key.
func addChanges(feed *changes.Feed, index uint64, keys ...string) {
	for i, key := range keys {
		feed.Changed(&fsm.Change{
			Index: index, Number: i, TimeMs: 5, DB: i % 2, Event: "set", Key: []byte(key),
			Command: [][]byte{[]byte("SET"), []byte(key), fmt.Append(nil, index)},
		})
	}
	feed.Reached(index)
	feed.Sync()
}

func TestChanges(t *testing.T) {
	t.Parallel()
	in, feed := startWithChanges(t)
	addChanges(feed, 1000, "a", "b")
	addChanges(feed, 1001, "c")
	feed.Changed(&fsm.Change{Index: 1002, DB: 1, Event: "flushdb"})
	feed.Reached(1003)
	feed.Sync()
	change := func(position string, db int, key, value string) string {
		return fmt.Sprintf("*6\r\n$%d\r\n%s\r\n:5\r\n:%d\r\n$3\r\nset\r\n$1\r\n%s\r\n*3\r\n$3\r\nSET\r\n$1\r\n%[4]s\r\n$4\r\n%s\r\n",
			len(position), position, db, key, value)
	}
	page := func(next string, found ...string) string {
		return fmt.Sprintf("*2\r\n$%d\r\n%s\r\n*%d\r\n%s", len(next), next, len(found), strings.Join(found, ""))
	}
	a, b, c := change("1000.0", 0, "a", "1000"), change("1000.1", 1, "b", "1000"), change("1001.0", 0, "c", "1001")
	const flush = "*6\r\n$6\r\n1002.0\r\n:0\r\n:1\r\n$7\r\nflushdb\r\n$-1\r\n$-1\r\n"
	w := dial(t, "tcp", in.addr)
	for _, tt := range []struct{ line, reply string }{
		{"AFTER 0", page("1003", a, b, c, flush)},
		{"after 1000 count 1", page("1001.0", c)},
		{"AFTER 0 COUNT 2", page("1000.1", a, b)},
		{"AFTER 1000.0 COUNT 1 BLOCK 0", page("1000.1", b)},
		{"AFTER 0 MATCH [ac]", page("1003", a, c, flush)},
		{"AFTER 0 DB 1", page("1003", b, flush)},
		{"DB 0 MATCH b AFTER 0", page("1003")},
		{"AFTER $", page("1003")},
		{"AFTER 1003 BLOCK 1", page("1003")},
		{"AFTER 5000", "-GAP this cluster has never reached position 5000; this node has the changes after 1003\r\n"},
		{"AFTER 1000@0123456789abcdef", "-GAP position 1000 is from another cluster, or from before a restore or recovery; this node has the changes after 1003\r\n"},
		{"AFTER 1000@", "-ERR \"1000@\" is no position in the changes\r\n"},
		{"AFTER x", "-ERR \"x\" is no position in the changes\r\n"},
		{"AFTER 0 COUNT 0", "-" + resp.OutOfRange(1, maxChanges) + "\r\n"},
		{"AFTER 0 BLOCK -1", "-" + resp.ErrTimeoutNegative + "\r\n"},
		{"AFTER 0 DB 99", "-" + resp.ErrDBIndex + "\r\n"},
		{"AFTER 0 COUNT", "-" + resp.ErrSyntax + "\r\n"},
		{"COUNT 1 COUNT 1", "-" + resp.ErrSyntax + "\r\n"},
		{"BEHIND 0", "-" + resp.ErrSyntax + "\r\n"},
	} {
		w.want(t, "REDOUBT CHANGES "+tt.line, tt.reply)
	}

	feed.Replaced(2000)
	feed.Sync()
	w.want(t, "REDOUBT CHANGES AFTER 1001", page("1003", flush)) // existing changes come before the gap
	w.want(t, "REDOUBT CHANGES AFTER 1003", "-GAP this node does not have all changes after 1003; it has those after 2000\r\n")
	w.want(t, "REDOUBT CHANGES AFTER 2000", page("2000"))
}

// With other changes before it, the reply with a string of 512 MB would be too long, and close the connection.
func TestLongChangeHasItsOwnReply(t *testing.T) {
	t.Parallel()
	in, feed := startWithChanges(t)
	addChanges(feed, 1000, "a", strings.Repeat("k", maxChangesBytes), "b")
	c := connect(t, in.addr)
	for _, step := range [][2]string{{"0", "1000.0"}, {"1000.0", "1000.1"}, {"1000.1", "1000"}} {
		v, err := c.Do("REDOUBT", "CHANGES", "AFTER", step[0])
		if err != nil || len(v.Array) != 2 || v.Array[0].Str != step[1] || len(v.Array[1].Array) != 1 {
			t.Fatalf("after %s: %.40v, %v; want one change and the position %s", step[0], v, err, step[1])
		}
	}
}

// Short arguments take much more memory than their text, and a change keeps all that was read with it.
func TestAPageOfChangesCountsTheMemoryThatItKeeps(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	const entries = 100
	for name, add := range map[string]func(feed *changes.Feed, index uint64){
		"empty arguments": func(feed *changes.Feed, index uint64) {
			feed.Changed(&fsm.Change{Index: index, Event: "sadd", Key: []byte("a"), Command: make([][]byte, 5000)})
			addChanges(feed, index)
		},
		"few matches": func(feed *changes.Feed, index uint64) { addChanges(feed, index, "a", strings.Repeat("b", 30_000)) },
	} {
		in, feed := startWithChanges(t)
		for i := range uint64(entries) {
			add(feed, 1000+i)
		}
		c, position, pages := connect(t, in.addr), "0", 0
		for found := 0; found < entries; pages++ {
			v, err := c.Do("REDOUBT", "CHANGES", "AFTER", position, "COUNT", "1000", "MATCH", "a")
			if err != nil || len(v.Array[1].Array) == 0 {
				t.Fatalf("%s: after %d changes: %.40v, %v", name, found, v, err)
			}
			position, found = v.Array[0].Str, found+len(v.Array[1].Array)
		}
		if pages < 3 {
			t.Errorf("%s: %d pages have all changes", name, pages)
		}
	}
}

func TestWaitForChanges(t *testing.T) {
	t.Parallel()
	in, feed := startWithChanges(t)
	addChanges(feed, 1000, "a")
	w, other := dial(t, "tcp", in.addr), dial(t, "tcp", in.addr)
	w.send(t, "REDOUBT CHANGES AFTER $ BLOCK 0 MATCH c\r\n")
	awaitField(t, other, "INFO clients", "blocked_clients:1")
	addChanges(feed, 1001, "b") // does not match
	addChanges(feed, 1002, "c")
	if got := w.reply(t); !strings.HasPrefix(got, "*2\r\n$4\r\n1002\r\n*1\r\n*6\r\n$6\r\n1002.0\r\n") {
		t.Errorf("got %q", got)
	}
	id := strings.Trim(w.do(t, "CLIENT ID"), ":\r\n")
	w.send(t, "REDOUBT CHANGES AFTER 1002 BLOCK 0\r\n")
	awaitField(t, other, "INFO clients", "blocked_clients:1")
	other.want(t, "CLIENT UNBLOCK "+id, ":1\r\n")
	if got := w.reply(t); got != "*2\r\n$4\r\n1002\r\n*0\r\n" {
		t.Errorf("after CLIENT UNBLOCK: %q", got)
	}
	w.send(t, "REDOUBT CHANGES AFTER 1002 BLOCK 0\r\n")
	awaitField(t, other, "INFO clients", "blocked_clients:1")
	w.Close()
	awaitField(t, other, "INFO clients", "blocked_clients:0")
}

func TestChangesAreOffByDefault(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	dial(t, "tcp", in.addr).want(t, "REDOUBT CHANGES AFTER 0", "-"+resp.ErrNoChanges+"\r\n")
}

// A node that has not applied the entry of a position yet must not call it unknown.
func TestPositionOfANodeThatIsAhead(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 3, nil, func(c *replica.Config) {
		patient(c)
		c.Changes = changes.New(changes.Config{Dir: t.TempDir() + "/changes", Log: slog.New(slog.DiscardHandler)})
	})
	leader := leaderOf(t, nodes)
	ahead, behind := nodes[leader], nodes[(leader+1)%3]
	w := dial(t, "tcp", ahead.addr)
	for range 100 {
		w.want(t, "SET k v", "+OK\r\n")
		if err := behind.CheckPosition(behind.Changes(), ahead.Changes().Now(), ahead.replica.History(), nil); err != nil {
			t.Fatal(err)
		}
	}
}

// Members answer each other without a login, so also if all places for clients are taken.
func TestMembersAnswerOverTheirLink(t *testing.T) {
	t.Parallel()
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

func TestPasswordIsNoSecretForACluster(t *testing.T) {
	t.Parallel()
	in := startNodes(t, 2, nil, func(c *replica.Config) {
		c.ClusterSecrets, c.Passwords = []string{""}, func() []string { return []string{"p"} }
	})[0]
	await.Until(t, "the problem", func() bool { return in.replica.Recent().Problems.Has("no_secret") })
}

// Users protect only the port for clients.
func TestOpenPortForNodesIsAProblem(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		rules, secret, password string
		want                    bool
	}{
		{"off", "", "", true}, {">p", "", "", true}, {"-flushall", "", "", true},
		{"on", "", "", false}, {"off", "s", "", false}, {"off", "s", "p", false},
		{"off", "", "p", true}, {"off", "p", "p", true}, {"on", "", "p", false},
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
