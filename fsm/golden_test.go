package fsm

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"redoubt/fsm/command"
)

// Release 0.1.0 wrote the files in testdata/level3 and testdata/preview. They are never rewritten. If a
// test fails here, nodes of this version and of a released version would have different data. A change
// that affects the data needs a new command level, see docs/FORMATS.md.
const (
	goldenLog      = "testdata/level3/every_command.gz"
	goldenHashes   = "testdata/level3/hashes.txt"  // of the state, at regular intervals of goldenLog
	goldenSnapshot = "testdata/level3/snapshot.gz" // of its last state
	goldenCommands = "testdata/level3/commands.txt"
	goldenInterval = 10 // entries between two hashes
)

// TestGoldenLog applies a log with commands of every kind. Every later version must reach the same state.
func TestGoldenLog(t *testing.T) {
	s, log := storeAt(3, Config{}), goldenEntries(t, goldenLog)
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
			t.Fatalf("the state after entry %s is not that of 0.1.0: a command before it has changed its effect", line)
		}
	}
	if !bytes.Equal(snapshotOf(s), unpackFile(t, goldenSnapshot)) {
		t.Error("a snapshot of the same state has other bytes than in 0.1.0")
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

// TestGoldenSnapshot loads the snapshot of 0.1.0.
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

// TestGoldenCommands: every command that is newer than 0.1.0 has a Level, because older nodes can
// neither apply it nor use it in the rules of users. The commands of 0.1.0 keep their class, categories
// and level.
func TestGoldenCommands(t *testing.T) {
	var list strings.Builder
	for _, s := range command.Table() {
		for _, s := range append([]*command.Spec{s}, s.Subcommands...) {
			if s.Level <= 3 {
				fmt.Fprintf(&list, "%s class %d categories %06x level %d\n", s.Name, s.Class, s.Categories, s.Level)
			}
		}
	}
	text, err := os.ReadFile(goldenCommands)
	if err != nil {
		t.Fatal(err)
	}
	now, then := strings.Split(list.String(), "\n"), strings.Split(string(text), "\n")
	for _, line := range then {
		if !slices.Contains(now, line) {
			t.Errorf("0.1.0 has: %s", line)
		}
	}
	for _, line := range now {
		if !slices.Contains(then, line) {
			t.Errorf("0.1.0 does not have: %s", line)
		}
	}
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
