package redisdir

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"redoubt/admin/transfer"
	"redoubt/fsm"
	"redoubt/fsm/rdb"
	"redoubt/resp"
	"redoubt/wal"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// state is a node whose only key has the name and the value "v".
type state struct {
	value, history string
	position       uint64

	freeBytes, reserveBytes int64
	whileWriting            func()
}

func nodeWith(value string) *state {
	return &state{value: value, history: "own", position: 7, freeBytes: math.MaxInt64}
}

func (s *state) History() string               { return s.history }
func (s *state) MakeDiskRoom(bytes int64) bool { return bytes <= s.freeBytes }
func (s *state) DataBytes() int64              { return int64(len(s.value)) }
func (s *state) SnapshotReserveBytes() int64   { return s.reserveBytes }

func (s *state) WriteRDB(_ context.Context, d rdb.Dialect, out io.Writer) (uint64, error) {
	if s.whileWriting != nil {
		s.whileWriting()
	}
	w := rdb.NewFileWriter(d, func(piece []byte) error {
		_, err := out.Write(piece)
		return err
	})
	if s.history != "" {
		w.Info(fsm.HistoryInfo, s.history)
		w.Info(fsm.PositionInfo, strconv.FormatUint(s.position, 10))
	}
	w.Key([]byte("v"), 0)
	w.String(len(s.value), slices.Values([][]byte{[]byte(s.value)}))
	return s.position, w.End()
}

func (s *state) file() string {
	var file strings.Builder
	_, _ = s.WriteRDB(context.Background(), rdb.Redis7, &file) // a Builder never fails
	return file.String()
}

func dumpOf(value string) string { return (&state{value: value}).file() }
func aofOf(value string) string  { return string(resp.AppendCommand(nil, "SET", "v", value)) }

type files map[string]string

func partsOf(value string) files {
	return files{"appendonlydir/appendonly.aof.manifest": "file 1 seq 1 type i\n", "appendonlydir/1": aofOf(value)}
}

func (f files) with(name, content string) files {
	all := maps.Clone(f)
	all[name] = content
	return all
}

// writeTo gives all files the same time, because an import ignores a file that is older than the chosen one.
func (f files) writeTo(t *testing.T, path string) {
	t.Helper()
	now := time.Now()
	for name, content := range f {
		check(t, os.MkdirAll(filepath.Dir(filepath.Join(path, name)), 0o700))
		check(t, os.WriteFile(filepath.Join(path, name), []byte(content), 0o600))
		check(t, os.Chtimes(filepath.Join(path, name), now, now))
	}
}

func filesIn(t *testing.T, path string) files {
	t.Helper()
	all := files{}
	check(t, fs.WalkDir(os.DirFS(path), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := os.ReadFile(filepath.Join(path, name))
		all[name] = string(content)
		return err
	}))
	return all
}

func dirAt(path, appendOnly string, disk wal.FS) *Dir {
	return New(Config{
		Own: wal.Dir{Path: path, FS: disk}, IsOfRedis: true, Log: slog.New(slog.DiscardHandler),
		Files: transfer.VolumeOptions{
			AppendOnly: appendOnly, DBFilename: "dump.rdb", AppendFilename: "appendonly.aof", AppendDirname: "appendonlydir",
		},
	})
}

type noOutput struct{}

func (noOutput) Show(string)   {}
func (noOutput) Say(string)    {}
func (noOutput) Result(string) {}

// imported returns a directory whose node has imported these files.
func imported(t *testing.T, old files, appendOnly string, disk wal.FS) *Dir {
	t.Helper()
	d := dirAt(t.TempDir(), appendOnly, disk)
	old.writeTo(t, d.path(""))
	volume := d.Volume()
	o := transfer.Options{World: transfer.System{}, Output: noOutput{}}
	_, err := volume.Load(t.Context(), o, transfer.Capacity{Databases: 1}, nil)
	check(t, err)
	check(t, d.Import(volume, 5))
	return d
}

