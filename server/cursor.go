package server

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"hash/crc32"
	"slices"
	"sync"
	"time"

	"redoubt/internal/bigbytes"
	"redoubt/raft"
	"redoubt/resp"
)

// The state machine answers FT.AGGREGATE WITHCURSOR with the keys of all rows or, if a row depends on several
// documents, with the rows (fsm/search/cursor.go). A cursor keeps that reply on the node of the client, and gives it
// out in pages. It belongs to no connection, because a pool may read it on another one.
//
// For maxmemory-clients, a cursor is a client of its own (conn_memory.go).

// The ID of a cursor is a hash of the name of its node, and then random bits. JavaScript can hold its 53 bits.
const cursorNodeBits, cursorRandomBits = 13, 40

func nodeOfCursor(id int64) int64 { return id >> cursorRandomBits }

func hashOfNode(node raft.NodeID) int64 {
	return int64(crc32.ChecksumIEEE([]byte(node)) % (1 << cursorNodeBits))
}

func randomCursorID(node raft.NodeID) int64 {
	var b [8]byte
	_, _ = rand.Read(b[:]) // never fails, says crypto/rand
	random := binary.BigEndian.Uint64(b[:]) >> (64 - cursorRandomBits)
	return hashOfNode(node)<<cursorRandomBits | int64(max(random, 1))
}

// aggregation is a reply of FT.AGGREGATE, or a page of it. Its bytes never change.
type aggregation struct {
	proto int
	head  []byte // in RESP2 the total; in RESP3 the map, up to the array of the rows
	rows  []byte
	count int // of the rows
}

// parseAggregation takes a complete reply with the cursor 0.
func parseAggregation(reply []byte, proto int) aggregation {
	_, results := cutLength(bytes.TrimSuffix(reply, []byte(":0\r\n")))
	length, rest := cutLength(results)
	if proto == 2 {
		total := nextReply(&rest)
		return aggregation{proto, total, rest, length - 1}
	}
	for range 2*length - 1 {
		nextReply(&rest)
	}
	count, rows := cutLength(rest)
	return aggregation{proto, results[:len(results)-len(rest)], rows, count}
}

// cutLength divides an array or a map into its length and its elements.
func cutLength(reply []byte) (length int, elements []byte) {
	line, elements, _ := bytes.Cut(reply, []byte("\r\n"))
	n, _ := resp.ParseInt(line[1:])
	return int(n), elements
}

// hasKeys reports whether there is a key in the place of each row.
func (a *aggregation) hasKeys() bool { return a.count > 0 && a.rows[0] == '$' }

// keys returns those of a page that has them.
func (a aggregation) keys() (keys [][]byte) {
	for range a.count {
		_, key := cutLength(nextReply(&a.rows))
		keys = append(keys, key[:len(key)-len("\r\n")])
	}
	return keys
}

// withoutTotal returns a page whose total is 0. That is the only integer of the head.
func (a aggregation) withoutTotal() aggregation {
	before, total, _ := bytes.Cut(a.head, []byte(":"))
	a.head = slices.Concat(before, []byte(":0"), bytes.TrimLeft(total, "0123456789"))
	return a
}

// cutPage removes up to so many rows, and returns them.
func (a *aggregation) cutPage(rows int) aggregation {
	page := *a
	page.count = min(rows, a.count)
	for range page.count {
		nextReply(&a.rows)
	}
	page.rows = page.rows[:len(page.rows)-len(a.rows)]
	a.count -= page.count
	return page
}

// cursor has the rows that a client has not read yet.
type cursor struct {
	// These do not change after cursors.add.
	id      int64
	user    uint64
	index   string // as the client has named it
	proto   int
	args    [][]byte // of the FT.AGGREGATE, if the rest has keys
	origin  []byte   // see search.ForPage
	maxIdle time.Duration
	buffers *Buffers
	expiry  *time.Timer

	mu       sync.Mutex
	rest     aggregation
	pageRows int
}

// loader returns the rows for some keys, or the text of an error.
type loader func(keys [][]byte) (page aggregation, errText string)

// nextPage returns the next rows. Later pages have the same length. With 0, the length stays. As in Redis, only a page
// that is not full is the last one. After an error, the same page can be read again.
func (cu *cursor) nextPage(rows int, load loader) (page aggregation, isLast bool, errText string) {
	cu.mu.Lock()
	defer cu.mu.Unlock()
	if rows > 0 {
		cu.pageRows = rows
	}
	rest := cu.rest
	if !rest.hasKeys() {
		page = rest.cutPage(cu.pageRows)
	} else {
		page = aggregation{proto: rest.proto, head: rest.head}
	}
	for rest.hasKeys() && page.count < cu.pageRows { // some documents may be gone
		more, errText := load(rest.cutPage(cu.pageRows - page.count).keys())
		if errText != "" {
			return page, false, errText
		}
		if page.count == 0 {
			page.rows = more.rows
		} else {
			page.rows = bigbytes.Append(page.rows, more.rows)
		}
		page.count += more.count
	}
	cu.rest = rest
	if page.count == 0 {
		page = page.withoutTotal()
	}
	return page, page.count < cu.pageRows, ""
}

// cursors has those of a node. Any goroutine may use it.
type cursors struct {
	mu   sync.Mutex
	byID map[int64]*cursor
}

// keepCursor gives a cursor its ID, and counts its memory. It returns false if maxmemory-clients has no room for that.
func (s *Server) keepCursor(cu *cursor, client string, replyBytes int) (isKept bool) {
	cu.buffers = s.Buffers("a cursor of "+client, func() { s.cursors.drop(cu) })
	// A small cursor counts too, because maxclients does not limit their number.
	heldBytes := smallClientBytes + replyBytes + len(cu.index)
	for _, arg := range cu.args {
		const headerBytes = 24
		heldBytes += headerBytes + len(arg)
	}
	cu.buffers.Hold(heldBytes)
	return s.cursors.add(cu, s.node.Recent().ID)
}

// add returns false if the cursor was closed for its memory.
func (cs *cursors) add(cu *cursor, node raft.NodeID) (isAdded bool) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if cu.buffers.IsClosed() {
		return false
	}
	for cu.id == 0 || cs.byID[cu.id] != nil {
		cu.id = randomCursorID(node)
	}
	cs.byID[cu.id] = cu
	cu.expiry = time.AfterFunc(cu.maxIdle, func() { cs.drop(cu) })
	return true
}

// use returns a cursor, and begins its idle time again. It returns nil unless the user and the index are its own.
func (cs *cursors) use(id int64, user uint64, index []byte) *cursor {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cu := cs.byID[id]
	if cu == nil || cu.user != user || cu.index != string(index) {
		return nil
	}
	cu.expiry.Reset(cu.maxIdle)
	return cu
}

func (cs *cursors) drop(cu *cursor) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if cs.byID[cu.id] == cu {
		cs.release(cu)
	}
}

func (cs *cursors) dropAll() {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for _, cu := range cs.byID {
		cs.release(cu)
	}
}

// release ends a cursor. The caller holds cs.mu.
func (cs *cursors) release(cu *cursor) {
	delete(cs.byID, cu.id)
	cu.expiry.Stop()
	cu.buffers.Hold(0)
}
