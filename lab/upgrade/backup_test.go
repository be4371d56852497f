package upgrade

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"redoubt/admin/backup"
	"redoubt/admin/convert"
	"redoubt/fsm"
	"redoubt/lab/cluster"
	"redoubt/wal"
)

// storedCounter is a place with a counter that grows by one between two backups.
type storedCounter struct {
	*running
	place string
	ends  []backup.Point // after each backup
}

func (s *storedCounter) backUp(program string) {
	s.Helper()
	addr := s.cluster.Nodes[0].Addr
	for range 300 { // so that checkpoints come
		ask(s.T, addr, "INCR filler")
	}
	ask(s.T, addr, "INCR stored")
	if said := run(s.T, ".", program, "backup", "--to", s.place, "--addr", addr); strings.Contains(said, "GAP") {
		s.Error(said)
	}
	s.ends = append(s.ends, s.open().Ranges()[0].End)
}

func (s *storedCounter) open() *backup.Backup {
	s.Helper()
	place, err := backup.OpenPlace(s.place, backup.S3Options{})
	s.must(err)
	b, err := backup.Open(s.ctx, place)
	s.must(err)
	return b
}

// wantRefusal runs a program that must fail with a message.
func (s *storedCounter) wantRefusal(message, program string, args ...string) {
	s.Helper()
	if said, err := exec.Command(program, args...).CombinedOutput(); err == nil || !strings.Contains(string(said), message) {
		s.Errorf("%q ends with %v, want %q:\n%s", args, err, message, said)
	}
}

// wantEachMoment restores the end of each backup.
func (s *storedCounter) wantEachMoment(released string) {
	s.Helper()
	run(s.T, ".", present, "backup", "verify", s.place)
	s.wantRefusal(needsNewer, released, "backup", "verify", s.place)
	for i, end := range s.ends {
		r := layOut(s.T, cluster.Config{Program: present, Nodes: 1})
		n := r.cluster.Nodes[0]
		restore := []string{"restore", "--from", s.place, "--data-dir", n.DataDir, "--id", n.ID, "--announce", n.Announced()}
		s.wantRefusal(needsNewer, released, restore...)
		run(s.T, ".", present, append(restore, "--until", fmt.Sprint(end.Index))...)
		r.startNodes(n)
		if got := ask(s.T, n.Addr, "INCRBY stored 0"); !strings.HasSuffix(got, fmt.Sprint(i+1)) {
			s.Errorf("after backup %d the counter is %s", i+1, got)
		}
		r.cluster.Close()

		replay, err := s.open().At(s.ctx, backup.Until{Ms: end.Ms})
		s.must(err)
		if isLast := i == len(s.ends)-1; replay.Now().Ms != end.Ms || isLast && replay.Store().Level() < fsm.LevelEffects {
			s.Errorf("the time of %v gives %v at level %d", end, replay.Now(), replay.Store().Level())
		}
		replay.Close()
	}
}

const oldBackupProgram = "Run redoubt backup 0.4.0 or newer"

func TestBackupGoesOnAcrossTheRise(t *testing.T) {
	released := previousRelease(t).build(t)
	s := &storedCounter{running: start(t, released, fsm.LevelEffects-1), place: t.TempDir()}
	s.backUp(released)
	s.backUp(present)
	s.replaceAll(present, func() { s.backUp(released) })
	s.awaitLevel(fsm.LevelEffects)
	addr := s.cluster.Nodes[0].Addr
	s.wantRefusal(oldBackupProgram, released, "backup", "--to", s.place, "--addr", addr)
	s.wantRefusal(oldBackupProgram, released, "backup", "--to", t.TempDir(), "--addr", addr)
	s.backUp(present)
	s.backUp(present)
	s.wantEachMoment(released)
}

func TestBackupGoesOnAcrossAConversion(t *testing.T) {
	released := previousRelease(t).build(t)
	s := &storedCounter{running: layOut(t, cluster.Config{Program: released, Nodes: 1}), place: t.TempDir()}
	n := s.cluster.Nodes[0]
	s.startNodes(n)
	s.backUp(released)
	s.backUp(released)
	for range 300 {
		ask(t, n.Addr, "INCR filler")
	}
	s.stop(n)
	s.must(convert.Conversion{Dir: wal.Dir{Path: n.DataDir, FS: wal.OS()}}.Run())
	n.Program = present
	s.startNodes(n)
	s.wantRefusal(oldBackupProgram, released, "backup", "--to", s.place, "--addr", n.Addr)
	s.backUp(present)
	s.wantEachMoment(released)
}
