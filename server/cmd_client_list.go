package server

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"redoubt/raft"
	"redoubt/replica/peer"
	"redoubt/resp"
	"redoubt/server/stats"
)

// connections returns the open connections with these IDs, or all of them, in any order. Killed
// connections are left out, even if their goroutines have not noticed yet.
func (s *Server) connections(ids ...int64) (list []*conn) {
	s.mu.Lock()
	if len(ids) == 0 {
		list = slices.AppendSeq(make([]*conn, 0, len(s.conns)), maps.Values(s.conns))
	}
	for _, id := range ids {
		list = append(list, s.conns[id])
	}
	s.mu.Unlock()
	return slices.DeleteFunc(list, func(c *conn) bool { return c == nil || c.isDead() || c.revoked.Load() })
}

// sortedConnections is connections, ordered by ID.
func (s *Server) sortedConnections(ids ...int64) []*conn {
	list := s.connections(ids...)
	slices.SortFunc(list, func(a, b *conn) int { return cmp.Compare(a.id, b.id) })
	return list
}

func (s *Server) connection(id int64) *conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.conns[id]
}

// selection is the clients that a command means.
type selection struct {
	stats.Filter
	node *raft.NodeID // the option NODE
}

// queryClients runs an action on the selected clients. Clients of Redis Cluster see each node as a server
// of its own, and add up the replies themselves. So they reach other nodes only by ID or with NODE.
func (c *conn) queryClients(action string, sel *selection) (_ []memberResult, errText string) {
	st := c.server.node.Recent()
	members := []raft.NodeID{st.ID}
	if sel.node != nil || len(sel.IDs) > 0 || !c.forCluster {
		for _, m := range st.Config.Members {
			members = append(members, m.ID)
		}
		slices.Sort(members)
	}
	if sel.node != nil {
		if !slices.Contains(members, *sel.node) {
			return nil, resp.NoSuchNode(string(*sel.node))
		}
		members = []raft.NodeID{*sel.node}
	}
	q := clientQuery{Action: action, Filter: sel.Filter}
	if len(q.encode()) > maxPageBytes {
		return nil, resp.ErrClientFilterTooLong
	}
	return c.query(q, slices.Compact(members)), ""
}

func clientList(c *conn, args [][]byte, dst []byte) []byte {
	sel, ids, errText := parseListFilter(args[2:])
	if errText != "" {
		return resp.AppendError(dst, errText)
	}
	c.publish(args)
	results, errText := c.queryClients(actionList, &sel)
	if errText != "" {
		return resp.AppendError(dst, errText)
	}
	var pages [][]byte
	for _, r := range results {
		switch {
		case r.err == errListTooLong:
			return resp.AppendError(dst, resp.ClientListTooLong(string(r.id), maxListBytes>>20))
		case r.err != nil && (sel.node != nil || c.server.isReady(r.id)):
			// The list is needed also while a node is down.
			return resp.AppendError(dst, resp.ClientsUnknown(r.silence()))
		}
		pages = append(pages, r.pages...)
	}
	if len(ids) > 1 {
		pages = linesInOrder(pages, ids)
	}
	return c.appendReport(dst, resp.TextParts(pages))
}

// silence says which member has not answered, and why.
func (r *memberResult) silence() string { return fmt.Sprintf("%s (%v)", r.id, r.err) }

// parseListFilter reads the options of CLIENT LIST. ids are in the order of the arguments.
func parseListFilter(args [][]byte) (sel selection, ids []int64, errText string) {
	if i := slices.IndexFunc(args, func(arg []byte) bool { return isWord(arg, "node") }); i >= 0 && i+1 < len(args) {
		sel.node, args = new(raft.NodeID(args[i+1])), slices.Concat(args[:i], args[i+2:])
	}
	switch {
	case len(args) == 0:
	case len(args) == 2 && isWord(args[0], "type"):
		class, ok := parseType(args[1])
		if !ok {
			return sel, nil, resp.UnknownClientType(args[1])
		}
		sel.Type = class
	case len(args) > 1 && isWord(args[0], "id"):
		for _, arg := range args[1:] {
			id, ok := resp.ParseInt(arg)
			if !ok {
				return sel, nil, resp.ErrClientID
			}
			ids = append(ids, id)
		}
		sel.IDs = slices.Compact(slices.Sorted(slices.Values(ids)))
	default:
		return sel, nil, resp.ErrSyntax
	}
	return sel, ids, ""
}

