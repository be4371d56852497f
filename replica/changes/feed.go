package changes

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"sync"
	"time"

	"redoubt/fsm"
	"redoubt/internal/bigbytes"
	"redoubt/replica/memory"
	"redoubt/wal"
)

// Config says where a feed is and how much it keeps.
type Config struct {
	Dir       string // used by the feed only
	Retention Retention
	Log       *slog.Logger
	Heap      *memory.Heap // optional
	// Short is optional. The feed calls it before it waits for a descriptor, as wal.WithRetry does.
	Short func(error)
}

// Retention limits the size and the age of a feed. Zero means no limit. The feed deletes whole files
// of 256 KB, or of 1 MB in a long feed.
type Retention struct {
	Bytes int64
	Age   time.Duration
}

const (
	// segmentBytes is the size of a file. A small feed has smaller files, so that it also has
	// several. The library keeps the newest two files in memory.
	segmentBytes, minSegmentBytes = 256 << 10, 64 << 10
	segmentsKept                  = 16
	// maxWaitingBytes may wait for the disk, or less on a small node. Above this, the applier waits too.
	maxWaitingBytes = 64 << 20
	// gatherPause is the time between two small frames. One write per log entry would cost too
	// much.
	gatherPause = 20 * time.Millisecond
	// retryPause is the time between two attempts after a failed write.
	retryPause = 10 * time.Second
	// shortagePause is the time between two attempts to get a descriptor.
	shortagePause = 20 * time.Millisecond
	// maxReading limits the files that readers have open.
	maxReading = 8
)

// Feed keeps the changes of keys on this node. The goroutine that applies the log adds changes.
// Another goroutine runs Run, which writes them. Any number of goroutines may read.
type Feed struct {
	config     Config
	frameBytes int
	fileLimits
	maxWaiting    int
	maxEntryBytes int
	retryPause    time.Duration
	trimmedOnce   sync.Once
	divided       sectionCache
	closing       chan struct{} // closed by Close
	done          chan struct{} // closed when Run has ended
	reading       chan struct{} // has one element for each reader that may open a file

	mu      sync.Mutex
	moved   sync.Cond     // signals any change of the following fields
	news    chan struct{} // closed when there is more to read; nil if nobody waits
	files   *files        // used by the writer; nil before Open
	opening int           // how often the files were opened
	known   uint64        // changes up to this index are not added: the files have them, or a gap
	reached uint64        // all changes up to this index were added
	end     uint64        // end of the newest frame
	growing growing

	waiting      []sealed // frames for the disk
	waitingBytes int
	spare        []byte // buffer for the next frame
	lastBytes    int    // size of the newest complete frame

	wanted, synced uint64 // index that must be durable, and index that is
	failing        bool   // the disk returns errors
	isDiscarded    bool
	losing         bool // too many frames wait, so changes are dropped
	records        uint64
	roomBytes      int64 // by which the files may still grow, see SetRoom
	maxFrameBytes  int64
}

// growing is the frame to which changes are added.
type growing struct {
	frame   []byte
	changes int
	newest  uint64 // log index of the newest change
	// The length of frame and the number of changes before that entry.
	olderBytes, olderChanges int
	longestBytes             int // of the changes of that entry
}

// sealed is a complete frame.
type sealed struct {
	header
	frame   []byte
	changes int
}

// New returns a feed. Open must be called next.
func New(c Config) *Feed {
	c.Heap = cmp.Or(c.Heap, memory.NewHeap(0, nil))
	f := &Feed{
		config: c, maxWaiting: maxWaitingBytes, retryPause: retryPause,
		fileLimits:    fileLimits{segmentBytes, math.MaxInt32},
		maxFrameBytes: math.MaxInt64, roomBytes: math.MaxInt64,
		maxEntryBytes: math.MaxInt,
		closing:       make(chan struct{}), done: make(chan struct{}), reading: make(chan struct{}, maxReading),
	}
	if c.Retention.Bytes > 0 {
		f.segmentBytes = int(max(min(segmentBytes, c.Retention.Bytes/segmentsKept), minSegmentBytes))
	}
	if plan := c.Heap.Plan(); plan.HeapBytes > 0 {
		f.maxWaiting = int(min(maxWaitingBytes, plan.InFlightBytes/2))
		f.maxFiles = int(min(max(plan.HeapBytes/heapBytesPerFile, manyFiles), math.MaxInt32))
		f.maxEntryBytes = int(min(plan.MaxChangesBytes(), math.MaxInt))
	}
	f.frameBytes = f.segmentBytes
	f.moved.L = &f.mu
	return f
}

