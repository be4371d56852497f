package server

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"encoding/hex"
	"os"
	"slices"
	"strings"
	"sync"
	"time"
	"unsafe"

	"redoubt/fsm"
	"redoubt/fsm/acl"
	"redoubt/fsm/command"
	"redoubt/fsm/registry"
	"redoubt/resp"
	"redoubt/server/config"
)

func aclHandlers() []row {
	return []row{
		{name: "acl|cat", handle: aclCat, local: true},
		{name: "acl|genpass", handle: aclGenPass, local: true},
		{name: "acl|load", handle: aclLoad, barrier: true},
		{name: "acl|log", handle: replying(aclLog), barrier: true, report: true},
		{name: "acl|save", handle: aclSave, barrier: true},
		{name: "acl|whoami", handle: aclWhoAmI, local: true},
	}
}

func aclWhoAmI(c *conn, _ [][]byte, dst []byte) []byte {
	return resp.AppendBulkString(dst, c.userName())
}

func aclCat(c *conn, args [][]byte, dst []byte) []byte {
	if len(args) > 3 {
		return resp.AppendError(dst, resp.SubcommandSyntax("acl", args[1]))
	}
	names := registry.Commands.Categories()
	if len(args) == 3 {
		names = registry.Commands.CommandsOf(string(args[2]))
		if names == nil {
			return resp.AppendError(dst, resp.UnknownCategory(args[2]))
		}
	}
	return c.appendReport(dst, names)
}

func aclGenPass(_ *conn, args [][]byte, dst []byte) []byte {
	const maxBits = 4096
	bits := int64(256)
	switch {
	case len(args) > 3:
		return resp.AppendError(dst, resp.SubcommandSyntax("acl", args[1]))
	case len(args) == 3:
		n, ok := resp.ParseInt(args[2])
		if !ok {
			return resp.AppendError(dst, resp.ErrNotInteger)
		}
		if n <= 0 || n > maxBits {
			return resp.AppendError(dst, resp.ErrGenPass)
		}
		bits = n
	}
	random := make([]byte, maxBits/8)
	_, _ = rand.Read(random) // never fails, says crypto/rand
	return resp.AppendBulkString(dst, hex.EncodeToString(random)[:(bits+3)/4])
}

// aclLoad replaces the users of the cluster by those of the file.
func aclLoad(c *conn, _ [][]byte, dst []byte) []byte {
	file := c.server.settings.load().ACLFile
	if file == "" {
		return resp.AppendError(dst, resp.ErrNoACLFile)
	}
	lines, _, err := config.ReadUsers(file)
	if err != nil {
		return resp.AppendError(dst, "ERR Error loading ACLs, "+err.Error())
	}
	return append(dst, c.server.execute(usersCommand("LOAD", lines))...)
}

// usersCommand returns a REDOUBT USERS command that the node itself sends.
func usersCommand(how string, lines [][]byte) fsm.Command {
	return commandOf(0, "REDOUBT", append([][]byte{[]byte("USERS"), []byte(how)}, lines...)...)
}

// aclSave replaces the file of users in one step.
func aclSave(c *conn, _ [][]byte, dst []byte) []byte {
	file := c.server.settings.load().ACLFile
	if file == "" {
		return resp.AppendError(dst, resp.ErrNoACLFile)
	}
	if err := writeUsers(file, c.server.users.Load().File(c.server.settings.load().requirePass)); err != nil {
		c.server.log.Error("the users were not saved", "event", "acl_save", "file", file, "err", err)
		return resp.AppendError(dst, resp.ErrACLSave)
	}
	return resp.AppendOK(dst)
}

