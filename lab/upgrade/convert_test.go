package upgrade

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"redoubt/admin/backup"
	"redoubt/admin/convert"
	"redoubt/fsm"
	"redoubt/lab/cluster"
	"redoubt/raft"
	"redoubt/replica/applier"
	"redoubt/resp"
	"redoubt/wal"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func dirAt(path string) wal.Dir { return wal.Dir{Path: path, FS: wal.OS()} }

func unpack(t *testing.T, version, archive string) (dir string) {
	t.Helper()
	dir = t.TempDir()
	run(t, ".", "tar", "-xzf", goldenPath(version, archive), "-C", dir)
	return dir
}

func copyOf(t *testing.T, dir string) (path string) {
	t.Helper()
	path = filepath.Join(t.TempDir(), filepath.Base(dir))
	run(t, ".", "cp", "-a", dir, path)
	return path
}

// converted runs the program on a directory, and returns that.
func converted(t *testing.T, dir string) string {
	t.Helper()
	if out := run(t, ".", converter(t), dir); out != "" {
		t.Errorf("the converter prints %q", out)
	}
	if is, err := convert.IsNeeded(dirAt(dir), 0); is || err != nil {
		t.Fatalf("the converter is still needed: %t, %v", is, err)
	}
	return dir
}

// startOn starts a single node. A directory of a cluster is recovered first, which commits all its entries.
func startOn(t *testing.T, program, dir string, args ...string) (*running, *cluster.Node) {
	t.Helper()
	r := layOut(t, cluster.Config{Program: program, Nodes: 1, Args: args})
	n := r.cluster.Nodes[0]
	id, _, err := dirAt(dir).LoadIdentity()
	r.must(err)
	n.ID, n.DataDir = string(id.NodeID), dir
	if isOfCluster(filepath.Base(dir)) {
		run(t, ".", program, "recover", "--data-dir", dir, "--id", n.ID, "--announce", n.Announced(), "--yes")
	}
	r.startNodes(n)
	return r, n
}

// readLog returns the snapshot of a directory, which may be nil, and the entries after it. It changes nothing.
func readLog(t *testing.T, dir string) (snapshot *wal.SnapshotFile, entries []raft.Entry) {
	t.Helper()
	id, _, err := dirAt(dir).LoadIdentity()
	must(t, err)
	_, _, err = wal.Open(dirAt(dir), id, wal.Options{Accept: func(log *wal.Log, file *wal.SnapshotFile) error {
		snapshot = file
		for after := cmp.Or(file, &wal.SnapshotFile{}).Meta.Index; ; after = entries[len(entries)-1].Index {
			more, err := log.Entries(after)
			if len(more) == 0 {
				return cmp.Or(err, io.EOF)
			}
			entries = append(entries, more...)
		}
	}})
	if err != io.EOF {
		t.Fatal(err)
	}
	return snapshot, entries
}

// moment is the state after an entry.
type moment struct {
	hash   uint64
	dateMs int64
}

// momentsOf plays the log of a directory without value files.
func momentsOf(t *testing.T, dir string) map[uint64]moment {
	t.Helper()
	snapshot, entries := readLog(t, dir)
	store := fsm.New(fsm.Config{})
	if snapshot != nil {
		payload, err := snapshot.Open()
		must(t, err)
		defer payload.Close()
		store, err = fsm.Restore(payload, fsm.Config{})
		must(t, err)
	}
	moments, player := map[uint64]moment{}, applier.New(store, raft.SnapshotMeta{}, 0, applier.Hooks{})
	for _, e := range entries {
		must(t, player.Replay(e))
		moments[e.Index] = moment{store.Hash(), store.Date()}
	}
	must(t, player.Contradiction())
	return moments
}

func TestGoldenCommands(t *testing.T) {
	install(t, converter(t))
	for _, version := range versionsOfCommands {
		if *recordCommands {
			recordGoldenCommands(t, releaseOf(t, version))
		}
		unpacked := unpack(t, version, commandsArchive)
		for _, name := range goldenDirectories {
			t.Run(version+"/"+name, func(t *testing.T) { testGoldenCommands(t, version, filepath.Join(unpacked, name)) })
		}
		t.Run(version+"/both nodes", func(t *testing.T) {
			leader := momentsOf(t, converted(t, filepath.Join(unpacked, "leader")))
			follower := momentsOf(t, converted(t, filepath.Join(unpacked, "follower")))
			for index, m := range follower {
				if leader[index] != m {
					t.Fatalf("after entry %d the leader has %+v, and the follower %+v", index, leader[index], m)
				}
			}
			if len(follower) < 600 || len(leader) < len(follower)+250 {
				t.Errorf("the leader has %d entries, and the follower %d", len(leader), len(follower))
			}
		})
	}
}

