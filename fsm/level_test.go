package fsm

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/cespare/xxhash/v2"

	"redoubt/fsm/acl"
	"redoubt/fsm/command"
	"redoubt/fsm/registry"
	"redoubt/resp"
)

// An entry can raise the level, and the level never decreases. It is part of the state and of
// snapshots, and commands can read it.
func TestLevelIsPartOfTheState(t *testing.T) {
	s := New(Config{HighestLevel: 5})
	before := s.Hash()
	for _, step := range []struct{ entry, want uint64 }{{4, 4}, {5, 5}, {4, 5}} {
		level, ok := EntryLevel(LevelEntry(step.entry))
		if !ok {
			t.Fatal("an entry that raises the level is not known as one")
		}
		if err := s.RaiseLevel(level); err != nil {
			t.Fatal(err)
		}
		if s.Level() != step.want || (&call{store: &s.executor}).level() != step.want {
			t.Errorf("after an entry with level %d the level is %d, want %d", step.entry, s.Level(), step.want)
		}
	}
	if s.Hash() == before {
		t.Error("the hash of the state does not cover the level")
	}
	if r, v := restored(t, s), s.View(); r.Level() != 5 || v.Level() != 5 {
		t.Errorf("a restored node has level %d, a view %d", r.Level(), v.Level())
	}
	if _, ok := EntryLevel(entryOf(1, 1, commandIn(0, "SET", "a", "1"))); ok {
		t.Error("a SET raises the level")
	}
}

// A version that does not support the level refuses the entry and the snapshot.
func TestLevelAboveTheHighest(t *testing.T) {
	newer, older := New(Config{HighestLevel: 4}), storeAt(3, Config{HighestLevel: 3})
	if err := newer.RaiseLevel(4); err != nil {
		t.Fatal(err)
	}
	if err := older.RaiseLevel(4); !errors.Is(err, ErrLevel) || older.Level() != 3 {
		t.Errorf("entry: %v, and the level is %d", err, older.Level())
	}
	if _, err := Restore(bytes.NewReader(snapshotOf(newer)), older.config); !errors.Is(err, ErrLevel) {
		t.Errorf("snapshot: %v", err)
	}
}

// A command of a higher level is unknown to scripts, to ACL DRYRUN and to REDOUBT ONCE. They can store their
// replies, so these must be those of older versions.
func TestCommandOfAHigherLevel(t *testing.T) {
	spec := registry.Commands.Lookup([]byte("digest"))
	defer func(level uint64) { spec.Level = level }(spec.Level)
	spec.Level = HighestLevel
	for line, unknown := range map[string]string{
		"EVAL return(redis.pcall(ARGV[1],'k')) 0 digest":         resp.ErrScriptCommand,
		"EVAL return(redis.acl_check_cmd(ARGV[1],'k')) 0 digest": "Invalid command",
		"ACL DRYRUN default digest k":                            resp.CommandNotFound([]byte("digest")),
		"REDOUBT ONCE 1-a digest k":                              resp.ErrOnceCommand,
	} {
		for _, level := range []uint64{LowestLevel, HighestLevel} {
			batch := commandsOf(line)
			reply := string(storeAt(level, Config{}).ApplyBatch(1, entryOf(1, 1, batch...), batch, nil).Replies)
			if strings.Contains(reply, unknown) != (level == LowestLevel) {
				t.Errorf("level %d: %s replies %q", level, line, reply)
			}
		}
	}
	for line, want := range map[string]uint64{"DIGEST k": HighestLevel, "REDOUBT ONCE 1-a DIGEST k": HighestLevel, "DELEX k": 0, "GET k": 0} {
		if c := commandsOf(line)[0]; LevelOf(c.Spec, c.Args) != want {
			t.Errorf("%s has the level %d, want %d", line, LevelOf(c.Spec, c.Args), want)
		}
	}
}

