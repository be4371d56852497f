package backup

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"redoubt/internal/slow"
	"redoubt/raft"
	"redoubt/replica/applier"
	"redoubt/wal"
)

// writesWithCheckpoints appends a checkpoint soon after each 256th entry, as a leader with release 0.4.0 does.
func (c *cluster) writesWithCheckpoints(count int) {
	for range count {
		c.write()
		if index := c.newest() - 1; index%256 == 0 {
			claim := binary.LittleEndian.AppendUint64([]byte{0xC0}, index)
			c.append(raft.EntryCommand, binary.LittleEndian.AppendUint64(claim, c.past[index].hash))
			c.commands[c.newest()] = append(claim[:9:9], "old hash"...)
		}
	}
}

// newOldCluster returns a cluster below level 6.
func newOldCluster(seed uint64) *cluster {
	c := newCluster(seed)
	c.logsCommands = true
	return c
}

// converted returns the cluster as it was at an index, with its log as redoubt-convert leaves it.
func (c *cluster) converted(index uint64) *cluster {
	other := c.fork(index)
	other.logsCommands = false
	return other
}

// wantMoments restores some entries by their index and by their time. c has the effects of all of them.
func wantMoments(t *testing.T, c *cluster, p Place) {
	t.Helper()
	b := withConverter(t, c, p)
	if _, err := b.Verify(t.Context()); err != nil || len(b.Ranges()) != 1 || b.end().Index != c.newest() {
		t.Fatalf("the place has %v of %d entries: %v", b.Ranges(), c.newest(), err)
	}
	first := b.States[0].Index
	moments := 10
	if testing.Short() { // each one starts two processes
		moments = 1
	}
	for range moments {
		index := first + c.rng.Uint64N(c.newest()-first+1)
		for index < c.newest() && c.past[index+1].ms <= c.past[index].ms {
			index++
		}
		for _, until := range []Until{{Index: index}, {Ms: c.past[index].ms}} {
			r, err := b.At(t.Context(), until)
			if err != nil {
				t.Fatalf("%+v: %v", until, err)
			}
			if r.Now().Index != index || r.Store().Hash() != c.past[index].hash {
				t.Fatalf("%+v gives %v, and not the state after entry %d", until, r.Now(), index)
			}
			r.Close()
		}
	}
}

// The conversion comes at any entry, also between a checkpoint and its index, and after a backup that has failed.
func TestBackupGoesOnAfterAConversion(t *testing.T) {
	slow.Test(t)
	for round := range uint64(24) {
		seed := rand.Uint64()
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			c, place := newOldCluster(seed), newPlace()
			run := newRun(c, place)
			run.StateEvery = time.Duration(c.rng.IntN(60)) * time.Second
			c.writes(20)
			backUp(t, run)
			place.fails = func() bool { return c.rng.IntN(4) == 0 }
			for stop := 250 + round%12; c.newest() < stop; {
				c.writesWithCheckpoints(min(40, int(stop-c.newest())))
				if err := run.Once(t.Context()); err != nil && !errors.Is(err, errFull) {
					t.Fatal(err)
				}
			}
			place.fails = nil
			stored := c.newest()
			c.writesWithCheckpoints(300)
			before := place.clone()
			for _, index := range []uint64{stored, stored + 30, c.newest()} {
				run.Source = c.converted(index)
				backUp(t, run)
			}
			for name, content := range before.files {
				if name != aboutName && !slices.Equal(place.files[name], content) {
					t.Errorf("%s was rewritten", name)
				}
			}
			wantMoments(t, run.Source.(*cluster), place)
			if a, err := readAbout(t.Context(), place); err != nil || a.Version != effectsVersion {
				t.Errorf("BACKUP has %+v: %v", a, err)
			}
		})
	}
}

// The checkpoint is the first converted entry of the place. A wrong one is still noticed.
func TestConvertedCheckpointFollowsCommands(t *testing.T) {
	for _, isWrong := range []bool{false, true} {
		c, place := newOldCluster(1), newPlace()
		c.writes(5)
		backUp(t, newRun(c, place))
		c.writes(256 - int(c.newest()))
		c.writesWithCheckpoints(1)
		backUp(t, newRun(c.fork(257), place))
		other := c.converted(258)
		if isWrong {
			other.entries[257].Data[16]++
		}
		backUp(t, newRun(other, place))
		done, err := withConverter(t, other, place).Verify(t.Context())
		hashes := 1 // of the checkpoint
		for _, e := range other.entries[258-done.Entries:] {
			if applier.IsEffects(e) {
				hashes++
			}
		}
		if isWrong != errors.Is(err, applier.ErrDiverged) || !isWrong && (err != nil || done.Compared != hashes) {
			t.Errorf("with a wrong hash: %t; %d of %d hashes were compared: %v", isWrong, done.Compared, hashes, err)
		}
	}
}

// The log before a state of commands is stored only after the conversion.
func TestEffectsLeadToAStateOfCommands(t *testing.T) {
	c, place := newOldCluster(1), newPlace()
	run := newRun(c, place)
	c.writes(5)
	backUp(t, run)
	c.writes(30)
	if err := run.takeState(t.Context()); err != nil {
		t.Fatal(err)
	}
	other := c.converted(c.newest())
	backUp(t, newRun(other, place))
	wantMoments(t, other, place)
}

func TestConversionOfAnOlderCopyIsRefused(t *testing.T) {
	c, place := newOldCluster(1), newPlace()
	c.writes(5)
	other := c.fork(c.newest())
	c.writes(3)
	backUp(t, newRun(c, place))
	other.past[other.newest()].ms += time.Minute.Milliseconds() // it starts later
	other.writes(10)
	if err := newRun(other.converted(other.newest()), place).Once(t.Context()); !errors.Is(err, ErrForeign) {
		t.Errorf("got %v", err)
	}
}

func TestCommandsNeverFollowEffects(t *testing.T) {
	begin := func() (*cluster, *memory) {
		c, place := newOldCluster(1), newPlace()
		for range 3 {
			c.writes(20)
			backUp(t, newRun(c, place))
		}
		c.writes(20)
		return c, place
	}
	t.Run("the backup changes to a node that was not converted", func(t *testing.T) {
		c, place := begin()
		backUp(t, newRun(c.converted(c.newest()-10), place))
		backUp(t, newRun(c, place))
		if _, err := withConverter(t, c, place).Verify(t.Context()); err != nil {
			t.Error(err)
		}
		wantNewest(t, c, place)
	})
	t.Run("a damaged file of commands is not stored again as effects", func(t *testing.T) {
		c, place := begin()
		name := reopened(t, place).logs[1].name()
		place.files[name] = place.files[name][:50]
		other := c.converted(c.newest())
		backUp(t, newRun(other, place))
		wantNewest(t, other, place)
		if len(place.files[name]) != 50 {
			t.Errorf("%s was stored again", name)
		}
	})
}

func TestSizeOfALogFileWithALongFrame(t *testing.T) {
	slow.Test(t)
	place, l := newPlace(), logFile{First: 1, Index: 1}
	pack := wal.PackChain(nil, []raft.Entry{{Index: 1, Term: 1, Data: []byte(strings.Repeat("x", 65<<20))}}).Joined()
	place.files[l.name()] = pack
	for size, isWhole := range map[int]bool{len(pack): true, len(pack) - 1: false, wal.PackHeadBytes: false} {
		if err := checkLogSize(t.Context(), place, l, int64(size)); (err == nil) != isWhole {
			t.Errorf("%d of %d bytes: %v", size, len(pack), err)
		}
	}
}
