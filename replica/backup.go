package replica

import (
	"cmp"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"sync"
	"time"

	"redoubt/fsm"
	"redoubt/internal/pace"
	"redoubt/internal/progress"
	"redoubt/raft"
	"redoubt/replica/batch"
	"redoubt/replica/valuefile"
	"redoubt/wal"
)

// ErrCut: the log does not have the entries any more.
var ErrCut = errors.New("replica: the log no longer has the next entries")

// Committed reads at least one entry that follows index after from the log on disk. It reads no
// entry above upTo, which this node has applied. So all of them are committed and durable here.
//
// Errors: ErrCut, or those of the disk.
func (n *Node) Committed(after, upTo uint64) ([]raft.Entry, error) {
	if after < n.apply.installed.Load() {
		// The log may still have entries that the snapshot has replaced. Some of them were never
		// committed.
		return nil, ErrCut
	}
	if n.isTooLongToRead(after) {
		return nil, ErrCut
	}
	entries, err := n.wal.EntriesIn(after, n.config.allocate)
	if err != nil {
		return nil, err
	}
	if len(entries) == 0 || entries[0].Index != after+1 {
		return nil, ErrCut
	}
	return entries[:min(uint64(len(entries)), upTo-after)], nil
}

// CommittedBytes returns the memory that Committed would take.
func (n *Node) CommittedBytes(after uint64) int64 { return n.wal.SpanBytes(after) }

// isTooLongToRead reports whether the memory has no room for the next entries. Effects may be longer than any command,
// or the entries are from a time with more memory. A backup goes on with a new state if they count as cut.
func (n *Node) isTooLongToRead(after uint64) bool {
	plan := n.config.Heap.Plan().WithKeys(0)
	bytes := n.wal.SpanBytes(after)
	isLong := plan.HeapBytes > 0 && bytes > plan.MaxEntryBytes()*3/2 // short entries may come first
	return isLong && (bytes > plan.HeapBytes || !n.config.Heap.AwaitRoom(int(bytes), nil))
}

// WriteState writes a state in the format of a snapshot file. b is the batch whose View has got
// it.
func WriteState(w io.Writer, b *batch.Batch, state *fsm.Store) error {
	meta := raft.SnapshotMeta{Index: b.Index, Term: b.Term, Config: b.Members}
	e, err := wal.EncodeSnapshot(w, meta, rand.Uint64())
	if err != nil {
		return err
	}
	if err := Encode(e, state); err != nil {
		return err
	}
	return e.End()
}

// Encode writes the whole content of a state that does not change. A view cannot be read afterwards.
func Encode(w io.Writer, state *fsm.Store) error {
	return eachPiece(state, func(piece []byte) error {
		_, err := w.Write(piece)
		return err
	})
}

// StateHead says which state a snapshot has.
type StateHead struct {
	Index  uint64
	DateMs int64
	Hash   uint64
}

// HeadOf describes the state after the entry with an index.
func HeadOf(index uint64, state *fsm.Store) StateHead {
	return StateHead{index, state.Date(), state.Hash()}
}

// HasLargeState reports whether a view that lasts could take too much memory: it keeps each page that changes.
func (n *Node) HasLargeState() bool {
	poolBytes := n.config.Heap.Plan().Budget().PoolBytes
	return poolBytes > 0 && 2*n.apply.memory.Load() > poolBytes || n.config.SpillsAll
}

var errNewerSnapshot = errors.New("replica: the snapshot was replaced")

// ReadSnapshot takes a snapshot, and calls read with its file, with all values in their places. That needs no view. The
// node stops if the file cannot be read.
func (n *Node) ReadSnapshot(ctx context.Context, read func(StateHead, io.Reader)) error {
	if err := n.TakeSnapshot(ctx); err != nil {
		return err
	}
	out, err := n.storage.values.Files.SendExpanded()
	if err != nil {
		return err
	}
	defer out.Close()
	head := n.snapshots.savedHead.Load()
	if head.Index != out.Snapshot.Meta.Index {
		return errNewerSnapshot
	}
	raw, err := out.Snapshot.OpenRaw()
	if err != nil {
		return err
	}
	defer raw.Close()
	task := n.storage.tasks.Begin(progress.Report{Task: TaskBackup, TotalBytes: out.Snapshot.Size})
	defer task.End()
	read(*head, fencingReader{task.Reader(raw), n})
	return nil
}

