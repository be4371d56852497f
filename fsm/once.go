package fsm

import (
	"bytes"
	"encoding/binary"
	"hash/crc64"

	"redoubt/fsm/acl"
	"redoubt/fsm/command"
	"redoubt/fsm/keyspace"
	"redoubt/resp"
)

// REDOUBT ONCE executes a command only once, even if a client sends it several times. The
// replies are part of the replicated state, under the id of the request. An id begins with the
// time at which the client created it. So a node knows which ids may have been forgotten
// already, and refuses these.

const (
	// onceMs is how long an id is remembered, if there is enough room.
	onceMs = 60 * 60 * 1000
	// onceAheadMs is how far the clock of a client may be ahead of the date.
	onceAheadMs = 60 * 1000
	// maxOnceBytes bounds the memory for all ids and replies, on every node. This is enough for
	// half a million requests with short replies.
	maxOnceBytes = 64 << 20
	// maxOnceReplyBytes is the longest reply that is remembered.
	maxOnceReplyBytes = 64 << 10
	maxOnceIDBytes    = 200
)

// onceRequest is a request that must be executed only once.
type onceRequest struct {
	id   []byte
	sum  uint64 // of the commands; a client can choose commands with any sum
	user uint64
	ms   int64  // from the id
	text string // the error text if the id is invalid
}

func newOnceRequest(id []byte, user uint64) onceRequest {
	time, unique, _ := bytes.Cut(id, []byte("-"))
	ms, ok := resp.ParseInt(time)
	if !ok || ms <= 0 || ms > maxVersionTimeMs || len(unique) == 0 || len(id) > maxOnceIDBytes {
		return onceRequest{text: resp.ErrOnceID}
	}
	return onceRequest{id: id, ms: ms, user: user}
}

// add adds a command to the checksum of the request.
func (r *onceRequest) add(c *Command) {
	h := crc64.New(crc64.MakeTable(crc64.ECMA))
	var number [8]byte
	write := func(n uint64) {
		binary.LittleEndian.PutUint64(number[:], n)
		_, _ = h.Write(number[:])
	}
	write(r.sum)
	write(c.User)
	write(uint64(c.DB))
	for _, arg := range c.Args {
		write(uint64(len(arg)))
		_, _ = h.Write(arg)
	}
	r.sum = h.Sum64()
}

// once implements REDOUBT ONCE id command [arg ...].
func once(c *call) {
	c.refuseIf(len(c.args) == 3, resp.ErrOnceAlone)
	inner := Command{User: c.user, DB: c.db, Proto: 2, Args: c.args[3:]}
	var text string
	inner.Spec, text = command.Resolve(inner.Args)
	c.refuseIf(text != "", text)
	c.refuseIf(inner.Spec.Class == command.Session || inner.Spec.InnerAt > 0, resp.ErrOnceCommand)
	c.refuseIf(inner.Spec.Level > c.level(), resp.ErrOnceCommand)
	if d := c.store.denied(&inner); d.Reason != acl.Allowed {
		c.refuse(NoPermission(d, inner.Spec))
	}
	r := newOnceRequest(c.args[2], c.user)
	r.add(&inner)
	c.out = c.store.onceOnly(&r, c.proto, c.out, func(dst []byte) []byte { return c.nested(&inner, dst) })
}

// onceRequest returns the request of a transaction that begins with REDOUBT ONCE id.
func (x *Exec) onceRequest() (r onceRequest, ok bool) {
	if len(x.Commands) == 0 {
		return r, false
	}
	if first := &x.Commands[0]; first.Spec == nil || first.Spec.InnerAt == 0 || len(first.Args) != 3 {
		return r, false
	}
	r = newOnceRequest(x.Commands[0].Args[2], x.Commands[0].User)
	for i := range x.Commands[1:] {
		r.add(&x.Commands[1+i])
	}
	return r, true
}

// onceOnly appends the stored reply of a request. For a new request it calls execute, which
// appends the reply, and stores this reply. An execution without a reply does not count.
func (s *executor) onceOnly(r *onceRequest, proto int, dst []byte, execute func(dst []byte) []byte) []byte {
	if r.text != "" {
		return resp.AppendError(dst, r.text)
	}
	var known keyspace.Record
	place, start := s.requests.Place(r.id), len(dst)
	if s.requests.Get(0, place, r.id, &known) && !known.Expired(s.Date()) {
		s.meter.reply(known.Len())
		value := known.Bytes()
		if binary.LittleEndian.Uint64(value) != r.sum || known.Version != 0 && known.Version != r.owner() {
			return resp.AppendError(dst, resp.ErrOnceOther)
		}
		return appendOnceReply(dst, value[8:], proto)
	}
	switch {
	case r.ms > s.Date()+onceAheadMs:
		return resp.AppendError(dst, resp.ErrOnceAhead)
	case r.ms+onceMs < s.Date() || r.ms <= int64(s.forgotten) || s.forgottenBeforeSetBack(r.ms):
		return resp.AppendError(dst, resp.ErrOnceForgotten)
	}
	s.within++
	dst = execute(dst)
	s.within--
	reply := dst[start:]
	if len(reply) == 0 {
		return dst
	}
	value := appendKeptReply(binary.LittleEndian.AppendUint64(nil, r.sum), reply)
	s.requests.Put(0, place, &keyspace.Record{
		Kind: keyspace.String, Key: r.id, Short: value, ExpireAt: r.ms + onceMs, Version: r.owner(),
	})
	s.forgetRequests(maxOnceBytes)
	return appendOnceReply(dst[:start], reply, proto)
}

