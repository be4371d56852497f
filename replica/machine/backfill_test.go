package machine

import (
	"fmt"
	"math"
	"strings"
	"testing"
)

func TestAProblemNamesAnIndexThatDoesNotFit(t *testing.T) {
	n := newAlone(t)
	n.want("HSET k f v", ":1\r\n")
	n.want(fmt.Sprint("REDOUBT SET maxmemory ", n.applier.Store().MemoryBytes()), "+OK\r\n")
	n.want("FT.CREATE products SCHEMA f TAG", "+OK\r\n")
	n.pass(10)
	if n.problems.Has(problemIndex) {
		t.Error("the problem begins at once")
	}
	n.pass(stalledBackfillMs)
	if i, found := n.problems.find(problemIndex); !found || !strings.Contains(n.problems[i].Text, `"products"`) {
		t.Errorf("the problems are %v", n.problems)
	}
	n.want("REDOUBT SET maxmemory 0", "+OK\r\n")
	n.pass(10)
	if n.problems.Has(problemIndex) {
		t.Error("the problem stays")
	}
}

func TestBackgroundWorkLeavesRoomForWritesOnEachDisk(t *testing.T) {
	const minFreeBytes = 16 << 20
	for freeBytes := int64(0); freeBytes < 200<<20; freeBytes += 1 << 20 {
		a := DiskAccount{FreeBytes: freeBytes, MinFreeBytes: minFreeBytes, SnapshotBytes: 30 << 20, NextSnapshotBytes: 30 << 20}
		own, ofOthers := a.RoomForEntry(math.MaxInt64), (&DiskAccount{FreeBytes: 1 << 40, MinFreeBytes: minFreeBytes})
		for _, bytes := range []int64{own.BackgroundBytes, ofOthers.RoomForEntry(a.spareBytes()).BackgroundBytes} {
			if bytes > 0 && a.RoomBytes()-3*bytes < minFreeBytes/2 || bytes == 0 && a.RoomBytes() > minFreeBytes {
				t.Fatalf("writes have %d bytes, and background work gets %d", a.RoomBytes(), bytes)
			}
		}
	}
}
