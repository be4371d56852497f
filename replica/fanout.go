package replica

import (
	"sync/atomic"

	"redoubt/fsm"
	"redoubt/fsm/acl"
	"redoubt/replica/changes"
)

// fanout receives the changes, messages and users that the log brings. Listener and feed are
// optional. Only the applier's goroutine calls it.
type fanout struct {
	restrictsClients *atomic.Bool // of the applyLoop

	listener Listener
	feed     *changes.Feed
	// isNew reports whether the entry was added after this node started. Clients must not receive
	// older messages.
	isNew func() bool
	index func() uint64 // of the entry
}

// join subscribes to the events of store.
func (a fanout) join(store *fsm.Store) {
	if a.listener != nil || a.feed != nil {
		store.Listen(a)
	}
}

func (a fanout) Published(m *fsm.Message) int {
	if a.listener == nil || !a.isNew() {
		return 0
	}
	return a.listener.Published(m)
}

func (a fanout) Changed(c *fsm.Change) {
	if a.listener != nil {
		a.listener.Changed(c)
	}
	if a.feed != nil {
		a.feed.Changed(c)
	}
}

func (a fanout) UsersChanged(users *acl.Users) {
	a.restrictsClients.Store(users.Restrict())
	if a.listener != nil {
		a.listener.UsersChanged(users)
	}
}

func (a fanout) ChangesEnd() {
	if a.listener != nil {
		a.listener.ChangesEnd()
	}
}

func (a fanout) HearsChanges() bool {
	return a.feed != nil || a.listener != nil && a.listener.HearsChanges()
}

func (a fanout) Missed() {
	if a.listener != nil {
		a.listener.Missed()
	}
	if a.feed != nil {
		a.feed.Missed(a.index())
	}
}

// missed reports that a snapshot of the leader has replaced the state. Events up to index are lost.
func (a fanout) missed(index uint64) {
	if a.listener != nil {
		a.listener.Missed()
	}
	if a.feed != nil {
		a.feed.Replaced(index)
	}
}

// reached reports that all entries up to index are applied.
func (a fanout) reached(index uint64) {
	if a.feed != nil {
		a.feed.Reached(index)
	}
}

// keep returns when the feed is durable, so that the log may be cut.
func (a fanout) keep() {
	if a.feed != nil {
		a.feed.Sync()
	}
}
