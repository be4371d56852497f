package server

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"redoubt/acl"
	"redoubt/pubsub"
	"redoubt/resp"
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
	switch {
	case len(args) == 2:
		list = c.server.connections()
	case len(args) == 4 && isWord(args[2], "type"):
		class, ok := parseType(args[3])
		if !ok {
			return resp.AppendError(dst, resp.UnknownClientType(args[3]))
		}
		c.publish(args)
		list = slices.DeleteFunc(c.server.connections(), func(other *conn) bool { return other.class() != class })
	case len(args) > 3 && isWord(args[2], "id"):
		seen := map[int64]bool{}
		for _, arg := range args[3:] {
			id, ok := parseInt(arg)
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
	now := time.Now()
	var text []byte
	for _, other := range list {
		text = append(other.appendInfo(text, now), '\n')
	}
	return resp.AppendVerbatim(dst, "txt", string(text), c.proto)
}

func clientInfo(c *conn, args [][]byte, dst []byte) []byte {
	c.publish(args)
	return resp.AppendVerbatim(dst, "txt", string(append(c.appendInfo(nil, time.Now()), '\n')), c.proto)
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

// class returns the type of the client. There are no masters and replicas.
func (c *conn) class() string {
	if v := c.view(); v.subscriptions.IsSubscribed() {
		return "pubsub"
	}
	return "normal"
}

// appendInfo appends a line of CLIENT LIST.
func (c *conn) appendInfo(dst []byte, now time.Time) []byte {
	v := c.view()
	messages, outBytes := c.outbox.figures()
	tracked := c.server.tracking.Describe(c.id)
	queryBytes := int(c.guard.BytesRead() - v.answeredBytes)
	queryFree := max(v.queryCap-queryBytes, 0)
	command, user := "NULL", "(none)"
	if v.command != nil {
		command = v.command.Name
	}
	if v.authenticated {
		user = c.userName()
	}
	return fmt.Appendf(dst, "id=%d addr=%s laddr=%s fd=%d name=%s age=%d idle=%d flags=%s db=%d sub=%d psub=%d ssub=%d "+
		"multi=%d qbuf=%d qbuf-free=%d argv-mem=%d multi-mem=%d rbs=%d rbp=%d obl=0 oll=%d omem=%d tot-mem=%d "+
		"events=r cmd=%s user=%s redir=%d resp=%d lib-name=%s lib-ver=%s watch=%d",
		c.id, c.ends.Remote, c.ends.Local, c.ends.Descriptor, v.name,
		int64(now.Sub(c.began).Seconds()), int64(now.Sub(v.last).Seconds()), v.flags(tracked.Redirect >= 0, &tracked), v.db,
		v.subscriptions[pubsub.Channel], v.subscriptions[pubsub.Pattern], v.subscriptions[pubsub.ShardChannel],
		v.multi, queryBytes, queryFree, v.argBytes, v.multiBytes, v.outputCap, v.outputCap, messages, outBytes,
		int64(queryBytes+queryFree+v.argBytes+v.multiBytes+v.outputCap+connBytes)+outBytes,
		command, user, tracked.Redirect, v.proto, v.libName, v.libVersion, v.watch)
}

// connBytes is the memory of an idle connection: the stack of its goroutine, the first buffers and
// the struct.
const connBytes = 12 << 10

func (v *view) flags(tracks bool, tracked *pubsub.TrackingState) string {
	var f []byte
	if v.subscriptions[pubsub.Monitor] > 0 {
		f = append(f, 'O')
	}
	if v.subscriptions.IsSubscribed() {
		f = append(f, 'P')
	}
	if v.multi >= 0 {
		f = append(f, 'x')
	}
	if v.phase.waits() {
		f = append(f, 'b')
	}
	if tracks {
		f = append(f, 't')
	}
	if tracked.IsBroken {
		f = append(f, 'R')
	}
	if tracked.Bcast {
		f = append(f, 'B')
	}
	if v.noEvict {
		f = append(f, 'e')
	}
	if v.noTouch {
		f = append(f, 'T')
	}
	if len(f) == 0 {
		f = append(f, 'N')
	}
	return string(f)
}

// filter has the conditions of CLIENT KILL.
type filter struct {
	id          int64
	addr, laddr *string // nil = any
	user        *uint64 // nil = any
	maxAge      int64
	class       string // "" = any
	others      bool   // not the calling client
}

func clientKill(c *conn, args [][]byte, dst []byte) []byte {
	if len(args) == 3 {
		if c.killMatching(filter{addr: new(string(args[2]))}) == 0 {
			return resp.AppendError(dst, resp.ErrNoSuchClient)
		}
		return resp.AppendOK(dst)
	}
	f, errText := parseFilter(args[2:], c.server.users.Load())
	if errText != "" {
		return resp.AppendError(dst, errText)
	}
	return resp.AppendInt(dst, int64(c.killMatching(f)))
}

func parseFilter(args [][]byte, users *acl.Users) (f filter, errText string) {
	f.others = true
	for ; len(args) > 0; args = args[2:] {
		if len(args) == 1 {
			return f, resp.ErrSyntax
		}
		value := args[1]
		switch {
		case isWord(args[0], "id"):
			id, ok := parseInt(value)
			if !ok || id < 1 {
				return f, resp.ErrClientIDPositive
			}
			f.id = id
		case isWord(args[0], "type"):
			class, ok := parseType(value)
			if !ok {
				return f, resp.UnknownClientType(value)
			}
			f.class = class
		case isWord(args[0], "addr"):
			f.addr = new(string(value))
		case isWord(args[0], "laddr"):
			f.laddr = new(string(value))
		case isWord(args[0], "user"):
			u := users.Named(string(value))
			if u == nil {
				return f, resp.NoSuchUser(value)
			}
			f.user = &u.ID
		case isWord(args[0], "maxage"):
			age, ok := parseInt(value)
			if !ok || age < 1 {
				return f, resp.ErrNotInteger
			}
			f.maxAge = age
		case isWord(args[0], "skipme") && isWord(value, "yes"):
			f.others = true
		case isWord(args[0], "skipme") && isWord(value, "no"):
			f.others = false
		default:
			return f, resp.ErrSyntax
		}
	}
	return f, ""
}

// killMatching closes connections. The calling connection is closed after its reply.
func (c *conn) killMatching(f filter) int {
	killed := 0
	now := time.Now()
	for _, other := range c.server.connections() {
		if !f.matches(other, now) || f.others && other == c {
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

func (f *filter) matches(c *conn, now time.Time) bool {
	switch {
	case f.id != 0 && f.id != c.id,
		f.class != "" && f.class != c.class(),
		f.addr != nil && *f.addr != c.addr(),
		f.laddr != nil && *f.laddr != c.ends.Local.String(),
		f.user != nil && *f.user != c.user.Load(),
		f.maxAge != 0 && int64(now.Sub(c.began).Seconds()) < f.maxAge:
		return false
	}
	return true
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
	id, ok := parseInt(args[2])
	if !ok {
		return resp.AppendError(dst, resp.ErrNotInteger)
	}
	if other := c.server.connection(id); other != nil && other.wakeBlocked(how) {
		return resp.AppendInt(dst, 1)
	}
	return resp.AppendInt(dst, 0)
}
