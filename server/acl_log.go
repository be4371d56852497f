package server

import (
	"bytes"
	"cmp"
	"slices"
	"sync"
	"time"

	"redoubt/acl"
	"redoubt/fsm"
	"redoubt/resp"
)

// aclEvents has the denied commands and wrong passwords of this node, newest first.
type aclEvents struct {
	mu     sync.Mutex
	events []aclEvent
	nextID int64
}

type aclEvent struct {
	reason, context, object, user string

	id           int64
	count        int64
	created, now time.Time // of the first and the newest attempt
	client       string
}

const (
	// maxACLObject is how many bytes of a key are kept.
	maxACLObject = 1 << 10
	// Equal events are counted as one if they are close together, in time and in the list.
	aclEventTogether = time.Minute
	aclEventLooks    = 10
)

// add records an event, and keeps at most maxLen events.
func (l *aclEvents) add(e aclEvent, maxLen int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	same := func(o aclEvent) bool {
		return o.reason == e.reason && o.context == e.context && o.object == e.object && o.user == e.user &&
			e.now.Sub(o.now) <= aclEventTogether
	}
	if at := slices.IndexFunc(l.events[:min(len(l.events), aclEventLooks)], same); at >= 0 {
		old := l.events[at]
		e.id, e.created, e.count = old.id, old.created, old.count+1
		l.events = slices.Delete(l.events, at, at+1)
	} else {
		e.id, e.created, e.count = l.nextID, e.now, 1
		l.nextID++
	}
	l.events = slices.Insert(l.events, 0, e)
	l.events = slices.Delete(l.events, min(len(l.events), maxLen), len(l.events))
}

// note records an event of this connection.
func (c *conn) note(reason, object, user string, queued bool) {
	e := aclEvent{reason: reason, context: "toplevel", object: object, user: user, now: time.Now()}
	if queued {
		e.context = "multi"
	}
	e.object, e.user = e.object[:min(len(e.object), maxACLObject)], e.user[:min(len(e.user), maxACLObject)]
	e.client = string(c.appendInfo(nil, e.now))
	c.server.aclEvents.add(e, c.server.settings.load().ACLLogMaxLen)
}

// noteDenied records a denied command. If the user has got the right meanwhile, the event has the
// name of the command.
func (c *conn) noteDenied(spec *fsm.Spec, args [][]byte, queued bool) {
	reason, object := "command", spec.Name
	switch d := c.denied(spec, args); d.Reason {
	case acl.NoCommand:
		object = cmp.Or(d.Needed, object)
	case acl.NoKey:
		reason, object = "key", string(args[d.At])
	case acl.NoChannel:
		reason, object = "channel", string(args[d.At])
	}
	c.note(reason, object, c.userName(), queued)
}

// noteDeniedInBatch records the commands of a batch that the state machine has denied.
func (c *conn) noteDeniedInBatch() {
	if u := c.server.users.Load().ByID(c.user.Load()); u != nil && u.MayAll() {
		return
	}
	replies := c.batch.Reply
	for i := range c.batch.Commands {
		f, n := &c.batch.Commands[i], replyLen(replies)
		if f.Exec == nil {
			c.noteIfDenied(f, replies[:n], false)
		} else if _, inner, ok := splitExec(replies[:n]); ok {
			for j := range f.Exec.Commands {
				if queued := &f.Exec.Commands[j]; queued.Literal == nil {
					m := replyLen(inner)
					c.noteIfDenied(queued, inner[:m], true)
					inner = inner[m:]
				}
			}
		}
		replies = replies[n:]
	}
}

func (c *conn) noteIfDenied(f *fsm.Command, reply []byte, queued bool) {
	if f.Spec != nil && bytes.HasPrefix(reply, []byte("-NOPERM ")) {
		c.noteDenied(f.Spec, f.Args, queued)
	}
}

func aclLog(c *conn, args [][]byte, dst []byte) []byte {
	l := &c.server.aclEvents
	count := int64(10)
	switch {
	case len(args) > 3:
		return resp.AppendError(dst, resp.SubcommandSyntax("acl", args[1]))
	case len(args) == 3 && isWord(args[2], "reset"):
		l.mu.Lock()
		defer l.mu.Unlock()
		l.events = nil
		return resp.AppendOK(dst)
	case len(args) == 3:
		n, ok := parseInt(args[2])
		if !ok {
			return resp.AppendError(dst, resp.ErrNotInteger)
		}
		count = max(n, 0)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	list := l.events[:min(count, int64(len(l.events)))]
	dst = resp.AppendArray(dst, len(list))
	now := time.Now()
	for i := range list {
		dst = list[i].appendTo(dst, c.proto, now)
	}
	return dst
}

func (e *aclEvent) appendTo(dst []byte, proto int, now time.Time) []byte {
	text := func(name, value string) {
		dst = resp.AppendBulkString(resp.AppendBulkString(dst, name), value)
	}
	number := func(name string, value int64) {
		dst = resp.AppendInt(resp.AppendBulkString(dst, name), value)
	}
	dst = resp.AppendMap(dst, 10, proto)
	number("count", e.count)
	text("reason", e.reason)
	text("context", e.context)
	text("object", e.object)
	text("username", e.user)
	dst = resp.AppendDouble(resp.AppendBulkString(dst, "age-seconds"), now.Sub(e.now).Seconds(), proto)
	text("client-info", e.client)
	number("entry-id", e.id)
	number("timestamp-created", e.created.UnixMilli())
	number("timestamp-last-updated", e.now.UnixMilli())
	return dst
}
