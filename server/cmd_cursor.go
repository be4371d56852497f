package server

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"strings"
	"time"

	"redoubt/fsm"
	"redoubt/fsm/search"
	"redoubt/fsm/search/schema"
	"redoubt/internal/bigbytes"
	"redoubt/replica/batch"
	"redoubt/resp"
)

// These commands open and read the cursors of cursor.go. The numbers and most texts are those of Redis Stack.

const (
	maxCursorIdle = 300 * time.Second

	errCursorID      = "Bad cursor ID"
	errCursorCount   = "Bad value for COUNT"
	errCursorAction  = "Unknown subcommand"
	errCursorMissing = "Cursor does not exist"
	errCursorProto   = "ERR the cursor was made with another version of the protocol"
	errCursorMemory  = "OOM The result is too large for a cursor: see maxmemory-clients and client-output-buffer-limit"
)

func cursorHandlers() []row {
	return []row{{name: "ft.cursor", handle: ftCursor, barrier: true}}
}

// aggregate executes an FT.AGGREGATE outside of a transaction. One with a cursor is alone in its batch.
func (c *conn) aggregate(cmd *servedCommand, args [][]byte) {
	f := fsm.Command{User: c.user.Load(), DB: c.db, Proto: c.proto, Spec: cmd.spec, Args: args}
	options := search.CursorOptionsOf(args)
	if !options.IsWanted {
		c.add(cmd, f)
		return
	}
	c.flush()
	if c.isClosing() || c.hasHole {
		return
	}
	f.Args = search.ForKeys(args)
	c.add(cmd, f)
	if !c.execute() {
		return
	}
	if reply := c.batch.Reply; errorText(reply) == "" {
		c.batch.Reply = nil // the cursor owns it now
		c.batch.Reply = c.openCursor(reply, args, options)
	}
	c.queueReplies()
	c.endBatch()
	c.checkOutput(0)
}

// openCursor returns the first page of a reply, and keeps the others.
func (c *conn) openCursor(reply []byte, args [][]byte, options search.CursorOptions) (firstPage []byte) {
	if len(reply) > c.maxOutput { // it is not complete
		return resp.AppendError(nil, errCursorMemory)
	}
	idle := cmp.Or(time.Duration(options.MaxIdleMs)*time.Millisecond, maxCursorIdle)
	cu := &cursor{
		user: c.user.Load(), index: string(args[1]), proto: c.proto, maxIdle: min(idle, maxCursorIdle),
		rest: parseAggregation(reply, c.proto), pageRows: cmp.Or(options.Count, search.DefaultPageRows),
	}
	if cu.rest.hasKeys() {
		cu.origin = cu.rest.cutPage(1).keys()[0]
		for _, arg := range args {
			cu.args = append(cu.args, bytes.Clone(arg))
		}
	} else if cu.rest.count < cu.pageRows {
		return reply
	}
	c.socket.Detach()
	c.countMemory()
	page, isLast, errText := cu.nextPage(0, c.loaderOf(cu))
	if errText != "" {
		return resp.AppendError(nil, errText)
	}
	if !isLast && !c.server.keepCursor(cu, c.addr(), cap(reply)) {
		return resp.AppendError(nil, errCursorMemory)
	}
	return c.appendPage(nil, page, cu.id)
}

// loaderOf returns the loader for one page. It reads as the user of the cursor, so the state checks the rights.
func (c *conn) loaderOf(cu *cursor) loader {
	reads, rowBytes := c.consistency(), 0
	return func(keys [][]byte) (page aggregation, errText string) {
		c.socket.Detach()
		f := commandOf(0, "FT.AGGREGATE", search.ForPage(cu.args, cu.origin, keys)[1:]...)
		f.User, f.Proto, f.NoTouch = cu.user, cu.proto, c.noTouch
		b := batch.New()
		b.Commands, b.Reads, b.MaxReplyBytes, b.IsAbandoned = []fsm.Command{f}, reads, c.maxOutput, c.isDead
		reply := c.server.repliesTo(b)
		reads = batch.ReadsLocal // the state is new enough now
		if errText := errorText(reply); errText != "" {
			return page, errText
		}
		if rowBytes+len(reply) > c.maxOutput || c.isDead() {
			return page, errCursorMemory
		}
		page = parseAggregation(reply, cu.proto)
		rowBytes += len(page.rows)
		return page, ""
	}
}

