package server

import (
	"context"
	"encoding/json"
	"errors"
	"sync"
	"time"

	"redoubt/pubsub"
	"redoubt/raft"
	"redoubt/resp"
)

// Nodes ask each other over their own link, where both sides have proven the cluster secret. A node
// never logs in at the port for clients of a member: anybody may listen there while the member is down.

// The topics of questions. Nodes of other versions use them too, so their meaning never changes.
const (
	topicStatus   = "status"   // the answer is a StatusPage as JSON
	topicSnapshot = "snapshot" // the answer is empty, or the text of an error
)

// Answer answers a question of another node. It is for replica.Config.
func (s *Server) Answer(ctx context.Context, topic string, body []byte) (answer []byte, ok bool) {
	switch topic {
	case topicStatus:
		text, err := json.Marshal(s.StatusPage())
		return text, err == nil
	case topicSnapshot:
		if err := s.node.TakeSnapshot(ctx); err != nil {
			return []byte("ERR snapshot failed: " + err.Error()), true
		}
		return nil, true
	case pubsub.Topic:
		return s.subscribers.TakeReport(body)
	}
	return nil, false
}

// memberAnswer is the answer of one member, or the reason why there is none.
type memberAnswer struct {
	id   raft.NodeID
	body []byte
	at   time.Time
	err  error
}

// askOthers asks all other members at the same time. It returns when all have answered, or after the
// timeout. Members without a connection do not delay it.
func (s *Server) askOthers(timeout time.Duration, topic string, body []byte) (answers []memberAnswer) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	st := s.node.Recent()
	for _, m := range st.Config.Members {
		if m.ID != st.ID {
			answers = append(answers, memberAnswer{id: m.ID})
		}
	}
	var wg sync.WaitGroup
	for i := range answers {
		a := &answers[i]
		wg.Go(func() {
			a.body, a.err = s.node.Ask(ctx, a.id, topic, body)
			if a.at = time.Now(); errors.Is(a.err, context.DeadlineExceeded) {
				a.err = errors.New("timed out")
			}
		})
	}
	wg.Wait()
	return answers
}

// MemberPage is the status of another member, or the reason why it is unknown.
type MemberPage struct {
	ID   raft.NodeID
	Page *StatusPage // nil after an error
	At   time.Time
	Err  error
}

// MemberPages asks all other members for their status.
func (s *Server) MemberPages(timeout time.Duration) (pages []MemberPage) {
	for _, a := range s.askOthers(timeout, topicStatus, nil) {
		p := MemberPage{ID: a.id, At: a.at, Err: a.err}
		if page := new(StatusPage); p.Err == nil {
			if p.Err = json.Unmarshal(a.body, page); p.Err == nil {
				p.Page = page
			}
		}
		pages = append(pages, p)
	}
	return pages
}

// SnapshotOn makes another member take a snapshot, and waits for it.
func (s *Server) SnapshotOn(ctx context.Context, id raft.NodeID) error {
	answer, err := s.node.Ask(ctx, id, topicSnapshot, nil)
	if err == nil && len(answer) > 0 {
		return resp.ErrorReply(answer)
	}
	return err
}

// maxAskMs limits how long a client can make a node wait for the others.
const maxAskMs = 60_000

// appendMemberPages is REDOUBT MEMBER STATUS. It appends a map from the other members to their status
// pages or errors.
func (c *conn) appendMemberPages(dst, timeout []byte) []byte {
	ms, ok := parseInt(timeout)
	if !ok || ms < 1 {
		return resp.AppendError(dst, resp.ErrNotInteger)
	}
	answers := c.server.askOthers(time.Duration(min(ms, maxAskMs))*time.Millisecond, topicStatus, nil)
	dst = resp.AppendMap(dst, len(answers), c.proto)
	for _, a := range answers {
		if dst = resp.AppendBulkString(dst, string(a.id)); a.err != nil {
			dst = resp.AppendError(dst, "ERR "+a.err.Error())
		} else {
			dst = resp.AppendBulk(dst, a.body)
		}
	}
	return dst
}
