package changes

import (
	"errors"
	"fmt"
	"io/fs"
	"time"

	"redoubt/internal/await"
)

// Run writes waiting frames until Close.
func (f *Feed) Run() {
	defer close(f.done)
	for {
		next, goOn := f.next()
		if !goOn {
			break
		}
		err := f.write(next)
		if err != nil && !f.retry(err) {
			return
		}
		if next.frame != nil && len(next.frame) < f.frameBytes {
			f.gather()
		}
	}
	if err := f.files.log.Close(); err != nil {
		f.config.Log.Error("the feed of changes was not closed", "event", "changes", "err", err)
	}
}

// gather waits for gatherPause, so that more changes share the next frame.
func (f *Feed) gather() {
	select {
	case <-f.closing:
	case <-time.After(gatherPause):
	}
}

// Close writes the remaining frames and ends Run. No changes may be added afterwards.
func (f *Feed) Close() {
	f.mu.Lock()
	f.wanted = f.reached
	if !f.isClosing() {
		close(f.closing)
	}
	f.moved.Broadcast()
	f.mu.Unlock()
	<-f.done
}

// Discard is Close for a feed that is switched off while the node runs. It deletes the files. Readers get ErrOff.
// Changes that still come are lost, and never wait.
func (f *Feed) Discard() {
	f.Close()
	f.mu.Lock()
	f.isDiscarded, f.failing, f.losing = true, true, true
	f.opening++ // a later feed uses the same names
	f.files.segments = nil
	f.written(len(f.waiting))
	f.mu.Unlock()
	f.config.Log.Warn("changes-retention is 0: the stored changes are removed", "event", "changes")
	f.reportRemoval(Remove(f.config.Dir))
}

// SetRetention replaces Config.Retention, and deletes what is beyond it.
func (f *Feed) SetRetention(r Retention) {
	f.mu.Lock()
	f.config.Retention = r
	files := f.files
	old := files.drop(r, time.Now())
	f.mu.Unlock()
	f.reportRemoval(files.remove(old))
}

func (f *Feed) reportRemoval(err error) {
	if err != nil {
		f.config.Log.Error("old changes were not removed", "event", "changes", "err", err)
	}
}

// next waits for the next frame. A frame without bytes means that everything before it must be
// synced. goOn is false when Close was called and nothing is left to do.
func (f *Feed) next() (next sealed, goOn bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for {
		if len(f.waiting) == 0 {
			f.sealComplete()
		}
		if f.wanted > f.end {
			f.sealEarlierEntries()
		}
		written, isEnough := f.end, f.end >= f.wanted
		if len(f.waiting) > 0 {
			written = f.waiting[0].after
			isEnough = written >= f.wanted && f.waiting[0].to > f.wanted
		}
		switch {
		// This comes first: under constant writes there is always another frame, and a snapshot
		// waits for Sync.
		case f.wanted > f.synced && isEnough:
			return sealed{header: header{to: written}}, true
		case len(f.waiting) > 0:
			return f.waiting[0], true
		case f.isClosing():
			return sealed{}, false
		}
		f.moved.Wait()
	}
}

func (f *Feed) isClosing() bool { return await.IsClosed(f.closing) }

func (f *Feed) write(s sealed) error {
	if s.frame == nil {
		err := f.files.sync()
		if err == nil {
			f.mu.Lock()
			f.synced = s.to
			f.moved.Broadcast()
			f.mu.Unlock()
		}
		return err
	}
	if err := f.takeRoom(int64(len(s.frame))); err != nil {
		return err
	}
	begins, err := f.files.write(s.frame)
	if err != nil {
		return err
	}
	f.mu.Lock()
	f.files.note(s, begins)
	f.written(1)
	var old []segment
	if begins {
		old = f.files.drop(f.config.Retention, time.Now())
	}
	f.mu.Unlock()
	f.reportTrimmed(f.files)
	return f.files.remove(old)
}

func (f *Feed) reportTrimmed(of *files) {
	if of.isTrimmed {
		f.trimmedOnce.Do(func() {
			f.config.Log.Warn("the feed keeps less than changes-retention: the node has no memory for more files",
				"event", "changes", "files", f.maxFiles)
		})
	}
}

// SetRoom says by how many bytes the files may grow from now on. Beyond that, new frames replace the oldest ones.
func (f *Feed) SetRoom(bytes int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.roomBytes = bytes
	f.maxFrameBytes = max(longFrameBytes, (bytes+f.files.bytes())/2) // the newest frame stays while the next is written
}

// takeRoom is called before a frame is written. Short commands can fill a disk between two of its measurements.
func (f *Feed) takeRoom(bytes int64) error {
	f.mu.Lock()
	f.roomBytes -= bytes
	old := f.files.release(-f.roomBytes)
	for i := range old {
		f.roomBytes += old[i].bytes
	}
	f.mu.Unlock()
	return f.files.remove(old)
}

// MakeRoomBeforeOpen is MakeRoom for the start of a node, which writes other files first. The caller must hold the
// lock of the data directory.
func (f *Feed) MakeRoomBeforeOpen(bytes int64) error {
	found := &files{dir: f.config.Dir, fileLimits: f.fileLimits}
	if err := found.recover(); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("changes: %w", err)
	}
	f.reportTrimmed(found)
	return found.remove(found.release(bytes))
}

// MakeRoom deletes the oldest files until at least this many bytes are free. It always keeps the
// newest file.
func (f *Feed) MakeRoom(bytes int64) {
	f.mu.Lock()
	files := f.files
	old := files.release(bytes)
	f.mu.Unlock()
	if len(old) == 0 {
		return
	}
	f.config.Log.Warn("the disk is almost full: the oldest changes are removed", "event", "changes", "files", len(old))
	f.reportRemoval(files.remove(old))
}

// written removes the first n waiting frames, and wakes waiting goroutines.
func (f *Feed) written(n int) {
	for _, s := range f.waiting[:n] {
		f.waitingBytes -= len(s.frame)
		f.records += uint64(s.changes)
		if cap(s.frame) <= 2*segmentBytes {
			f.spare = s.frame
		}
	}
	clear(f.waiting[:n])
	f.waiting = f.waiting[n:]
	if len(f.waiting) == 0 {
		f.waiting = nil
	}
	f.moved.Broadcast()
	if f.news != nil {
		close(f.news)
		f.news = nil
	}
}

// retry opens the files again until that succeeds, because after an error the state of the library
// is unknown. Waiting frames stay. It returns false when Close is called.
func (f *Feed) retry(err error) bool {
	for {
		pause := shortagePause
		if !f.isShort(err) {
			f.fail(err)
			pause = f.retryPause
		}
		f.files.log.Close() // its error would add nothing
		select {
		case <-f.closing:
			f.fail(err)
			return false
		case <-time.After(pause):
		}
		var opened *files
		if opened, err = openFiles(f.config.Dir, f.fileLimits); err == nil {
			f.resume(opened)
			return true
		}
	}
}

// fail makes sure that nobody waits for the disk.
func (f *Feed) fail(err error) {
	f.config.Log.Error("the feed of changes cannot be written", "event", "changes", "err", err)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.failing = true
	f.moved.Broadcast()
}

// resume continues with files that were opened again.
func (f *Feed) resume(opened *files) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.files = opened
	f.opening++
	f.synced, f.failing, f.losing = 0, false, false
	n := 0
	for n < len(f.waiting) && f.waiting[n].to <= opened.to { // written before the error
		n++
	}
	f.written(n)
}
