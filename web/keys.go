package web

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"redoubt/acl"
	"redoubt/fsm"
	"redoubt/replica"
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
func (s *Server) serveKey(w http.ResponseWriter, r *http.Request, escapedKey string) {
	user, p := s.admitKey(r)
	if p != nil {
		p.write(w, r)
		return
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
		methodNotAllowed(r.Method).write(w, r)
		return
	}
	q, p := s.parseKeyRequest(r, escapedKey)
	// On a current node the default user needs no second round, as on a connection that stays open.
	if p == nil && (user != 0 || !s.config.Server.IsCurrent()) {
		reads := q.reads
		if r.Method == http.MethodPut || r.Method == http.MethodDelete {
			reads = replica.ReadsLinearizable
		}
		user, p = s.admitConfirmed(r, reads)
	}
	if p == nil {
		q.user = user
		p = s.mayBegin(q)
	}
	if p == nil {
		_ = allow(w, bodyTimeout)
		q.value = s.buffersOf(w, r)
		defer q.value.Hold(0)
		p = serve(w, r, q)
	}
	if p != nil {
		p.write(w, r)
	}
}

// mayBegin checks the rights that the execution does not check, or checks too late: a failed
// condition would tell a user without the right something about the key.
func (s *Server) mayBegin(q *keyRequest) *problem {
	err := s.config.Server.MayUse(q.user, q.db)
	switch {
	case err != nil || q.match == 0:
	case q.delete:
		err = s.config.Server.May(q.user, "DEL", string(q.key))
	default:
		err = s.config.Server.May(q.user, "SET", string(q.key), "")
	}
	return forbidden(err)
}

func (s *Server) getKey(w http.ResponseWriter, r *http.Request, q *keyRequest) *problem {
	var version []fsm.Watch
	b := replica.NewBatch()
	b.Reads = q.reads
	expiry := q.command("PEXPIRETIME")
	expiry.User = acl.Node
	b.Commands = []fsm.Command{q.watch(&version), q.command("GET"), expiry}
	replies, p := s.execute(w, r, b)
	if p != nil {
		return p
	}
	value, expireAtMs := replies[1], replies[2].Int
	if err := value.Err(); err != nil {
		return fromError(err.(resp.ErrorReply))
	}
	if value.Null {
		return notFound()
	}
	h := w.Header()
	h.Set("ETag", etagOf(version))
	h.Set("Cache-Control", "no-cache") // a cache must check whether the value is still valid
	if expireAtMs > 0 && s.config.Server.May(q.user, "TTL", string(q.key)) == nil {
		logTime := time.Now().Add(s.config.Node.Recent().LogAhead)
		left := max(time.UnixMilli(expireAtMs).Sub(logTime), 0)
		h.Set(ttlHeader, strconv.FormatFloat(left.Seconds(), 'f', 3, 64))
	}
	if q.unchanged(version) {
		w.WriteHeader(http.StatusNotModified)
		return nil
	}
	// A browser must not display a stored value as a page, or run it.
	h.Set("Content-Type", "application/octet-stream")
	h.Set("Content-Length", strconv.Itoa(len(value.Str)))
	q.value.Hold(len(value.Str))
	io.WriteString(w, value.Str) // net/http omits the body for HEAD
	return nil
}

func (s *Server) putKey(w http.ResponseWriter, r *http.Request, q *keyRequest) *problem {
	limit := s.config.Server.Settings().MaxBulkBytes
	if r.ContentLength > int64(limit) {
		return tooLarge(limit)
	}
	var body bytes.Buffer
	if _, err := body.ReadFrom(&arriving{Reader: http.MaxBytesReader(w, r.Body, int64(limit)), buffers: q.value}); err != nil {
		var long *http.MaxBytesError
		if errors.As(err, &long) {
			return tooLarge(limit)
		}
		return badRequest("the body could not be read: %v", err)
	}
	set := q.command("SET")
	set.Args = append(set.Args, body.Bytes())
	for _, word := range q.setOptions() {
		set.Args = append(set.Args, []byte(word))
	}
	var before, after []fsm.Watch
	b := replica.NewBatch()
	b.Commands = []fsm.Command{q.watch(&before), q.guarded(set), q.watch(&after)}
	replies, p := s.execute(w, r, b)
	if p != nil {
		return p
	}
	if p := q.outcome(replies[1]); p != nil {
		return p
	}
	w.Header().Set("ETag", etagOf(after))
	if exists(before) {
		w.WriteHeader(http.StatusNoContent)
	} else {
		w.WriteHeader(http.StatusCreated)
	}
	return nil
}

func (s *Server) deleteKey(w http.ResponseWriter, r *http.Request, q *keyRequest) *problem {
	b := replica.NewBatch()
	b.Commands = []fsm.Command{q.guarded(q.command("DEL"))}
	replies, p := s.execute(w, r, b)
	if p != nil {
		return p
	}
	if p := q.outcome(replies[0]); p != nil {
		return p
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// allow sets how long the client may take from now on.
func allow(w http.ResponseWriter, d time.Duration) error {
	rc, deadline := http.NewResponseController(w), time.Now().Add(d)
	return errors.Join(rc.SetReadDeadline(deadline), rc.SetWriteDeadline(deadline)) // unsupported without a socket
}

// execute runs a batch and returns one reply for each command. Afterwards the client gets the full time
// to receive the response, because the batch may have been executed.
func (s *Server) execute(w http.ResponseWriter, r *http.Request, b *replica.Batch) ([]resp.Value, *problem) {
	ctx, cancel := context.WithTimeout(r.Context(), pauseTimeout)
	defer cancel()
	// A read deadline that expires meanwhile would cancel the context of r.
	_ = http.NewResponseController(w).SetReadDeadline(time.Time{})
	defer allow(w, bodyTimeout)
	writes := false
	for i := range b.Commands {
		writes = writes || b.Commands[i].Class() == fsm.Write
	}
	switch err := s.config.Server.Execute(ctx, b); {
	case err == nil:
	case errors.Is(err, server.ErrClosed):
		return nil, closing()
	case ctx.Err() != nil && errors.Is(err, ctx.Err()):
		return nil, fromError(resp.ErrorReply(resp.TryAgain("CLIENT PAUSE is in force")))
	case writes:
		return nil, uncertain("the node has stopped")
	default:
		return nil, closing()
	}
	replies := make([]resp.Value, len(b.Commands))
	rest := newReplyReader(b.Reply)
	for i := range replies {
		v, err := resp.ReadValue(rest)
		if err != nil {
			panic("web: invalid reply: " + err.Error())
		}
		replies[i] = v
	}
	return replies, nil
}

// parseKey decodes the percent-encoding. The result is the exact key. It may be empty and may contain
// slashes and zero bytes.
func parseKey(escaped string) ([]byte, *problem) {
	key, err := url.PathUnescape(escaped)
	if err != nil {
		return nil, badRequest("invalid percent-encoding of the key: %v", err)
	}
	return []byte(key), nil
}
