package server

import (
	"context"
	"encoding/json"
	"errors"
	"sync"
	"time"

	"redoubt/raft"
	"redoubt/resp"
	"redoubt/server/pubsub"
	"redoubt/server/status"
)

// Nodes ask each other over their own link, where both sides have proven the cluster secret. A node
// never logs in at the port for clients of a member: anybody may listen there while the member is down.

// The methods of RPCs. Nodes of other versions use them too, so their meaning never changes.
const (
	methodStatus   = "status"   // the answer is a StatusPage as JSON
	methodSnapshot = "snapshot" // the answer is empty, or the text of an error
	methodClients  = "clients"  // see cmd_client_list.go
	methodSlowlog  = "slowlog"  // the answer is a reply to SLOWLOG GET in RESP2

	methodKillScript = "kill-script" // the answer is empty if no script was killed
)

// ServeRPC answers an RPC of another node. It is for replica.Config.
func (s *Server) ServeRPC(ctx context.Context, method string, body []byte) (answer []byte, ok bool) {
	switch method {
	case methodStatus:
		text, err := json.Marshal(s.StatusPage())
		return text, err == nil
	case methodSnapshot:
		if err := s.node.TakeSnapshot(ctx); err != nil {
			return []byte("ERR snapshot failed: " + err.Error()), true
		}
		return nil, true
	case methodClients:
		return s.serveQuery(body)
	case methodSlowlog:
		return s.newestSlowCommands(), true
	case methodKillScript:
		if s.node.KillScript(ctx.Done()) {
			answer = []byte("killed")
		}
		return answer, true
	case pubsub.RPCMethod:
		return s.subscribers.TakeReport(body)
	}
	return nil, false
}

// MemberPage is the status of another member, or the reason why it is unknown.
type MemberPage struct {
	ID   raft.NodeID
	Page *status.Page // nil after an error
	At   time.Time
	Err  error
	text []byte // Page as the member has sent it. A newer version has more fields.
}

// MemberPages asks all other members for their status at the same time. It returns when all have
// answered, or after the timeout. Members without a connection do not delay it.
func (s *Server) MemberPages(timeout time.Duration) []MemberPage {
	return s.memberPages(context.Background(), timeout)
}

func (s *Server) memberPages(ctx context.Context, timeout time.Duration) (pages []MemberPage) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	st := s.node.Recent()
	for _, m := range st.Config.Members {
		if m.ID != st.ID {
			pages = append(pages, MemberPage{ID: m.ID})
		}
	}
	var wg sync.WaitGroup
	for i := range pages {
		p := &pages[i]
		wg.Go(func() {
			p.text, p.Err = s.node.Call(ctx, p.ID, methodStatus, nil)
			p.At = time.Now()
			if errors.Is(p.Err, context.DeadlineExceeded) {
				p.Err = errTimedOut
			}
			if page := new(status.Page); p.Err == nil {
				p.Err = json.Unmarshal(p.text, page)
				if p.Err == nil {
					p.Page = page
				}
			}
		})
	}
	wg.Wait()
	return pages
}

// SnapshotOn makes another member take a snapshot, and waits for it.
func (s *Server) SnapshotOn(ctx context.Context, id raft.NodeID) error {
	answer, err := s.node.Call(ctx, id, methodSnapshot, nil)
	if err == nil && len(answer) > 0 {
		return resp.ErrorReply(answer)
	}
	return err
}

// SlowlogOf returns the newest slow commands of any member, as a reply to SLOWLOG GET in RESP2.
func (s *Server) SlowlogOf(ctx context.Context, id raft.NodeID) ([]byte, error) {
	if id == s.node.Recent().ID {
		return s.newestSlowCommands(), nil
	}
	return s.node.Call(ctx, id, methodSlowlog, nil)
}

// newestSlowCommands returns fewer commands if they are too long for an RPC.
func (s *Server) newestSlowCommands() []byte {
	const maxCommands = 128 // the default of slowlog-max-len
	commands := s.slowlog.Newest(maxCommands)
	for resp.MaxAnyBytes(commands) > maxPageBytes {
		commands = commands[:len(commands)/2]
	}
	return resp.AppendAny(nil, 2, commands)
}

// maxRPCTimeoutMs limits how long a client can make a node wait for the others.
const maxRPCTimeoutMs = 60_000

// appendMemberPages is REDOUBT MEMBER STATUS. It appends a map from the other members to their status
// pages or errors.
func (c *conn) appendMemberPages(dst, timeout []byte) []byte {
	ms, ok := resp.ParseInt(timeout)
	if !ok || ms < 1 {
		return resp.AppendError(dst, resp.ErrNotInteger)
	}
	var answers []MemberPage
	c.workOn(func(ctx context.Context) {
		answers = c.server.memberPages(ctx, time.Duration(min(ms, maxRPCTimeoutMs))*time.Millisecond)
	})
	var pages resp.Map
	for _, p := range answers {
		if p.text == nil && p.Err != nil {
			pages = append(pages, p.ID, resp.ErrorReply("ERR "+p.Err.Error()))
		} else {
			pages = append(pages, p.ID, p.text)
		}
	}
	return c.appendReport(dst, pages)
}
