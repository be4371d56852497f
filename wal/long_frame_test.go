package wal

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"flag"
	"math"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"redoubt/internal/bigbytes"
	"redoubt/raft"
)

var testsGigabytes = flag.Bool("gigabytes", false, "also test an entry of more than 4 GB")

// shortLimit are options with which an entry of 51 bytes gets a long frame.
var shortLimit = Options{SegmentBytes: 400, LongEntryBytes: 50, BallastBytes: -1}

func sampleLongFrame() []byte {
	e := raft.Entry{Index: 1, Term: 2, Type: raft.EntryCommand, Data: []byte("SET")}
	f := append(appendEntryHead(lengthenHead(beginFrame(nil)), &e, true), e.Data...)
	f = appendHardState(f, raft.HardState{Term: 2, Vote: "n1"})
	sealFrame(f, frameSeed(7), 1)
	return f
}

// longHead returns the intact head of frame 1, which announces so many bytes.
func longHead(recordBytes uint64) []byte {
	head := lengthenHead(beginFrame(nil))
	binary.LittleEndian.PutUint64(head[frameHeaderBytes:], recordBytes)
	sealHeader(&bigbytes.Chain{Own: head}, longFrameVersion, frameSeed(7), 1)
	return head
}

// These bytes never change, see docs/dev/FORMATS.md.
func TestGoldenLongFrame(t *testing.T) {
	const want = "a5b3d29f" + "50ab98ed" + "0c000000" + "02" + "00" + "7f11" + "0100000000000000" + // header
		"3400000000000000" + "9f503061" + // length and checksum of the records
		"04" + "1400000000000000" + "0100000000000000" + "0200000000000000" + "01" + "534554" + // LONG ENTRY
		"01" + "12000000" + "0200000000000000" + "0000000000000000" + "6e31" // HARDSTATE
	dir := newDir(t)
	l, _ := mustOpen(t, dir, Options{LongEntryBytes: 2, BallastBytes: -1})
	h := raft.HardState{Term: 2, Vote: "n1"}
	e := raft.Entry{Index: 1, Term: 2, Type: raft.EntryCommand, Data: []byte("SET")}
	mustAppend(t, l, write(h, e))
	mustClose(t, l)
	written := []byte(readFiles(t, dir.Path)[segmentFileName(1)])[:l.Stats().Bytes]
	if got := hex.EncodeToString(written); got != want {
		t.Errorf("the frame is written as\n%s, and was\n%s", got, want)
	}
	if _, _, reason := decodeHead(written[:longHeadBytes], l.seed); reason != "" {
		t.Errorf("an older version takes the head for damage: %s", reason)
	}
	_, rec := mustOpen(t, dir, small)
	wantState(t, rec, h, []raft.Entry{e})
}

func segmentFileName(first uint64) string { return segmentsName + "/" + segment{first: first}.name() }

// logWithLongEnd returns the files of a crashed log with entries 1 and 2, and the content of its next segment, which
// has the long entry 3. HIGHWATER does not know that segment.
func logWithLongEnd(t *testing.T) (before files, long string, es []raft.Entry) {
	dir := newDir(t)
	l, _ := mustOpen(t, dir, shortLimit)
	es = append(entries(1, 2, 1), big(3, 200))
	mustAppend(t, l, write(raft.HardState{Term: 1}, es[:2]...))
	before = readFiles(t, dir.Path)
	mustAppend(t, l, write(raft.HardState{Term: 1}, es[2]))
	crash(l)
	return before, readFiles(t, dir.Path)[segmentFileName(2)][:l.segments.tail().bytes], es
}

func TestCrashAnywhereWithinALongFrame(t *testing.T) {
	before, long, es := logWithLongEnd(t)
	dir, h := newDir(t), raft.HardState{Term: 1}
	for at := range len(long) {
		zeros := strings.Repeat("\x00", len(long))
		for _, left := range []string{long[:at], long[:at] + zeros[at:], zeros[:at] + long[at:]} {
			want := es[:2]
			if left == long {
				want = es
			}
			crashed := before.clone()
			crashed[segmentFileName(2)] = left
			crashed.write(t, dir)
			l, rec := mustOpen(t, dir, shortLimit)
			wantState(t, rec, h, want)
			mustAppend(t, l, write(h, es[2]))
			crash(l)
			l, rec = mustOpen(t, dir, shortLimit)
			wantState(t, rec, h, es)
			crash(l)
		}
	}
}