// upgraded returns a directory of release 0.2.0, which has no record.
func upgraded(t *testing.T, old files, appendOnly string, disk wal.FS) *Dir {
	t.Helper()
	d := dirAt(t.TempDir(), appendOnly, disk)
	old.writeTo(t, d.path(""))
	_, err := d.Open()
	check(t, err)
	return d
}

// loadedByRedis returns the contents of the files that Redis would load.
func loadedByRedis(t *testing.T, d *Dir) (content string) {
	t.Helper()
	all := filesIn(t, d.path(""))
	for _, s := range d.dataSets() {
		for _, path := range s.Paths {
			if s.IsChosen {
				content += all[path]
			}
		}
	}
	return content
}

// renameHook calls a function before each change of a name. A crash can leave the directory as it is then.
type renameHook struct {
	wal.FS
	before func()
}

func (h *renameHook) Rename(from, to string) error {
	h.before()
	return h.FS.Rename(from, to)
}

func (h *renameHook) Remove(path string) error {
	h.before()
	return h.FS.Remove(path)
}

func TestCrashAtEachStepOfAWrite(t *testing.T) {
	for _, test := range []struct {
		name, appendOnly string
		old              files
	}{
		{"RDB", "", files{"dump.rdb": dumpOf("old")}},
		{"single AOF", "yes", files{"appendonly.aof": aofOf("old")}},
		{"parts", "yes", partsOf("old")},
		{"parts and a single AOF", "yes", partsOf("old").with("appendonly.aof", aofOf("old"))},
		{"parts beside a file of the user", "yes", partsOf("old").with("appendonlydir/notes", "mine")},
	} {
		for _, isImported := range []bool{true, false} {
			t.Run(fmt.Sprint(test.name, ", imported ", isImported), func(t *testing.T) {
				disk, open := &renameHook{wal.OS(), func() {}}, upgraded
				if isImported {
					open = imported
				}
				d, node := open(t, test.old, test.appendOnly, disk), nodeWith("new")
				old := loadedByRedis(t, d)
				var crashes []files
				disk.before = func() { crashes = append(crashes, filesIn(t, d.path(""))) }
				check(t, writeChosen(t, d, node))
				for i, left := range append(crashes, filesIn(t, d.path(""))) {
					after := dirAt(t.TempDir(), test.appendOnly, wal.OS())
					left.writeTo(t, after.path(""))
					if got := loadedByRedis(t, after); got != old && !strings.Contains(got, "new") && (isImported || got != "") {
						t.Errorf("step %d: Redis would load %q", i, got)
					}
					if mustImport, err := after.Open(); mustImport || err != nil {
						t.Errorf("step %d: the start gives %v, %v", i, mustImport, err)
					}
					check(t, writeChosen(t, after, nodeWith("newer")))
					if got := loadedByRedis(t, after); !strings.Contains(got, "newer") {
						t.Errorf("step %d: after the next write Redis would load %q", i, got)
					}
					wantKept(t, after, test.old, isImported)
				}
				if left := filesIn(t, d.path("")); isImported && len(left) != 2+strings.Count(test.name, "user") {
					t.Errorf("the write has left %q", slices.Collect(maps.Keys(left)))
				}
			})
		}
	}
}

func writeChosen(t *testing.T, d *Dir, node Source) error {
	if d.usesAOF() {
		return d.WriteAOF(t.Context(), node)
	}
	return d.WriteRDB(t.Context(), node)
}

// wantKept checks that the old files still exist under any name, unless the node has their data.
func wantKept(t *testing.T, d *Dir, old files, isImported bool) {
	t.Helper()
	contents := slices.Collect(maps.Values(filesIn(t, d.path(""))))
	for name, content := range old {
		if (!isImported || content == "mine") && !slices.Contains(contents, content) {
			t.Errorf("%s is gone", name)
		}
	}
}

// closeLog pretends that the node has closed its log after a frame.
func closeLog(t *testing.T, d *Dir, frame uint64, isClean bool) {
	t.Helper()
	sealed, err := wal.Seal(map[string]any{"Seq": frame, "Clean": isClean})
	check(t, err)
	check(t, os.WriteFile(d.path("HIGHWATER"), sealed, 0o600))
}