// linesInOrder sorts the lines of CLIENT LIST by the first place of their client in ids.
func linesInOrder(pages [][]byte, ids []int64) (sorted [][]byte) {
	lines := map[int64][]byte{}
	for _, page := range pages {
		for line := range bytes.Lines(page) {
			field, _, _ := bytes.Cut(line, []byte(" "))
			id, _ := resp.ParseInt(bytes.TrimPrefix(field, []byte("id=")))
			lines[id] = line
		}
	}
	for _, id := range ids {
		sorted = append(sorted, lines[id])
		delete(lines, id)
	}
	return sorted
}

func shownName[T string | []byte](name T) T { return name[:min(len(name), maxShownNameBytes)] }

func clientInfo(c *conn, args [][]byte, dst []byte) []byte {
	c.publish(args)
	return resp.AppendVerbatim(dst, "txt", c.describe().Line()+"\n", c.proto)
}

// parseType reads the type of a client.
func parseType(arg []byte) (class string, ok bool) {
	for _, word := range []string{"normal", "master", "replica", "slave", "pubsub"} {
		if isWord(arg, word) {
			return word, true
		}
	}
	return "", false
}

// changeClients closes or unblocks the selected clients, and counts them. If a member has not answered,
// there may be more, and errText says so.
func (c *conn) changeClients(action string, sel *selection) (count int64, errText string) {
	results, errText := c.queryClients(action, sel)
	for _, r := range results {
		count += int64(r.Count)
	}
	return count, cmp.Or(errText, uncertainty(results, count))
}

// uncertainty returns the error that names the members which have not answered, or "".
func uncertainty(results []memberResult, count int64) (errText string) {
	var silent []string
	for _, r := range results {
		if r.err != nil {
			silent = append(silent, r.silence())
		}
	}
	if len(silent) > 0 {
		errText = resp.ClientsUncertain(strings.Join(silent, ", "), count)
	}
	return errText
}

func appendCount(dst []byte, count int64, errText string) []byte {
	if errText != "" {
		return resp.AppendError(dst, errText)
	}
	return resp.AppendInt(dst, count)
}

func clientKill(c *conn, args [][]byte, dst []byte) []byte {
	if len(args) == 3 {
		count, errText := c.killClients(selection{Filter: stats.Filter{Addr: new(string(args[2]))}})
		if count == 0 {
			return resp.AppendError(dst, cmp.Or(errText, resp.ErrNoSuchClient))
		}
		return resp.AppendOK(dst)
	}
	sel, errText := c.parseKillFilter(args[2:])
	if errText != "" {
		return resp.AppendError(dst, errText)
	}
	count, errText := c.killClients(sel)
	return appendCount(dst, count, errText)
}

// killClients closes the selected clients. A machine may use one port for its connections to different nodes.
// So an address means a client of this node, or else that of the only node which has one.
func (c *conn) killClients(sel selection) (count int64, errText string) {
	if sel.Addr == nil || sel.node != nil || len(sel.IDs) > 0 {
		return c.changeClients(actionKill, &sel)
	}
	if own := c.server.runQuery(&clientQuery{Action: actionKill, Filter: sel.Filter}, c); own.Count > 0 {
		return int64(own.Count), ""
	}
	results, errText := c.queryClients(actionList, &sel)
	var nodes []string
	for _, r := range results {
		if len(r.pages) > 0 {
			nodes = append(nodes, string(r.id))
		}
	}
	switch len(nodes) {
	case 0:
		return 0, cmp.Or(errText, uncertainty(results, 0))
	case 1:
		sel.node = new(raft.NodeID(nodes[0]))
		return c.changeClients(actionKill, &sel)
	}
	return 0, resp.AddressAtManyNodes(strings.Join(nodes, ", "))
}

