package fsm

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/cespare/xxhash/v2"

	"redoubt/fsm/acl"
)

// Each level has logs, and a file of results. The results also record replies and budgets, because a
// script can store both.
var levelLogs = []struct {
	level  uint64
	name   string
	config Config
}{
	{3, "every_command", Config{}},
	{3, "traffic_1", propertyConfig},
	{3, "traffic_2", propertyConfig},
}

func levelFile(level uint64, name string) string {
	return fmt.Sprintf("testdata/level%d/%s", level, name)
}

// releasedLevel is the HighestLevel of the newest release.
const releasedLevel = 3

var updateLevel = flag.Bool("update", false, "write the golden files of the highest level anew, before it is released")

// TestGoldenLevels applies at each level its own log and those of all lower levels. Every later version
// must get the same results, on every processor.
func TestGoldenLevels(t *testing.T) {
	if *updateLevel {
		if HighestLevel <= releasedLevel {
			t.Fatalf("level %d is released, so its files never change: raise HighestLevel", HighestLevel)
		}
		writeLevelLog(t)
		writeFile(t, levelFile(HighestLevel, "results.txt"), []byte(resultsAt(t, HighestLevel)))
	}
	for level := uint64(LowestLevel); level <= HighestLevel; level++ {
		expectResults(t, levelFile(level, "results.txt"), resultsAt(t, level))
	}
}

func resultsAt(t *testing.T, level uint64) (results string) {
	for _, log := range levelLogs {
		if log.level <= level {
			entries := goldenEntries(t, levelFile(log.level, log.name+".gz"))
			results += resultsOf(log.name, storeAt(level, log.config), entries)
		}
	}
	return results
}

// resultsOf applies a log. It returns lines with a checksum of all states, replies and budgets so far.
func resultsOf(name string, s *Store, log [][]byte) (results string) {
	sum := xxhash.New()
	for i, entry := range log {
		sum.Write(s.Apply(s.Index()+1, entry, nil))
		fmt.Fprint(sum, s.Hash(), s.ScriptSteps(), s.meters.writes.steps)
		if (i+1)%(5*goldenInterval) == 0 {
			results += fmt.Sprintf("%s %d %016x\n", name, i+1, sum.Sum64())
		}
	}
	return results + fmt.Sprintf("%s end %016x snapshot %016x\n", name, sum.Sum64(), xxhash.Sum64(s.appendHead(nil)))
}

func expectResults(t *testing.T, path, results string) {
	t.Helper()
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(results) {
		if !bytes.Contains(want, []byte(line)) {
			t.Fatalf("%s: a state, reply or budget has changed before this entry: %s", path, line)
		}
	}
	if len(results) != len(want) {
		t.Errorf("%s has results that the test did not compute", path)
	}
}

// TestGoldenFormerPreview loads snapshots of clusters that got their data at levels 1 and 2, and have just
// reached level 3. They hold old encodings. The entries after them must do what they do in 0.1.0.
func TestGoldenFormerPreview(t *testing.T) {
	expectResults(t, "testdata/preview/results.txt", resultsAfterPreview(t))
}

func resultsAfterPreview(t *testing.T) string {
	s := loadedFrom(t, unpackFile(t, "testdata/preview/every_command.gz"), Config{})
	results := resultsOf("every_command", s, goldenEntries(t, goldenLog))
	log := goldenEntries(t, levelFile(3, "traffic_1.gz"))
	for _, snapshot := range goldenEntries(t, "testdata/preview/traffic_1.gz") {
		s := loadedFrom(t, snapshot, propertyConfig)
		results += resultsOf(fmt.Sprint("traffic_1 after ", s.Index()), s, log[s.Index():][:50])
	}
	return results
}

// loadedFrom restores a snapshot, and checks that the store would write the same bytes.
func loadedFrom(t *testing.T, snapshot []byte, c Config) *Store {
	t.Helper()
	s, err := Restore(bytes.NewReader(snapshot), c)
	if err != nil {
		t.Fatal(err)
	}
	checkStore(t, s)
	if !bytes.Equal(snapshotOf(s), snapshot) {
		t.Error("a snapshot of the same state has other bytes than in 0.1.0")
	}
	return s
}

