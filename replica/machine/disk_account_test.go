package machine

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"redoubt/internal/slow"
	"redoubt/raft"
	"redoubt/replica/applier"
	"redoubt/replica/batch"
	"redoubt/resp"
)

func TestSizeOfTheReserveFile(t *testing.T) {
	for name, test := range map[string]struct {
		account DiskAccount
		want    int64
	}{
		"no data":            {DiskAccount{}, 0},
		"little data":        {DiskAccount{DataBytes: 5, NextSnapshotBytes: 5}, 25},
		"one snapshot":       {DiskAccount{DataBytes: 100, NextSnapshotBytes: 100, SnapshotBytes: 90, AllSnapshotsBytes: 90}, 130},
		"an older one too":   {DiskAccount{DataBytes: 100, NextSnapshotBytes: 100, SnapshotBytes: 90, AllSnapshotsBytes: 170}, 50},
		"a larger older one": {DiskAccount{DataBytes: 100, NextSnapshotBytes: 100, SnapshotBytes: 90, AllSnapshotsBytes: 900}, 30},
		"shared values":      {DiskAccount{DataBytes: 250, ColdBytes: 250, ValueBytes: 50}, 230},
		"a large value file": {DiskAccount{ValueBytes: 3200, LargestFileBytes: 100}, 80},
		"one long value":     {DiskAccount{ValueBytes: 100, LargestFileBytes: 100}, 0},
		"one is written":     {DiskAccount{DataBytes: 100, NextSnapshotBytes: 100, WritingBytes: 40, AllSnapshotsBytes: 40}, 85},
	} {
		test.account.MinFreeBytes = 40
		if got := test.account.ReserveFileBytes(); got != test.want {
			t.Errorf("%s: %d, want %d", name, got, test.want)
		}
	}
}

func TestRoomForWrites(t *testing.T) {
	for name, test := range map[string]struct {
		account DiskAccount
		want    int64
	}{
		"no data":                    {DiskAccount{FreeBytes: 300}, 270},
		"the next snapshot":          {DiskAccount{FreeBytes: 200, SnapshotBytes: 100, NextSnapshotBytes: 100}, 70},
		"a log takes room":           {DiskAccount{FreeBytes: 120, LogBytes: 80, SnapshotBytes: 100, NextSnapshotBytes: 100}, -10},
		"a running snapshot is paid": {DiskAccount{FreeBytes: 140, WritingBytes: 60, SnapshotBytes: 100, NextSnapshotBytes: 100}, 70},
		"it is longer than expected": {DiskAccount{FreeBytes: 80, WritingBytes: 120, SnapshotBytes: 100, NextSnapshotBytes: 100}, 50},
		"data without a log":         {DiskAccount{FreeBytes: 300, NextSnapshotBytes: 140}, -10},
		"copies share their values":  {DiskAccount{FreeBytes: 300, ColdBytes: 250, ValueBytes: 50}, 70},
		"a value file is copied":     {DiskAccount{FreeBytes: 300, ValueBytes: 3200, LargestFileBytes: 100}, 185},
		"the ballast is not for it":  {DiskAccount{FreeBytes: 30, BallastBytes: 16}, 0},
	} {
		test.account.MinFreeBytes = 30
		if got := test.account.RoomBytes(); got != test.want {
			t.Errorf("%s: %d, want %d", name, got, test.want)
		}
	}
}

// volume is a single node with a model of its disk and its data. One step takes 10 ms.
type volume struct {
	*Machine
	t *testing.T

	bytes, otherBytes int64
	snapshotSpeed     int64 // bytes in a step
	isCold            bool  // the values are in files, and a snapshot has a hundredth of the data

	entryBytes map[uint64]int64 // of the log, by index
	account    DiskAccount
	spilled    int64
	writeSeq   uint64
	running    *applier.BeginSnapshot
	begun      DiskAccount // when it began
	snapshots  int
}

func newVolume(t *testing.T, bytes, snapshotSpeed int64, isCold bool) *volume {
	v := &volume{t: t, bytes: bytes, snapshotSpeed: snapshotSpeed, isCold: isCold, entryBytes: map[uint64]int64{}}
	v.Machine = machineOf(raft.State{Snapshot: raft.SnapshotMeta{Config: members(1)}})
	v.account.MinFreeBytes = bytes / 10
	for !v.Leads() {
		v.step()
	}
	return v
}

func (v *volume) snapshotBytesOf(a *DiskAccount) int64 {
	if v.isCold {
		return a.DataBytes / 100
	}
	return a.DataBytes
}

func (v *volume) freeBytes() int64 {
	a := &v.account
	return v.bytes - v.otherBytes - a.LogBytes - a.SnapshotBytes - a.WritingBytes - a.ValueBytes
}

