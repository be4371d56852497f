package e2e

import (
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"redoubt/lab/cluster"
	"redoubt/raft"
	"redoubt/wal"
)

// The disks of a majority are lost. The remaining node becomes a new cluster with all acknowledged
// writes on its disk. Nodes of the old cluster are refused.
func TestRecoverAfterALostMajority(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, "--snapshot-bytes", "64kb")
	c.startAll()
	for i := range 100 {
		c.set(fmt.Sprintf("key:%d", i), strings.Repeat("x", 1000)+fmt.Sprint(i))
	}
	c.awaitEqualState()
	left, stale, lost := c.nodes[2], c.nodes[1], c.nodes[0]
	refusedBy(t, left, exitError, "in use")
	for _, n := range c.nodes {
		n.Kill()
	}
	if err := os.RemoveAll(lost.DataDir); err != nil {
		t.Fatal(err)
	}

	before := tree(t, left.DataDir)
	refusedBy(t, left, exitError, "are a majority of the voters", "--compare", stale.DataDir)
	runs := savedRuns(t, stale.DataDir)
	runs.Stale = "n3" // an old copy does not start, so it is no part of a majority
	check(t, wal.Dir{Path: stale.DataDir, FS: wal.OS()}.SaveRuns(&runs))
	mustRecover(t, left, "--dry-run", "--compare", stale.DataDir)
	text := mustRecover(t, left, "--dry-run")
	for _, want := range []string{"Node n3 of cluster", "What may be lost", "What may appear", "n1 " + lost.Addr, "snapshot", "dry run"} {
		if !strings.Contains(text, want) {
			t.Errorf("the report does not say %q:\n%s", want, text)
		}
	}
	refusedBy(t, left, exitError, "nothing was changed") // because standard input is empty
	if !maps.Equal(tree(t, left.DataDir), before) {
		t.Fatal("the directory was changed without a confirmation")
	}

	text = mustRecover(t, left, "--yes")
	if want := "redoubt serve --id n3 --data-dir " + left.DataDir + " --addr " + left.Addr + " --peer-addr " + left.PeerAddr; !strings.Contains(text, want) {
		t.Errorf("no %q in:\n%s", want, text)
	}
	refusedBy(t, left, exitError, "nothing to recover")
	c.start(left)
	c.awaitReady(left)
	for i := range 100 {
		c.wantGet(left, fmt.Sprintf("key:%d", i), strings.Repeat("x", 1000)+fmt.Sprint(i))
	}
	client := left.client()
	defer client.Close()
	if err := client.Set(background(t), "after", "1", 0).Err(); err != nil {
		t.Error(err)
	}

	// One node of the old cluster still has its data, and one is new but has the old list of
	// members. They start one after the other, because the old one would also refuse the new one.
	for _, n := range []*testNode{stale, lost} {
		c.start(n)
		if code := c.awaitExit(n); code != exitRefused || !strings.Contains(n.logText(), "another cluster") {
			t.Errorf("%s of the old cluster: exit code %d", n.ID, code)
		}
	}
	c.wantGet(left, "after", "1")
	if s, ok := left.status(); !ok || s.Role != "leader" || len(s.Members) != 1 {
		t.Errorf("status: %+v", s)
	}
	if res, err := http.Get("http://" + left.HTTPAddr + "/readyz"); err != nil || res.StatusCode != http.StatusOK {
		t.Errorf("readyz: %v, %v", res, err)
	}
}