func (c *conn) parseKillFilter(args [][]byte) (f selection, errText string) {
	f.NotID = c.id
	for ; len(args) > 0; args = args[2:] {
		if len(args) == 1 {
			return f, resp.ErrSyntax
		}
		value := args[1]
		switch {
		case isWord(args[0], "id"):
			id, ok := resp.ParseInt(value)
			if !ok || id < 1 {
				return f, resp.ErrClientIDPositive
			}
			f.IDs = []int64{id}
		case isWord(args[0], "node"):
			f.node = new(raft.NodeID(value))
		case isWord(args[0], "type"):
			class, ok := parseType(value)
			if !ok {
				return f, resp.UnknownClientType(value)
			}
			f.Type = class
		case isWord(args[0], "addr"):
			f.Addr = new(string(value))
		case isWord(args[0], "laddr"):
			f.LocalAddr = new(string(value))
		case isWord(args[0], "user"):
			u := c.server.users.Load().Named(string(value))
			if u == nil {
				return f, resp.NoSuchUser(value)
			}
			f.UserID = &u.ID
		case isWord(args[0], "maxage"):
			age, ok := resp.ParseInt(value)
			if !ok || age < 1 {
				return f, resp.ErrNotInteger
			}
			f.MinAgeSeconds = age
		case isWord(args[0], "skipme") && isWord(value, "yes"):
			f.NotID = c.id
		case isWord(args[0], "skipme") && isWord(value, "no"):
			f.NotID = 0
		default:
			return f, resp.ErrSyntax
		}
	}
	return f, ""
}

func clientUnblock(c *conn, args [][]byte, dst []byte) []byte {
	if len(args) > 4 {
		return resp.AppendError(dst, resp.ErrSyntax)
	}
	action := actionUnblock
	if len(args) == 4 {
		switch {
		case isWord(args[3], "error"):
			action = actionUnblockError
		case isWord(args[3], "timeout"):
		default:
			return resp.AppendError(dst, resp.ErrUnblockReason)
		}
	}
	id, ok := resp.ParseInt(args[2])
	if !ok {
		return resp.AppendError(dst, resp.ErrNotInteger)
	}
	count, errText := c.changeClients(action, &selection{Filter: stats.Filter{IDs: []int64{id}}})
	return appendCount(dst, count, errText)
}

// CLIENT LIST, KILL and UNBLOCK apply to the clients of all nodes. The node that receives the command
// checks the user's rights, and makes a query of it. Each node runs the query on its own clients.
//
// The request of the RPC methodClients is a clientQuery, and the answer is a clientResult, both as JSON.

const (
	// maxPageBytes is the size at which an answer gets no more lines. It also limits an RPC.
	maxPageBytes = 256 << 10
	// pageMemoryBytes has all copies. Each further page waits for the heap, because a long list outlasts its permit.
	pageMemoryBytes = inFlightCopies * maxPageBytes
	// maxListBytes limits the lines of one node. That is about 200,000 clients.
	maxListBytes = 64 << 20
	// maxShownNameBytes limits each name of a client in lists and logs. So a line also fits in a message.
	maxShownNameBytes = 4 << 10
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
	for _, c := range s.sortedConnections(ids...) {
		if c.id <= q.After {
			continue
		}
		switch d := c.describe(); {
		case !q.Filter.Matches(d):
		case q.Action != actionList:
			if c.applyAction(q.Action, caller) {
				r.Count++
			}
		default:
			d.User = shownName(d.User)
			r.Lines = append(append(r.Lines, d.Line()...), '\n')
			if len(r.Lines) >= maxPageBytes {
				r.Next = c.id
				return r
			}
		}
	}
	return r
}

