package server

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"redoubt/raft"
	"redoubt/resp"
	"redoubt/server/stats"
)

// connections returns the open connections with these IDs, or all of them, ordered by ID. Killed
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
	list = slices.DeleteFunc(list, func(c *conn) bool { return c == nil || c.isDead() || c.expelled.Load() })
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
	var text []byte
	for _, r := range results {
		switch {
		case r.err == errListTooLong:
			return resp.AppendError(dst, resp.ClientListTooLong(string(r.id), maxListBytes>>20))
		case r.err != nil && (sel.node != nil || c.server.isReady(r.id)): // the list is needed also while a node is down
			return resp.AppendError(dst, resp.ClientsUnknown(r.silence()))
		}
		text = append(text, r.Lines...)
	}
	if len(ids) > 1 {
		text = linesInOrder(text, ids)
	}
	return resp.AppendVerbatim(dst, "txt", string(text), c.proto)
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
func linesInOrder(text []byte, ids []int64) (sorted []byte) {
	lines := map[int64][]byte{}
	for line := range bytes.Lines(text) {
		field, _, _ := bytes.Cut(line, []byte(" "))
		id, _ := resp.ParseInt(bytes.TrimPrefix(field, []byte("id=")))
		lines[id] = line
	}
	for _, id := range ids {
		sorted = append(sorted, lines[id]...)
		delete(lines, id)
	}
	return sorted
}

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
	var silent []string
	for _, r := range results {
		count += int64(r.Count)
		if r.err != nil {
			silent = append(silent, r.silence())
		}
	}
	if len(silent) > 0 {
		errText = resp.ClientsUncertain(strings.Join(silent, ", "), count)
	}
	return count, errText
}

func appendCount(dst []byte, count int64, errText string) []byte {
	if errText != "" {
		return resp.AppendError(dst, errText)
	}
	return resp.AppendInt(dst, count)
}

func clientKill(c *conn, args [][]byte, dst []byte) []byte {
	if len(args) == 3 {
		count, errText := c.changeClients(actionKill, &selection{Filter: stats.Filter{Addr: new(string(args[2]))}})
		if count == 0 {
			return resp.AppendError(dst, cmp.Or(errText, resp.ErrNoSuchClient))
		}
		return resp.AppendOK(dst)
	}
	sel, errText := c.parseKillFilter(args[2:])
	if errText != "" {
		return resp.AppendError(dst, errText)
	}
	count, errText := c.changeClients(actionKill, &sel)
	return appendCount(dst, count, errText)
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
