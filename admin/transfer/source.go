package transfer

import (
	"errors"
	"io"
	"time"
)

// source is a server whose data changes: a Redis (source_redis.go) or a cluster (source_feed.go).
type source interface {
	// client returns the link for ordinary commands.
	client() *link
	// check returns an error if the server cannot be the source.
	check() error
	// stop forgets the position and the changes that were received.
	stop()
	// relation says how the source relates to a position of the target.
	relation(position) (relation, error)
	// snapshot receives all data into a spool. The changes continue from there.
	snapshot(into *spool) (*io.SectionReader, error)
	// snapshotAt returns the position of that snapshot, whose auxiliary fields are given.
	snapshotAt(fields map[string]string) (position, error)
	// seek makes the changes continue from a position.
	seek(position) error
	// next returns the next changes. If there are none, it waits for a short time. errRestart means
	// that the source cannot continue.
	next(wait time.Duration) (update, error)
	// head returns the offset after all writes that the source has confirmed. It makes one attempt
	// on the open connection of client.
	head() (int64, error)
	// hold makes the source hold back writes for a time, and returns its head. After it, client may
	// be used only if canRead is true. With a time of 0, the user has stopped the clients.
	hold(time.Duration) (head int64, canRead bool, err error)
	// unhold makes the source accept writes again, if it can be reached.
	unhold()
	close()
}

// update is some changes of a source. It has only complete transactions.
type update struct {
	commands []dbCommand
	end      position
}

// relation says whether a source can continue from a position.
type relation int

const (
	continues relation = iota // it has all changes after the position, or must be asked for them
	hasGap                    // it has the same history, but some of these changes are gone
	isOlder                   // it has the same history, but not up to the position
	isOther                   // it has another history
)

// errRestart: the source cannot continue. The transfer begins again at the mark and finds the reason.
var errRestart = errors.New("the source cannot continue")
