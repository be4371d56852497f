package web

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"strconv"
	"time"

	"redoubt/fsm"
	"redoubt/fsm/acl"
	"redoubt/replica/batch"
	"redoubt/resp"
	"redoubt/server"
)

const (
	keysPath = "/v1/keys/"
	// ttlHeader has the remaining lifetime of a key in seconds. It is only as exact as the clock of this
	// node agrees with that of the leader.
	ttlHeader = "Redoubt-TTL"
	// bodyTimeout limits sending a value and, separately, receiving the response. pauseTimeout limits how
	// long CLIENT PAUSE may delay a request.
	bodyTimeout  = time.Minute
	pauseTimeout = time.Minute
)

// serveKey handles a request for a key. One request is one batch, in which at most one command writes.
func (s *Server) serveKey(w http.ResponseWriter, r *http.Request, escapedKey string) *problem {
	user, p := s.authorizeKey(r)
	if p != nil {
		return p
	}
	var serve func(http.ResponseWriter, *http.Request, *keyRequest) *problem
	switch r.Method {
	case http.MethodGet, http.MethodHead:
		serve = s.getKey
	case http.MethodPut:
		serve = s.putKey
	case http.MethodDelete:
		serve = s.deleteKey
	default:
		w.Header().Set("Allow", "GET, HEAD, PUT, DELETE")
		return newProblem(http.StatusMethodNotAllowed, "BADMETHOD", "%s is not allowed for this path", r.Method)
	}
	q, p := s.parseKeyRequest(r, escapedKey)
	// On a current node the default user needs no second round, as on a connection that stays open.
	if p == nil && (user != 0 || !s.config.Server.IsCurrent()) {
		reads := q.reads
		if q.writes() {
			reads = batch.ReadsLinearizable
		}
		user, p = s.authorizeConfirmed(r, reads)
	}
	if p == nil {
		q.user = user
		p = s.checkRights(q)
	}
	if p != nil {
		return p
	}
	allow(w, time.Now().Add(bodyTimeout))
	return serve(w, r, q)
}

// checkRights checks the rights that the execution does not check, or checks too late: a failed
// condition would tell a user without the right something about the key.
func (s *Server) checkRights(q *keyRequest) *problem {
	err := s.config.Server.MayUse(q.user, q.db)
	switch {
	case err != nil || q.match == 0:
	case q.deletes():
		err = s.config.Server.May(q.user, "DEL", string(q.key))
	default:
		err = s.config.Server.May(q.user, "SET", string(q.key), "")
	}
	return fromError(err)
}

func (s *Server) getKey(w http.ResponseWriter, r *http.Request, q *keyRequest) *problem {
	var version []fsm.Watch
	expiry := q.command("PEXPIRETIME")
	expiry.User = acl.Node
	b := batch.New()
	b.Commands = []fsm.Command{q.watch(&version), q.command("GET"), expiry}
	if p := s.submit(w, r, q, b); p != nil {
		return p
	}
	buffers := s.buffersOf(w, r)
	buffers.Hold(cap(b.Reply))
	defer buffers.Hold(0)
	_, rest, _ := resp.CutReply(b.Reply)
	reply, rest, _ := resp.CutReply(rest)
	value, p := valueOf(reply)
	if p != nil {
		return p
	}
	expireAtMs := decode(rest, 1)[0].Int
	h := w.Header()
	h.Set("ETag", etagOf(version))
	h.Set("Cache-Control", "no-cache") // a cache must check whether the value is still valid
	if expireAtMs > 0 && s.config.Server.May(q.user, "TTL", string(q.key)) == nil {
		logTime := time.Now().Add(time.Duration(s.config.Node.Recent().LogAheadMs) * time.Millisecond)
		left := max(time.UnixMilli(expireAtMs).Sub(logTime), 0)
		h.Set(ttlHeader, strconv.FormatFloat(left.Seconds(), 'f', 3, 64))
	}
	if q.unchanged(version) {
		w.WriteHeader(http.StatusNotModified)
		return nil
	}
	// A browser must not display a stored value as a page, or run it.
	h.Set("Content-Type", "application/octet-stream")
	h.Set("Content-Length", strconv.Itoa(len(value)))
	w.Write(value) // net/http omits the body for HEAD
	return nil
}

// valueOf returns the value in a reply to GET. It makes no copy, because the value may be long.
func valueOf(reply []byte) ([]byte, *problem) {
	if _, rest, _ := bytes.Cut(reply, []byte("\r\n")); len(rest) > 0 {
		return bytes.TrimSuffix(rest, []byte("\r\n")), nil
	}
	if err := decode(reply, 1)[0].Err(); err != nil {
		return nil, fromError(err)
	}
	return nil, noSuchKey()
}

