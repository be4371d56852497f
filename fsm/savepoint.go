package fsm

import "redoubt/fsm/keyspace"

// savepoint is the state before a logged command or a script. Waiters are not saved: they are added
// and removed only when a command has ended.
type savepoint struct {
	state
	journals [3]keyspace.Savepoint
	changed  int // the length of waiters.changed
	depth    int // the number of outer savepoints
}

// save begins changes that end with keep or rollBack.
func (s *executor) save(p *savepoint) {
	p.state, p.changed, p.depth = s.state, len(s.waiters.changed), s.savepoints
	for i, space := range s.spaces() {
		space.Savepoint(&p.journals[i])
	}
	s.observer.save(p.depth)
	s.savepoints++
}

// keep keeps the changes since the newest savepoint.
func (s *executor) keep(p *savepoint) {
	for i, space := range s.spaces() {
		space.Keep(&p.journals[i])
	}
	s.savepoints = p.depth
}

// rollBack restores the state of a savepoint. The listener gets none of the changes.
func (s *executor) rollBack(p *savepoint) {
	for i, space := range s.spaces() {
		space.RollBack(&p.journals[i])
	}
	s.state, s.savepoints = p.state, p.depth
	s.waiters.changed = s.waiters.changed[:p.changed]
	s.observer.rollBack(p.depth)
}