// appendPage appends a reply with the ID of the cursor that has the next page, or 0.
func (c *conn) appendPage(dst []byte, page aggregation, id int64) []byte {
	const frameBytes = 64 // the lengths and the ID
	if !c.grow(&dst, len(page.head)+len(page.rows)+frameBytes) {
		return dst
	}
	dst = resp.AppendArray(dst, 2)
	if page.proto == 2 {
		dst = resp.AppendArray(dst, 1+page.count)
		dst = append(dst, page.head...)
	} else {
		dst = append(dst, page.head...)
		dst = resp.AppendArray(dst, page.count)
	}
	dst = bigbytes.Append(dst, page.rows)
	return resp.AppendInt(dst, id)
}

// ftCursor is FT.CURSOR <READ | DEL> index id [COUNT count].
func ftCursor(c *conn, args [][]byte, dst []byte) []byte {
	id, ok := resp.ParseInt(args[3])
	switch {
	case !ok:
		return resp.AppendError(dst, errCursorID)
	case isWord(args[1], "read"):
		return c.readCursor(id, args, dst)
	case isWord(args[1], "gc") || isWord(args[1], "profile"):
		return resp.AppendError(dst, schema.Unsupported("FT.CURSOR "+strings.ToUpper(string(args[1]))))
	case !isWord(args[1], "del"):
		return resp.AppendError(dst, errCursorAction)
	case len(args) > 4:
		return resp.AppendError(dst, resp.ErrSyntax)
	}
	cu := c.server.cursors.use(id, c.user.Load(), args[2])
	if cu == nil {
		return resp.AppendError(dst, errCursorMissing+c.server.hintForCursor(id))
	}
	c.server.cursors.drop(cu)
	return resp.AppendOK(dst)
}

func (c *conn) readCursor(id int64, args [][]byte, dst []byte) []byte {
	rows, errText := parsePageRows(args[4:])
	if errText != "" {
		return resp.AppendError(dst, errText)
	}
	cu := c.server.cursors.use(id, c.user.Load(), args[2])
	if cu == nil {
		return resp.AppendError(dst, fmt.Sprint("Cursor not found, id: ", id, c.server.hintForCursor(id)))
	}
	if errText := c.refusalOfCursor(cu, args); errText != "" {
		return resp.AppendError(dst, errText)
	}
	page, isLast, errText := cu.nextPage(rows, c.loaderOf(cu))
	if errText != "" {
		return resp.AppendError(dst, errText)
	}
	if isLast {
		c.server.cursors.drop(cu)
		id = 0
	}
	return c.appendPage(dst, page, id)
}

// parsePageRows reads [COUNT count]. It returns 0 without that option.
func parsePageRows(options [][]byte) (rows int, errText string) {
	if len(options) == 0 {
		return 0, ""
	}
	if len(options) != 2 || !isWord(options[0], "count") {
		return 0, resp.ErrSyntax
	}
	n, ok := resp.ParseInt(options[1])
	if !ok || n < 0 {
		return 0, errCursorCount
	}
	return int(min(n, math.MaxInt32)), ""
}

// refusalOfCursor returns the text of an error if this connection must not read a cursor of its user, or "". The
// leader has just confirmed the users, so the local state is new enough.
func (c *conn) refusalOfCursor(cu *cursor, args [][]byte) (errText string) {
	if cu.proto != c.proto {
		return errCursorProto
	}
	look := func(_ *batch.Batch, state *fsm.Store) { errText = state.RefusalOfIndex(cu.user, cu.index, args) }
	_, err := c.server.view(batch.ReadsLocal, c.isDead, look)
	if err != nil {
		return err.Error()
	}
	return errText
}

// hintForCursor returns the end of an error about a cursor that another member has made, or "".
func (s *Server) hintForCursor(id int64) string {
	status := s.node.Recent()
	for _, m := range status.Config.Members {
		if m.ID != status.ID && hashOfNode(m.ID) == nodeOfCursor(id) {
			return fmt.Sprintf(". Use the node that has made the cursor: %s", m.ID)
		}
	}
	return ""
}
