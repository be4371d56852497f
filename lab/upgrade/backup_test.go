package upgrade

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"redoubt/admin/backup"
	"redoubt/fsm"
	"redoubt/lab/cluster"
)

// storedCounter is a place with a counter that grows by one between two backups.
type storedCounter struct {
	*running
	place string
	ends  []backup.Point // after each backup
}

func (s *storedCounter) backUp(program string, flags ...string) {
	s.Helper()
	addr := s.cluster.Nodes[0].Addr
	for range 300 { // so that checkpoints come
		ask(s.T, addr, "INCR filler")
	}
	ask(s.T, addr, "INCR stored")
	args := append([]string{"backup", "--to", s.place, "--addr", addr}, flags...)
	if said := run(s.T, ".", program, args...); strings.Contains(said, "GAP") {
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
func (s *storedCounter) wantEachMoment() {
	s.Helper()
	run(s.T, ".", present, "backup", "verify", s.place)
	for i, end := range s.ends {
		r := layOut(s.T, cluster.Config{Program: present, Nodes: 1})
		n := r.cluster.Nodes[0]
		restore := []string{"restore", "--from", s.place, "--data-dir", n.DataDir, "--id", n.ID, "--announce", n.Announced()}
		run(s.T, ".", present, append(restore, "--until", fmt.Sprint(end.Index))...)
		r.startNodes(n)
		if got := ask(s.T, n.Addr, "INCRBY stored 0"); !strings.HasSuffix(got, fmt.Sprint(i+1)) {
			s.Errorf("after backup %d the counter is %s", i+1, got)
		}
		r.cluster.Close()

		replay, err := s.open().At(s.ctx, backup.Until{Ms: end.Ms})
		s.must(err)
		if replay.Now().Ms != end.Ms {
			s.Errorf("the time of %v gives %v", end, replay.Now())
		}
		replay.Close()
	}
}

// wantRefusalOfPlace is for a release that would skip the effects.
func (s *storedCounter) wantRefusalOfPlace(released string) {
	s.Helper()
	s.wantRefusal(needsNewer, released, "backup", "verify", s.place)
	s.wantRefusal(needsNewer, released, "restore", "--from", s.place, "--data-dir", s.TempDir(), "--id", "n1", "--announce", s.cluster.Nodes[0].Announced())
}

func TestBackupGoesOnAcrossTheRise(t *testing.T) {
	install(t, converter(t))
	between := bridge(t).build(t)
	r, released := startWithCommands(t)
	s := &storedCounter{running: r, place: t.TempDir()}
	s.backUp(released)
	s.wantRefusal("older than redoubt 0.4.0", present, "backup", "--to", s.place, "--addr", s.cluster.Nodes[0].Addr)
	s.replaceAll(between, func() { s.backUp(between) })
	s.awaitLevel(fsm.LevelEffects)
	s.backUp(present)
	s.replaceAll(present, func() { s.backUp(between) })
	s.backUp(present)
	s.wantEachMoment()
	s.wantRefusalOfPlace(released)
}

func TestBackupGoesOnAcrossAConversion(t *testing.T) {
	install(t, converter(t))
	released := releaseOf(t, "0.3.0").build(t)
	s := &storedCounter{running: layOut(t, cluster.Config{Program: released, Nodes: 1}), place: t.TempDir()}
	n := s.cluster.Nodes[0]
	s.startNodes(n)
	s.replies = begin(t, n.Addr)
	s.backUp(released)
	s.backUp(released)
	for range 300 {
		ask(t, n.Addr, "INCR filler")
	}
	s.replace(n, present)
	s.wantRefusal("Run redoubt backup 0.4.0 or newer", released, "backup", "--to", s.place, "--addr", n.Addr)
	s.backUp(present)
	s.wantEachMoment()
	s.wantRefusalOfPlace(released)
}
