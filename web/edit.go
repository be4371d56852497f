package web

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"net/http"
	"strings"

	"redoubt/fsm"
	"redoubt/resp"
)

// maxEditBytes limits the body of an edit. It has room for each value that a page shows completely.
const maxEditBytes = 1 << 20

// edit is the body of POST /v1/actions/edit. Name and Value are base64 in JSON.
type edit struct {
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
	mark := "removed-" + rand.Text() // no command removes an element by its index
	commands, ok := map[string][][]string{
		"delete":        {{"DEL"}},
		"persist":       {{"PERSIST"}},
		"string-set":    {{"SET", value, "KEEPTTL"}},
		"list-add":      {{"RPUSH", value}},
		"list-set":      {{"LSET", name, value}},
		"list-remove":   {{"LSET", name, mark}, {"LREM", "1", mark}},
		"hash-add":      {{"HSETNX", name, value}},
		"hash-set":      {{"HSETEX", "KEEPTTL", "FIELDS", "1", name, value}},
		"hash-remove":   {{"HDEL", name}},
		"set-add":       {{"SADD", name}},
		"set-remove":    {{"SREM", name}},
		"zset-add":      {{"ZADD", "NX", value, name}},
		"zset-set":      {{"ZADD", "XX", value, name}},
		"zset-remove":   {{"ZREM", name}},
		"stream-remove": {{"XDEL", name}},
	}[e.Do]
	if !ok {
		return nil, badRequest("do: there is no edit %q", e.Do)
	}
	return commands, nil
}

// serveEdit changes a key if it still has the version that the user has seen. It is an action, and also a
// request for a key: the token alone gives no right to keys.
func (s *Server) serveEdit(w http.ResponseWriter, r *http.Request) *problem {
	if p := s.admitOperator(r, "edit", r.Header.Get(tokenHeader)); p != nil {
		return p
	}
	q, _, p := s.admitQuery(r, "key")
	if p == nil {
		p = q.parseConditions(r.Header)
	}
	if p != nil {
		return p
	}
	e, p := readEdit(w, r)
	if p != nil {
		return p
	}
	transaction, p := s.transactionOf(q, e)
	if p != nil {
		return p
	}
	replies, p := s.execute(w, r, q, fsm.Command{Proto: 2, Exec: transaction})
	if p != nil {
		return p
	}
	if p := e.outcome(replies[0]); p != nil {
		return p
	}
	s.config.Log.Info("key edited over HTTP", "event", "action", "action", "edit", "do", e.Do, "client", r.RemoteAddr)
	w.WriteHeader(http.StatusNoContent)
	return nil
}

func readEdit(w http.ResponseWriter, r *http.Request) (*edit, *problem) {
	var e edit
	d := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxEditBytes))
	d.DisallowUnknownFields()
	err := d.Decode(&e)
	if _, isLong := errors.AsType[*http.MaxBytesError](err); isLong {
		return nil, newProblem(http.StatusRequestEntityTooLarge, codeTooLarge, "an edit has at most %d bytes", maxEditBytes)
	} else if err != nil {
		return nil, badRequest("the body is invalid: %v", err)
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
	for _, words := range commands {
		if err := s.config.Server.May(q.user, append([]string{words[0], string(q.key)}, words[1:]...)...); err != nil {
			return nil, fromError(err)
		}
		x.Commands = append(x.Commands, q.command(words[0], words[1:]...))
	}
	switch {
	case q.match != 0:
		x.Watches = []fsm.Watch{{DB: q.db, Key: q.key, Version: q.match}}
	case !q.mustExist || e.Do != "delete": // a key that changes all the time could never be deleted otherwise
		return nil, newProblem(http.StatusPreconditionRequired, "PRECONDITION", "an edit needs If-Match with the ETag of the key")
	}
	return &x, nil
}

func (e *edit) outcome(reply resp.Value) *problem {
	if p := fromError(reply.Err()); p != nil {
		return p
	}
	if reply.Null {
		return preconditionFailed("the key is not at the version of If-Match")
	}
	first := reply.Array[0]
	switch p := fromError(first.Err()); {
	case p != nil:
		return p
	case first.Int == 0 && strings.HasSuffix(e.Do, "-add"):
		return newProblem(http.StatusConflict, "EXISTS", "the key already has an item with this name")
	case first.Int == 0 && e.Do == "delete":
		return noSuchKey()
	}
	if err := reply.Array[len(reply.Array)-1].Err(); err != nil { // the user has lost a right since the check
		return &problem{status: http.StatusBadGateway, Code: "FAILED", Message: "only a part was executed: " + err.Error(), Executed: executedUnknown}
	}
	return nil
}
