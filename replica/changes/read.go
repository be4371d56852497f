package changes

import (
	"context"
	"encoding/binary"
	"errors"
	"io/fs"
	"os"
	"sort"
	"time"

	"redoubt/fsm"
	"redoubt/resp"
)

// Reader reads the changes after a position, in order. Only one goroutine may use it. It opens its
// own files, so it never delays the writer. It has a file only during one read, because thousands of
// readers may wait.
type Reader struct {
	// Reserve is called before the reader allocates. It may wait. After false, Next returns ErrNoMemory. The caller may
	// replace it.
	Reserve func(bytes int) (fits bool)
	// Free is called when the reader has dropped that memory, because it waits for changes.
	Free func()

	feed   *Feed
	filter Filter
	at     Position

	// Where the next frame is.
	segment  uint64 // number of the segment, 0 = search by position
	opening  int    // Feed.opening when the segment was found
	offset   int64
	window   []byte // the newest bytes read from the file, from windowAt on
	windowAt int64

	readBytes, keptBytes int
}

// ErrNoMemory means that the next change is too long for the free memory. It is no gap: a later attempt may succeed.
const ErrNoMemory = resp.ErrorReply(resp.ErrNoMemoryForRead)

// ErrOff means that the feed was discarded.
const ErrOff = resp.ErrorReply(resp.ErrNoChanges)

// windowBytes is the size of one read.
const windowBytes = 64 << 10

// Now returns the position after all known changes. These include the changes of every write that
// the node has replied to.
func (f *Feed) Now() Position {
	f.mu.Lock()
	defer f.mu.Unlock()
	return EndOf(max(f.reached, f.end, f.growing.newest))
}

// Read returns a reader for the changes after a position.
func (f *Feed) Read(after Position, filter Filter) *Reader {
	reserve := func(bytes int) bool { return f.config.Heap.AwaitRoom(bytes, nil) }
	return &Reader{Reserve: reserve, Free: func() {}, feed: f, filter: filter, at: after}
}

// ReadBytes returns the sum of all reads. A change keeps the memory of its whole read.
func (r *Reader) ReadBytes() int { return r.readBytes }

// KeptBytes returns the memory of the changes from the newest Next, with those that the filter has left out.
func (r *Reader) KeptBytes() int { return r.keptBytes }

// At returns the position up to which the reader has read. Another reader, also on another node,
// can continue there.
func (r *Reader) At() Position { return r.at }

// readAt reads from the reader's segment. It waits during a shortage of files. An error would be a gap, and the
// consumer would skip changes.
func (r *Reader) readAt(b []byte, at int64) error {
	f, path := r.feed, segmentPath(r.feed.config.Dir, r.segment)
	f.reading <- struct{}{}
	defer func() { <-f.reading }()
	file, err := os.Open(path)
	for err != nil && f.isShort(err) {
		time.Sleep(shortagePause)
		file, err = os.Open(path)
	}
	if err != nil {
		return err
	}
	defer file.Close()
	if r.isOutdated() {
		return fs.ErrNotExist // another file may have this name now
	}
	_, err = file.ReadAt(b, at)
	return err
}

func (r *Reader) isOutdated() bool {
	r.feed.mu.Lock()
	defer r.feed.mu.Unlock()
	return r.opening != r.feed.opening
}

// dropLongWindow frees a long frame, because the reader may now wait for a long time.
func (r *Reader) dropLongWindow() {
	if len(r.window) > segmentBytes {
		r.window = nil
	}
}

