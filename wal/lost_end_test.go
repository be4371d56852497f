package wal

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"redoubt/raft"
)

// notedLog writes ten frames of rising terms, and notes the eighth in RUNS. It returns the segment and
// the end of each frame.
func notedLog(t *testing.T, dir Dir, end func(*Log)) (path string, ends []int) {
	l, _ := mustOpen(t, dir, Options{SegmentBytes: 4 << 10, BallastBytes: -1})
	runs, err := l.BeginRun(testIdentity.ClusterID, 0, 1)
	for i := uint64(1); i <= 10 && err == nil; i++ {
		mustAppend(t, l, write(raft.HardState{Term: i}, entries(i, i, i)...))
		ends = append(ends, int(l.segments.tail().bytes))
		if i == 8 {
			runs.Frames = l.Stats().LastSeq
			err = dir.SaveRuns(&runs)
		}
	}
	if err != nil || len(l.segments) != 1 {
		t.Fatalf("%d segments, %v", len(l.segments), err)
	}
	end(l)
	return dir.path(segmentsName, l.segments.tail().name()), ends
}

func changeFile(t *testing.T, path string, change func([]byte) []byte) {
	data, err := os.ReadFile(path)
	if err == nil {
		err = os.WriteFile(path, change(data), filePerm)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestLostEndIsNoticedUpToTheFrameInRuns(t *testing.T) {
	for name, lose := range map[string]func(data []byte, from, to int) []byte{
		"cut at a frame": func(data []byte, from, _ int) []byte { return data[:from] },
		"cut in a frame": func(data []byte, from, _ int) []byte { return data[:from+30] },
		"zeros":          func(data []byte, from, _ int) []byte { clear(data[from:]); return data },
		"a flipped bit":  func(data []byte, from, to int) []byte { data[from+30] ^= 1; return data[:to] },
	} {
		for _, left := range []int{1, 7, 8, 9} {
			dir := newDir(t)
			path, ends := notedLog(t, dir, crash)
			changeFile(t, path, func(data []byte) []byte { return lose(data, ends[left-1], ends[left]) })
			before := readFiles(t, dir.Path)
			l, _, err := Open(dir, testIdentity, small)
			if left >= 8 { // a crash may have done this
				if err != nil {
					t.Fatalf("%s after frame %d: %v", name, left, err)
				}
				mustClose(t, l)
				continue
			}
			damage := wantCorrupt(t, err)
			if damage.File != path || damage.Offset != int64(ends[left-1]) || !strings.Contains(damage.Reason, "lost its end") {
				t.Errorf("%s after frame %d: %v", name, left, err)
			}
			wantUnchanged(t, dir, before)
		}
	}
}

func TestShorterLogOfANewLeaderIsNoLostEnd(t *testing.T) {
	dir := newDir(t)
	notedLog(t, dir, func(l *Log) {
		mustAppend(t, l, write(raft.HardState{Term: 11}, entries(2, 2, 11)...))
		crash(l)
	})
	l, rec := mustOpen(t, dir, small)
	defer mustClose(t, l)
	if last, _ := rec.Last(); last != 2 {
		t.Errorf("the log ends at %d", last)
	}
}

func TestRecoverAcceptsALostEnd(t *testing.T) {
	for name, end := range map[string]func(*Log){"crash": crash, "close": func(l *Log) { mustClose(t, l) }} {
		dir := newDir(t)
		path, ends := notedLog(t, dir, end)
		changeFile(t, path, func(data []byte) []byte { return data[:ends[2]+30] })
		_, seen, err := dir.Inspect()
		if err == nil || !errors.Is(err, seen.LostEnd) {
			t.Fatalf("%s: Inspect: %v", name, err)
		}
		id, err := dir.Recover(seen, newCluster, aloneNow)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		_, found, err := dir.Inspect()
		if last, _ := found.Last(); err != nil || last != 4 {
			t.Fatalf("%s: the log ends at %d: %v", name, last, err)
		}
		changeFile(t, path, func(data []byte) []byte { return data[:ends[1]] })
		_, _, err = Open(dir, id, small)
		wantCorrupt(t, err) // the new cluster is protected again
	}
}

func TestOpenCopiesOnlyASegmentWhoseSyncIsUnknown(t *testing.T) {
	hasNoRoomForCopy := func(op, path string) error {
		if op == "write" && filepath.Base(filepath.Dir(path)) == segmentsName {
			return unix.ENOSPC
		}
		return nil
	}
	for frames, needsRoom := range map[int]bool{8: false, 9: true} {
		dir := newDir(t)
		path, ends := notedLog(t, dir, crash)
		changeFile(t, path, func(data []byte) []byte { return data[:ends[frames-1]+30] })
		dir.FS = watchedFS{OS(), hasNoRoomForCopy}
		l, _, err := Open(dir, testIdentity, small)
		if needsRoom && IsFull(err) {
			continue
		}
		if needsRoom || err != nil {
			t.Fatalf("%d frames: %v", frames, err)
		}
		if size, _, _ := dir.FS.Stat(path); size != int64(ends[frames-1]) {
			t.Errorf("the segment has %d bytes, and its frames end at %d", size, ends[frames-1])
		}
		mustClose(t, l)
	}
}
