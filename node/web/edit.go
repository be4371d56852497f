package web

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"encoding/json"
	"net/http"
	"strings"

	"redoubt/fsm"
	"redoubt/fsm/acl"
	"redoubt/resp"
)

// maxEditBytes limits the body of an edit. It has room for each value that a page shows completely.
const maxEditBytes = 1 << 20

// edit is the body of POST /v1/actions/edit. Name and Value are base64 in JSON.
type edit struct {
	ID    string `json:"id"` // as for REDOUBT ONCE; optional
	Do    string `json:"do"`
	Name  []byte `json:"name"`
	Value []byte `json:"value"`
}

// commands returns the commands of an edit, without the key. Only "expire" and "persist" change an expiry.
func (e *edit) commands() ([][]string, *problem) {
	name, value := string(e.Name), string(e.Value)
	if e.Do == "expire" {
		option, p := parseTTL(value)
		ms, ok := strings.CutPrefix(option, "PX ")
		if p != nil || !ok {
			return nil, badRequest("%q is not a number of seconds above 0", value)
		}
		return [][]string{{"PEXPIRE", ms}}, nil
	}
	// No command removes an element by its index. A repeated edit must have the same commands.
	mark := "removed-" + cmp.Or(e.ID, rand.Text())
	kind, ok := map[string]struct {
		needs    string
		commands [][]string
	}{
		"delete":        {"", [][]string{{"DEL"}}},
		"persist":       {"", [][]string{{"PERSIST"}}},
		"string-set":    {"value", [][]string{{"SET", value, "KEEPTTL"}}},
		"json-set":      {"value", [][]string{{"JSON.SET", "$", value}}},
		"list-add":      {"value", [][]string{{"RPUSH", value}}},
		"list-set":      {"name value", [][]string{{"LSET", name, value}}},
		"list-remove":   {"name", [][]string{{"LSET", name, mark}, {"LREM", "1", mark}}},
		"hash-add":      {"name value", [][]string{{"HSETNX", name, value}}},
		"hash-set":      {"name value", [][]string{{"HSETEX", "KEEPTTL", "FIELDS", "1", name, value}}},
		"hash-remove":   {"name", [][]string{{"HDEL", name}}},
		"set-add":       {"name", [][]string{{"SADD", name}}},
		"set-remove":    {"name", [][]string{{"SREM", name}}},
		"zset-add":      {"name value", [][]string{{"ZADD", "NX", value, name}}},
		"zset-set":      {"name value", [][]string{{"ZADD", "XX", value, name}}},
		"zset-remove":   {"name", [][]string{{"ZREM", name}}},
		"stream-remove": {"name", [][]string{{"XDEL", name}}},
	}[e.Do]
	switch {
	case !ok:
		return nil, badRequest("do: there is no edit %q", e.Do)
	case e.Name == nil && strings.Contains(kind.needs, "name"):
		return nil, badRequest("%s needs a name", e.Do)
	case e.Value == nil && strings.Contains(kind.needs, "value"):
		return nil, badRequest("%s needs a value", e.Do)
	}
	return kind.commands, nil
}

// concernsNoValue reports whether an edit may apply to any version. A key that changes all the time could never be
// deleted or get an expiry otherwise.
func (e *edit) concernsNoValue() bool {
	return e.Do == "delete" || e.Do == "expire" || e.Do == "persist"
}

// serveEdit handles POST /v1/actions/edit.
func (s *Server) serveEdit(w http.ResponseWriter, r *http.Request) *problem {
	mayBeRepeat := s.mayBeRepeat(r)
	p := s.edit(w, r)
	if p == nil {
		return nil
	}
	switch p.status { // these come before the id is looked up
	case http.StatusUnauthorized, http.StatusForbidden, http.StatusTooManyRequests,
		http.StatusServiceUnavailable, http.StatusInsufficientStorage:
		p.Repeated = mayBeRepeat
	}
	return p
}