// applyAction closes or unblocks the connection, and reports whether that had an effect.
func (c *conn) applyAction(action string, caller *conn) bool {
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

// serveQuery answers the RPC methodClients. It refuses what only a later version knows. If it
// ignored a new condition, it would close too many connections.
func (s *Server) serveQuery(body []byte) (answer []byte, ok bool) {
	var q clientQuery
	d := json.NewDecoder(bytes.NewReader(body))
	d.DisallowUnknownFields()
	if d.Decode(&q) != nil ||
		!slices.Contains([]string{actionList, actionKill, actionUnblock, actionUnblockError}, q.Action) {
		return nil, false
	}
	answer, err := json.Marshal(s.runQuery(&q, nil))
	return answer, err == nil
}

// memberResult is the result of a query at a member, or the reason why it is unknown.
type memberResult struct {
	id           raft.NodeID
	clientResult          // of the last page
	pages        [][]byte // all Lines that are not empty
	held         *Buffers // counts the pages, because many commands may wait for a slow member
	err          error
}

// query runs a query at the given members, at the same time. The results are in the order of the members.
// If one result is complete, the others do not matter, and only that one is returned.
func (c *conn) query(q clientQuery, members []raft.NodeID) []memberResult {
	s := c.server
	results := make([]memberResult, len(members))
	for i, id := range members {
		results[i] = memberResult{id: id, held: c.newBuffers()}
		defer results[i].held.Hold(0)
	}
	own := slices.Index(members, s.node.Recent().ID)
	if own >= 0 {
		r := &results[own]
		r.err = r.collect(q, func(q *clientQuery) (clientResult, error) {
			if q.After > 0 {
				_ = c.admit(pageMemoryBytes) // nobody gets the list of a closed client
			}
			return s.runQuery(q, c), nil
		})
		if r.Complete || r.err != nil || len(members) == 1 {
			return results[own : own+1]
		}
	}
	c.workOn(func(ctx context.Context) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		var wg sync.WaitGroup
		for i := range results {
			if r := &results[i]; i != own {
				wg.Go(func() {
					r.err = s.queryMember(ctx, q, r)
					if r.Complete {
						cancel()
					}
				})
			}
		}
		wg.Wait()
	})
	if i := slices.IndexFunc(results, func(r memberResult) bool { return r.Complete }); i >= 0 {
		return results[i : i+1]
	}
	return results
}

var (
	errListTooLong = errors.New("its list is too long")
	errTimedOut    = errors.New("timed out")
)

// collect gets all pages of an answer. After an error, r has none.
func (r *memberResult) collect(q clientQuery, nextPage func(*clientQuery) (clientResult, error)) error {
	var pages [][]byte
	for bytes := 0; bytes <= maxListBytes && !r.held.IsClosed(); {
		page, err := nextPage(&q)
		if err != nil {
			return err
		}
		if len(page.Lines) > 0 {
			pages, bytes = append(pages, page.Lines), bytes+len(page.Lines)
			r.held.Hold(bytes)
		}
		if page.Next == 0 && !r.held.IsClosed() {
			r.clientResult, r.pages = page, pages
			return nil
		}
		q.After = page.Next
	}
	return errListTooLong
}

// queryMember runs a query at another member.
func (s *Server) queryMember(ctx context.Context, q clientQuery, r *memberResult) error {
	id := r.id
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
		return errors.New("too many commands wait for it")
	case <-ctx.Done():
		return ctx.Err()
	}
	return r.collect(q, func(q *clientQuery) (clientResult, error) {
		if q.After > 0 && !s.heap.Input.Admit(pageMemoryBytes, ctx.Done()) {
			return clientResult{}, ctx.Err()
		}
		return s.callForPage(ctx, id, q, timeout)
	})
}

// callForPage makes one call. Without a connection it waits until there is one again, or until the cluster
// has noticed that the member is gone. It never sends an RPC twice.
func (s *Server) callForPage(
	ctx context.Context, id raft.NodeID, q *clientQuery, timeout time.Duration,
) (page clientResult, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	body := q.encode()
	answer, err := s.node.Call(ctx, id, methodClients, body)
	for errors.Is(err, peer.ErrNotConnected) && s.isReady(id) {
		select {
		case <-ctx.Done():
			return page, err
		case <-time.After(reconnectEvery):
			answer, err = s.node.Call(ctx, id, methodClients, body)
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
