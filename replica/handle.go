package replica

import (
	"context"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"redoubt/fsm"
	"redoubt/internal/progress"
	"redoubt/raft"
	"redoubt/replica/batch"
	"redoubt/replica/changes"
	"redoubt/replica/machine"
	"redoubt/resp"
)

// Handle represents a node that may not be open yet. So the ports for clients can answer from the
// beginning. While Status has Loading set, every batch gets Redis's LOADING error. All methods are
// safe for concurrent use.
type Handle struct {
	node    atomic.Pointer[Node]
	id      raft.NodeID
	loading loading
	done    chan struct{}
}

// NewHandle returns a handle for a node that will be opened later.
func NewHandle(id raft.NodeID) *Handle {
	h := &Handle{id: id, done: make(chan struct{})}
	h.loading.begin("opens its data directory", 0)
	return h
}

// WaitForData records that the node has no data yet, and what it does to get some.
func (h *Handle) WaitForData(task string) {
	h.loading.now.Store(&Loading{Task: task, Since: time.Now(), New: true})
}

// Prepare records a task that comes before Open. The caller reports its progress to the returned function.
func (h *Handle) Prepare(task string) (progress func(doneBytes, totalBytes int64)) {
	h.loading.begin(task, 0)
	return func(doneBytes, totalBytes int64) {
		if totalBytes != h.loading.now.Load().TotalBytes {
			h.loading.begin(task, totalBytes)
		}
		h.loading.done.Store(doneBytes)
	}
}

// Open opens the node, as the function Open does.
func (h *Handle) Open(c Config) (*Node, error) {
	n, err := open(c, &h.loading)
	if err == nil {
		h.node.Store(n)
		go func() {
			<-n.Done()
			close(h.done)
		}()
	}
	return n, err
}

// Recent returns the status as of the last tick. It is cheap.
func (h *Handle) Recent() *Status {
	if n := h.node.Load(); n != nil {
		return n.Recent()
	}
	l := *h.loading.now.Load()
	l.DoneBytes = h.loading.done.Load()
	tasks := h.loading.tasks.Reports()
	if len(tasks) > 0 {
		l.DoneBytes, l.TotalBytes = tasks[0].DoneBytes, tasks[0].TotalBytes
	}
	return &Status{Status: machine.Status{Status: raft.Status{ID: h.id}}, Loading: &l, Tasks: tasks}
}

// Status returns the current status, see Node.Status.
func (h *Handle) Status() Status {
	if n := h.node.Load(); n != nil {
		return n.Status()
	}
	return *h.Recent()
}

// History returns the history id, see Node.History.
func (h *Handle) History() string {
	if n := h.node.Load(); n != nil {
		return n.History()
	}
	return ""
}

// Changes returns the feed, see Node.Changes.
func (h *Handle) Changes() *changes.Feed {
	if n := h.node.Load(); n != nil {
		return n.Changes()
	}
	return nil
}

// SetRetention changes the feed, see Node.SetRetention.
func (h *Handle) SetRetention(r changes.Retention) error {
	if n := h.node.Load(); n != nil && n.Recent().Loading == nil {
		return n.SetRetention(r)
	}
	return errLoading
}

// Fullness says how full the keyspace is, see Node.Fullness.
func (h *Handle) Fullness() fsm.Fullness {
	if n := h.node.Load(); n != nil {
		return n.Fullness()
	}
	return fsm.Fullness{}
}

// KillScript is Node.KillScript.
func (h *Handle) KillScript(canceled <-chan struct{}) (isKilled bool) {
	n := h.node.Load()
	return n != nil && n.KillScript(canceled)
}

// MemoryIsFull reports whether commands that need memory should be refused.
func (h *Handle) MemoryIsFull() bool {
	n := h.node.Load()
	return n != nil && n.MemoryIsFull()
}

// Execute executes a batch, see Node.Execute.
func (h *Handle) Execute(b *batch.Batch) error {
	if n := h.node.Load(); n != nil && n.Recent().Loading == nil {
		return n.Execute(b)
	}
	b.Fail(resp.ErrLoading)
	<-b.Done()
	return nil
}

// Submit begins to execute a batch, see Node.Submit. The node must be open.
func (h *Handle) Submit(b *batch.Batch) { h.node.Load().Submit(b) }

// Await waits for such a batch, see Node.Await.
func (h *Handle) Await(b *batch.Batch) error { return h.node.Load().Await(b) }

// Work handles the batches of event loops, see Node.Work.
func (h *Handle) Work() {
	if n := h.node.Load(); n != nil {
		n.Work()
	}
}

// Done returns a channel that is closed when the node was opened and has stopped.
func (h *Handle) Done() <-chan struct{} { return h.done }

// Confirm waits as a read does, see Node.Confirm.
func (h *Handle) Confirm(reads batch.Consistency) error {
	if n := h.node.Load(); n != nil && n.Recent().Loading == nil {
		return n.Confirm(reads)
	}
	return errLoading
}

// errLoading is returned by methods that need an open node.
const errLoading = resp.ErrorReply(resp.ErrLoading)

// TakeSnapshot makes a snapshot, see Node.TakeSnapshot.
func (h *Handle) TakeSnapshot(ctx context.Context) error {
	if n := h.node.Load(); n != nil {
		return n.TakeSnapshot(ctx)
	}
	return errLoading
}

