package fsm

import "redoubt/acl"

// Listener receives messages and changes on this node, in the order of the log. It does not
// influence the replicated state. Apply calls it. So its methods must not block, and must copy
// the data that they keep.
type Listener interface {
	// Published is called for every message. It returns the number of clients of this node that
	// receive the message.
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
}

// Message is a message of PUBLISH or SPUBLISH, or a keyspace notification.
type Message struct {
	Channel, Text []byte
	Shard         bool // from SPUBLISH: only for subscribers of SSUBSCRIBE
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
	if s.listener = l; l != nil {
		l.UsersChanged(s.users)
	}
}

// findReports updates reports: whether the listener or, through notifications, clients need the
// changes.
func (s *Store) findReports() {
	s.reports = s.listener != nil && (s.settings[notifyEvents] != 0 || s.listener.HearsChanges())
}