func writeUsers(file, text string) error {
	temporary := file + ".new"
	f, err := os.OpenFile(temporary, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	// A file cannot express every pattern, and a wrong file prevents the next start.
	_, invalid := config.CheckUsers(temporary)
	if err = cmp.Or(err, f.Sync(), f.Close(), invalid); err == nil {
		err = os.Rename(temporary, file)
	}
	if err != nil {
		_ = os.Remove(temporary)
	}
	return err
}

// aclEvents has the denied commands and wrong passwords of this node, newest first.
type aclEvents struct {
	mu       sync.Mutex
	events   []aclEvent
	nextID   int64
	maxBytes int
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
	kept := 0
	for bytes := 0; kept < min(len(l.events), maxLen) && bytes < l.maxBytes; kept++ {
		bytes += l.events[kept].bytes()
	}
	l.events = slices.Delete(l.events, kept, len(l.events))
}

func (e *aclEvent) bytes() int {
	return int(unsafe.Sizeof(*e)) + len(e.object) + len(e.user) + len(e.client)
}

// note records an event of this connection.
func (c *conn) note(reason, object, user string, queued bool) {
	e := aclEvent{reason: reason, context: "toplevel", now: time.Now()}
	if queued {
		e.context = "multi"
	}
	e.object = strings.Clone(object[:min(len(object), maxACLObject)]) // a part of a string would keep all of it
	e.user = strings.Clone(user[:min(len(user), maxACLObject)])
	client := c.describe()
	client.Command = c.lastCommand // others see it only after the pipeline
	e.client = client.Line()
	c.server.stats.Denied[reason].Add(1)
	c.server.aclEvents.add(e, c.server.settings.load().ACLLogMaxLen)
}

// noteDenied records a denied command. If the user has got the right meanwhile, the event has the
// name of the command.
func (c *conn) noteDenied(spec *command.Spec, args [][]byte, queued bool) {
	if spec.Name == "client|maint_notifications" {
		return // libraries send it with each connection, it has no effect, and Redis logs nothing for it
	}
	reason, object := "command", spec.Name
	shown := func(arg []byte) string { return string(arg[:min(len(arg), maxACLObject)]) } // it may have megabytes
	switch d := c.denied(spec, args); d.Reason {
	case acl.NoCommand:
		object = cmp.Or(d.Needed, object)
	case acl.NoKey:
		reason, object = "key", shown(args[d.At])
	case acl.NoChannel:
		reason, object = "channel", shown(args[d.At])
	}
	c.note(reason, object, c.userName(), queued)
}

// noteDeniedInBatch records the commands of a batch that the state machine has denied.
func (c *conn) noteDeniedInBatch() {
	if u := c.server.users.Load().ByID(c.user.Load()); u != nil && u.MayAll() {
		return
	}
	note := func(f *fsm.Command, reply []byte, queued bool) {
		if f.Spec != nil && isDenial(reply) {
			c.noteDenied(f.Spec, f.Args, queued)
		}
	}
	for f, reply := range withReplies(c.batch) {
		note(f, reply, false)
		for queued, reply := range executedIn(f, reply) {
			note(queued, reply, true)
		}
	}
}

func isDenial(reply []byte) bool { return bytes.HasPrefix(reply, []byte("-NOPERM ")) }

func aclLog(c *conn, args [][]byte) any {
	l := &c.server.aclEvents
	l.mu.Lock()
	defer l.mu.Unlock()
	count := int64(10)
	switch {
	case len(args) > 3:
		return resp.ErrorReply(resp.SubcommandSyntax("acl", args[1]))
	case len(args) == 3 && isWord(args[2], "reset"):
		l.events = nil
		return resp.Simple("OK")
	case len(args) == 3:
		n, ok := resp.ParseInt(args[2])
		if !ok {
			return resp.ErrorReply(resp.ErrNotInteger)
		}
		count = max(n, 0)
	}
	var list []resp.Map
	for _, e := range l.events[:min(count, int64(len(l.events)))] {
		list = append(list, resp.Map{
			"count", e.count, "reason", e.reason, "context", e.context, "object", e.object, "username", e.user,
			"age-seconds", time.Since(e.now).Seconds(), "client-info", e.client, "entry-id", e.id,
			"timestamp-created", e.created.UnixMilli(), "timestamp-last-updated", e.now.UnixMilli(),
		})
	}
	return list
}
