package server

import (
	"cmp"
	"slices"

	"redoubt/resp"
	"redoubt/stats"
)

// connections returns the open connections, ordered by id. Killed connections are left out, even if
// their goroutines have not noticed yet.
func (s *Server) connections() []*conn {
	s.mu.Lock()
	list := make([]*conn, 0, len(s.conns))
	for _, c := range s.conns {
		if !c.isDead() && !c.expelled.Load() {
			list = append(list, c)
		}
	}
	s.mu.Unlock()
	slices.SortFunc(list, func(a, b *conn) int { return cmp.Compare(a.id, b.id) })
	return list
}

func (s *Server) connection(id int64) *conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.conns[id]
}

func clientList(c *conn, args [][]byte, dst []byte) []byte {
	var list []*conn
	var filter stats.Filter
	switch {
	case len(args) == 2:
		list = c.server.connections()
	case len(args) == 4 && isWord(args[2], "type"):
		class, ok := parseType(args[3])
		if !ok {
			return resp.AppendError(dst, resp.UnknownClientType(args[3]))
		}
		list, filter.Type = c.server.connections(), class
	case len(args) > 3 && isWord(args[2], "id"):
		seen := map[int64]bool{}
		for _, arg := range args[3:] {
			id, ok := resp.ParseInt(arg)
			if !ok {
				return resp.AppendError(dst, resp.ErrClientID)
			}
			if other := c.server.connection(id); other != nil && !seen[id] {
				seen[id] = true
				list = append(list, other)
			}
		}
	default:
		return resp.AppendError(dst, resp.ErrSyntax)
	}
	c.publish(args)
	var text []byte
	for _, other := range list {
		if d := other.describe(); filter.Matches(d) {
			text = append(append(text, d.Line()...), '\n')
		}
	}
	return resp.AppendVerbatim(dst, "txt", string(text), c.proto)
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

func clientKill(c *conn, args [][]byte, dst []byte) []byte {
	if len(args) == 3 {
		if c.killMatching(stats.Filter{Addr: new(string(args[2]))}) == 0 {
			return resp.AppendError(dst, resp.ErrNoSuchClient)
		}
		return resp.AppendOK(dst)
	}
	f, errText := c.parseFilter(args[2:])
	if errText != "" {
		return resp.AppendError(dst, errText)
	}
	return resp.AppendInt(dst, int64(c.killMatching(f)))
}

func (c *conn) parseFilter(args [][]byte) (f stats.Filter, errText string) {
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
			f.ID = id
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

// killMatching closes connections. The calling connection is closed after its reply.
func (c *conn) killMatching(f stats.Filter) int {
	killed := 0
	for _, other := range c.server.connections() {
		if !f.Matches(other.describe()) {
			continue
		}
		killed++
		if other == c {
			c.enter(closing)
		} else {
			other.kill()
		}
	}
	return killed
}

func clientUnblock(c *conn, args [][]byte, dst []byte) []byte {
	if len(args) > 4 {
		return resp.AppendError(dst, resp.ErrSyntax)
	}
	how := unblocked
	if len(args) == 4 {
		switch {
		case isWord(args[3], "error"):
			how = unblockError
		case isWord(args[3], "timeout"):
		default:
			return resp.AppendError(dst, resp.ErrUnblockReason)
		}
	}
	id, ok := resp.ParseInt(args[2])
	if !ok {
		return resp.AppendError(dst, resp.ErrNotInteger)
	}
	if other := c.server.connection(id); other != nil && other.wakeBlocked(how) {
		return resp.AppendInt(dst, 1)
	}
	return resp.AppendInt(dst, 0)
}