func (v *volume) step() {
	v.UpMicros += 10_000
	v.Tick()
	v.writeSnapshot()
	if v.NeedsDiskReport() || v.ticks%100 == 1 {
		v.account.FreeBytes = v.freeBytes()
		v.Disk(DiskReport{DiskAccount: v.account, WriteSeq: v.writeSeq, SpilledBytes: v.spilled})
	}
	for range 4 {
		v.perform(flush(v.Machine))
	}
	if v.freeBytes() < 0 {
		v.t.Fatalf("the volume has overflowed: %+v", v.account)
	}
}

func (v *volume) perform(fx Effects) {
	a := &v.account
	for _, w := range fx.Writes {
		for _, e := range w.Entries {
			v.entryBytes[e.Index] = int64(len(e.Data))
			a.LogBytes += int64(len(e.Data))
		}
		v.writeSeq = w.Seq
		v.Wrote(w.Seq)
	}
	for index := fx.Compact; index > 0; index-- {
		bytes, ok := v.entryBytes[index]
		if !ok {
			break
		}
		a.LogBytes -= bytes
		delete(v.entryBytes, index)
	}
	for _, item := range fx.Apply {
		switch item := item.(type) {
		case applier.BeginSnapshot:
			v.running, v.begun = &item, v.DiskAccount()
		case *applier.ApplyEntry:
			v.apply(item)
		}
	}
}

// apply lets the data grow up to a third of the volume. Later writes replace older ones.
func (v *volume) apply(e *applier.ApplyEntry) {
	a := &v.account
	if b := e.Batch; b != nil {
		b.Index = e.Entry.Index
		bytes := int64(len(e.Entry.Data))
		if b.Commands[0].Spec.Name == "set" {
			a.DataBytes = min(a.DataBytes+bytes, v.bytes/3)
		}
		if v.isCold && b.Commands[0].Spec.Name == "set" {
			a.ValueBytes += bytes
			v.spilled += bytes
		}
	}
	v.AppliedTo(applier.Applied{
		Index:       e.Entry.Index,
		MemoryBytes: a.DataBytes, ColdBytes: a.DataBytes - v.snapshotBytesOf(a),
	})
}

func (v *volume) writeSnapshot() {
	if v.running == nil {
		return
	}
	a, bytes := &v.account, v.snapshotBytesOf(&v.begun)
	fits := bytes-a.WritingBytes < v.freeBytes()
	if fits && a.WritingBytes < bytes {
		a.WritingBytes = min(bytes, a.WritingBytes+v.snapshotSpeed)
		return
	}
	a.WritingBytes = 0
	if fits {
		a.SnapshotBytes = bytes
		a.ValueBytes -= max(0, v.begun.garbageBytes()-max(v.begun.KeptGarbageBytes(), v.begun.ColdBytes/20))
		v.snapshots++
	}
	v.SnapshotDone(v.running.Run, v.running.Meta, fits)
	v.running = nil
}

// send submits commands at the same time. It returns the first refusal, when all have an outcome.
func (v *volume) send(lines ...string) (refusal string) {
	var batches []*batch.Batch
	for _, line := range lines {
		batches = append(batches, batchOf(line))
		v.Submit(batches[len(batches)-1])
	}
	for _, b := range batches {
		for b.Index == 0 && !b.Answered() {
			v.step()
		}
		if refusal == "" {
			refusal = b.Refusal
		}
	}
	return refusal
}

// overwrite writes so many bytes, from several clients. It returns the first refusal.
func (v *volume) overwrite(rng *rand.Rand, bytes int64) (refusal string) {
	for bytes > 0 && refusal == "" {
		var lines []string
		for range 1 + rng.IntN(8) {
			length := rng.Int64N(v.bytes / 200)
			lines = append(lines, "SET k v"+strings.Repeat("v", int(length)))
			bytes -= length
		}
		refusal = v.send(lines...)
	}
	return refusal
}

func TestFullDataCanBeOverwrittenForEver(t *testing.T) {
	slow.Test(t)
	const bytes = 1 << 20
	for seed, snapshotSteps := range []int64{1, 10, 200} { // the last takes longer than a command may
		for _, isCold := range []bool{false, true} {
			t.Run(fmt.Sprint("seed ", seed, ", cold ", isCold), func(t *testing.T) {
				v := newVolume(t, bytes, bytes/3/snapshotSteps, isCold)
				if refusal := v.overwrite(rand.New(rand.NewPCG(uint64(seed), 0)), 10*bytes); refusal != "" {
					t.Fatalf("%s: %+v", refusal, v.DiskAccount())
				}
				if v.snapshots > 150 {
					t.Errorf("%d snapshots for ten times the volume", v.snapshots)
				}
			})
		}
	}
}