// owner returns the Version of a request's record, so that no other user gets the reply. A record from
// level 1 has the Version 0, and belongs to every user.
func (r *onceRequest) owner() uint64 {
	return r.user + 1
}

// executeAllOnce runs a transaction that begins with REDOUBT ONCE id. If a watched key has
// changed, the transaction does not count as executed.
func (s *executor) executeAllOnce(r *onceRequest, c *Command, seeds *seeds, base int, dst []byte) []byte {
	commands, isOld, hasChanged := c.Exec.Commands, true, false
	dst = s.onceOnly(r, c.Proto, dst, func(dst []byte) []byte {
		hasChanged = s.haveChanged(c.Exec.Watches)
		if hasChanged {
			return dst
		}
		isOld = false
		s.stopwatch.skip(1)
		dst = resp.AppendOK(resp.AppendArray(dst, len(commands)))
		for i := range commands[1:] {
			inner := &commands[1+i]
			inner.Proto = 2
			dst = s.execute(inner, seeds, true, base, dst)
		}
		return dst
	})
	if isOld {
		s.stopwatch.skip(len(commands))
	}
	if hasChanged {
		dst = resp.AppendNullArray(dst, c.Proto)
	}
	return dst
}

// appendKeptReply appends the part of a reply that is stored. For an error this is only its
// code.
func appendKeptReply(dst, reply []byte) []byte {
	if len(reply) > maxOnceReplyBytes {
		return resp.AppendError(dst, resp.ErrOnceReply)
	}
	for len(reply) > 0 {
		size := bytes.IndexByte(reply, '\n') + 1
		switch reply[0] {
		case '-':
			code, _, _ := bytes.Cut(reply[1:size-2], []byte(" "))
			dst = resp.AppendError(dst, resp.OnceFailed(code))
		case '$':
			if length, _ := resp.ParseInt(reply[1 : size-2]); length >= 0 {
				size += int(length) + 2
			}
			fallthrough
		default:
			dst = append(dst, reply[:size]...)
		}
		reply = reply[size:]
	}
	return dst
}

// appendOnceReply appends a stored reply. It is in RESP2, which RESP3 clients understand, too,
// except for null.
func appendOnceReply(dst, reply []byte, proto int) []byte {
	if isNull := string(reply) == "$-1\r\n" || string(reply) == "*-1\r\n"; isNull && proto == 3 {
		return resp.AppendNull(dst, proto)
	}
	return append(dst, reply...)
}

// forgetRequests removes requests that are too old, up to the limit of one entry. It also
// removes the oldest ones until the rest takes at most maxBytes.
func (s *executor) forgetRequests(maxBytes int64) {
	for range maxExpiredPerEntry {
		if s.requests.SoonestMs() >= s.Date() {
			break
		}
		s.forgotten = max(s.forgotten, uint64(s.forgetRequest())) // the date may go back
	}
	for s.requests.Bytes() > maxBytes {
		s.forgotten = max(s.forgotten, uint64(s.forgetRequest()))
	}
}

// forgetRequest removes the oldest id and returns its time.
func (s *executor) forgetRequest() (ms int64) {
	_, place, r, _ := s.requests.Soonest()
	ms = r.ExpireAt - onceMs
	s.requests.Remove(0, place, r.Key)
	return ms
}

// setRequestsBack is called when the date was set back. Forgotten requests stay refused. But ids
// that a wrong clock has made must not block all new ids until their date has come.
func (s *executor) setRequestsBack() {
	if int64(s.forgotten) > s.Date()+onceMs {
		s.forgotten, s.forgottenAhead = uint64(s.Date()), s.forgotten
	}
	s.forgotten = uint64(max(int64(s.forgotten), s.Date()-onceAheadMs)) // level 1 has not recorded all
}

// forgottenBeforeSetBack reports whether an id is among the last that were forgotten before the date
// was set far back. Clients may repeat these if the old date was the right one.
func (s *executor) forgottenBeforeSetBack(ms int64) bool {
	newest := int64(s.forgottenAhead)
	return ms <= newest && ms >= newest-onceMs-onceAheadMs
}
