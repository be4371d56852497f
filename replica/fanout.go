package replica

import (
	"sync/atomic"

	"redoubt/fsm"
	"redoubt/fsm/acl"
	"redoubt/replica/changes"
)

// fanout receives the changes, messages and users that the log brings. Listener and feed are
// optional. Only the applier's goroutine calls it, except for keep.
type fanout struct {
	restrictsClients *atomic.Bool // of the applyLoop

	listener Listener
	feed     atomic.Pointer[changes.Feed] // any goroutine may use it
	filled   *changes.Feed                // what feed was when this round began
	// isNew reports whether the entry was added after this node started. Clients must not receive
	// older messages.
	isNew func() bool
	index func() uint64 // of the entry
}

// join subscribes to the events of store.
func (a *fanout) join(store *fsm.Store) { store.Listen(a) }

// beginRound lets a new feed begin between two entries.
func (a *fanout) beginRound() {
	feed := a.feed.Load()
	if feed != nil && feed != a.filled {
		feed.Replaced(a.index())
	}
	a.filled = feed
}

func (a *fanout) Published(m *fsm.Message) int {
	if a.listener == nil || !a.isNew() {
		return 0
	}
	return a.listener.Published(m)
}

func (a *fanout) Changed(c *fsm.Change) {
	if a.listener != nil {
		a.listener.Changed(c)
	}
	if a.filled != nil {
		a.filled.Changed(c)
	}
}

func (a *fanout) UsersChanged(users *acl.Users) {
	a.restrictsClients.Store(users.Restrict())
	if a.listener != nil {
		a.listener.UsersChanged(users)
	}
}

func (a *fanout) ChangesEnd() {
	if a.listener != nil {
		a.listener.ChangesEnd()
	}
}

func (a *fanout) HearsChanges() bool {
	return a.filled != nil || a.listener != nil && a.listener.HearsChanges()
}

func (a *fanout) Missed() {
	if a.listener != nil {
		a.listener.Missed()
	}
	if a.filled != nil {
		a.filled.Missed(a.index())
	}
}

// missed reports that a snapshot of the leader has replaced the state. Events up to index are lost.
func (a *fanout) missed(index uint64) {
	if a.listener != nil {
		a.listener.Missed()
	}
	if a.filled != nil {
		a.filled.Replaced(index)
	}
}

// reached reports that all entries up to index are applied.
func (a *fanout) reached(index uint64) {
	if a.filled != nil {
		a.filled.Reached(index)
	}
}

// keep returns when the feed is durable, so that the log may be cut.
func (a *fanout) keep() {
	if feed := a.feed.Load(); feed != nil {
		feed.Sync()
	}
}