func TestOnlyNodesWriteBelowTheLowestLevel(t *testing.T) {
	for _, entry := range append(entriesOfNodes(), LevelEntry(3), nil) {
		if err := CheckEntryLevel(entry, FirstLevel); err != nil {
			t.Errorf("%q: %v", entry, err)
		}
	}
	asNode := func(line string) Command {
		c := commandsOf(line)[0]
		c.User = acl.Node
		return c
	}
	for _, entry := range [][]byte{
		entryOf(1, 1, commandIn(0, "SET", "k", "v")),
		entryOf(1, 1, commandIn(1, "SET", "k", "v")),
		entryOf(1, 1, commandIn(0, "ACL", "SETUSER", "ann")),
		entryOf(1, 1, commandIn(0, "PUBLISH", "channel", "text")),
		entryOf(1, 1, transactionOf(1, "SET k v")),
		entryOf(1, 1, asNode("ACL SETUSER ann"), asNode("DEL k")),
		entryOf(1, 1, asNode("REDOUBT SET import-mode yes")),
		entryOf(1, 1, asNode("REDOUBT SET maxmemory-nodes 0 import-mode yes")),
		PieceEntry(Piece{Total: 1}),
	} {
		for level, want := range map[uint64]error{1: ErrOldLevel, 3: ErrOldLevel, 4: nil} {
			if err := CheckEntryLevel(entry, level); !errors.Is(err, want) {
				t.Errorf("level %d, %q: %v, want %v", level, entry, err, want)
			}
		}
	}
}

func TestSnapshotWithDataBelowTheLowestLevelIsRefused(t *testing.T) {
	waits := commandIn(0, "BLPOP", "k", "0")
	waits.Waiting = &Waiting{}
	for _, c := range append(commandsOf("SET k v", "SCRIPT LOAD return", "REDOUBT ONCE 1-a DEL k"), waits) {
		s, entry := newest(Config{}), entryOf(1, 1, c)
		SetOrigin(entry, Origin{Boot: 1, Seq: 1})
		s.Apply(1, entry, nil)
		for level, want := range map[uint64]error{1: ErrOldLevel, 3: ErrOldLevel, 4: nil} {
			s.level = level
			if _, err := Restore(bytes.NewReader(snapshotOf(s)), Config{}); !errors.Is(err, want) {
				t.Errorf("level %d, after %s: %v, want %v", level, c.Args, err, want)
			}
		}
	}
}

func TestReadsBelowTheLowestLevel(t *testing.T) {
	reads := commandsOf("GET k", "DBSIZE", "DIGEST k", "HSCAN h 0 NOVALUES", "EVAL_RO return(redis.call('digest','k')) 0")
	if got, want := New(Config{}).ReadBatch(reads, 1, nil), newest(Config{}).ReadBatch(reads, 1, nil); !bytes.Equal(got, want) {
		t.Errorf("the replies are %q, want %q", got, want)
	}
}

// A reply that was stored at level 1 has no owner. It is still the reply to its request.
func TestStoredReplyOfThePreview(t *testing.T) {
	s := newSession(2, func() int64 { return 1_000_000 })
	s.continueFrom(t, "once")
	expectReplies(t, s, `
REDOUBT ONCE 1000000-a INCR n -> :1
GET n -> "1"`)
}

// newest returns an empty store at the highest level.
func newest(c Config) *Store { return storeAt(HighestLevel, c) }

// lastLevelOfCommands is the highest level at which the log has commands.
const lastLevelOfCommands = LevelEffects - 1

// withCommandsInLog takes a new store back to that level.
func withCommandsInLog(s *Store) *Store {
	s.level = lastLevelOfCommands
	return s
}

func storeAt(level uint64, c Config) *Store {
	s := New(c)
	s.level = level
	if *allCold && c.Values == nil {
		s.config = withColdValues(s.config)
	}
	s.useValues()
	return s
}

