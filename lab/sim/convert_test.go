package sim

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"redoubt/raft"
	"redoubt/wal"
)

const oldLevel, newLevel = 5, 6

// converting is a directory in which redoubt-convert has just decided (wal/convert.go). Each old entry is short, and each
// new one takes a segment.
type converting struct {
	*testing.T
	disk     *disk
	dir      wal.Dir
	id       wal.Identity
	runEnded wal.Version
}

var convertedState = raft.HardState{Term: 3, Vote: "n1", Commit: 4}

func newConverting(t *testing.T, rng *rand.Rand) *converting {
	alone := raft.Configuration{Members: []raft.Member{{ID: "n3", Role: raft.Voter, Incarnation: 9}}}
	c := &converting{T: t, disk: newDisk(rng)}
	c.disk.capacity = 1 << 19 // no room for a ballast, which would take time
	c.dir = wal.Dir{Path: "/data", FS: c.disk, VolumeBytes: 1}
	c.id = wal.Identity{ClusterID: strings.Repeat("a", 32), NodeID: "n3", Incarnation: 9, Bootstrap: alone}
	leaveLog(t, c.dir, c.id)
	c.disk.release()
	log, _, err := wal.Open(c.dir, c.id, wal.Options{SegmentBytes: 256})
	c.must(err)
	runs, err := log.BeginRun(c.id.ClusterID, 1, 1)
	c.must(errors.Join(err, log.NoteLevel(oldLevel)))
	_, err = log.Append([]raft.Write{{HardState: convertedState, MustSync: true}})
	c.must(err)
	c.runEnded = wal.Version{Run: runs.Current, Writes: log.Stats().LastSeq}
	c.disk.release()
	first, last := c.runEnded.Writes+1, c.writeNewLog(c.runEnded.Writes)
	high, err := wal.Seal(map[string]any{
		"Seq": last, "Term": 3, "Vote": "n1", "Level": newLevel,
		"Converted": map[string]uint64{"First": first, "Last": last, "Run": runs.Current},
	})
	c.must(err)
	file, err := c.disk.OpenFile("/data/new", os.O_CREATE|os.O_WRONLY, 0o600)
	c.must(err)
	_, err = file.Write(high)
	c.must(errors.Join(err, file.Sync(), file.Close(), c.disk.Rename("/data/new", "/data/HIGHWATER"))) // not durable yet
	return c
}

// writeNewLog continues the numbers of the old frames, and returns its last one.
func (c *converting) writeNewLog(oldFrames uint64) uint64 {
	dir := wal.Dir{Path: "/data/wal/converting", FS: c.disk, VolumeBytes: 1}
	c.must(dir.CreateIdentity(c.id))
	log, _, err := wal.Open(dir, c.id, wal.Options{SegmentBytes: 256, BallastBytes: -1})
	c.must(err)
	write := func(state raft.HardState, index uint64, data string) {
		entries := []raft.Entry{{Index: index, Term: state.Term, Data: []byte(data)}}
		_, err := log.Append([]raft.Write{{HardState: state, Entries: entries, MustSync: true}})
		c.must(err)
	}
	for range oldFrames {
		write(raft.HardState{Term: 1}, 1, convertedData(0))
	}
	for index := range uint64(6) {
		write(raft.HardState{Term: 3, Vote: "n1", Commit: min(index+1, convertedState.Commit)}, index+1, convertedData(index+1))
	}
	last := log.Stats().LastSeq
	c.must(log.Close())
	for frame := range oldFrames {
		c.must(c.disk.Remove(fmt.Sprintf("%s/wal/%020d", dir.Path, frame+1)))
	}
	c.must(c.disk.SyncDir(dir.Path + "/wal"))
	return last
}

func (c *converting) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func convertedData(index uint64) string { return strings.Repeat(fmt.Sprint(index), 300) }

func (c *converting) start() error {
	_, _, err := wal.Open(c.dir, c.id, wal.Options{Accept: func(*wal.Log, *wal.SnapshotFile) error {
		return io.EOF // the conversion is complete, and no run begins
	}})
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// isConverted opens the directory, which must have one of the two logs.
func (c *converting) isConverted(where string) bool {
	c.Helper()
	level, err := c.dir.LogLevel()
	c.must(err)
	log, rec, err := wal.Open(c.dir, c.id, wal.Options{HighestLevel: newLevel, BallastBytes: -1})
	if err != nil {
		c.Fatalf("%s: %v", where, err)
	}
	defer log.Close()
	if rec.HardState != convertedState || len(rec.Entries) != 6 {
		c.Fatalf("%s: %+v and %d entries", where, rec.HardState, len(rec.Entries))
	}
	for _, e := range rec.Entries {
		if want := map[bool]string{false: "x", true: convertedData(e.Index)}[level.IsConverted]; string(e.Data) != want {
			c.Fatalf("%s: entry %d has %.10q, want %.10q", where, e.Index, e.Data, want)
		}
	}
	// With more, an old copy could pass for the original. With less, the original would look like a copy.
	if ended := rec.Runs.Ended[len(rec.Runs.Ended)-1]; ended != c.runEnded {
		c.Fatalf("%s: the last run has ended at %+v, want %+v", where, ended, c.runEnded)
	}
	if names, _ := c.disk.ReadDir("/data/wal"); slices.Contains(names, "converting") {
		c.Fatalf("%s: the log has %q", where, names)
	}
	return level.IsConverted
}

// The start that completes a conversion ends at each of its operations, in each way. So does the one that follows it.
func TestConversionLeavesTheOldLogOrTheNewOne(t *testing.T) {
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	rng := rand.New(rand.NewPCG(seed, 0))
	for name, interrupt := range map[string]func(c *converting, at int) (isDone bool){
		"power cut": func(c *converting, at int) bool { defer c.disk.cut(); return c.endsBefore(at) },
		"kill":      func(c *converting, at int) bool { defer c.disk.release(); return c.endsBefore(at) },
		"full disk": func(c *converting, at int) bool { return c.failsFrom(at, syscall.ENOSPC) },
		"bad disk":  func(c *converting, at int) bool { return c.failsFrom(at, syscall.EIO) },
	} {
		for at, isDone := 1, false; !isDone; at++ {
			c, where := newConverting(t, rng), fmt.Sprintf("%s at operation %d", name, at)
			isDone = interrupt(c, at)
			if rng.IntN(2) == 0 {
				c.endsBefore(1 + rng.IntN(30))
				c.disk.cut()
			}
			isConverted := c.isConverted(where)
			if isDone && !isConverted {
				t.Fatalf("%s: a completed conversion is lost", where)
			}
		}
	}
}

// endsBefore ends the process at an operation. It reports whether the start has ended before that.
func (c *converting) endsBefore(operation int) bool {
	defer func() { c.disk.failOp = nil }()
	c.disk.failOp = func(op diskOp, path string) error {
		operation--
		if operation <= 0 { // also for the deferred calls
			panic(powerCut{op, path})
		}
		return nil
	}
	return !cutShort(func() { c.must(c.start()) })
}

func (c *converting) failsFrom(operation int, cause error) (isDone bool) {
	defer func() { c.disk.failOp = nil }()
	c.disk.failOp = func(diskOp, string) error {
		operation--
		if operation <= 0 {
			return cause
		}
		return nil
	}
	if err := c.start(); err != nil && !errors.Is(err, cause) {
		c.Fatalf("got %v, want %v", err, cause)
	}
	return operation > 0
}