// These directories are written by the test, without a running cluster.
func TestRecoverChoosesTheBestLog(t *testing.T) {
	t.Parallel()
	voters := raft.Configuration{Members: []raft.Member{
		{ID: "n1", Role: raft.Voter, Addr: "h1:1", PeerAddr: "h1:2"}, {ID: "n2", Role: raft.Voter, Addr: "h2:1", PeerAddr: "h2:2"},
		{ID: "n3", Role: raft.Voter, Addr: "h3:1", PeerAddr: "h3:2"}, {ID: "n4", Role: raft.Voter, Addr: "h4:1", PeerAddr: "h4:2"},
		{ID: "n5", Role: raft.Voter, Addr: "h5:1", PeerAddr: "h5:2"},
	}}
	removed := raft.Configuration{Members: voters.Members[1:], Removed: []raft.NodeID{"n1"}}
	config := func(c raft.Configuration) []byte { return c.Append(nil) }
	longer := dirOf(t, "n1", voters, 2, 9, nil)
	later := dirOf(t, "n2", voters, 3, 7, nil)
	other := dirOf(t, "n3", voters, 3, 7, nil)
	empty, link := t.TempDir(), filepath.Join(t.TempDir(), "link")
	if err := os.Symlink(later, link); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		name string
		args []string
		code int
		want string
	}{
		{"a later term is better than a longer log", []string{"--data-dir", longer, "--id", "n1", "--compare", later}, exitError, "n2 in " + later + " has a better log"},
		{"unless forced", []string{"--data-dir", longer, "--id", "n1", "--compare", later, "--force"}, exitOK, "dry run"},
		{"the best one", []string{"--data-dir", later, "--id", "n2", "--compare", longer}, exitOK, "n2   term 3, index 7"},
		{"a majority", []string{"--data-dir", later, "--id", "n2", "--compare", longer + "," + other}, exitError, "start them, and no data is lost"},
		{"one twice", []string{"--data-dir", later, "--id", "n2", "--compare", later}, exitError, "both belong to node n2"},
		{"another id", []string{"--data-dir", later, "--id", "n3"}, exitError, "belongs to node n2, not to n3"},
		{"nothing in it", []string{"--data-dir", empty, "--id", "n3"}, exitError, empty + " is not a data directory: it has no file IDENTITY"},
		{"nothing there", []string{"--data-dir", "nope", "--id", "n3"}, exitError, "nope: no such file or directory"},
		{"nothing to compare with", []string{"--data-dir", later, "--id", "n2", "--compare", "nope"}, exitError, "--compare: stat nope: no such file or directory"},
		{"an empty name at the end", []string{"--data-dir", later, "--id", "n2", "--compare", longer + ","}, exitError, "--compare: stat : no such file or directory"},
		{"only an empty name", []string{"--data-dir", longer, "--id", "n1", "--compare", ""}, exitError, "--compare: stat : no such file or directory"},
		{"an empty name in a second flag", []string{"--data-dir", longer, "--id", "n1", "--compare", later, "--compare="}, exitError, "--compare: stat : no such file or directory"},
		{"a majority in two flags", []string{"--data-dir", later, "--id", "n2", "--compare", longer, "--compare", other}, exitError, "start them, and no data is lost"},
		{"a link", []string{"--data-dir", link, "--id", "n2"}, exitError, link + " is a link to " + later},
		{"what a link leads to", []string{"--data-dir", link + "/", "--id", "n2"}, exitError, "use --data-dir " + later},
		{"an empty log", []string{"--data-dir", dirOf(t, "n1", voters, 0, 0, nil), "--id", "n1"}, exitError, "nothing to recover"},
		{"removed", []string{"--data-dir", dirOf(t, "n1", voters, 1, 2, config(removed)), "--id", "n1"}, exitError, "recover another node"},
		{"not a member", []string{"--data-dir", dirOf(t, "n9", voters, 1, 2, nil), "--id", "n9"}, exitError, "--announce"},
		{"not a member, with an address", []string{"--data-dir", dirOf(t, "n9", voters, 1, 2, nil), "--id", "n9", "--announce", "h9:1"}, exitOK, "dry run"},
		{"a later name", []string{"--data-dir", dirOf(t, "n9.2", voters, 1, 2, nil), "--id", "n9", "--announce", "h9:1"}, exitOK, "dry run"},
		{"no id", []string{"--data-dir", later}, exitUsage, "--id"},
		{"no address", []string{"--data-dir", later, "--id", "n2", "--announce", ":1"}, exitUsage, "--announce"},
		{"an argument", []string{"--data-dir", later, "--id", "n2", "now"}, exitUsage, `"now"`},
	} {
		var out, errs bytes.Buffer
		code := runCommand(t.Context(), "recover", append([]string{"--dry-run"}, test.args...), &out, &errs)
		if text := out.String() + errs.String(); code != test.code || !strings.Contains(text, test.want) {
			t.Errorf("%s: exit code %d, want %d and %q:\n%s", test.name, code, test.code, test.want, text)
		}
	}
}

// If a change of the voters was not complete, the joint configuration has no effect after the
// recovery.
func TestRecoverFromAJointConfiguration(t *testing.T) {
	t.Parallel()
	joint := raft.Configuration{Members: []raft.Member{
		{ID: "n1", Role: raft.Leaving, Addr: "h1:1", PeerAddr: "h1:2", Incarnation: 1, Outgoing: true},
		{ID: "n2", Role: raft.Voter, Addr: "h2:1", PeerAddr: "h2:2", Incarnation: 2, Outgoing: true},
		{ID: "n3", Role: raft.Voter, Addr: "h3:1", PeerAddr: "h3:2", Incarnation: 3},
	}, Removed: []raft.NodeID{"n0"}}
	dir := dirOf(t, "n3", joint, 4, 6, joint.Append(nil))
	var out, errs bytes.Buffer
	if code := runCommand(t.Context(), "recover", []string{"--data-dir", dir, "--id", "n3", "--announce", "new:1@2", "--yes"}, &out, &errs); code != exitOK {
		t.Fatalf("exit code %d: %s", code, errs.String())
	}
	_, found, err := wal.Dir{Path: dir, FS: wal.OS()}.Inspect()
	if err != nil {
		t.Fatal(err)
	}
	config, err := found.Config()
	index, term := found.Last()
	commit := max(found.HardState.Commit, found.Snapshot.Index)
	want := raft.Configuration{
		Members: []raft.Member{{ID: "n3", Role: raft.Voter, Addr: "new:1", PeerAddr: "new:2", Incarnation: 3}}, Removed: []raft.NodeID{"n0", "n1", "n2"},
	}
	if err != nil || fmt.Sprint(config) != fmt.Sprint(want) || commit != index || index != 7 || term != 5 {
		t.Errorf("%+v, committed %d of %d, term %d, %v", config, commit, index, term, err)
	}
}