func TestWhatAStartDoesWithTheFiles(t *testing.T) {
	const starts, imports, refuses = "starts", "imports", "refuses"
	written, export, backup := nodeWith("new").file(), nodeWith("newer"), nodeWith("older")
	export.position, backup.position = 8, 6
	for _, test := range []struct {
		name                       string
		appendOnly, nextAppendOnly string
		changes                    files
		afterHandover, otherwise   string
	}{
		{"no change", "", "", nil, starts, starts},
		{"a copy with other times", "", "", files{"dump.rdb": written}, starts, starts},
		{"an empty AOF", "", "", files{"appendonly.aof": ""}, starts, starts},
		{"Redis has saved", "", "", files{"dump.rdb": dumpOf("redis")}, imports, refuses},
		{"the imported file is back", "", "", files{"dump.rdb": dumpOf("old")}, imports, refuses},
		{"an older backup", "", "", files{"dump.rdb": backup.file()}, imports, refuses},
		{"redis-cli --rdb", "", "", files{"dump.rdb": export.file()}, imports, starts},
		{"Redis has appended", "yes", "yes", files{"appendonly.aof": written + aofOf("redis")}, imports, refuses},
		{"Redis has emptied its AOF", "yes", "yes", files{"appendonly.aof": ""}, imports, starts},
		{"another Redis uses the directory of the AOF", "yes", "yes", files{"appendonlydir/b.aof": "x"}, starts, starts},
		{"Redis has an AOF in parts", "yes", "yes", partsOf("redis"), imports, refuses},
		{"Redis has begun an AOF, without the node's data", "", "yes", partsOf("redis"), refuses, refuses},
		{"Redis has run without the node's AOF", "yes", "no", files{"dump.rdb": dumpOf("redis")}, refuses, refuses},
	} {
		for end, want := range map[string]string{
			"handover": test.afterHandover, "no handover": test.otherwise,
			"later crash": test.otherwise, "later writes": test.otherwise,
		} {
			old := files{"dump.rdb": dumpOf("old")}
			if test.appendOnly == "yes" {
				old = partsOf("old")
			}
			d := imported(t, old, test.appendOnly, wal.OS())
			check(t, writeChosen(t, d, nodeWith("new")))
			closeLog(t, d, 3, true)
			stop := Stop{HasRDB: end != "no handover" && !d.usesAOF(), HasAOF: end != "no handover" && d.usesAOF()}
			check(t, d.NoteStop(stop, "own"))
			if end == "no handover" && test.name == "redis-cli --rdb" {
				want = refuses // the file has come while the node was away, so somebody wants to restore it
			}
			switch end {
			case "later crash":
				closeLog(t, d, 3, false)
			case "later writes":
				closeLog(t, d, 4, true)
			}
			test.changes.writeTo(t, d.path(""))
			before, got := filesIn(t, d.path("")), starts
			switch mustImport, err := dirAt(d.path(""), test.nextAppendOnly, wal.OS()).Open(); {
			case errors.Is(err, ErrChanged):
				got = refuses
			case err != nil:
				t.Fatal(err)
			case mustImport:
				got = imports
			}
			if got != want || !maps.Equal(before, filesIn(t, d.path(""))) {
				t.Errorf("%s, %s: the node %s; want that it %s, and changes no file", test.name, end, got, want)
			}
		}
	}
}

func TestWriteReplacesNoFileOfOthers(t *testing.T) {
	ofOtherCluster := nodeWith("other")
	ofOtherCluster.history = "other"
	for name, test := range map[string]struct {
		file string
		want error
	}{
		"Redis":           {dumpOf("redis"), ErrChanged},
		"another cluster": {ofOtherCluster.file(), ErrChanged},
		"redis-cli --rdb": {nodeWith("export").file(), nil},
	} {
		d, node := imported(t, files{"dump.rdb": dumpOf("old")}, "", wal.OS()), nodeWith("new")
		node.whileWriting = func() { files{"dump.rdb": test.file}.writeTo(t, d.path("")) }
		err := d.WriteRDB(t.Context(), node)
		if isKept := loadedByRedis(t, d) == test.file; !errors.Is(err, test.want) || isKept != (err != nil) {
			t.Errorf("%s: got %v, and its file is kept: %v", name, err, isKept)
		}
		if err := d.Check("own"); !errors.Is(err, test.want) {
			t.Errorf("%s: the check gives %v", name, err)
		}
	}
}