func testGoldenCommands(t *testing.T, version, golden string) {
	if testing.Short() && filepath.Base(golden) == "long" {
		t.Skip("takes seconds: make nightly and make upgrade run it")
	}
	wantContents(t, version, golden)
	replies := strings.Split(readFile(t, golden+".replies"), "\n")
	// A feed of the long entry would only take time. A recovery changes the history in each position.
	hasFeed := filepath.Base(golden) != "long" && !isOfCluster(filepath.Base(golden))
	feedOf := func(program string) (feed []string) {
		r, n := startOn(t, program, copyOf(t, golden), "--changes-retention", map[bool]string{true: "1gb", false: "0"}[hasFeed])
		check := func() {
			if got := readMore(t, n.Addr); !slices.Equal(got, replies) {
				t.Errorf("%s replies\n%s\nwant\n%s", program, strings.Join(got, "\n"), strings.Join(replies, "\n"))
			}
		}
		check()
		if hasFeed {
			feed = r.changesOf(n, golden)
		}
		ask(t, n.Addr, "SET last 1")
		r.replace(n, present) // a node with cold values adds a delta
		check()
		r.stop(n)
		return feed
	}
	feed := feedOf(present)
	if hasFeed && len(feed) < 600 {
		t.Errorf("the feed has %d changes", len(feed))
	}
	if testing.Short() {
		return
	}
	if executed := feedOf(bridge(t).build(t)); !slices.Equal(feed, executed) {
		t.Errorf("the feed has %d changes, and after a conversion %d, or others", len(executed), len(feed))
	}
}

// changesOf returns the changes that the entries of a directory have made, with their positions.
func (r *running) changesOf(n *cluster.Node, dir string) (changes []string) {
	r.Helper()
	_, rec, err := dirAt(dir).Inspect()
	r.must(err)
	last, _ := rec.Last()
	c, err := resp.Dial(n.Addr, patience)
	r.must(err)
	defer c.Close()
	for position := fmt.Sprint(rec.Snapshot.Index); ; {
		page, err := c.Call("REDOUBT", "CHANGES", "AFTER", position, "COUNT", "1000")
		r.must(err)
		for _, change := range page.Array[1].Array {
			var index uint64
			_, err := fmt.Sscanf(change.Array[0].Str, "%d", &index)
			r.must(err)
			if index <= last {
				changes = append(changes, change.String())
			}
		}
		if len(page.Array[1].Array) == 0 {
			return changes
		}
		position = page.Array[0].Str
	}
}

// wantContents checks that a golden directory has what it stands for.
func wantContents(t *testing.T, version, dir string) {
	t.Helper()
	_, found, err := dirAt(dir).Inspect()
	must(t, err)
	snapshot, entries := readLog(t, dir)
	has := map[string]bool{"no snapshot": snapshot == nil}
	if snapshot != nil {
		chain, err := dirAt(dir).ChainOf(*snapshot)
		must(t, err)
		has["a full snapshot"], has["a thin snapshot"], has["a delta"] = !chain[0].IsThin, chain[0].IsThin, len(chain) > 1
	}
	for _, e := range entries {
		_, isPiece := fsm.EntryPiece(e.Data)
		has["a piece"] = has["a piece"] || isPiece
		has["a checkpoint"] = has["a checkpoint"] || applier.IsCheckpoint(e)
		has["a tail"] = applier.IsCommands(e) && e.Index > found.HardState.Commit
	}
	for _, want := range map[string][]string{
		"killed": {"no snapshot", "a checkpoint"}, "stopped": {"a full snapshot", "a checkpoint"},
		"cold": {"a thin snapshot", "a delta"}, "long": {"a piece"},
		"leader": {"no snapshot", "a tail"}, "follower": {"a full snapshot"},
	}[filepath.Base(dir)] {
		if !has[want] && !(want == "a delta" && version == "0.2.0") {
			t.Errorf("the directory lacks %s", want)
		}
	}
}