// continueFrom gives a session the state of a cluster that has just left the preview.
func (s *session) continueFrom(t *testing.T, name string) {
	snapshot := unpackFile(t, "testdata/preview/"+name+".gz")
	s.origin, s.replica = loadedFrom(t, snapshot, Config{}), loadedFrom(t, snapshot, Config{})
	s.index = s.origin.Index()
}

// TestGoldenStart applies all kinds of entries that nodes of 0.1.0 write on their own, at each level up to
// 3. After each entry the hash and the snapshot must be those of 0.1.0, and the snapshot must load.
func TestGoldenStart(t *testing.T) {
	expectResults(t, "testdata/preview/start.txt", resultsOfStart(t))
}

func resultsOfStart(t *testing.T) (results string) {
	for _, levels := range [][]uint64{{1, 3}, {1, 2, 3}, {2}} {
		s := New(Config{})
		for _, level := range levels {
			if err := s.RaiseLevel(level); err != nil {
				t.Fatal(err)
			}
			for _, entry := range entriesOfNodes() {
				s.Apply(s.Index()+1, entry, nil)
				snapshot := snapshotOf(s)
				results += fmt.Sprintf("%v %d %016x %016x\n", levels, s.Index(), s.Hash(), xxhash.Sum64(snapshot))
				s = loadedFrom(t, snapshot, Config{})
			}
		}
	}
	return results
}

// entriesOfNodes returns the entries that a node can write without a client.
func entriesOfNodes() [][]byte {
	const ms = 1_800_000_000_000
	own := func(words ...string) Command {
		c := commandIn(0, words...)
		c.User = acl.Node
		return c
	}
	limit := func(bytes int64) []byte {
		entry := MaxMemoryEntry(bytes)
		Stamp(entry, ms, 3)
		return entry
	}
	resetUser := &Exec{Commands: []Command{own("ACL", "DELUSER", "ann"), own("ACL", "SETUSER", "ann", "on", "+@all")}}
	return [][]byte{
		entryOf(ms, 1),
		limit(1 << 30), limit(1), limit(0),
		entryOf(ms+1, 4, own("REDOUBT", "USERS", "INIT", "user ann on +delex")),
		entryOf(ms+2, 5, own("REDOUBT", "USERS", "INIT", "user bob on ~* +@read")),
		entryOf(ms+3, 6, own("REDOUBT", "USERS", "LOAD", "user ann on +redoubt|import")),
		entryOf(ms+4, 7, own("REDOUBT", "USERS", "LOAD", "user ann on (+get ~a\u00a0~*)")),
		entryOf(ms+5, 8, own("REDOUBT", "USERS", "LOAD", "user ann on (~a (+get )")),
		entryOf(ms+6, 9, Command{Proto: 2, Exec: resetUser}),
		entryOf(ms+7, 10, Command{Gone: &Gone{Boot: 7}}),
		entryOf(10*ms, 11), entryOf(ms+8, 12), // a clock that was far ahead
	}
}

// writeLevelLog writes the log of a new level. It needs a row in levelLogs.
func writeLevelLog(t *testing.T) {
	var file bytes.Buffer
	w, s, c := gzip.NewWriter(&file), newest(propertyConfig), newTraffic(1)
	for index := range uint64(1000) {
		_, entry := c.entry(s)
		s.Apply(index+1, entry, nil)
		w.Write(append(binary.AppendUvarint(nil, uint64(len(entry))), entry...))
	}
	w.Close()
	writeFile(t, levelFile(HighestLevel, "traffic.gz"), file.Bytes())
}

func writeFile(t *testing.T, path string, content []byte) {
	if err := os.WriteFile(path, content, 0o644); err != nil {
		t.Fatal(err)
	}
}