// isShort reports whether an error is only a shortage. It says nothing about the files then.
func (f *Feed) isShort(err error) bool {
	isShort := wal.IsShortage(err)
	if isShort && f.config.Short != nil {
		f.config.Short(err)
	}
	return isShort
}

// Open reads the files. The node's state is at index, and its log ends at lastIndex. The changes
// after index will be added again. Run must be called after Open.
func (f *Feed) Open(index, lastIndex uint64) error {
	opened, err := openFiles(f.config.Dir, f.fileLimits)
	if err == nil && opened.to > lastIndex {
		// Without fsync the log may have lost its end. Other entries will take these indexes.
		f.config.Log.Warn("the feed of changes begins anew: it has more than the log",
			"event", "changes", "index", opened.to, "log", lastIndex)
		if err = errors.Join(opened.log.Close(), removeSegments(f.config.Dir)); err == nil {
			opened, err = openFiles(f.config.Dir, f.fileLimits)
		}
	}
	if err != nil {
		return fmt.Errorf("changes: %w", err)
	}
	f.mu.Lock()
	f.files, f.opening = opened, 1
	f.known, f.end, f.reached = opened.to, opened.to, opened.to
	f.mu.Unlock()
	f.reportTrimmed(opened)
	f.Replaced(index)
	return nil
}

// Replaced is called when a snapshot has replaced the state. The changes up to index are unknown.
func (f *Feed) Replaced(index uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if g := &f.growing; g.changes > 0 && g.newest > f.reached { // the applier has abandoned that entry
		f.dropEntry(g.newest)
	}
	f.seal(f.growing.newest)
	f.gapTo(index)
}

// Missed is called when changes of the current entry are lost. The whole entry becomes a gap.
func (f *Feed) Missed(index uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if index > f.known {
		f.dropEntry(index)
	}
}

func (f *Feed) dropEntry(index uint64) {
	if g := &f.growing; g.newest == index {
		g.frame, g.changes = slices.Clone(g.frame[:g.olderBytes]), g.olderChanges // only its length will count
	}
	f.known, f.reached = index, index-1
	f.seal(f.reached)
	f.growing = growing{}
	f.gapTo(index)
}

func (f *Feed) gapTo(index uint64) {
	if index <= max(f.end, f.reached) {
		return
	}
	// A long log without commands must not become as many gaps. The writer may have the first waiting frame.
	if n := len(f.waiting); n > 1 && f.waiting[n-1].changes == 0 {
		f.waitingBytes -= len(f.waiting[n-1].frame)
		f.waiting = f.waiting[:n-1]
	} else {
		f.config.Log.Info("the feed of changes has a gap", "event", "changes", "after", f.end, "first", index)
	}
	f.end, f.reached = index, index
	f.mark()
}

// Changed adds a change, unless the feed already has it. It waits for the disk only if too much is
// waiting in memory.
func (f *Feed) Changed(c *fsm.Change) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if c.Index <= f.known {
		return
	}
	if c.LacksCommand {
		f.dropEntry(c.Index)
		return
	}
	g := &f.growing
	if c.Index != g.newest && len(g.frame) >= f.frameBytes {
		f.seal(g.newest)
	}
	fits := f.askRoomFor(c)
	if g.changes == 0 {
		for f.waitingBytes > f.maxWaiting && !f.failing {
			f.moved.Wait()
		}
		if f.spare == nil { // the writer is using it; the next frame will have about the same size
			f.spare = make([]byte, 0, min(f.lastBytes+f.lastBytes/8, longFrameBytes))
		}
		g.frame, f.spare = newFrame(f.spare), nil
	}
	if c.Index != g.newest {
		g.olderBytes, g.olderChanges, g.longestBytes = len(g.frame), g.changes, 0
	}
	if len(g.frame)-g.olderBytes-g.longestBytes > f.maxEntryBytes || !fits {
		f.config.Log.Warn("the feed drops the changes of one command, because they need too much memory",
			"event", "changes", "index", c.Index, "limit_bytes", f.maxEntryBytes)
		f.dropEntry(c.Index)
		return
	}
	if capacity, _ := f.capacityFor(c); capacity > 0 {
		g.frame = bigbytes.WithCapacity(g.frame, capacity)
	}
	before := len(g.frame)
	g.frame = appendChange(g.frame, c)
	g.longestBytes = max(g.longestBytes, len(g.frame)-before)
	g.changes++
	g.newest = c.Index
}

