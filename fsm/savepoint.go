package fsm

import (
	"redoubt/acl"
	"redoubt/keyspace"
)

// savepoint is the state before a logged command that may have to be undone. Store.undo saves the
// keys. These fields are the rest, which scripts cannot change.
type savepoint struct {
	settings           Settings
	users              *acl.Users
	code, requests     *keyspace.Space
	scripts, forgotten uint64
}

// savepoint begins a command that ends with commit or rollBack.
func (s *Store) savepoint() savepoint {
	s.canUndo()
	return savepoint{s.settings, s.users, s.code.Clone(), s.requests.Clone(), s.scripts, s.forgotten}
}

// rollBack restores the state of a savepoint.
func (s *Store) rollBack(p *savepoint) {
	if s.code.Digest() != p.code.Digest() {
		clear(s.engine.libraries)
		clear(s.engine.programs)
	}
	s.code.Revert(p.code)
	s.requests.Revert(p.requests)
	s.settings, s.scripts, s.forgotten = p.settings, p.scripts, p.forgotten
	s.setUsers(p.users)
	s.undoAll()
	s.findReports()
}

// commit keeps the changes since a savepoint and reports them. It returns the complete replies.
func (s *Store) commit(p *savepoint, replies []byte) []byte {
	p.code.Release()
	p.requests.Release()
	replies = s.keepAll(replies)
	if s.users != p.users {
		s.setUsers(s.users) // the listener has not heard of them yet
	}
	return replies
}
