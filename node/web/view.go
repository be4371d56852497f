package web

import (
	"bytes"
	"encoding/json"
	"net/http"
	"slices"
	"strconv"
	"time"
	"unicode/utf8"

	"redoubt/fsm"
	"redoubt/fsm/acl"
	"redoubt/replica/batch"
	"redoubt/resp"
)

// A page of keys or of a value needs several commands, and each depends on the replies before it. They
// all run on one view. So the page shows one moment, and delays no other client. They run as commands of
// the user, so the page has nothing that the user could not read over RESP.

const (
	// maxViews limits the pages that are read at the same time.
	maxViews = 4
	// maxPageSteps limits a command that reads many items, and maxItemSteps one that reads a single
	// item. A step copies 128 bytes of a reply, so they also limit the memory: to 12 MB and to 1 MB.
	maxPageSteps = 100_000
	maxItemSteps = 10_000
	// pageItems is how many items one command asks for.
	pageItems = 100
	// pageBytes is the length of previews in JSON after which a page ends, if its cursor allows that.
	pageBytes = 1 << 20
	// After maxPageBytes, a page that cannot end has only previews of shortPreviewBytes.
	maxPageBytes      = 2 * pageBytes
	shortPreviewBytes = 64
	// previewBytes is how much a page shows of a name or an item.
	previewBytes = 16 << 10
)

// authorizeQuery admits a request that has its key in a parameter. Browsers change a path with "..", even
// if it is encoded. names are the allowed parameters besides db.
func (s *Server) authorizeQuery(r *http.Request, names ...string) (*keyRequest, map[string]string, *problem) {
	user, p := s.authorizeKey(r)
	if p == nil && (user != 0 || !s.config.Server.IsCurrent()) {
		user, p = s.authorizeConfirmed(r, batch.ReadsLinearizable)
	}
	if p != nil {
		return nil, nil, p
	}
	query, p := parameters(r)
	q := &keyRequest{user: user, key: []byte(query["key"]), method: r.Method, reads: batch.ReadsLinearizable}
	for name, value := range query {
		switch {
		case p != nil:
		case name == "db":
			q.db, p = s.parseDB(value)
		case !slices.Contains(names, name):
			p = badRequest("%s has no parameter %q", r.URL.Path, name)
		}
	}
	if _, ok := query["key"]; p == nil && !ok && slices.Contains(names, "key") {
		p = badRequest("the parameter key is missing")
	}
	if p == nil {
		p = fromError(s.config.Server.MayUse(user, q.db))
	}
	return q, query, p
}

// view reads one state of the keys for a request.
type view struct {
	*keyRequest
	server    *Server
	isLong    bool // it holds Server.longPage
	store     *fsm.Store
	jsonBytes int // the length of the previews in JSON, about
}

// withView lets read fill a page from the current state, and returns the page as JSON.
func (s *Server) withView(
	w http.ResponseWriter, r *http.Request, q *keyRequest, page any, read func(*view) *problem,
) (text string, p *problem) {
	select {
	case s.views <- struct{}{}:
		defer func() { <-s.views }()
	case <-r.Context().Done():
		return "", unavailable("TOOMANY", "too many pages are read at the same time")
	}
	s.config.Server.Heap().Input.Admit(pageBytes, displaced(r))
	var failure any
	v := &view{keyRequest: q, server: s}
	b := batch.New()
	b.Commands = []fsm.Command{q.command("TYPE")}
	b.Commands[0].User = acl.Node
	b.View = func(store *fsm.Store) {
		defer func() { failure = recover() }() // in this goroutine, a panic would stop the node
		defer s.config.Server.Heap().Views.BeginLongRead()()
		defer v.releaseRoom()
		v.store = store
		p = read(v)
	}
	if refused := s.submit(w, r, q, b); refused != nil {
		return "", refused
	}
	if failure != nil {
		panic(failure)
	}
	if len(b.Reply) > 0 {
		p = fromError(decode(b.Reply, 1)[0].Err())
	}
	if p != nil {
		return "", p
	}
	return s.encodePage(page, v.jsonBytes)
}

// encodePage encodes one page at a time. Otherwise several would count on the same room.
func (s *Server) encodePage(page any, jsonBytes int) (string, *problem) {
	const copies = 7 // a buffer that grows by quarters, its copy, and the string
	s.encoding.Lock()
	defer s.encoding.Unlock()
	if bytes := copies * jsonBytes; !s.config.Server.Heap().AwaitRoom(bytes, nil) && bytes > pageBytes {
		return "", fromError(resp.ErrorReply(resp.ErrNoMemoryForRead))
	}
	return encoded(json.Marshal(page)), nil
}

