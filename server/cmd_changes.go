package server

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"time"

	"redoubt/fsm"
	"redoubt/replica/changes"
	"redoubt/resp"
)

const (
	defaultChanges  = 100
	maxChanges      = 10_000
	maxChangesBytes = 1 << 20 // size of one reply, unless a single change is larger
	// lookAtChanges is how long a command without BLOCK searches for changes that match its filter.
	lookAtChanges = 200 * time.Millisecond
)

// changesRequest has the arguments of REDOUBT CHANGES.
type changesRequest struct {
	after   changes.Position
	history string // of after; "" = not named
	filter  changes.Filter
	count   int
	blocks  bool
	blockMs int64 // 0 = for ever
}

// redoubtChanges is REDOUBT CHANGES. It replies the next position and the changes.
func redoubtChanges(c *conn, args [][]byte, dst []byte) []byte {
	feed := c.server.Changes()
	if feed == nil {
		return resp.AppendError(dst, resp.ErrNoChanges)
	}
	q, errText := c.parseChanges(feed, args[2:])
	if errText != "" {
		return resp.AppendError(dst, errText)
	}
	if err := c.server.MayReadChanges(c.user.Load(), q.filter.Databases); err != nil {
		return c.appendNoChanges(dst, err)
	}
	if err := c.server.CheckPosition(feed, q.after, q.history, c.isDead); err != nil {
		return c.appendNoChanges(dst, err)
	}
	q.filter.MustStop = c.pollOfCommand()
	r := c.server.ReadChanges(feed, q.after, q.filter)
	defer r.Free()
	var page changesPage
	if q.blocks {
		withError := c.blockOn(q.blockMs, func(ctx context.Context) bool {
			page = readChanges(ctx, r, &q)
			return len(page.found) > 0 || page.err != nil
		})
		if withError {
			return resp.AppendError(dst, resp.ErrUnblocked)
		}
	} else {
		ctx, cancel := context.WithTimeout(context.Background(), lookAtChanges)
		defer cancel()
		page = readChanges(ctx, r, &q)
	}
	// The right may have been removed meanwhile.
	if err := cmp.Or(c.server.MayReadChanges(c.user.Load(), q.filter.Databases), page.err); err != nil {
		return c.appendNoChanges(dst, err)
	}
	return page.append(dst, c.proto, cmp.Or(q.history, c.server.PositionHistory()))
}

func (c *conn) appendNoChanges(dst []byte, err error) []byte {
	if gap, ok := errors.AsType[*changes.GapError](err); ok {
		return resp.AppendError(dst, resp.Gap(gap.In(c.server.PositionHistory())))
	}
	return resp.AppendError(dst, err.Error())
}

func (c *conn) parseChanges(feed *changes.Feed, args [][]byte) (q changesRequest, errText string) {
	q.count = defaultChanges
	isThere := false
	for ; len(args) >= 2; args = args[2:] {
		value := args[1]
		switch name := args[0]; {
		case isWord(name, "after") && string(value) == "$":
			q.after, q.history, isThere = feed.Now(), "", true
		case isWord(name, "after"):
			p, history, err := changes.ParsePositionIn(string(value))
			if err != nil {
				return q, "ERR " + err.Error()
			}
			q.after, q.history, isThere = p, history, true
		case isWord(name, "count"):
			n, ok := resp.ParseInt(value)
			if !ok || n < 1 || n > maxChanges {
				return q, resp.OutOfRange(1, maxChanges)
			}
			q.count = int(n)
		case isWord(name, "block"):
			q.blocks = true
			q.blockMs, errText = parseTimeoutMs(value)
			if errText != "" {
				return q, errText
			}
		case isWord(name, "match"):
			q.filter.Key = bytes.Clone(value)
		case isWord(name, "db"):
			db, errText := c.parseDB(value)
			if errText != "" {
				return q, errText
			}
			q.filter.Databases = []int{db}
		default:
			return q, resp.ErrSyntax
		}
	}
	if !isThere || len(args) > 0 {
		return q, resp.ErrSyntax
	}
	return q, ""
}

// changesPage is the content of one reply.
type changesPage struct {
	next  changes.Position
	found []fsm.Change
	err   error
}

// readChanges returns the available changes. If there are none and the request allows it,
// readChanges waits until ctx ends.
func readChanges(ctx context.Context, r *changes.Reader, q *changesRequest) (p changesPage) {
	p.next = q.after
	skippedBytes := 0 // that were read before the first change
	for bytes := 0; len(p.found) < q.count && bytes < maxChangesBytes && ctx.Err() == nil; {
		if len(p.found) == 0 {
			skippedBytes = r.ReadBytes()
		} else if r.ReadBytes()-skippedBytes > 2*maxChangesBytes { // with a filter, few changes keep many reads
			return p
		}
		found, isMore, err := r.Next()
		if err != nil && len(p.found) == 0 {
			p.err = err // after some changes, the error comes with the next call
		}
		if err != nil {
			return p
		}
		p.next = r.At()
		for i := range found {
			bytes += found[i].Bytes()
			if bytes > maxChangesBytes && len(p.found) > 0 {
				p.next = changes.PositionOf(&p.found[len(p.found)-1]) // the longest value needs a reply of its own
				return p
			}
			p.found = append(p.found, found[i])
			if len(p.found) == q.count || bytes >= maxChangesBytes {
				p.next = changes.PositionOf(&found[i])
				return p
			}
		}
		if !isMore && (len(p.found) > 0 || !q.blocks || r.Await(ctx) != nil) {
			return p
		}
	}
	return p
}

func (p *changesPage) append(dst []byte, proto int, history string) []byte {
	dst = resp.AppendArray(dst, 2)
	dst = resp.AppendBulkString(dst, p.next.In(history))
	dst = resp.AppendArray(dst, len(p.found))
	for i := range p.found {
		c := &p.found[i]
		dst = resp.AppendArray(dst, 6)
		dst = resp.AppendBulkString(dst, changes.PositionOf(c).In(history))
		dst = resp.AppendInt(dst, c.TimeMs)
		dst = resp.AppendInt(dst, int64(c.DB))
		dst = resp.AppendBulkString(dst, c.Event)
		dst = appendBulkOrNull(dst, c.Key, proto)
		if c.Command == nil {
			dst = resp.AppendNull(dst, proto)
			continue
		}
		dst = resp.AppendArray(dst, len(c.Command))
		for _, arg := range c.Command {
			dst = resp.AppendBulk(dst, arg)
		}
	}
	return dst
}

func appendBulkOrNull(dst, b []byte, proto int) []byte {
	if b == nil {
		return resp.AppendNull(dst, proto)
	}
	return resp.AppendBulk(dst, b)
}

// Changes returns the feed of the node, or nil if it has none now.
func (s *Server) Changes() *changes.Feed { return s.node.Changes() }

// PositionHistory returns the history id for the positions that consumers get.
func (s *Server) PositionHistory() string { return s.node.History() }

// CheckPosition returns a *changes.GapError if a position is not in the history of this cluster. The
// position's history is "" if the consumer has not named it. If this node cannot decide, because it
// has no leader, the error is a resp.ErrorReply. isAbandoned reports whether the client has left, and may be nil.
func (s *Server) CheckPosition(feed *changes.Feed, p changes.Position, history string, isAbandoned func() bool) error {
	now := feed.Now()
	own := s.node.History()
	if p.Compare(now) > 0 && (history == "" || history == own) || history != "" && own == "" {
		// The position may come from a node that is ahead of this one.
		newest, err := s.newestEntry(isAbandoned)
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