// Ctrl-C at the question changes nothing, and the command says so.
func TestRecoverIsInterruptedAtItsQuestion(t *testing.T) {
	t.Parallel()
	voters := raft.Configuration{Members: []raft.Member{
		{ID: "n1", Role: raft.Voter, Addr: "h1:1", PeerAddr: "h1:2"}, {ID: "n2", Role: raft.Voter, Addr: "h2:1", PeerAddr: "h2:2"},
	}}
	n := &testNode{&cluster.Node{ID: "n1", DataDir: dirOf(t, "n1", voters, 1, 3, nil)}}
	before := tree(t, n.DataDir)
	cmd := recoverProcess(t, n, nil)
	typed, err := cmd.StdinPipe() // stays open
	if err != nil {
		t.Fatal(err)
	}
	defer typed.Close()
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	var errs strings.Builder
	cmd.Stderr = &errs
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	context.AfterFunc(background(t), func() { cmd.Process.Kill() })
	for asked, b := "", make([]byte, 4096); !strings.Contains(asked, "Type n1 to continue"); {
		k, err := out.Read(b)
		asked += string(b[:k])
		if err != nil {
			t.Fatalf("%v after:\n%s%s", err, asked, errs.String())
		}
	}
	if err := cmd.Process.Signal(syscall.SIGINT); err != nil {
		t.Fatal(err)
	}
	cmd.Wait()
	if code := cmd.ProcessState.ExitCode(); code != exitError || errs.String() != "redoubt: nothing was changed\n" {
		t.Errorf("exit code %d, standard error %q", code, errs.String())
	}
	if !maps.Equal(tree(t, n.DataDir), before) {
		t.Error("something was changed")
	}
}

// dirOf writes the data directory of a node with entries of one term. The last entry is the
// configuration, if there is one. The incarnation is the digit in the id.
func dirOf(t *testing.T, id raft.NodeID, bootstrap raft.Configuration, term, last uint64, config []byte) string {
	t.Helper()
	dir := wal.Dir{Path: filepath.Join(t.TempDir(), "data"), FS: wal.OS()}
	identity := wal.Identity{
		ClusterID: strings.Repeat("a", 32), NodeID: id, Incarnation: uint64(id[1] - '0'), Databases: 16, Bootstrap: bootstrap,
	}
	if err := dir.CreateIdentity(identity); err != nil {
		t.Fatal(err)
	}
	log, _, err := wal.Open(dir, identity, wal.Options{BallastBytes: -1})
	if err != nil {
		t.Fatal(err)
	}
	for i := uint64(1); i <= last; i++ {
		e := raft.Entry{Index: i, Term: term, Type: raft.EntryNoOp}
		if i == last && config != nil {
			e.Type, e.Data = raft.EntryConfig, config
		}
		w := raft.Write{HardState: raft.HardState{Term: term}, Entries: []raft.Entry{e}, MustSync: true}
		if _, err := log.Append([]raft.Write{w}); err != nil {
			t.Fatal(err)
		}
	}
	if err := log.Close(); err != nil {
		t.Fatal(err)
	}
	return dir.Path
}

// recoverProcess returns the command redoubt recover for the node, with an empty standard input.
func recoverProcess(t *testing.T, n *testNode, args []string) *exec.Cmd {
	t.Helper()
	return exec.Command(program, append([]string{"recover", "--data-dir", n.DataDir, "--id", n.ID}, args...)...)
}

func mustRecover(t *testing.T, n *testNode, args ...string) string {
	t.Helper()
	out, err := recoverProcess(t, n, args).CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %v\n%s", args, err, out)
	}
	return string(out)
}

func refusedBy(t *testing.T, n *testNode, code int, want string, args ...string) {
	t.Helper()
	cmd := recoverProcess(t, n, args)
	out, _ := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != code || !bytes.Contains(out, []byte(want)) {
		t.Errorf("%v: exit code %d, want %d and %q:\n%s", args, cmd.ProcessState.ExitCode(), code, want, out)
	}
}

// tree returns the content and the modification time of every file in a directory.
func tree(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := map[string]string{}
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		data, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		info, err := d.Info()
		files[path] = fmt.Sprint(info.ModTime(), info.Mode()) + string(data)
		return err
	})
	if err != nil || len(files) == 0 {
		t.Fatalf("%s: %d files, %v", dir, len(files), err)
	}
	return files
}