// escapedBytes estimates the length of a text in JSON.
func escapedBytes(text string) int {
	bytes := len(text)
	for i := range len(text) {
		if c := text[i]; c < ' ' || c == '<' || c == '>' || c == '&' {
			bytes += len(`\u0000`) - 1
		}
	}
	return bytes
}

// writePage sends a page. It counts as a client buffer.
func (s *Server) writePage(w http.ResponseWriter, r *http.Request, text string) {
	buffers := s.buffersOf(w, r)
	buffers.Hold(len(text))
	defer buffers.Hold(0)
	respond(w, http.StatusOK, "application/json", text)
}

const codeTooLarge = "TOOLARGE"

// read runs a command. If that needs more than maxSteps, it stops before it copies the reply.
func (v *view) read(maxSteps int64, c fsm.Command) (resp.Value, *problem) {
	result := v.store.ReadPart([]fsm.Command{c}, 0, fsm.ReadLimits{Steps: maxSteps}, nil)
	if result.Postponed > 0 || !v.awaitRoom(result.Replies) {
		if result.Postponed == 0 && v.server.config.Server.Heap().IsShort() {
			return resp.Value{}, fromError(resp.ErrorReply(resp.ErrNoMemoryForRead))
		}
		return resp.Value{}, newProblem(http.StatusUnprocessableEntity, codeTooLarge,
			"the next part is too large for a page: read it with %s", c.Args[0])
	}
	value := decode(result.Replies, 1)[0]
	p := fromError(value.Err())
	if p != nil {
		p.Executed = ""
	}
	return value, p
}

// awaitRoom is called before a reply is decoded. With many short strings, that takes 40 times its length. So only one
// page at a time decodes long replies, and none decodes more strings than a page can show.
func (v *view) awaitRoom(reply []byte) (fits bool) {
	const valueBytes = 256 // of a resp.Value, in a slice that grows
	texts := bytes.Count(reply, []byte("\r\n$"))
	decodedBytes := len(reply) + valueBytes*texts
	if decodedBytes < pageBytes || texts > maxPageBytes/shortPreviewBytes {
		return decodedBytes < pageBytes
	}
	if !v.isLong {
		v.server.longPage.Lock()
		v.isLong = true
	}
	heap := v.server.config.Server.Heap()
	return !heap.IsShort() && heap.AwaitRoom(decodedBytes, nil) // the applier may wait for this view
}

func (v *view) releaseRoom() {
	if v.isLong {
		v.isLong = false
		v.server.longPage.Unlock()
	}
}

// readMany runs a command with the option COUNT. It asks for fewer items if they are too large.
func (v *view) readMany(words ...string) (reply resp.Value, p *problem) {
	for count := pageItems; count > 0; count /= 10 {
		reply, p = v.read(maxPageSteps, v.commandOf(append(words, "COUNT", strconv.Itoa(count))...))
		if !isTooLarge(p) {
			break
		}
	}
	return reply, p
}

func isTooLarge(p *problem) bool { return p != nil && p.Code == codeTooLarge }

// number returns the reply to a command, or nil if the user may not run it.
func (v *view) number(c fsm.Command) *int64 {
	reply, p := v.read(maxItemSteps, c)
	if p != nil {
		return nil
	}
	if len(reply.Array) == 1 {
		return &reply.Array[0].Int
	}
	return &reply.Int
}

// ttlMs runs PEXPIRETIME or HPEXPIRETIME, and returns the time that is left. -1 means no expiry. PTTL
// would need a new log entry for its clock.
func (v *view) ttlMs(c fsm.Command) *int64 {
	at := v.number(c)
	if at == nil {
		return nil
	}
	if *at < 0 {
		return new(int64(-1))
	}
	return new(max(*at-time.Now().UnixMilli(), 0))
}

// preview is a name or a value, or its beginning.
type preview struct {
	Data any  `json:"data"` // a string, or an object with bytes that are not UTF-8
	Cut  bool `json:"cut,omitempty"`
}

func (v *view) preview(text string, maxBytes int) *preview {
	if v.jsonBytes >= maxPageBytes {
		maxBytes = shortPreviewBytes
	}
	end := min(len(text), maxBytes)
	for end < len(text) && end > maxBytes-utf8.UTFMax && !utf8.RuneStart(text[end]) {
		end-- // half a character would make a text look binary
	}
	v.jsonBytes += escapedBytes(text[:end])
	return &preview{Data: jsonText([]byte(text[:end])), Cut: end < len(text)}
}

func (v *view) isFull() bool { return v.jsonBytes >= pageBytes }