func (s *Server) putKey(w http.ResponseWriter, r *http.Request, q *keyRequest) *problem {
	maxBytes, tooLong := s.valueLimit(r.ContentLength)
	if r.ContentLength > maxBytes {
		s.skipBody(r)
		return tooLong
	}
	body := s.bodyOf(w, r, maxBytes)
	defer body.release()
	value, p := body.all(tooLong)
	if p != nil {
		return p
	}
	var before, after []fsm.Watch
	replies, p := s.execute(w, r, q, q.watch(&before), q.guarded(q.set(value)), q.watch(&after))
	if p != nil {
		return p
	}
	if p := q.outcome(replies[1]); p != nil {
		return p
	}
	w.Header().Set("ETag", etagOf(after))
	if before[0].Version != 0 {
		w.WriteHeader(http.StatusNoContent)
	} else {
		w.WriteHeader(http.StatusCreated)
	}
	return nil
}

// valueLimit returns the limit for the value of a request, and the error for a longer one. So a value that the cluster
// would refuse gets no memory.
func (s *Server) valueLimit(contentLength int64) (maxBytes int64, tooLong *problem) {
	bulkBytes, entryBytes := int64(s.config.Server.Settings().MaxBulkBytes), s.config.Server.MaxEntryBytes()
	if entryBytes > 0 && entryBytes < bulkBytes && contentLength <= bulkBytes {
		return entryBytes, fromError(resp.ErrorReply(resp.ErrTooLongForNodes))
	}
	return bulkBytes, tooLarge(int(bulkBytes))
}

// skipBody lets a client finish a value that is only too long for the memory. Few clients read a response earlier.
func (s *Server) skipBody(r *http.Request) {
	isSent := r.Header.Get("Expect") == ""
	if isSent && r.ContentLength <= int64(s.config.Server.Settings().MaxBulkBytes) {
		_, _ = io.Copy(io.Discard, r.Body) // after an error, the response fails too
	}
}

func tooLarge(limit int) *problem {
	return newProblem(http.StatusRequestEntityTooLarge, "TOOLARGE",
		"the value is longer than proto-max-bulk-len, %d bytes", limit)
}

func (s *Server) deleteKey(w http.ResponseWriter, r *http.Request, q *keyRequest) *problem {
	replies, p := s.execute(w, r, q, q.guarded(q.command("DEL")))
	if p != nil {
		return p
	}
	if p := q.outcome(replies[0]); p != nil {
		return p
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// allow sets until when the client may send and receive.
func allow(w http.ResponseWriter, deadline time.Time) {
	rc := http.NewResponseController(w)
	_ = rc.SetReadDeadline(deadline) // unsupported without a socket
	_ = rc.SetWriteDeadline(deadline)
}

// execute runs the commands as one batch and returns a reply for each.
func (s *Server) execute(
	w http.ResponseWriter, r *http.Request, q *keyRequest, commands ...fsm.Command,
) ([]resp.Value, *problem) {
	b := batch.New()
	b.Commands = commands
	if p := s.submit(w, r, q, b); p != nil {
		return nil, p
	}
	return decode(b.Reply, len(commands)), nil
}

// submit runs a batch. Afterwards the client gets the full time to receive the response, because the
// batch may have been executed.
func (s *Server) submit(w http.ResponseWriter, r *http.Request, q *keyRequest, b *batch.Batch) *problem {
	ctx, cancel := context.WithTimeout(r.Context(), pauseTimeout)
	defer cancel()
	// A read deadline that expires meanwhile would cancel the context of r.
	_ = http.NewResponseController(w).SetReadDeadline(time.Time{})
	defer func() { allow(w, time.Now().Add(bodyTimeout)) }()
	b.Reads = q.reads
	endTurn(r)
	switch err := s.config.Server.Execute(ctx, b); {
	case err == nil:
		return nil
	case ctx.Err() != nil && errors.Is(err, ctx.Err()):
		return fromError(resp.ErrorReply(resp.TryAgain("CLIENT PAUSE is in force")))
	case q.writes() && !errors.Is(err, server.ErrClosed):
		return fromError(resp.ErrorReply(resp.Uncertain("the node has stopped")))
	}
	return unavailable("CLOSING", "the node is shutting down")
}

func decode(reply []byte, count int) []resp.Value {
	replies := make([]resp.Value, count)
	rest := bufio.NewReaderSize(bytes.NewReader(reply), min(len(reply), 4096))
	for i := range replies {
		v, err := resp.ReadValue(rest)
		if err != nil {
			panic("web: invalid reply: " + err.Error())
		}
		replies[i] = v
	}
	return replies
}