// The backup has the same log as the directory "killed". Each moment must have the state that this node had.
func TestGoldenBackupsHaveEachMoment(t *testing.T) {
	install(t, converter(t))
	for _, version := range versionsOfCommands {
		unpacked := unpack(t, version, commandsArchive)
		moments, path := momentsOf(t, converted(t, filepath.Join(unpacked, "killed"))), filepath.Join(unpacked, "backup")
		before := files(t, path)
		place, err := backup.OpenPlace(path, backup.S3Options{})
		must(t, err)
		b, err := backup.Open(t.Context(), place)
		must(t, err)
		b.ScratchDir = t.TempDir()
		first, end := b.States[0], b.Ranges()[0].End
		replay, err := b.Load(t.Context(), first, end.Index)
		must(t, err)
		for index := first.Index; index <= end.Index; index++ {
			must(t, replay.Forward(t.Context(), index))
			if got := (moment{replay.Store().Hash(), replay.Now().Ms}); got != moments[index] {
				t.Fatalf("%s: after entry %d the backup has %+v, want %+v", version, index, got, moments[index])
			}
		}
		replay.Close()
		for _, ms := range []int64{first.Ms, (first.Ms + end.Ms) / 2, end.Ms} {
			replay, err := b.At(t.Context(), backup.Until{Ms: ms})
			must(t, err)
			now := replay.Now()
			if replay.Store().Hash() != moments[now.Index].hash || now.Ms > ms || now != end && moments[now.Index+1].dateMs <= ms {
				t.Errorf("%s: %s gives %v, or another state", version, backup.FormatTime(ms), now)
			}
			replay.Close()
		}
		if done, err := b.Verify(t.Context()); err != nil || done.Compared < 2 || done.Entries < 600 {
			t.Errorf("%s: %+v was verified: %v", version, done, err)
		}
		if left, _ := os.ReadDir(b.ScratchDir); len(left) > 0 || !slices.Equal(files(t, path), before) {
			t.Errorf("%s: the replays have left %v, or have changed the place", version, left)
		}
	}
}

// The golden directory goes on as a node of this version, and its backup in the same place.
func TestGoldenBackupsGoOn(t *testing.T) {
	install(t, converter(t))
	for _, version := range versionsOfCommands {
		unpacked := unpack(t, version, commandsArchive)
		r, n := startOn(t, present, filepath.Join(unpacked, "killed"))
		s := &storedCounter{running: r, place: filepath.Join(unpacked, "backup")}
		isAbout := func(file string) bool { return strings.Contains(file, "/BACKUP ") }
		before := slices.DeleteFunc(files(t, s.place), isAbout)
		for range 2 { // by default, the age of the golden state would cause a new one
			s.backUp(present, "--state-every", "36500d")
		}
		if after := files(t, s.place); slices.ContainsFunc(before, func(f string) bool { return !slices.Contains(after, f) }) {
			t.Errorf("%s: files of the place were rewritten", version)
		}
		if b := s.open(); len(b.States) != 1 || len(b.Ranges()) != 1 {
			t.Errorf("%s: the place has %v", version, b.Ranges())
		}
		r.stop(n)
		s.wantEachMoment()
	}
}

// The converter gets the memory of the node. The log makes three times as many data, and it changes values that have left the memory.
func TestConversionOfMoreDataThanMemory(t *testing.T) {
	const memoryBytes, keys = 128 << 20, 400
	from := releaseOf(t, "0.3.0")
	r := layOut(t, cluster.Config{Program: from.build(t), Nodes: 1, Args: littleMemory})
	n := r.cluster.Nodes[0]
	r.startNodes(n)
	r.awaitLevel(from.level())
	for i := range keys {
		runOn(t, n.Addr, fmt.Sprint(i), "for i=1,100 do r('set',k..':'..i,text(i,10):rep(1000)) end r('append','0:1','x')")
		if i == keys/4 {
			ask(t, n.Addr, "SAVE")
		}
	}
	r.kill(n)
	pidFile := filepath.Join(t.TempDir(), "pid")
	installScript(t, fmt.Sprintf(`echo $$ >'%s'; exec '%s' "$@"`, pidFile, converter(t)))
	n.Program = present
	r.must(n.Start())
	pid := awaitPid(t, pidFile)
	peakKB := 0
	usedKB := func(pid int) (kb int) {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
		_, rest, _ := strings.Cut(string(status), "RssAnon:")
		_, _ = fmt.Sscan(rest, &kb) // a process that has ended has none
		return kb
	}
	r.must(n.Await(r.ctx, "the converter has ended", func() bool {
		nodeKB, converterKB := usedKB(n.Pid()), usedKB(pid)
		if converterKB > 0 {
			peakKB = max(peakKB, nodeKB+converterKB)
		}
		return converterKB == 0
	}))
	t.Logf("the node and the converter have taken %d MB", peakKB>>10)
	if runtime.GOOS == "linux" && (peakKB == 0 || peakKB<<10 > memoryBytes) {
		t.Errorf("want up to %d MB", memoryBytes>>20)
	}
	r.must(n.AwaitReady(r.ctx))
	if got, want := ask(t, n.Addr, "DBSIZE")+" "+ask(t, n.Addr, "STRLEN 0:1"), fmt.Sprint(100*keys, 10000+keys); got != want {
		t.Errorf("keys and length: %s, want %s", got, want)
	}
}
