package upgrade

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"redoubt/admin/backup"
	"redoubt/admin/convert"
	"redoubt/fsm"
	"redoubt/internal/await"
	"redoubt/lab/cluster"
	"redoubt/raft"
	"redoubt/replica"
	"redoubt/replica/machine"
	"redoubt/replica/valuefile"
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
	if is, err := convert.IsNeeded(dirAt(dir)); is || err != nil {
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

// play uses no executor of commands, as a later release. It visits the state after each entry.
func play(t *testing.T, dir string, visit func(raft.Entry, *fsm.Store)) {
	t.Helper()
	log, err := dirAt(dir).ReadLog(fsm.HighestLevel)
	must(t, err)
	config := fsm.Config{Databases: log.Identity.Databases}
	store, values, err := replica.LoadUnchanged(dirAt(dir), dirAt(t.TempDir()), log.Snapshot, config)
	defer values.Close()
	must(t, errors.Join(err, store.RaiseLevel(fsm.LevelEffects)))
	must(t, log.Each(func(entries []raft.Entry) error {
		for _, e := range entries {
			if machine.IsCommands(e) {
				return fmt.Errorf("entry %d has commands", e.Index)
			}
			if e.Type == raft.EntryCommand && fsm.IsEffects(e.Data) {
				must(t, store.Play(e.Index, e.Data, nil))
			}
			visit(e, store)
		}
		return nil
	}))
}

func hashesOf(t *testing.T, dir string) map[uint64]uint64 {
	t.Helper()
	hashes := map[uint64]uint64{}
	play(t, dir, func(e raft.Entry, store *fsm.Store) { hashes[e.Index] = store.Hash() })
	return hashes
}

func TestGoldenCommands(t *testing.T) {
	for _, version := range versionsOfCommands {
		if *recordCommands {
			recordGoldenCommands(t, releaseOf(t, version))
		}
		unpacked := unpack(t, version, commandsArchive)
		for _, name := range goldenDirectories {
			t.Run(version+"/"+name, func(t *testing.T) { testGoldenCommands(t, version, filepath.Join(unpacked, name)) })
		}
		t.Run(version+"/both nodes", func(t *testing.T) {
			leader := hashesOf(t, converted(t, filepath.Join(unpacked, "leader")))
			follower := hashesOf(t, converted(t, filepath.Join(unpacked, "follower")))
			for index, hash := range follower {
				if leader[index] != hash {
					t.Fatalf("after entry %d the leader has the hash %x, and the follower %x", index, leader[index], hash)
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
	var feeds [2][]string
	for i, dir := range []string{copyOf(t, golden), converted(t, copyOf(t, golden))} {
		r, n := startOn(t, present, dir, "--changes-retention", map[bool]string{true: "1gb", false: "0"}[hasFeed])
		check := func() {
			if got := readMore(t, n.Addr); !slices.Equal(got, replies) {
				t.Errorf("converted: %t, the replies are\n%s\nwant\n%s", i == 1, strings.Join(got, "\n"), strings.Join(replies, "\n"))
			}
		}
		check()
		if hasFeed {
			feeds[i] = r.changesOf(n, golden)
		}
		ask(t, n.Addr, "SET last 1")
		r.replace(n, present) // a node with cold values adds a delta
		check()
		r.stop(n)
	}
	if hasFeed && (len(feeds[0]) < 600 || !slices.Equal(feeds[0], feeds[1])) {
		t.Errorf("the feed has %d changes, and after a conversion %d, or others", len(feeds[0]), len(feeds[1]))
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
	log, err := dirAt(dir).ReadLog(fsm.HighestLevel)
	must(t, err)
	has := map[string]bool{"no snapshot": log.Snapshot == nil}
	if log.Snapshot != nil {
		chain, err := dirAt(dir).ChainOf(*log.Snapshot)
		must(t, err)
		has["a full snapshot"], has["a thin snapshot"], has["a delta"] = !chain[0].IsThin, chain[0].IsThin, len(chain) > 1
	}
	must(t, log.Each(func(entries []raft.Entry) error {
		for _, e := range entries {
			_, isPiece := fsm.EntryPiece(e.Data)
			has["a piece"] = has["a piece"] || isPiece
			has["a trial"] = has["a trial"] || fsm.IsTrialEntry(e.Data)
			has["a checkpoint"] = has["a checkpoint"] || len(e.Data) > 0 && e.Data[0] == 0xC0
			has["a tail"] = machine.IsCommands(e) && e.Index > log.HardState.Commit
		}
		return nil
	}))
	for _, want := range map[string][]string{
		"killed": {"no snapshot", "a checkpoint"}, "stopped": {"a full snapshot", "a checkpoint"},
		"cold": {"a thin snapshot", "a delta", "a trial"}, "long": {"a piece"},
		"leader": {"no snapshot", "a tail"}, "follower": {"a full snapshot"},
	}[filepath.Base(dir)] {
		if isOfLevel5 := want == "a delta" || want == "a trial"; !has[want] && !(isOfLevel5 && version == "0.2.0") {
			t.Errorf("the directory lacks %s", want)
		}
	}
}

// A later release restores a backup of commands in this way. Each moment must have the state that the executor gives.
func TestGoldenBackupsAsDirectories(t *testing.T) {
	for _, version := range versionsOfCommands {
		for _, archive := range []string{"data.tar.gz", commandsArchive} {
			path := filepath.Join(unpack(t, version, archive), "backup")
			place, err := backup.OpenPlace(path, backup.S3Options{})
			must(t, err)
			b, err := backup.Open(t.Context(), place)
			must(t, err)
			replay, err := b.Load(t.Context(), b.States[0])
			must(t, err)
			defer replay.Close()
			play(t, converted(t, directoryOfBackup(t, path, replay.Databases())), func(e raft.Entry, store *fsm.Store) {
				must(t, replay.Forward(t.Context(), e.Index))
				if want := replay.Store(); store.Hash() != want.Hash() || store.Date() != want.Date() {
					t.Fatalf("%s of %s: the state or the date after entry %d differs", archive, version, e.Index)
				}
			})
			if end := b.Ranges()[0].End; replay.Now() != end || end.Index == b.States[0].Index {
				t.Errorf("%s of %s: the converted log ends at %v, and the backup at %v", archive, version, replay.Now(), end)
			}
		}
	}
}

// directoryOfBackup lays out the only state of a place, and the entries after it. It executes nothing.
func directoryOfBackup(t *testing.T, place string, databases int) string {
	t.Helper()
	named := func(pattern string) []string {
		paths, _ := filepath.Glob(filepath.Join(place, pattern)) // the patterns are valid
		return paths
	}
	dir, id := dirAt(t.TempDir()), wal.NewIdentity("n1", databases)
	must(t, dir.CreateIdentity(id))
	state, create := slices.Concat(named("*.state"), named("*.thin"))[0], dir.CreateSnapshot
	content := bufio.NewReader(strings.NewReader(readFile(t, state)))
	if strings.HasSuffix(state, ".thin") {
		line, _ := content.ReadString('\n') // a checksum, and the value files
		_, ids, _ := strings.Cut(line, " ")
		files, err := valuefile.ParseManifest(ids)
		must(t, errors.Join(err, os.Mkdir(filepath.Join(dir.Path, wal.ValuesName), 0o700)))
		for _, f := range files {
			run(t, place, "cp", f.String()+".values", filepath.Join(dir.Path, wal.ValuesName, f.Name))
		}
		create = dir.CreateThinSnapshot
	}
	payload, err := wal.ReadSnapshot(content, state)
	must(t, err)
	snapshot, err := create(payload.Meta(), 1)
	must(t, err)
	_, err = io.Copy(snapshot, payload)
	must(t, err)
	_, err = snapshot.Commit()
	must(t, err)

	log, _, err := wal.Open(dir, id, wal.Options{BallastBytes: -1})
	must(t, err)
	must(t, log.NoteLevel(fsm.HighestLevel)) // a later release may do so for each new log
	for _, path := range named("*.log") {
		entries, err := wal.UnpackEntries(path, []byte(readFile(t, path)))
		must(t, err)
		end := entries[len(entries)-1]
		entries = slices.DeleteFunc(entries, func(e raft.Entry) bool { return e.Index <= log.Stats().LastIndex })
		_, err = log.Append([]raft.Write{{HardState: raft.HardState{Term: end.Term}, Entries: entries}})
		must(t, err)
	}
	must(t, log.Close())
	return dir.Path
}

// The log makes three times as many data as the converter has memory, and it changes values that have left the memory.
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
	values := files(t, filepath.Join(n.DataDir, wal.ValuesName))
	cmd := exec.Command(converter(t), n.DataDir)
	cmd.Env, cmd.Stderr = append(os.Environ(), fmt.Sprint("GOMEMLIMIT=", memoryBytes/10*9)), os.Stderr
	r.must(cmd.Start())
	peakKB := 0 // the figure of wait4 includes the memory of this process
	await.Until(t, "the converter has ended", func() bool {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", cmd.Process.Pid))
		_, rest, _ := strings.Cut(string(status), "RssAnon:")
		nowKB := 0
		_, err := fmt.Sscan(rest, &nowKB)
		peakKB = max(peakKB, nowKB)
		return err != nil
	})
	r.must(cmd.Wait())
	t.Logf("the converter has taken %d MB", peakKB>>10)
	if runtime.GOOS == "linux" && (peakKB == 0 || peakKB<<10 > memoryBytes) {
		t.Errorf("want up to %d MB", memoryBytes>>20)
	}
	if !slices.Equal(files(t, filepath.Join(n.DataDir, wal.ValuesName)), values) {
		t.Error("the value files have changed")
	}
	n.Program = present
	r.startNodes(n)
	if got, want := ask(t, n.Addr, "DBSIZE")+" "+ask(t, n.Addr, "STRLEN 0:1"), fmt.Sprint(100*keys, 10000+keys); got != want {
		t.Errorf("keys and length: %s, want %s", got, want)
	}
}