// StateFiles is a new thin snapshot with its value files.
type StateFiles struct {
	Head   StateHead
	Values valuefile.Manifest

	node     *Node
	out      *valuefile.Outgoing
	snapshot wal.RawSnapshot
}

// ErrNoFiles means that a backup must use ReadSnapshot or a view.
var ErrNoFiles = errors.New("replica: the state has no value files that can travel")

// OpenFiles takes a snapshot, and holds its files until Close.
func (n *Node) OpenFiles(ctx context.Context) (*StateFiles, error) {
	files := n.storage.values.Files
	if files.Stats().Files == 0 {
		return nil, ErrNoFiles
	}
	if err := n.TakeSnapshot(ctx); err != nil {
		return nil, err
	}
	head := n.snapshots.savedHead.Load()
	out, err := files.Send(func() bool { return ctx.Err() != nil || n.life.isStopping() })
	if err != nil {
		return nil, n.life.fenceUnlessTransient(err)
	}
	f := &StateFiles{Head: *head, Values: out.Values, node: n, out: out}
	switch {
	case head.Index != out.Snapshot.Meta.Index:
		err = errNewerSnapshot
	case !out.Snapshot.IsThin:
		err = ErrNoFiles
	default:
		f.snapshot, err = out.Snapshot.OpenRaw()
	}
	if err != nil {
		out.Close()
		return nil, err
	}
	return f, nil
}

func (l *lifecycle) fenceUnlessTransient(err error) error {
	if err != nil && !wal.IsTransient(err) {
		l.fence(err)
	}
	return err
}

// Close lets the node free the files.
func (f *StateFiles) Close() { f.out.Close() }

// Missing returns the size of the value files that are not stored, and of the snapshot. write writes them in this
// order. The node stops if a needed byte is damaged.
func (f *StateFiles) Missing(isStored map[valuefile.FileID]bool) (bytes int64, write func(io.Writer) error) {
	stored, bytes := make([]int64, len(f.Values)+1), f.out.Bytes()
	for i, id := range f.Values {
		if isStored[id] {
			stored[i] = id.Size
			bytes -= id.Size
		}
	}
	return bytes, func(w io.Writer) error {
		task := f.node.storage.tasks.Begin(progress.Report{Task: TaskBackup, TotalBytes: bytes})
		defer task.End()
		r := pace.Reader(context.Background(), task.Reader(f.out.Missing(f.snapshot, stored)))
		piece := make([]byte, snapshotPieceBytes)
		for left := bytes; left > 0; left -= int64(len(piece)) {
			piece = piece[:min(int64(len(piece)), left)]
			if _, err := io.ReadFull(r, piece); err != nil {
				return cmp.Or(f.node.life.fenceUnlessTransient(f.out.Check()), err)
			}
			if _, err := w.Write(piece); err != nil {
				return err
			}
		}
		return nil
	}
}

// HoldLog keeps the entries after an index for a time, while the disk has room. It replaces the earlier hold of the
// same reader.
func (n *Node) HoldLog(reader, index uint64, d time.Duration) {
	n.raft.inTurn(func() { n.raft.machine.HoldLog(reader, index, d.Milliseconds()) })
}

type fencingReader struct {
	io.Reader
	node *Node
}

func (r fencingReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	if err != nil && err != io.EOF && !errors.Is(err, valuefile.ErrReaderEnded) {
		r.node.life.fence(err)
	}
	return n, err
}

// LeaseView is for a view that may last long. The node calls stop if writes need the memory or the files that it holds.
func (n *Node) LeaseView(stop func()) (release func()) {
	releaseFiles := n.storage.values.Files.LeaseView(stop)
	releasePages := n.config.Heap.OnExhausted(sync.OnceFunc(func() {
		n.log.Warn("an export or a slow pipeline was ended, because the data that changed meanwhile took the last "+
			"memory: use redoubt backup for exports, or give the node more memory", "event", "memory")
		stop()
	}))
	return func() {
		releaseFiles()
		releasePages()
	}
}