func TestDamageAnywhereWithinALongFrame(t *testing.T) {
	dir := newDir(t)
	l, _ := mustOpen(t, dir, shortLimit)
	mustAppend(t, l, write(raft.HardState{Term: 1}, big(1, 100)))
	end := int(l.Stats().Bytes)
	mustAppend(t, l, write(raft.HardState{Term: 1}, entries(2, 2, 1)...))
	intact, other, path := readFiles(t, dir.Path), newDir(t), dir.path(segmentFileName(1))
	for at := range end {
		damaged, b := intact.clone(), []byte(intact[segmentFileName(1)])
		b[at] ^= 0x40
		damaged[segmentFileName(1)] = string(b)
		damaged.write(t, other)
		_, _, err := Open(other, testIdentity, shortLimit)
		if got := wantCorrupt(t, err); got.File != other.path(segmentFileName(1)) || got.Offset != 0 {
			t.Errorf("byte %d: %v", at, err)
		}
		if err := os.WriteFile(path, b, filePerm); err != nil {
			t.Fatal(err)
		}
		_, err = l.Entries(0)
		if got := wantCorrupt(t, err); got.File != path || got.Offset != 0 {
			t.Errorf("byte %d, while the log is open: %v", at, err)
		}
	}
}

func TestLongFramesAreReadAndReplaced(t *testing.T) {
	dir := newDir(t)
	l, _ := mustOpen(t, dir, shortLimit)
	es := []raft.Entry{big(1, 50), big(2, 51), big(3, 1000), big(4, 5), big(5, 60)}
	mustAppend(t, l, write(raft.HardState{Term: 1}, es...))
	es[4].Term, es[4].Data = 2, randomBytes(70)
	h := raft.HardState{Term: 2, Commit: 4}
	mustAppend(t, l, write(h, es[4]))
	for _, isReopened := range []bool{false, true} {
		if isReopened {
			crash(l)
			var rec Recovered
			l, rec = mustOpen(t, dir, small)
			wantState(t, rec, h, es)
		}
		for i, want := range es {
			if got, err := l.Entries(uint64(i)); err != nil || !reflect.DeepEqual(got[0], want) {
				t.Errorf("entry %d is read as %v, %v", want.Index, got, err)
			}
		}
		if bytes := l.SpanBytes(0); bytes > 150 {
			t.Errorf("the short entry before the long ones takes %d bytes", bytes)
		}
	}
}

func TestEveryOperationForALongFrameFails(t *testing.T) {
	es, h := []raft.Entry{big(1, 10), big(2, 600_000), big(3, 10)}, raft.HardState{Term: 1}
	found := []state{{}, {hard: h, entries: es[:1]}, {hard: h, entries: es}}
	failEveryOperation(t, readFiles(t, newDir(t).Path), found, func(l *process) error {
		l.noFaults = true
		log, _, err := Open(l.dir, testIdentity, Options{LongEntryBytes: 50, BallastBytes: -1})
		if err != nil {
			return err
		}
		l.log, l.noFaults = log, false
		if _, err := log.Append([]raft.Write{write(h, es...)}); err != nil {
			return err
		}
		l.found = found[2:]
		return log.Close()
	})
}

// An older version must refuse the directory by its level, and a crash must not leave a large file without a head.
func TestLevelAndHeadAreDurableBeforeALongFrameGrows(t *testing.T) {
	dir := newDir(t)
	path, syncs, isArmed := dir.path(segmentFileName(1)), 0, false
	watched := Dir{Path: dir.Path, FS: watchedFS{OS(), func(op, file string) error {
		if !isArmed || file != path {
			return nil
		}
		var high highWater
		if _, err := dir.load(highWaterName, &high); err != nil || high.Level != longFrameLevel {
			t.Errorf("%s at level %d, %v", op, high.Level, err)
		}
		if op == "fdatasync" {
			syncs++
		}
		b := []byte(readFiles(t, dir.Path)[segmentFileName(1)])
		if syncs == 0 && len(b) > 400 || syncs > 0 && announcedBytes(b, frameSeed(7)) == 0 {
			t.Errorf("%s after %d syncs: the file has %d bytes, and begins with %.36x", op, syncs, len(b), b)
		}
		return nil
	}}}
	l, _ := mustOpen(t, watched, shortLimit)
	isArmed = true
	mustAppend(t, l, write(raft.HardState{Term: 1}, big(1, 2000)))
	isArmed = false
	crash(l)
	if _, _, err := Open(dir, testIdentity, Options{HighestLevel: longFrameLevel - 1}); !errors.Is(err, ErrNewer) {
		t.Errorf("an older version gets %v", err)
	}
}