// Release 0.2.0 wrote the files in testdata/level4 and testdata/preview. They are never rewritten. If a
// test fails here, nodes of this version and of a released version would have different data. A change
// that affects the data needs a new command level, see docs/dev/FORMATS.md.
const (
	goldenLog      = "testdata/level4/every_command.gz"
	goldenHashes   = "testdata/level4/hashes.txt"  // of the state, at regular intervals of goldenLog
	goldenSnapshot = "testdata/level4/snapshot.gz" // of its last state
	goldenInterval = 10                            // entries between two hashes
)

// TestGoldenLog applies a log with commands of every kind. Every later version must reach the same state.
func TestGoldenLog(t *testing.T) {
	s, log := storeAt(4, Config{}), goldenEntries(t, goldenLog)
	var hashes strings.Builder
	for i, entry := range log {
		s.Apply(uint64(i+1), entry, nil)
		if (i+1)%goldenInterval == 0 || i+1 == len(log) {
			fmt.Fprintf(&hashes, "%d %016x\n", i+1, s.Hash())
		}
	}
	want, err := os.ReadFile(goldenHashes)
	if err != nil {
		t.Fatal(err)
	}
	got := strings.Split(hashes.String(), "\n")
	for i, line := range strings.Split(string(want), "\n") {
		if i >= len(got) || got[i] != line {
			t.Fatalf("the state after entry %s is not that of 0.2.0: a command before it has changed its effect", line)
		}
	}
	needsValuesInPages(t) // a snapshot keeps the form of cold values
	if !bytes.Equal(snapshotOf(s), unpackFile(t, goldenSnapshot)) {
		t.Error("a snapshot of the same state has other bytes than in 0.2.0")
	}
}

// TestGoldenEntries: a decoded entry is encoded to the same bytes.
func TestGoldenEntries(t *testing.T) {
	for i, entry := range goldenEntries(t, goldenLog) {
		timeMs, commands, err := DecodeEntry(entry, New(Config{}).config.Databases)
		if err != nil {
			t.Fatalf("entry %d: %v", i+1, err)
		}
		again := AppendEntry(nil, commands)
		Stamp(again, timeMs, binary.LittleEndian.Uint64(entry[seedOffset:]))
		if !bytes.Equal(again, entry) {
			t.Fatalf("entry %d is written as %x, and was %x", i+1, again, entry)
		}
	}
}

// TestGoldenSnapshot loads the snapshot of 0.2.0.
func TestGoldenSnapshot(t *testing.T) {
	s, err := Restore(bytes.NewReader(unpackFile(t, goldenSnapshot)), Config{})
	if err != nil {
		t.Fatal(err)
	}
	checkStore(t, s)
	hashes, err := os.ReadFile(goldenHashes)
	if err != nil {
		t.Fatal(err)
	}
	if want := fmt.Sprintf("%d %016x\n", s.Index(), s.Hash()); !strings.HasSuffix(string(hashes), "\n"+want) {
		t.Errorf("the state of the snapshot is %s", want)
	}
}

// TestGoldenCommands: a new command needs a new Level, because older nodes can neither apply it nor use it in the
// rules of users. The commands of a released level keep their class, categories and level.
func TestGoldenCommands(t *testing.T) {
	for level := uint64(LowestLevel); level <= lastLevelOfCommands; level++ {
		text, err := os.ReadFile(levelFile(level, "commands.txt"))
		if err != nil {
			t.Fatal(err)
		}
		now, then := strings.Split(commandsAt(level), "\n"), strings.Split(string(text), "\n")
		for _, line := range then {
			if !slices.Contains(now, line) {
				t.Errorf("level %d has: %s", level, line)
			}
		}
		for _, line := range now {
			if !slices.Contains(then, line) {
				t.Errorf("level %d does not have: %s", level, line)
			}
		}
	}
}

