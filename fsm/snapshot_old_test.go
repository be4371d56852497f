package fsm

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
)

// Earlier releases wrote the files in testdata/preview, level4, level5 and converted, and 0.4.0 computed
// old_snapshots.txt. They are never rewritten.

// Each snapshot has the hash that its release gave it, and the state that 0.4.0 has after the rise to LevelEffects.
// Those in preview have the encodings of levels 1 and 2.
func TestGoldenOldSnapshots(t *testing.T) {
	results := ""
	for _, name := range []string{
		"preview/start", "preview/traffic_1", "preview/claim", "preview/consumer", "preview/every_command", "preview/once",
		"preview/order", "level4/snapshot", "converted/traffic_snapshot", "level5/types_snapshot", "level5/proposals_snapshot",
	} {
		path := "testdata/" + name + ".gz"
		snapshots, config := [][]byte{unpackFile(t, path)}, Config{}
		if !bytes.HasPrefix(snapshots[0], []byte(snapshotMagic)) {
			snapshots = goldenEntries(t, path)
		}
		if strings.Contains(name, "traffic") {
			config = propertyConfig
		}
		for _, snapshot := range snapshots {
			s := loadedFrom(t, snapshot, config)
			head, err := ReadHead(bytes.NewReader(snapshot))
			oldHash, isOld := s.OldHash()
			if _, staysOld := restored(t, s).OldHash(); err != nil || !isOld || staysOld || s.Level() != LevelEffects {
				t.Errorf("%s is old: %t, and its next snapshot: %t; level %d, %v", name, isOld, staysOld, s.Level(), err)
			}
			results += fmt.Sprintf("%s level %d old %016x hash %016x pinned %d limits %d %d %d\n",
				name, head.Level, oldHash, s.Hash(), s.PinnedBytes(),
				s.settings[scriptMaxSteps], int64(s.settings[scriptMaxMemory]), s.settings[commandMaxSteps])
		}
	}
	expectResults(t, "testdata/old_snapshots.txt", results)
}

// One converted log goes from level 1 to 5. The other follows a snapshot of level 4, and stores packed collections.
func TestGoldenConvertedLogs(t *testing.T) {
	image := unpackFile(t, "testdata/converted/traffic_snapshot.gz")
	for _, isCold := range []bool{false, true} {
		start, traffic := Config{}, propertyConfig
		if isCold {
			start, traffic = withColdValues(start), withColdValues(traffic)
		}
		for name, s := range map[string]*Store{"start": New(start), "traffic": loadedFrom(t, image, traffic)} {
			s.handlers = nil
			for _, entry := range goldenEntries(t, "testdata/converted/"+name+".gz") {
				var err error
				if level, ok := EntryLevel(entry); ok {
					err = s.RaiseLevel(level)
				} else {
					err = s.Play(s.Index()+1, entry, nil) // it compares the hash
				}
				if err != nil {
					t.Fatalf("%s: %v", name, err)
				}
				s.SpillAfterEntry()
			}
			checkStore(t, s)
		}
	}
}

func TestAnOldSnapshotThatIsCutOrDamagedIsRefused(t *testing.T) {
	image := unpackFile(t, "testdata/level5/proposals_snapshot.gz")
	for length := range image {
		if _, err := Restore(bytes.NewReader(image[:length]), Config{}); err == nil {
			t.Fatalf("%d of %d bytes are loaded", length, len(image))
		}
	}
	damaged := bytes.Replace(image, []byte("first piece"), []byte("other piece"), 1)
	if _, err := Restore(bytes.NewReader(damaged), Config{}); err == nil {
		t.Error("a damaged piece is loaded")
	}
}

func TestDataBelowLevel4AreRefused(t *testing.T) {
	waits := commandIn(0, "BLPOP", "k", "0")
	waits.Waiting = &Waiting{}
	for _, c := range append(commandsOf("SET k v", "SCRIPT LOAD return", "REDOUBT ONCE 1000-a DEL k"), waits) {
		s := newest(Config{})
		s.Apply(1, entryOfClient(1000, c), nil)
		for level, want := range map[uint64]error{1: ErrOldLevel, 3: ErrOldLevel, 4: nil} {
			if err := (&oldSnapshot{level: level}).complete(&s.state); !errors.Is(err, want) {
				t.Errorf("level %d, after %s: %v, want %v", level, c.Args, err, want)
			}
		}
	}
}

func TestHigherDefaultsReplaceOnlyOldDefaults(t *testing.T) {
	s, want := New(Config{}), defaultSettings()
	s.settings[scriptMaxSteps], s.settings[commandMaxSteps], want[commandMaxSteps] = 10_000_000, 777777, 777777
	if err := (&oldSnapshot{level: 3}).complete(&s.state); err != nil || s.settings != want {
		t.Errorf("the settings are %v: %v", s.settings, err)
	}
}

func loadedFrom(t *testing.T, snapshot []byte, c Config) *Store {
	t.Helper()
	s, err := Restore(bytes.NewReader(snapshot), c)
	if err != nil {
		t.Fatal(err)
	}
	checkStore(t, s)
	return s
}

// continueFrom gives a session the state of a cluster that began as the preview.
func (s *session) continueFrom(t *testing.T, name string) {
	snapshot := unpackFile(t, "testdata/preview/"+name+".gz")
	s.origin, s.replica = loadedFrom(t, snapshot, Config{}), loadedFrom(t, snapshot, Config{})
	s.index = s.origin.Index()
}

// A reply that was stored at level 1 has no owner. It is still the reply to its request.
func TestStoredReplyOfThePreview(t *testing.T) {
	s := newSession(2, func() int64 { return 1_000_000 })
	s.continueFrom(t, "once")
	expectReplies(t, s, `
REDOUBT ONCE 1000000-a INCR n -> :1
GET n -> "1"`)
}

func goldenEntries(t *testing.T, path string) (log [][]byte) {
	t.Helper()
	for rest := unpackFile(t, path); len(rest) > 0; {
		length, n := binary.Uvarint(rest)
		log = append(log, rest[n:n+int(length)])
		rest = rest[n+int(length):]
	}
	return log
}

func unpackFile(t *testing.T, path string) []byte {
	t.Helper()
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	r, err := gzip.NewReader(file)
	if err != nil {
		t.Fatal(err)
	}
	b, err := io.ReadAll(r)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func expectResults(t *testing.T, path, results string) {
	t.Helper()
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(results) {
		if !bytes.Contains(want, []byte(line)) {
			t.Fatalf("%s: this result has changed: %s", path, line)
		}
	}
	if len(results) != len(want) {
		t.Errorf("%s has results that the test did not compute", path)
	}
}