func TestFullDiskRecoversWhenOthersLeave(t *testing.T) {
	const bytes = 1 << 20
	for _, isCold := range []bool{false, true} {
		v, rng := newVolume(t, bytes, bytes/30, isCold), rand.New(rand.NewPCG(1, 0))
		v.overwrite(rng, bytes)
		for range 500 {
			v.otherBytes += max(0, v.freeBytes()-v.account.MinFreeBytes/2)
			v.step()
		}
		if refusal := v.send("SET k v"); refusal != resp.ErrMisconf {
			t.Errorf("cold %v: a full disk replies %q", isCold, refusal)
		}
		v.otherBytes = 0
		for range 200 {
			v.step()
		}
		if refusal := v.overwrite(rng, bytes); refusal != "" {
			t.Errorf("cold %v: %s: %+v", isCold, refusal, v.DiskAccount())
		}
	}
}

// Deletions that find nothing only make the log longer.
func TestDeletionsDoNotUseUpTheReserve(t *testing.T) {
	const bytes = 1 << 20
	v := newVolume(t, bytes, bytes/100, false)
	v.overwrite(rand.New(rand.NewPCG(1, 0)), bytes)
	for v.RequestSnapshot(); v.snapshot.wanted && v.handed > v.snapshot.meta.Index || v.running != nil; {
		v.step()
	}
	v.otherBytes = bytes * 28 / 100
	for range 1000 {
		if refusal := v.send("DEL " + strings.Repeat("k", bytes/500)); refusal != "" {
			t.Fatalf("%s: %+v", refusal, v.DiskAccount())
		}
	}
	if !v.DiskFull() {
		t.Errorf("the disk is not full: %+v", v.DiskAccount())
	}
}

// One long entry, or many at once, can pass the moment at which a snapshot is due.
func TestNoLengthOfDeletionsTakesTheRoomOfTheSnapshot(t *testing.T) {
	slow.Test(t)
	const bytes = 24 << 20
	for _, test := range []struct {
		nameBytes, clients int
		isTaken            bool
	}{
		{bytes / 100, 60, true}, {bytes / 15, 1, true}, {bytes / 15, 8, true}, {bytes / 9, 2, true},
		{bytes / 4, 2, false}, {bytes / 3, 1, false}, {bytes / 2, 1, false},
	} {
		v := newVolume(t, bytes, bytes/30, false)
		v.overwrite(rand.New(rand.NewPCG(1, 0)), bytes/2)
		lines := slices.Repeat([]string{"DEL " + strings.Repeat("k", test.nameBytes)}, test.clients)
		for range 5 {
			v.send(lines...) // some may have to wait too long
		}
		for range 300 {
			v.step()
		}
		if refusal := v.send(lines[0]); (refusal == "") != test.isTaken {
			t.Errorf("%+v: the reply is %q", test, refusal)
		}
		if refusal := v.send("SET k v"); refusal != "" {
			t.Errorf("%+v: %s: %+v", test, refusal, v.DiskAccount())
		}
	}
}

func TestConsumersLeaveTheRoomForASmallerSnapshot(t *testing.T) {
	const bytes = 1 << 20
	consume := "PUBLISH c " + strings.Repeat("v", bytes/1000)
	for _, removedBytes := range []int64{0, bytes / 400} {
		v := newVolume(t, bytes, bytes/100, false)
		v.overwrite(rand.New(rand.NewPCG(1, 0)), bytes)
		for v.RequestSnapshot(); v.snapshot.wanted && v.handed > v.snapshot.meta.Index || v.running != nil; {
			v.step()
		}
		v.otherBytes = v.freeBytes() - bytes/5
		for v.account.DataBytes > bytes/8 && v.send(consume) == "" {
			v.account.DataBytes -= removedBytes
		}
		if removedBytes > 0 && v.account.DataBytes > bytes/8 {
			t.Errorf("a consumer that removes data was refused: %+v", v.DiskAccount())
		}
		snapshots := v.snapshots
		v.account.DataBytes = bytes / 10
		v.send("DEL k")
		for range 1000 {
			v.step()
		}
		if refusal := v.send("SET k v"); refusal != "" {
			t.Errorf("%s after %d snapshots: %+v", refusal, v.snapshots-snapshots, v.DiskAccount())
		}
	}
}

func TestDeletionsOfMissingKeysLeaveRoomForAFlush(t *testing.T) {
	const bytes = 1 << 20
	v := newVolume(t, bytes, bytes/100, false)
	v.overwrite(rand.New(rand.NewPCG(1, 0)), bytes)
	for v.RequestSnapshot(); v.snapshot.wanted && v.handed > v.snapshot.meta.Index || v.running != nil; {
		v.step()
	}
	v.otherBytes = v.freeBytes() - bytes/5
	for v.send("DEL missing") == "" {
	}
	if v.send("FLUSHDB") == "" {
		t.Error("FLUSHDB gets the last bytes, although its database may be empty")
	}
	if refusal := v.send("FLUSHALL"); refusal != "" {
		t.Errorf("%s: %+v", refusal, v.DiskAccount())
	}
}