// Await waits until Next has more to read, or until ctx ends.
func (r *Reader) Await(ctx context.Context) error {
	f := r.feed
	for {
		f.mu.Lock()
		if f.news == nil {
			f.news = make(chan struct{})
		}
		news, isMore := f.news, f.isDiscarded || f.files != nil && f.files.to > r.complete()
		f.mu.Unlock()
		if isMore {
			return nil
		}
		r.window = nil
		r.Free()
		select {
		case <-news:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// Next reads some changes and returns those that match the filter. There may be
// none. They belong to the caller. isMore is false if there was nothing to read. The error is
// ErrNoMemory, ErrStopped, ErrOff, or a *GapError. After a gap, Next returns the same error again.
func (r *Reader) Next() (found []fsm.Change, isMore bool, err error) {
	defer r.dropLongWindow()
	r.keptBytes = 0
	for tries := 1; ; tries++ {
		s, end, err := r.place()
		if err != nil || s.number == 0 {
			return nil, false, err
		}
		f, err := r.nextFrame(&s)
		if errors.Is(err, errEnd) {
			return nil, false, r.gap(end)
		}
		if err == nil && f.after > r.complete() {
			return nil, false, r.gap(f.after)
		}
		if err == nil {
			found, err = r.readFrom(&s, f)
		}
		if errors.Is(err, fs.ErrNotExist) && tries < 3 {
			continue // the oldest file was deleted at this moment
		}
		if errors.Is(err, ErrStopped) || errors.Is(err, ErrNoMemory) {
			r.segment = 0 // the offset may be ahead of the position
			return nil, false, err
		}
		if err != nil {
			r.feed.config.Log.Error("the feed of changes cannot be read", "event", "changes",
				"file", segmentPath(r.feed.config.Dir, s.number), "offset", r.offset, "err", err)
			return nil, false, r.gap(end)
		}
		return found, true, nil
	}
}

// readFrom reads the next changes of a frame, and moves the reader behind them.
func (r *Reader) readFrom(s *segment, f frame) ([]fsm.Change, error) {
	encoded, end, err := r.readSection(s, f)
	if err != nil {
		return nil, err
	}
	fits := true
	r.keptBytes = len(r.window)
	found, err := readChanges(encoded, r.at, r.filter, func(bytes int) bool {
		fits = r.Reserve(bytes)
		r.keptBytes += bytes
		return fits
	})
	if !fits {
		return nil, ErrNoMemory
	}
	if err == nil {
		r.at = end
	}
	return found, err
}

// complete returns the log index up to which the reader has all changes.
func (r *Reader) complete() uint64 {
	if r.at.Number == lastNumber || r.at.Index == 0 {
		return r.at.Index
	}
	return r.at.Index - 1
}

func (r *Reader) gap(first uint64) error { return &GapError{After: r.at, First: EndOf(first)} }

// place finds the segment with the next frame, or none if there is nothing to read. end is the log
// index at which the following segment begins.
func (r *Reader) place() (s segment, end uint64, err error) {
	f := r.feed
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.isDiscarded {
		return segment{}, 0, ErrOff
	}
	if f.files == nil {
		return segment{}, 0, nil
	}
	segments := f.files.segments
	if f.files.to <= r.complete() {
		if f.files.to == f.end && f.growing.changes == 0 && EndOf(f.reached).Compare(r.at) > 0 {
			r.at = EndOf(f.reached) // these entries had no changes
		}
		if n := len(segments); n > 0 {
			r.goTo(&segments[n-1], f.opening)
			r.offset = segments[n-1].bytes
		}
		return segment{}, 0, nil
	}
	n := sort.Search(len(segments), func(i int) bool { return segments[i].after > r.complete() })
	if n == 0 {
		return segment{}, 0, r.gap(segments[0].after)
	}
	end = f.files.to
	if n < len(segments) {
		end = segments[n].after
	}
	r.goTo(&segments[n-1], f.opening)
	return segments[n-1], end, nil
}

// goTo moves the reader to a segment, unless it is there.
func (r *Reader) goTo(s *segment, opening int) {
	if r.segment != s.number || r.opening != opening {
		r.segment, r.opening, r.offset, r.window = s.number, opening, s.offsetOf(r.complete()), nil
	}
}

// errEnd: the segment has ended, and the next one does not begin there.
var errEnd = errors.New("changes: end of the file")

// frame is the place of a frame in its segment.
type frame struct {
	header
	offset, bytes int64
}

// nextFrame finds the next frame of the segment with new changes.
func (r *Reader) nextFrame(s *segment) (frame, error) {
	for r.offset < s.bytes {
		begin, err := r.read(r.offset, min(binary.MaxVarintLen64+headerBytes, s.bytes-r.offset), s.bytes)
		if err != nil {
			return frame{}, err
		}
		length, n := binary.Uvarint(begin)
		at := r.offset + int64(n)
		if n <= 0 || length > uint64(s.bytes-at) {
			return frame{}, errDamaged
		}
		h, err := readHeader(begin[n:])
		if err != nil {
			return frame{}, err
		}
		if h.to > r.complete() {
			return frame{h, at, int64(length)}, nil
		}
		r.offset = at + int64(length)
	}
	return frame{}, errEnd
}

// read returns n bytes of the file, which has end bytes. They are never overwritten.
func (r *Reader) read(at, n, end int64) ([]byte, error) {
	if at < r.windowAt || at+n > r.windowAt+int64(len(r.window)) {
		r.window = nil // Reserve may wait
		bytes := int(max(n, min(windowBytes, end-at)))
		if !r.Reserve(bytes) {
			return nil, ErrNoMemory
		}
		window := make([]byte, bytes)
		if err := r.readAt(window, at); err != nil {
			return nil, err
		}
		r.window, r.windowAt = window, at
		r.readBytes += len(window)
	}
	return r.window[at-r.windowAt:][:n:n], nil
}
