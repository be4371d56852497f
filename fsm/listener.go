package fsm

import "redoubt/fsm/acl"

// Listener receives messages and changes on this node, in the order of the log. It does not
// influence the replicated state. Apply calls it. So its methods must not block, and must copy
// the data that they keep.
type Listener interface {
	// Published is called for every message. It returns the number of clients that receive the
	// message. Only the reply to the client shows this number, never the state.
	Published(m *Message) int
	// Changed is called for every change of a key.
	Changed(c *Change)
	// HearsChanges is called before each entry. If it returns false, Changed may be omitted for
	// this entry. Changes are cheaper if they need not be reported.
	HearsChanges() bool
	// UsersChanged is called with the new users after each change. Listen calls it, too.
	UsersChanged(*acl.Users)
	// ChangesEnd is called after all changes of an entry, if there were any, and before any
	// client gets the replies.
	ChangesEnd()
	// Missed is called instead of Changed and Published if the description of a command's
	// changes has failed.
	Missed()
}

// Message is a message of PUBLISH or SPUBLISH, or a keyspace notification.
type Message struct {
	Channel, Text []byte
	Shard         bool // from SPUBLISH: only for subscribers of SSUBSCRIBE
	IsCounted     bool // a client of this node gets the number of receivers
}

// FunctionEvent is the event of a change that concerns no key, but the libraries of functions.
const FunctionEvent = "function"

// Change is one change of one key, or of a whole database, or of the functions.
type Change struct {
	Index  uint64 // of the log entry
	Number int    // within the entry, from 0
	TimeMs int64  // see Store.Date
	DB     int
	Event  string // the name in keyspace notifications, such as set, lpush or expired; see classOfEvent
	Key    []byte // nil: all keys, for flushdb or swapdb, or none, for function
	// Own means that a command of the entry made the change. Otherwise the reason is the time,
	// or the command of a client that has waited.
	Own bool
	// Command has the same effect in this database of another server, at any later time, if
	// that server has all earlier changes. It is nil if the command of an earlier change
	// already includes this one.
	Command [][]byte
}

// Listen sets the listener for all later messages and changes; nil means none.
func (s *Store) Listen(l Listener) {
	s.observer.listener, s.reportedUsers = l, nil
	s.report(nil)
}

// Failure is a panic in a command, which is a bug. The command had no effect, and its client got an
// error. A logged command fails on all nodes alike.
type Failure struct {
	Index   uint64 // of the newest entry
	Command string // its name; empty if the panic was outside a command
	Cause   any
}

// OnFailure makes the store and its views survive panics in commands. They call report during the
// panic, so it can record the stack. Without OnFailure the panic continues, so that tests see it.
func (s *Store) OnFailure(report func(Failure)) { s.observer.onFailure = report }

func (s *Store) beginReports() {
	o := s.observer
	o.hearsChanges, o.change.Number = o.listener != nil && o.listener.HearsChanges(), -1
}

// report passes to the listener what has happened since the last call. For replies see
// observer.deliver.
func (s *Store) report(replies []byte) []byte {
	o := s.observer
	if o.listener == nil {
		return replies
	}
	if s.reportedUsers != s.users {
		s.reportedUsers = s.users
		o.listener.UsersChanged(s.users)
	}
	if o.reports.mark() == (reportsMark{}) {
		return replies
	}
	return o.deliver(replies, !s.isReplaying)
}

// endReports tells the listener that all changes of the entry were reported.
func (s *Store) endReports() {
	if o := s.observer; o.change.Number >= 0 {
		o.change = Change{} // it refers to the memory of the reports
		o.listener.ChangesEnd()
	}
}
