package web

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"
	"time"

	"redoubt/raft"
	"redoubt/replica/machine"
	"redoubt/replica/peer"
	"redoubt/resp"
)

const (
	// actionTimeout limits an action. A snapshot that takes longer continues without the request.
	actionTimeout = 30 * time.Second
	// maxActionBytes limits the body of an action.
	maxActionBytes = 4 << 10
)

// actionBody is the body of an action. All fields are optional.
type actionBody struct {
	To   raft.NodeID `json:"to"`   // transfer: the new leader; "" = the most up-to-date voter
	Node raft.NodeID `json:"node"` // snapshot: the node that takes it; "" = this node
}

// actions tells the console what a client needs for an action.
func (s *Server) actions() string {
	switch {
	case s.config.Token != "":
		return "token"
	case !s.loopback.Load():
		return "off"
	case s.config.Server.NeedsPassword():
		return "password"
	}
	return "open"
}

// serveAction handles POST /v1/actions/{action}.
func (s *Server) serveAction(w http.ResponseWriter, r *http.Request) *problem {
	name := r.PathValue("action")
	action, ok := map[string]struct {
		act     func(context.Context, actionBody) *problem
		command []string // has the same effect
	}{
		"transfer": {s.transfer, []string{"REDOUBT", "TRANSFER"}},
		"snapshot": {s.snapshot, []string{"SAVE"}},
	}[name]
	if !ok {
		return newProblem(http.StatusNotFound, "NOTFOUND", "there is no action %s", name)
	}
	if p := s.authorizeAction(r, name, action.command...); p != nil {
		return p
	}
	var body actionBody
	d := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxActionBytes))
	d.DisallowUnknownFields()
	if err := d.Decode(&body); err != nil && !errors.Is(err, io.EOF) {
		return badRequest("the body is invalid: %v", err)
	}
	ctx, cancel := context.WithTimeout(r.Context(), actionTimeout)
	defer cancel()
	s.config.Log.Info("action requested over HTTP",
		"event", "action", "action", name, "to", body.To, "on", body.Node, "client", r.RemoteAddr)
	if p := action.act(ctx, body); p != nil {
		return p
	}
	s.serveCluster(w, r)
	return nil
}

// transfer makes another member the leader. This node does not have to be the leader.
func (s *Server) transfer(ctx context.Context, body actionBody) *problem {
	recent := s.config.Node.Recent()
	isVoter := func(m raft.Member) bool { return m.ID == body.To && m.Role == raft.Voter }
	if body.To != "" && !slices.ContainsFunc(recent.Config.Members, isVoter) {
		return badRequest("%s is not a voter", body.To)
	}
	if recent.Leader == "" {
		return unavailable("CLUSTERDOWN", "no leader is known")
	}
	return actionProblem(s.config.Node.TransferTo(ctx, body.To))
}

// snapshot takes a snapshot and waits for it.
func (s *Server) snapshot(ctx context.Context, body actionBody) *problem {
	recent := s.config.Node.Recent()
	if body.Node == "" || body.Node == recent.ID {
		return actionProblem(s.config.Node.TakeSnapshot(ctx))
	}
	if !slices.ContainsFunc(recent.Config.Members, func(m raft.Member) bool { return m.ID == body.Node }) {
		return badRequest("%s is not a member", body.Node)
	}
	return actionProblem(s.config.Server.SnapshotOn(ctx, body.Node))
}

// actionProblem describes an action that did not succeed. Unless the error is known to be a refusal, the
// action may have had an effect or may still have one.
func actionProblem(err error) *problem {
	var reply resp.ErrorReply
	switch {
	case err == nil:
		return nil
	case errors.Is(err, machine.ErrNoLeader):
		return unavailable("CLUSTERDOWN", "no leader accepted the request in time")
	case errors.Is(err, peer.ErrNotConnected), errors.Is(err, peer.ErrRPCRefused):
		return unavailable("UNREACHABLE", "the member cannot be asked: %v", err)
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrTransferring):
		return unavailable("TRYAGAIN", "%v", err)
	case errors.Is(err, raft.ErrNoTransferee), errors.Is(err, raft.ErrNotVoter), errors.Is(err, raft.ErrNoMember):
		return newProblem(http.StatusConflict, "REFUSED", "%v", err)
	case errors.As(err, &reply) && reply.Code() != "ERR": // ERR: the snapshot was started and failed
		return newProblem(http.StatusConflict, reply.Code(), "%v", err)
	}
	return &problem{status: http.StatusBadGateway, Code: "FAILED", Message: err.Error(), Executed: executedUnknown}
}
