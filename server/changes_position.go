package server

import (
	"redoubt/fsm"
	"redoubt/replica/changes"
)

// PositionHistory returns the history id for the positions that consumers get. It is "" below level 2,
// because a consumer may continue at a member that cannot parse it.
func (s *Server) PositionHistory() string {
	if s.node.Recent().Level < fsm.Level2 {
		return ""
	}
	return s.node.History()
}

// CheckPosition returns a *changes.GapError if a position is not in the history of this cluster. The
// position's history is "" if the consumer has not named it. If this node cannot decide, because it
// has no leader, the error is a resp.ErrorReply.
func (s *Server) CheckPosition(p changes.Position, history string) error {
	now := s.changes.Now()
	own := s.node.History()
	if p.Compare(now) > 0 && (history == "" || history == own) || history != "" && own == "" {
		// The position may come from a node that is ahead of this one.
		newest, err := s.newestEntry()
		if err != nil {
			return err
		}
		now, own = changes.EndOf(max(newest, now.Index)), s.node.History()
	}
	gap := &changes.GapError{After: p, First: now}
	switch {
	case history != "" && history != own:
		gap.Reason = changes.OtherHistory
	case p.Compare(now) > 0:
		gap.Reason = changes.NotReached
	default:
		return nil
	}
	return gap
}
