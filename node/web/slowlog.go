package web

import (
	"cmp"
	"context"
	"net/http"

	"redoubt/raft"
	"redoubt/replica/batch"
)

// serveSlowlog handles GET /v1/slowlog. It is SLOWLOG GET for any member.
func (s *Server) serveSlowlog(w http.ResponseWriter, r *http.Request) *problem {
	q, query, p := s.authorizeQuery(r, "node")
	if p == nil {
		q.user, p = s.authorizeConfirmed(r, batch.ReadsLinearizable) // also the default user may have lost the right
	}
	if p == nil {
		p = fromError(s.config.Server.May(q.user, "SLOWLOG", "GET"))
	}
	if p != nil {
		return p
	}
	ctx, cancel := context.WithTimeout(r.Context(), askTimeout)
	defer cancel()
	id := cmp.Or(raft.NodeID(query["node"]), s.config.Node.Recent().ID)
	reply, err := s.config.Server.SlowlogOf(ctx, id)
	if err != nil {
		return unavailable("UNREACHABLE", "the member cannot be asked: %v", err)
	}
	buffers := s.buffersOf(w, r)
	buffers.Hold(cap(reply))
	defer buffers.Hold(0)
	writeReply(w, reply)
	return nil
}
