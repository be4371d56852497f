package server

import "redoubt/fsm"

// The applier tells the server what happens to the data. UsersChanged is in users.go.

// Published implements replica.Listener.
func (s *Server) Published(m *fsm.Message) (receivers int) { return s.subscribers.Publish(m) }

// Changed implements replica.Listener.
func (s *Server) Changed(c *fsm.Change) {
	if c.Event == fsm.FunctionEvent {
		return // clients neither wait for functions nor keep them
	}
	s.awaited.changed(c)
	if s.tracking.IsOn() {
		s.tracking.Changed(c)
	}
}

// ChangesEnd implements replica.Listener.
func (s *Server) ChangesEnd() { s.tracking.ChangesEnd() }

// HearsChanges implements replica.Listener.
func (s *Server) HearsChanges() bool { return s.awaited.count.Load() > 0 || s.tracking.IsOn() }

// Missed implements replica.Listener.
func (s *Server) Missed() {
	s.awaited.wakeAll()
	s.tracking.Missed()
	s.subscribers.Missed()
}