// MakeDiskRoom is Node.MakeDiskRoom.
func (h *Handle) MakeDiskRoom(bytes int64) bool {
	n := h.node.Load()
	return n != nil && n.MakeDiskRoom(bytes)
}

// LeaseView is Node.LeaseView. The caller has a view, so the node is open.
func (h *Handle) LeaseView(stop func()) (release func()) { return h.node.Load().LeaseView(stop) }

// Tasks is Node.Tasks.
func (h *Handle) Tasks() *progress.Tracker { return &h.loading.tasks }

// HasLargeState is Node.HasLargeState.
func (h *Handle) HasLargeState() bool {
	n := h.node.Load()
	return n != nil && n.HasLargeState()
}

// ReadSnapshot reads a new snapshot, see Node.ReadSnapshot.
func (h *Handle) ReadSnapshot(ctx context.Context, read func(StateHead, io.Reader)) error {
	if n := h.node.Load(); n != nil {
		return n.ReadSnapshot(ctx, read)
	}
	return errLoading
}

// OpenFiles opens a new snapshot, see Node.OpenFiles.
func (h *Handle) OpenFiles(ctx context.Context) (*StateFiles, error) {
	if n := h.node.Load(); n != nil {
		return n.OpenFiles(ctx)
	}
	return nil, errLoading
}

// HoldLog keeps entries for a reader, see Node.HoldLog.
func (h *Handle) HoldLog(reader, index uint64, d time.Duration) {
	if n := h.node.Load(); n != nil {
		n.HoldLog(reader, index, d)
	}
}

// ChangeMembers changes the members, see Node.ChangeMembers.
func (h *Handle) ChangeMembers(ctx context.Context, change raft.MemberChange) error {
	if n := h.node.Load(); n != nil {
		return n.ChangeMembers(ctx, change)
	}
	return errLoading
}

// TransferTo makes another voter the leader, see Node.TransferTo.
func (h *Handle) TransferTo(ctx context.Context, to raft.NodeID) error {
	if n := h.node.Load(); n != nil {
		return n.TransferTo(ctx, to)
	}
	return errLoading
}

// Call asks another node, see Node.Call.
func (h *Handle) Call(ctx context.Context, to raft.NodeID, method string, body []byte) ([]byte, error) {
	if n := h.node.Load(); n != nil {
		return n.Call(ctx, to, method, body)
	}
	return nil, errLoading
}

// AwaitAcked waits until other members have all entries up to index, see Node.AwaitAcked.
func (h *Handle) AwaitAcked(ctx context.Context, index uint64, others int) int {
	if n := h.node.Load(); n != nil {
		return n.AwaitAcked(ctx, index, others)
	}
	return 0
}

// StopIfDamaged stops the node if its memory is damaged, see Node.StopIfDamaged.
func (h *Handle) StopIfDamaged(err error) {
	if n := h.node.Load(); n != nil {
		n.StopIfDamaged(err)
	}
}

// Committed reads committed entries from the log on disk.
func (h *Handle) Committed(after, upTo uint64) ([]raft.Entry, error) {
	if n := h.node.Load(); n != nil {
		return n.Committed(after, upTo)
	}
	return nil, errLoading
}

// CommittedBytes returns the memory that Committed would take.
func (h *Handle) CommittedBytes(after uint64) int64 {
	if n := h.node.Load(); n != nil {
		return n.CommittedBytes(after)
	}
	return 0
}

// GiveUp reports that a waiting client has disconnected, see Node.GiveUp.
func (h *Handle) GiveUp(since uint64) {
	if n := h.node.Load(); n != nil {
		n.GiveUp(since)
	}
}

// Replied reports that a waiting client has got its reply, see Node.Replied.
func (h *Handle) Replied(since uint64) {
	if n := h.node.Load(); n != nil {
		n.Replied(since)
	}
}

// Loading is the progress of a node that does not serve clients yet.
type Loading struct {
	Task       string    // what the node does, as text
	Since      time.Time // when this task began
	DoneBytes  int64     // already read
	TotalBytes int64     // to read; 0 = unknown
	New        bool      // the node has no data yet
}

// Left estimates the remaining time. It returns false if it cannot.
func (l *Loading) Left(now time.Time) (time.Duration, bool) {
	if l.TotalBytes == 0 || l.DoneBytes == 0 {
		return 0, false
	}
	perByte := float64(now.Sub(l.Since)) / float64(l.DoneBytes)
	return time.Duration(perByte * float64(max(l.TotalBytes-l.DoneBytes, 0))), true
}

func (l *Loading) String() string {
	if l.TotalBytes == 0 {
		return l.Task
	}
	return fmt.Sprintf("%s, %d of %d bytes", l.Task, l.DoneBytes, l.TotalBytes)
}

// loading is the progress, written by the goroutine that opens the node and read by others.
type loading struct {
	now   atomic.Pointer[Loading]
	done  atomic.Int64
	tasks progress.Tracker // also of the open node
}

func (l *loading) begin(task string, totalBytes int64) {
	l.done.Store(0)
	l.now.Store(&Loading{Task: task, Since: time.Now(), TotalBytes: totalBytes})
}
