package server

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"sync"
	"time"

	"redoubt/raft"
	"redoubt/replica/peer"
	"redoubt/server/stats"
)

// CLIENT LIST, KILL and UNBLOCK apply to the clients of all nodes. The node that receives the command
// checks the user's rights, and makes a query of it. Each node runs the query on its own clients.
//
// A question with topicClients is a clientQuery, and the answer is a clientResult, both as JSON.

const (
	// maxPageBytes is the size at which an answer gets no more lines. It also limits a question.
	maxPageBytes = 256 << 10
	// maxListBytes limits the lines of one other node. That is about 200,000 clients.
	maxListBytes = 64 << 20
	// maxSentNameBytes limits each name in a line for another node, so that a line fits in a message.
	maxSentNameBytes = 4 << 10
	// maxOpenQueries limits the queries that wait for one member. Their answers share a queue with the log.
	maxOpenQueries = 8
	// pageTimeouts: a query waits this many times ReportTimeout for each page, but only once if the member
	// is not ready. All pages together have queryTimeouts.
	pageTimeouts, queryTimeouts = 6, 60
	reconnectEvery              = 50 * time.Millisecond
)

// The actions of a query.
const (
	actionList         = "list"
	actionKill         = "kill"
	actionUnblock      = "unblock"
	actionUnblockError = "unblock-error"
)

// clientQuery says what to do with which clients.
type clientQuery struct {
	Action string       `json:"action"`
	Filter stats.Filter `json:"filter"`
	After  int64        `json:"after,omitempty"` // only clients with a higher ID
}

// clientResult is the result of a query at one node.
type clientResult struct {
	Count    int    `json:"count,omitempty"`    // of clients that were closed or unblocked
	Lines    []byte `json:"lines,omitempty"`    // of CLIENT LIST
	Next     int64  `json:"next,omitempty"`     // After for the next page; 0 = this is the last one
	Complete bool   `json:"complete,omitempty"` // all IDs of the filter are from this node, so no other node has them
}

// runQuery runs a query on the clients of this node. caller is nil for a query of another node.
func (s *Server) runQuery(q *clientQuery, caller *conn) (r clientResult) {
	ids := q.Filter.IDs
	r.Complete = len(ids) > 0 && !slices.ContainsFunc(ids, func(id int64) bool { return !s.hasIssued(id) })
	for _, c := range s.connections(ids...) {
		if c.id <= q.After {
			continue
		}
		switch d := c.describe(); {
		case !q.Filter.Matches(d):
		case q.Action != actionList:
			if c.undergo(q.Action, caller) {
				r.Count++
			}
		case caller != nil:
			r.Lines = append(append(r.Lines, d.Line()...), '\n')
		default:
			for _, name := range []*string{&d.Name, &d.LibName, &d.LibVersion, &d.User} {
				*name = (*name)[:min(len(*name), maxSentNameBytes)]
			}
			r.Lines = append(append(r.Lines, d.Line()...), '\n')
			if len(r.Lines) >= maxPageBytes {
				r.Next = c.id
				return r
			}
		}
	}
	return r
}

// undergo closes or unblocks the connection, and reports whether that had an effect.
func (c *conn) undergo(action string, caller *conn) bool {
	switch {
	case action == actionUnblock:
		return c.unblock(unblocked)
	case action == actionUnblockError:
		return c.unblock(unblockError)
	case c == caller:
		c.enter(closing) // it gets its reply first
	default:
		c.kill()
	}
	return true
}

// answerQuery answers a question with topicClients. It refuses what only a later version knows. If it
// ignored a new condition, it would close too many connections.
func (s *Server) answerQuery(body []byte) (answer []byte, ok bool) {
	var q clientQuery
	d := json.NewDecoder(bytes.NewReader(body))
	d.DisallowUnknownFields()
	if d.Decode(&q) != nil || !slices.Contains([]string{actionList, actionKill, actionUnblock, actionUnblockError}, q.Action) {
		return nil, false
	}
	answer, err := json.Marshal(s.runQuery(&q, nil))
	return answer, err == nil
}

// memberResult is the result of a query at a member, or the reason why it is unknown.
type memberResult struct {
	id raft.NodeID
	clientResult
	err error
}

// query runs a query at the given members, at the same time. The results are in the order of the members.
// If one result is complete, the others do not matter, and only that one is returned.
func (c *conn) query(q clientQuery, members []raft.NodeID) []memberResult {
	s := c.server
	results := make([]memberResult, len(members))
	own := slices.Index(members, s.node.Recent().ID)
	if own >= 0 {
		results[own] = (memberResult{members[own], s.runQuery(&q, c), nil})
		if results[own].Complete {
			return results[own : own+1]
		}
	}
	ctx, cancel := context.WithCancel(s.alive)
	defer cancel()
	var wg sync.WaitGroup
	for i, id := range members {
		if i != own {
			wg.Go(func() {
				r, err := s.queryMember(ctx, id, q)
				results[i] = (memberResult{id, r, err})
				if r.Complete {
					cancel()
				}
			})
		}
	}
	wg.Wait()
	if i := slices.IndexFunc(results, func(r memberResult) bool { return r.Complete }); i >= 0 {
		return results[i : i+1]
	}
	return results
}

var (
	errListTooLong = errors.New("its list is too long")
	errTimedOut    = errors.New("timed out")
)

// queryMember runs a query at another member, and joins the pages of the answer.
func (s *Server) queryMember(ctx context.Context, id raft.NodeID, q clientQuery) (clientResult, error) {
	timeout := s.settings.load().ReportTimeout
	ctx, cancel := context.WithTimeout(ctx, queryTimeouts*timeout)
	defer cancel()
	if s.isReady(id) {
		timeout *= pageTimeouts
	}
	stored, _ := s.openQueries.LoadOrStore(id, make(chan struct{}, maxOpenQueries))
	open := stored.(chan struct{})
	select {
	case open <- struct{}{}:
		defer func() { <-open }()
	case <-time.After(timeout):
		return clientResult{}, errors.New("too many commands wait for it")
	case <-ctx.Done():
		return clientResult{}, ctx.Err()
	}
	for lines := []byte(nil); len(lines) <= maxListBytes; {
		page, err := s.askPage(ctx, id, &q, timeout)
		if err != nil {
			return clientResult{}, err
		}
		lines = append(lines, page.Lines...)
		if page.Next == 0 {
			page.Lines = lines
			return page, nil
		}
		q.After = page.Next
	}
	return clientResult{}, errListTooLong
}

// askPage asks one question. Without a connection it waits until there is one again, or until the cluster
// has noticed that the member is gone. It never sends a question twice.
func (s *Server) askPage(ctx context.Context, id raft.NodeID, q *clientQuery, timeout time.Duration) (page clientResult, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	body := q.encode()
	answer, err := s.node.Ask(ctx, id, topicClients, body)
	for errors.Is(err, peer.ErrNotConnected) && s.isReady(id) {
		select {
		case <-ctx.Done():
			return page, err
		case <-time.After(reconnectEvery):
			answer, err = s.node.Ask(ctx, id, topicClients, body)
		}
	}
	if errors.Is(err, context.DeadlineExceeded) {
		err = errTimedOut
	}
	if err == nil {
		err = json.Unmarshal(answer, &page)
	}
	return page, err
}

func (q *clientQuery) encode() []byte {
	body, _ := json.Marshal(q) // numbers and strings cannot fail
	return body
}

func (s *Server) isReady(id raft.NodeID) bool { return !slices.Contains(s.node.Recent().Unready, id) }