func TestWriteLeavesRoomForTheNode(t *testing.T) {
	const oldBytes = 1000
	for _, test := range []struct {
		name                                string
		valueBytes, freeBytes, reserveBytes int64
		want                                error
	}{
		{"much room", 5000, 20_000, 10_000, nil},
		{"no room for the file", 500, 400, 0, ErrNoRoom},
		{"it would take the room of the next snapshot", 5000, 12_000, 10_000, ErrNoRoom},
		{"it takes no more than the old file", 500, 600, 10_000, nil},
		{"it frees much more than it takes", 100, 0, 10_000, nil},
	} {
		old := dumpOf(strings.Repeat("o", oldBytes))
		d, node := imported(t, files{"dump.rdb": old}, "", wal.OS()), nodeWith(strings.Repeat("n", int(test.valueBytes)))
		node.freeBytes, node.reserveBytes = test.freeBytes, test.reserveBytes
		err := d.WriteRDB(t.Context(), node)
		left := filesIn(t, d.path(""))
		if !errors.Is(err, test.want) || (left["dump.rdb"] == old) != (err != nil) || len(left) != 2 {
			t.Errorf("%s: got %v and the files %q", test.name, err, slices.Collect(maps.Keys(left)))
		}
	}
}

func TestWriteLeavesThePartsOfAnotherRedis(t *testing.T) {
	others := files{"appendonlydir/b.aof.manifest": "file b.aof.1 seq 1 type i\n", "appendonlydir/b.aof.1": aofOf("b")}
	for _, open := range []func(*testing.T, files, string, wal.FS) *Dir{imported, upgraded} {
		d := open(t, partsOf("old"), "yes", wal.OS())
		others.writeTo(t, d.path(""))
		for _, value := range []string{"new", "newer"} {
			check(t, d.WriteAOF(t.Context(), nodeWith(value)))
			left := filesIn(t, d.path(""))
			for name, content := range others {
				if left[name] != content || !strings.Contains(loadedByRedis(t, d), value) {
					t.Errorf("the write has left %q", slices.Collect(maps.Keys(left)))
				}
			}
		}
	}
}

// Somebody has tried release 0.2.0, and has gone back to Redis for a long time.
func TestStartWithoutARecordRefusesWhatRedisHasWrittenLater(t *testing.T) {
	for age, want := range map[time.Duration]error{time.Second: nil, time.Hour: ErrChanged} {
		d := dirAt(t.TempDir(), "", wal.OS())
		files{"dump.rdb": dumpOf("redis"), "RUNS": ""}.writeTo(t, d.path(""))
		check(t, os.Chtimes(d.path("RUNS"), time.Time{}, time.Now().Add(-age)))
		if _, err := d.Open(); !errors.Is(err, want) {
			t.Errorf("the node has last run %v before the save: %v", age, err)
		}
	}
}

func TestDialectOfTheReplacedServer(t *testing.T) {
	const ofImage = rdb.Redis88
	for stored, want := range map[string]rdb.Dialect{
		`null`:                                  ofImage,
		`{}`:                                    ofImage,
		`{"Dialect":"redis-6"}`:                 rdb.Redis6,
		`{"Version":11}`:                        rdb.Redis7,
		`{"Version":14}`:                        rdb.Redis88IDMP, // as release 0.3.0 has stored it
		`{"Dialect":"valkey-9","Version":80}`:   rdb.Valkey91,    // the same
		`{"Dialect":"valkey-9.0","Version":80}`: rdb.Valkey90,
	} {
		var r *record
		if err := json.Unmarshal([]byte(stored), &r); err != nil || r.dialect(ofImage) != want {
			t.Errorf("%s: got %q, %v, want %q", stored, r.dialect(ofImage), err, want)
		}
	}
}
