package replica

import (
	"errors"
	"slices"
	"testing"
	"time"

	"redoubt/fsm"
	"redoubt/fsm/registry"
	"redoubt/internal/await"
	"redoubt/internal/progress"
	"redoubt/replica/batch"
	"redoubt/resp"
)

// While the node loads, every command gets Redis's LOADING error, and the status shows the
// progress.
func TestHandleAnswersWhileTheNodeLoads(t *testing.T) {
	t.Parallel()
	h := NewHandle("n1")
	h.WaitForData("joins the cluster")
	if s := h.Status(); s.ID != "n1" || s.Opened() || s.Loading.String() != "joins the cluster" {
		t.Errorf("before there is data: %+v", s)
	}
	h.loading.begin("loads the snapshot", 0)
	task := h.loading.tasks.Begin(progress.Report{Task: TaskLoad, TotalBytes: 400})
	defer task.End()
	task.Add(100)
	l := h.Recent().Loading
	if got := l.String(); got != "loads the snapshot, 100 of 400 bytes" {
		t.Errorf("with a quarter of the snapshot: %s", got)
	}
	if left, ok := l.Left(l.Since.Add(time.Second)); !ok || left != 3*time.Second {
		t.Errorf("a quarter took 1s, and the rest is said to take %s, %t", left, ok)
	}
	b := batch.New()
	for range 2 { // a batch is reused
		b.Reset()
		args := [][]byte{[]byte("GET"), []byte("a")}
		b.Commands = append(b.Commands, fsm.Command{Spec: registry.Commands.Lookup(args[0]), Args: args})
		if err := h.Execute(b); err != nil || string(b.Reply) != "-"+resp.ErrLoading+"\r\n" {
			t.Errorf("GET: %q, %v", b.Reply, err)
		}
	}
	if err := h.TakeSnapshot(t.Context()); !errors.Is(err, errLoading) {
		t.Errorf("TakeSnapshot: %v", err)
	}
}

// After a restart, a node is loaded when it has applied all entries that it knew to be committed.
func TestNodeLoadsUntilItsLogIsApplied(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 1, nil)
	for range 100 {
		g.do(0, slices.Repeat([]string{"INCR a", "GETRANGE a 0 0"}, 500)...)
	}
	g.close(0)
	g.open(0)
	var s *Status
	await.Until(t, "the log is applied", func() bool {
		s = g.nodes[0].Recent()
		return s.Loading == nil
	})
	if s.Applied < 100 {
		t.Errorf("it has loaded with %d entries applied", s.Applied)
	}
}