// capacityFor returns a new capacity for the frame, or 0 if append may grow it. need is its length with the change.
func (f *Feed) capacityFor(c *fsm.Change) (capacity, need int) {
	frame := f.growing.frame
	need = max(len(frame), headerBytes) + maxEncodedBytes(c)
	if need <= cap(frame) || need < longFrameBytes {
		return 0, need
	}
	return max(need, cap(frame)/4*5), need
}

// askRoomFor returns false if the node has no memory for a change in a long frame. A gap is better than a node that the
// kernel kills, and again at each start. It releases f.mu meanwhile, because the heap may wait for room on the disk,
// and the feed may have that room.
func (f *Feed) askRoomFor(c *fsm.Change) (fits bool) {
	capacity, need := f.capacityFor(c)
	if capacity == 0 {
		return true
	}
	f.mu.Unlock()
	defer f.mu.Lock()
	heap := f.config.Heap
	isNeeded := int64(need) <= heap.Plan().CommandBytes
	return heap.MakeRoom(nil, capacity, isNeeded) || isNeeded
}

// Reached is called when all changes up to index were added.
func (f *Feed) Reached(index uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.reached = max(f.reached, index)
	if len(f.growing.frame) >= f.frameBytes {
		f.sealComplete()
	} else if f.growing.changes > 0 {
		f.moved.Broadcast() // the writer writes it when it has time
	}
}

// Sync returns when everything up to the newest Reached is durable. It also returns if the disk
// fails. Then readers may get a gap after a crash.
func (f *Feed) Sync() {
	f.mu.Lock()
	defer f.mu.Unlock()
	want := f.reached
	f.wanted = max(f.wanted, want)
	f.moved.Broadcast()
	for f.synced < want && !f.failing {
		f.moved.Wait()
	}
}

// sealComplete completes the growing frame, unless more changes of its last entry may follow.
func (f *Feed) sealComplete() {
	if f.growing.newest <= f.reached {
		f.seal(f.reached)
	}
}

// sealEarlierEntries makes a frame that ends at f.reached or later. A snapshot must not wait for the running entry,
// which may need the room that this snapshot frees.
func (f *Feed) sealEarlierEntries() {
	g := &f.growing
	switch {
	case g.changes > 0 && g.newest <= f.reached:
		f.seal(f.reached)
	case g.changes == 0 || g.olderChanges == 0:
		f.mark()
	default:
		f.push(slices.Clone(g.frame[:g.olderBytes]), g.olderChanges, g.newest-1)
		g.frame = slices.Delete(g.frame, headerBytes, g.olderBytes)
		g.changes, g.olderBytes, g.olderChanges = g.changes-g.olderChanges, headerBytes, 0
	}
}

// seal completes the growing frame, if there is one. It has all changes up to the log index.
func (f *Feed) seal(to uint64) {
	if g := f.growing; g.changes > 0 {
		f.growing, f.lastBytes = growing{newest: g.newest}, len(g.frame)
		f.push(g.frame, g.changes, to)
	}
}

// mark adds a frame without changes. It records how far the feed is complete.
func (f *Feed) mark() { f.push(newFrame(nil), 0, f.reached) }

func (f *Feed) push(frame []byte, changes int, to uint64) {
	h := header{after: f.end, to: to, writtenMs: time.Now().UnixMilli()}
	f.end = to
	if f.failing && f.waitingBytes > f.maxWaiting {
		if !f.losing {
			f.losing = true
			f.config.Log.Error("the feed of changes loses what the disk does not take",
				"event", "changes", "after", h.after)
		}
		return // the next frame begins later, so readers see a gap
	}
	if int64(len(frame)) > f.maxFrameBytes {
		f.config.Log.Warn("the feed drops the changes of one command, because the disk has no room for them",
			"event", "changes", "index", to, "limit_bytes", f.maxFrameBytes)
		frame, changes, h.after = newFrame(nil), 0, to
	}
	sealFrame(frame, h)
	f.waiting = append(f.waiting, sealed{h, frame, changes})
	f.waitingBytes += len(frame)
	f.moved.Broadcast()
}

// Stats describes the content of a feed.
type Stats struct {
	Records uint64    // written since the start
	Bytes   int64     // size on the disk
	First   Position  // the feed has the changes after this position, except for gaps
	Since   time.Time // when the oldest changes were written; zero = no changes
}

// Stats returns the current values.
func (f *Feed) Stats() Stats {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.files == nil {
		return Stats{}
	}
	s := Stats{Records: f.records, Bytes: f.files.bytes(), First: EndOf(f.files.to)}
	if len(f.files.segments) > 0 {
		oldest := f.files.segments[0]
		s.First, s.Since = EndOf(oldest.after), time.UnixMilli(oldest.writtenMs)
	}
	return s
}