// edit changes a key if it still has the version that the user has seen. It is an action, and also a
// request for a key: the token alone gives no right to keys.
func (s *Server) edit(w http.ResponseWriter, r *http.Request) *problem {
	if p := s.authorizeOperator(r, "edit", r.Header.Get(tokenHeader)); p != nil {
		return p
	}
	q, _, p := s.authorizeQuery(r, "key")
	if p == nil {
		p = q.parseConditions(r.Header)
	}
	if p != nil {
		return p
	}
	body := s.bodyOf(w, r, maxEditBytes)
	defer body.release()
	e, p := s.readEdit(body)
	if p != nil {
		return p
	}
	transaction, p := s.transactionOf(q, e)
	if p == nil {
		p = s.checkTarget(w, r, q, e)
	}
	if p != nil {
		return p
	}
	replies, p := s.execute(w, r, q, fsm.Command{Proto: 2, Exec: transaction})
	if p != nil {
		return p
	}
	if replies[0].Null && q.mustNotExist {
		return preconditionFailed("the key exists")
	}
	if p := e.outcome(replies[0]); p != nil {
		return p
	}
	s.config.Log.Info("key edited over HTTP", "event", "action", "action", "edit", "do", e.Do, "client", r.RemoteAddr)
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// readEdit decodes one body at a time. Package json makes many copies of a text that it quotes in an error.
func (s *Server) readEdit(body *countingBody) (*edit, *problem) {
	const copies = 12
	text, p := body.all(newProblem(http.StatusRequestEntityTooLarge, codeTooLarge,
		"an edit has at most %d bytes", maxEditBytes))
	if p != nil {
		return nil, p
	}
	s.decoding.Lock()
	defer s.decoding.Unlock()
	s.config.Server.Heap().AwaitRoom(copies*len(text), nil)
	var e edit
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	if err := d.Decode(&e); err != nil {
		return nil, badRequest("the body is invalid: %v", err)
	}
	if len(e.ID) > fsm.MaxOnceIDBytes { // the commands would have three copies of it
		return nil, badRequest("id: it has more than %d bytes", fsm.MaxOnceIDBytes)
	}
	return &e, nil
}

// transactionOf checks the rights before the condition can tell anything about the key.
func (s *Server) transactionOf(q *keyRequest, e *edit) (*fsm.Exec, *problem) {
	commands, p := e.commands()
	if p != nil {
		return nil, p
	}
	if limit := s.config.Server.Settings().MaxBulkBytes; max(len(e.Name), len(e.Value)) > limit {
		return nil, tooLarge(limit)
	}
	var x fsm.Exec
	if e.ID != "" { // it changes no key, so the user needs no right to it
		x.Commands = append(x.Commands, q.commandOf("REDOUBT", "ONCE", e.ID))
	}
	for _, words := range commands {
		if err := s.config.Server.May(q.user, append([]string{words[0], string(q.key)}, words[1:]...)...); err != nil {
			return nil, fromError(err)
		}
		x.Commands = append(x.Commands, q.command(words[0], words[1:]...))
	}
	switch {
	case q.match != 0 || q.mustNotExist: // a missing key has the version 0
		x.Watches = []fsm.Watch{{DB: q.db, Key: q.key, Version: q.match}}
	case !q.mustExist || !e.concernsNoValue():
		return nil, newProblem(http.StatusPreconditionRequired, "PRECONDITION",
			"an edit needs If-Match with the ETag of the key, or If-None-Match: * for a new key")
	}
	return &x, nil
}

// checkTarget refuses what the commands of an edit would accept: SET replaces a value of any type,
// ZADD XX ignores a missing member, and PERSIST a missing key. It only judges the version of If-Match, which is 0
// for *. For any other version the transaction answers, which also knows whether the edit was executed before.
func (s *Server) checkTarget(w http.ResponseWriter, r *http.Request, q *keyRequest, e *edit) *problem {
	var read fsm.Command
	switch e.Do {
	case "string-set":
		read = q.command("STRLEN")
	case "zset-set":
		read = q.command("ZSCORE", string(e.Name))
	case "persist":
		read = q.command("TYPE")
	default:
		return nil
	}
	read.User = acl.Node
	var version []fsm.Watch
	replies, p := s.execute(w, r, q, q.watch(&version), read)
	if p == nil {
		p = fromError(replies[0].Err())
	}
	switch {
	case p != nil || version[0].Version != q.match:
		return p
	case q.mustExist: // but it has the version 0
		return noSuchKey()
	case replies[1].Null:
		return newProblem(http.StatusNotFound, "NOTFOUND", "there is no such member")
	}
	return fromError(replies[1].Err())
}

func (e *edit) outcome(reply resp.Value) *problem {
	if p := fromError(reply.Err()); p != nil {
		return p
	}
	if reply.Null {
		return preconditionFailed("the key is not at the version of If-Match")
	}
	first := reply.Array[0]
	if e.ID != "" {
		first = reply.Array[1]
	}
	switch p := fromError(first.Err()); {
	case p != nil:
		return p
	case first.Int == 0 && strings.HasSuffix(e.Do, "-add"):
		return newProblem(http.StatusConflict, "EXISTS", "the key already has an item with this name")
	case first.Int == 0 && (e.Do == "delete" || e.Do == "expire"):
		return noSuchKey()
	}
	if err := reply.Array[len(reply.Array)-1].Err(); err != nil { // the user has lost a right since the check
		return &problem{
			status: http.StatusBadGateway, Code: "FAILED",
			Message: "only a part was executed: " + err.Error(), Executed: executedUnknown,
		}
	}
	return nil
}