func commandsAt(level uint64) string {
	var list strings.Builder
	for _, s := range registry.Commands.Rows() {
		for _, s := range append([]*command.Spec{s}, s.Subcommands...) {
			if s.Level <= level {
				fmt.Fprintf(&list, "%s class %d categories %06x level %d\n", s.Name, s.Class, s.Categories, s.Level)
			}
		}
	}
	return list.String()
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

// Each level has logs, and a file of results. The results also record replies and budgets, because a
// script can store both.
var levelLogs = []struct {
	level  uint64
	name   string
	config Config
}{
	{4, "every_command", Config{}},
	{4, "traffic_1", propertyConfig},
	{4, "traffic_2", propertyConfig},
	{4, "traffic", propertyConfig},
	{5, "traffic", propertyConfig},
	{5, "types", Config{}},
}

func levelFile(level uint64, name string) string {
	return fmt.Sprintf("testdata/level%d/%s", level, name)
}

// TestGoldenLevels applies at each level of commands its own log and those of all lower levels. Every later version
// must get the same results, on every processor.
func TestGoldenLevels(t *testing.T) {
	for level := uint64(LowestLevel); level <= lastLevelOfCommands; level++ {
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
		sum.Write(s.Apply(s.Index()+1, entry, nil).Replies)
		fmt.Fprint(sum, s.Hash(), s.quota.scriptSteps, s.meters.writes.steps)
		if (i+1)%(5*goldenInterval) == 0 {
			results += fmt.Sprintf("%s %d %016x\n", name, i+1, sum.Sum64())
		}
	}
	return results + fmt.Sprintf("%s end %016x snapshot %016x\n", name, sum.Sum64(), xxhash.Sum64(headWithWaiters(s)))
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

// TestGoldenTypes loads a snapshot of level 5, with indexes and with values of all registered types.
func TestGoldenTypes(t *testing.T) {
	s, err := Restore(bytes.NewReader(unpackFile(t, levelFile(5, "types_snapshot.gz"))), Config{})
	if err != nil {
		t.Fatal(err)
	}
	checkStore(t, s)
	if s.Hash() != afterTypes(t, 5).Hash() {
		t.Error("the snapshot does not have the state of its log")
	}
}

func afterTypes(t *testing.T, level uint64) *Store {
	s := storeAt(level, Config{})
	for _, entry := range goldenEntries(t, levelFile(level, "types.gz")) {
		s.Apply(s.Index()+1, entry, nil)
	}
	return s
}

// TestGoldenFormerPreview loads snapshots of clusters that got their data at levels 1 and 2, and have just
// reached level 4. They hold old encodings. The entries after them must do what they do in 0.2.0.
func TestGoldenFormerPreview(t *testing.T) {
	expectResults(t, "testdata/preview/results.txt", resultsAfterPreview(t))
}

func resultsAfterPreview(t *testing.T) string {
	s := loadedFrom(t, unpackFile(t, "testdata/preview/every_command.gz"), Config{})
	results := resultsOf("every_command", s, goldenEntries(t, goldenLog))
	log := goldenEntries(t, levelFile(4, "traffic_1.gz"))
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
		t.Error("a snapshot of the same state has other bytes than in 0.2.0")
	}
	return s
}

// continueFrom gives a session the state of a cluster that began as the preview.
func (s *session) continueFrom(t *testing.T, name string) {
	snapshot := unpackFile(t, "testdata/preview/"+name+".gz")
	s.origin, s.replica = loadedFrom(t, snapshot, Config{}), loadedFrom(t, snapshot, Config{})
	s.index = s.origin.Index()
}

// TestGoldenStart applies all kinds of entries that nodes write on their own, at each level below
// LowestLevel. After each entry the hash and the snapshot must be those of the releases, and the snapshot must load.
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

func writeEntries(t *testing.T, path string, log [][]byte) {
	var content []byte
	for _, entry := range log {
		content = append(binary.AppendUvarint(content, uint64(len(entry))), entry...)
	}
	writePacked(t, path, content)
}

func writePacked(t *testing.T, path string, content []byte) {
	var file bytes.Buffer
	w := gzip.NewWriter(&file)
	w.Write(content)
	w.Close()
	writeFile(t, path, file.Bytes())
}

func writeFile(t *testing.T, path string, content []byte) {
	if err := os.WriteFile(path, content, 0o644); err != nil {
		t.Fatal(err)
	}
}
