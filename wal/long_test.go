package wal

import (
	"runtime"
	"testing"
	"weak"

	"redoubt/raft"
)

func TestLongEntryIsNeitherCopiedNorKept(t *testing.T) {
	const size = 12 << 20
	dir := newDir(t)
	l, _ := mustOpen(t, dir, Options{BallastBytes: -1})
	h := raft.HardState{Term: 1}
	e := big(1, size)
	data := weak.Make(&e.Data[0])
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	mustAppend(t, l, write(h, e))
	runtime.ReadMemStats(&after)
	if n := after.TotalAlloc - before.TotalAlloc; n > size/16 {
		t.Errorf("%d bytes allocated for an entry of %d", n, size)
	}
	runtime.GC()
	if data.Value() != nil {
		t.Error("the log keeps the entry in memory")
	}
	crash(l)
	_, rec := mustOpen(t, dir, Options{BallastBytes: -1, CacheBytes: 64 << 20})
	wantState(t, rec, h, []raft.Entry{big(1, size)})
}

// A frame with long entries needs several writes. Whichever fails, all entries are there or none.
func TestEveryWriteOfALongFrameFails(t *testing.T) {
	es := []raft.Entry{big(1, 10), big(2, 600_000), big(3, 600_000), big(4, 10)}
	h := raft.HardState{Term: 1}
	found := []state{{}, {hard: h, entries: es}}
	failEveryOperation(t, readFiles(t, newDir(t).Path), found, func(l *process) error {
		l.noFaults = true
		log, _, err := Open(l.dir, testIdentity, Options{BallastBytes: -1})
		if err != nil {
			return err
		}
		l.log, l.noFaults = log, false
		if _, err := log.Append([]raft.Write{write(h, es...)}); err != nil {
			return err
		}
		l.found = found[1:]
		return log.Close()
	})
}
