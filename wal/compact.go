package wal

import (
	"fmt"
	"sync"
)

// detached are the segments that the log no longer has, but that are still on the disk.
type detached struct {
	removing sync.Mutex // held by RemoveDetached
	err      error      // of a removal

	mu    sync.Mutex
	names []string // the oldest first
}

// Compact is Detach and RemoveDetached. An error while a segment is removed poisons the log; an error of the ballast
// does not.
func (l *Log) Compact(index uint64) error {
	if err := l.Detach(index); err != nil {
		return err
	}
	if err := l.detached.remove(l.dir); err != nil {
		return l.poison(err)
	}
	return l.RemoveDetached()
}

// Detach takes the oldest segments out of the log, if all their entries are at or below index. A durable snapshot must
// cover them. It always keeps the newest segment and one more, so that the log always has a hard state. Call it from
// the goroutine that calls Append.
//
// If no intact snapshot covers index, Detach changes nothing and returns an error.
func (l *Log) Detach(index uint64) error {
	if l.err != nil {
		return l.err
	}
	n := 0
	for n < len(l.segments)-1 && l.segments[n].maxIndex <= index {
		n++
	}
	n-- // keep one more segment: the newest one may still be empty
	if n <= 0 {
		return nil
	}
	newest, _, err := l.dir.LatestSnapshot()
	if err != nil {
		return err
	}
	if newest.Meta.Index < index {
		return fmt.Errorf("wal: compaction up to entry %d, but the newest snapshot is %d", index, newest.Meta.Index)
	}
	l.index.drop(l.segments[n].first) // before the removal, so that readers do not look for the files
	l.detached.add(l.segments[:n])
	l.segments = l.segments[n:]
	l.publish()
	return nil
}

// RemoveDetached deletes the files that Detach has left. Any goroutine may call it until Close: a gigabyte can take
// seconds, and Append must not wait for that. After an error the node must stop.
func (l *Log) RemoveDetached() error {
	if err := l.detached.remove(l.dir); err != nil {
		return wrap(err)
	}
	l.detached.removing.Lock()
	defer l.detached.removing.Unlock()
	return l.dir.layBallast(l.o.BallastBytes)
}

func (d *detached) add(old segments) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, s := range old {
		d.names = append(d.names, s.name())
	}
}

func (d *detached) remove(dir Dir) error {
	d.removing.Lock()
	defer d.removing.Unlock()
	d.mu.Lock()
	names := d.names
	d.names = nil
	d.mu.Unlock()
	for i := 0; i < len(names) && d.err == nil; i++ {
		d.err = dir.FS.Remove(dir.path(segmentsName, names[i]))
		if d.err == nil { // make each removal durable: after a crash, a gap would look like a missing segment
			d.err = dir.FS.SyncDir(dir.path(segmentsName))
		}
	}
	return d.err
}