func TestOnlyAnIntactHeadExplainsALargeFile(t *testing.T) {
	const extraBytes = 5 << 30
	damaged := longHead(extraBytes)
	damaged[frameHeaderBytes+5] ^= 1
	for name, test := range map[string]struct {
		head      []byte
		isAllowed bool
	}{
		"enough":       {longHead(extraBytes), true},
		"all":          {longHead(math.MaxUint64), true},
		"too few":      {longHead(extraBytes - 1), false},
		"damaged":      {damaged, false},
		"no head":      {nil, false},
		"short frames": {sampleFrames(), false},
	} {
		path := fastDir(t) + "/segment"
		if err := errors.Join(os.WriteFile(path, test.head, filePerm),
			os.Truncate(path, maxSegmentFileBytes+extraBytes)); err != nil {
			t.Fatal(err)
		}
		_, err := (&scan{fs: OS(), seed: frameSeed(7)}).sizeOf(path)
		damage, isDamage := errors.AsType[*CorruptError](err)
		if isDamage == test.isAllowed || isDamage && damage.File != path {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestEntriesAtTheRealLimits(t *testing.T) {
	sizes := []int{maxShortEntryBytes, maxShortEntryBytes + 1}
	if *testsGigabytes {
		sizes = append(sizes, 1<<32+1)
	}
	for _, size := range sizes {
		e := raft.Entry{Index: 1, Term: 1, Type: raft.EntryCommand, Data: make([]byte, size)}
		e.Data[0], e.Data[size-1] = 1, 2
		isEqual := func(es []raft.Entry) bool { return len(es) == 1 && bytes.Equal(es[0].Data, e.Data) }
		dir := dataDir(t.TempDir())
		if err := dir.CreateIdentity(testIdentity); err != nil {
			t.Fatal(err)
		}
		l, _ := mustOpen(t, dir, Options{BallastBytes: -1})
		if used := allocated(func() { mustAppend(t, l, write(raft.HardState{Term: 1}, e)) }); used > 1<<20 {
			t.Errorf("%d bytes: Append allocates %d", size, used)
		}
		if isLong := size > maxShortEntryBytes; (l.level == longFrameLevel) != isLong {
			t.Errorf("%d bytes: the log needs level %d", size, l.level)
		}
		mustClose(t, l)
		var rec Recovered
		used := allocated(func() { _, rec = mustOpen(t, dir, Options{BallastBytes: -1}) })
		if !isEqual(rec.Entries) || used > uint64(size)*9/8 {
			t.Errorf("%d bytes: Open allocates %d; the entry is the same: %t", size, used, isEqual(rec.Entries))
		}
		if size > math.MaxInt32 {
			continue // a pack is one more copy
		}
		pack := PackChain(nil, []raft.Entry{e}).Joined()
		next := PackChain(nil, entries(2, 2, 1)).Joined()
		es, err := UnpackEntries("pack", slices.Concat(pack, next))
		if err != nil || len(es) != 2 || !isEqual(es[:1]) || isLongFrame(pack) != (size > maxShortEntryBytes) {
			t.Errorf("%d bytes: a pack of version %d has %d entries, %v", size, pack[12], len(es), err)
		}
	}
}

// sealFrame writes the header of frame f.
func sealFrame(f []byte, seed uint32, seq uint64) { sealChain(&bigbytes.Chain{Own: f}, seed, seq) }

func appendEntry(dst []byte, e *raft.Entry) []byte {
	return bigbytes.Append(appendEntryHead(dst, e, len(e.Data) > maxShortEntryBytes), e.Data)
}
