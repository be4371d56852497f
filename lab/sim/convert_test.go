package sim

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"testing"

	"redoubt/raft"
	"redoubt/wal"
)

const oldLevel, newLevel = 5, 6

// converting is a directory of the old level. The conversion makes each entry so long that the log gets more segments.
type converting struct {
	*testing.T
	disk     *disk
	dir      wal.Dir
	id       wal.Identity
	covered  uint64 // by the snapshot
	runEnded wal.Version
}

func newConverting(t *testing.T, rng *rand.Rand) *converting {
	alone := raft.Configuration{Members: []raft.Member{{ID: "n3", Role: raft.Voter, Incarnation: 9}}}
	c := &converting{T: t, disk: newDisk(rng), covered: 2 * rng.Uint64N(2)}
	c.disk.capacity = 1 << 19 // no room for a ballast, which would take time
	c.dir = wal.Dir{Path: "/data", FS: c.disk, VolumeBytes: 1}
	c.id = wal.Identity{ClusterID: strings.Repeat("a", 32), NodeID: "n3", Incarnation: 9, Bootstrap: alone}
	leaveLog(t, c.dir, c.id)
	c.disk.release()
	log, _, err := wal.Open(c.dir, c.id, wal.Options{SegmentBytes: 256})
	c.must(err)
	runs, err := log.BeginRun(c.id.ClusterID, 1, 1)
	c.must(errors.Join(err, log.NoteLevel(oldLevel)))
	_, err = log.Append([]raft.Write{{HardState: raft.HardState{Term: 3, Vote: "n1", Commit: 4}, MustSync: true}})
	c.must(err)
	c.runEnded = wal.Version{Run: runs.Current, Writes: log.Stats().LastSeq}
	if c.covered > 0 {
		meta := raft.SnapshotMeta{Index: c.covered, Term: 3, Config: alone}
		_, err = c.dir.WriteSnapshot(meta, 1, func(io.Writer) error { return nil })
		c.must(err)
	}
	c.disk.release()
	return c
}

func (c *converting) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func convertedData(index uint64) string { return strings.Repeat(fmt.Sprint(index), 50_000) }

func (c *converting) convert() error {
	return c.dir.Convert(wal.Conversion{
		Level: newLevel,
		IsNeeded: func() (bool, error) {
			log, err := c.dir.LogLevel()
			return !log.IsConverted, err
		},
		Write: func(old *wal.Stored, _ wal.Dir, add func(raft.Entry) error) error {
			return old.Each(func(entries []raft.Entry) (err error) {
				for i := 0; i < len(entries) && err == nil; i++ {
					entries[i].Data = []byte(convertedData(entries[i].Index))
					err = add(entries[i])
				}
				return err
			})
		},
		Check: func(*wal.Stored, wal.Dir) error { return nil },
	})
}

// isConverted opens the directory with both versions. The old one must find its whole log, or refuse.
func (c *converting) isConverted(where string) bool {
	c.Helper()
	_, err := c.dir.ReadLog(oldLevel)
	isRefused := errors.Is(err, wal.ErrNewer)
	if err != nil && !isRefused {
		c.Fatalf("%s: the old version: %v", where, err)
	}
	log, rec, err := wal.Open(c.dir, c.id, wal.Options{HighestLevel: newLevel, BallastBytes: -1})
	if err != nil {
		c.Fatalf("%s: %v", where, err)
	}
	defer log.Close()
	want := raft.HardState{Term: 3, Vote: "n1", Commit: 4}
	if rec.HardState != want || uint64(len(rec.Entries)) != 6-c.covered || log.IsConverted() != isRefused {
		c.Fatalf("%s: %+v and %d entries; the old version refuses: %t", where, rec.HardState, len(rec.Entries), isRefused)
	}
	for _, e := range rec.Entries {
		if want := map[bool]string{false: "x", true: convertedData(e.Index)}[isRefused]; string(e.Data) != want {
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
	return isRefused
}

// The conversion ends at each of its operations, in each way. So does the process that follows it.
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
		outcomes := map[bool]int{}
		for at, isDone := 1, false; !isDone; at++ {
			c, where := newConverting(t, rng), fmt.Sprintf("%s at operation %d", name, at)
			isDone = interrupt(c, at)
			if rng.IntN(2) == 0 {
				c.endsBefore(1 + rng.IntN(40))
				c.disk.cut()
			}
			isConverted := c.isConverted(where)
			outcomes[isConverted]++
			if isDone && !isConverted {
				t.Fatalf("%s: a completed conversion is lost", where)
			}
			c.must(c.convert())
			c.disk.cut()
			if !c.isConverted(where + ", and again") {
				t.Fatalf("%s: the next conversion is lost", where)
			}
		}
		if len(outcomes) != 2 {
			t.Errorf("%s: converted or not: %v; both have to occur", name, outcomes)
		}
	}
}

// endsBefore ends the process at an operation. It reports whether the conversion has ended before that.
func (c *converting) endsBefore(operation int) bool {
	defer func() { c.disk.failOp = nil }()
	c.disk.failOp = func(op diskOp, path string) error {
		operation--
		if operation <= 0 { // also for the deferred calls
			panic(powerCut{op, path})
		}
		return nil
	}
	return !cutShort(func() { c.must(c.convert()) })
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
	if err := c.convert(); err != nil && !errors.Is(err, cause) {
		c.Fatalf("got %v, want %v", err, cause)
	}
	return operation > 0
}
