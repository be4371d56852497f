package fsm

import (
	"bytes"
	"encoding/binary"
	"hash/crc64"
	"math"
	"strconv"

	"redoubt/fsm/acl"
	"redoubt/fsm/command"
	"redoubt/fsm/keyspace"
	"redoubt/fsm/registry"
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
	// MaxOnceIDBytes is the longest id of REDOUBT ONCE.
	MaxOnceIDBytes = 200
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
	if !ok || ms <= 0 || ms > maxVersionTimeMs || len(unique) == 0 || len(id) > MaxOnceIDBytes {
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
	inner.Spec, text = registry.Commands.Resolve(inner.Args)
	c.refuseIf(text != "", text)
	c.refuseIf(inner.Spec.Class == command.Session || inner.Spec.InnerAt > 0, resp.ErrOnceCommand)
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
		s.meter.MakeRoom(known.Len())
		value := known.Bytes()
		if binary.LittleEndian.Uint64(value) != r.sum || known.Version != 0 && known.Version != r.owner() {
			return resp.AppendError(dst, resp.ErrOnceOther)
		}
		return appendOnceReply(s.reserveReply(dst, len(value)), value[8:], proto)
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
	s.saveAllSpaces()
	s.requests.Put(0, place, &keyspace.Record{
		Kind: keyspace.String, Key: r.id, Short: value, ExpireAt: r.ms + onceMs, Version: r.owner(),
	})
	s.forgetRequests(s.requestsBound())
	return appendOnceReply(dst[:start], reply, proto)
}

// owner returns the Version of a request's record, so that no other user gets the reply. A record from
// level 1 has the Version 0, and belongs to every user.
func (r *onceRequest) owner() uint64 {
	return r.user + 1
}

// executeTransactionOnce runs a transaction that begins with REDOUBT ONCE id. If a watched key has
// changed, the transaction does not count as executed.
func (s *executor) executeTransactionOnce(r *onceRequest, c *Command, seeds *seeds, base int, dst []byte) []byte {
	commands, isOld, hasChanged := c.Exec.Commands, true, false
	dst = s.onceOnly(r, c.Proto, dst, func(dst []byte) []byte {
		hasChanged = s.haveChanged(c.Exec.Watches)
		if hasChanged {
			return dst
		}
		isOld = false
		start := int64(len(dst)) - s.meter.replied()
		s.stopwatch.skip(1)
		dst = resp.AppendOK(resp.AppendArray(dst, len(commands)))
		for i := range commands[1:] {
			inner := &commands[1+i]
			inner.Proto = 2
			dst = s.execute(inner, seeds, true, base, dst)
			dst = s.endQueued(dst, start)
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
			bulk, _, _ := resp.CutReply(reply)
			size = len(bulk)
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

// forgetOldRequests removes requests that are too old, in the background.
func (s *executor) forgetOldRequests() {
	if s.requests.SoonestMs() >= s.Date() {
		return
	}
	for j := s.beginJob(); j.goesOn() && s.requests.SoonestMs() < s.Date(); {
		s.forgotten = max(s.forgotten, uint64(s.forgetRequest())) // the date may go back
	}
}

// forgetRequests removes the oldest requests until the rest takes at most maxBytes.
func (s *executor) forgetRequests(maxBytes int64) {
	for s.requests.Bytes() > maxBytes {
		s.forgotten = max(s.forgotten, uint64(s.forgetRequest()))
	}
}

// forgetRequest removes the oldest id and returns its time.
func (s *executor) forgetRequest() (ms int64) {
	_, place, r, _ := s.requests.Soonest()
	ms = r.ExpireAt - onceMs
	s.saveAllSpaces()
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

// A lock is a string key. Its value is the owner, its expiry ends the lock, and its version is
// the fencing token. Versions increase with every command. So a later owner always has a higher
// token.

// lock gives the lock to an owner. If the owner has the lock already, the token stays the same.
// So a client can repeat a request whose reply was lost.
func lock(c *call) {
	key, owner, forMs := c.args[2], c.args[3], c.lockTime()
	timeoutMs, blocks := int64(0), len(c.args) == 7 && optionIs(c.args[5], "BLOCK")
	c.refuseIf(!blocks && len(c.args) != 5, resp.ErrSyntax)
	if blocks {
		timeoutMs = c.parseBlock(c.args[6])
	}
	switch e := c.editString(key); {
	case e.existed && !e.isOwnedBy(owner):
		if blocks {
			c.orWait(keyspace.String, c.args[2:3], timeoutMs, c.null)
		} else {
			c.null()
		}
	case e.existed:
		if c.isServed() { // an old request must not end the lock earlier
			forMs = max(forMs, e.ExpireAt-c.now)
		}
		e.lastUntil(c.now + forMs)
		c.token(&e)
	default:
		c.setUndo([]byte("REDOUBT"), []byte("UNLOCK"), key, owner)
		e.ExpireAt = c.now + forMs
		e.setString(owner, keyspace.EncodingAuto)
		e.markLock()
		e.doneSet("set")
		e.emit("expire")
		c.token(&e)
	}
}

// lockTime reads the duration of a lock in ms.
func (c *call) lockTime() int64 { return c.expiry(c.args[4], inMs) - c.now }

// token replies the fencing token of a lock. It is a string because some languages have no
// integers of 64 bits.
func (c *call) token(e *edit) { c.bulk(strconv.AppendUint(nil, e.Version, 10)) }

// tokenReply returns what token replies for a lock.
func tokenReply(r *keyspace.Record) string {
	return string(resp.AppendBulk(nil, strconv.AppendUint(nil, r.Version, 10)))
}

// LockToken returns the fencing token of a key, or 0 if it is no lock.
func (s *Store) LockToken(db int, key []byte) uint64 {
	var r keyspace.Record
	if _, found := s.space.Peek(db, key, &r); !found || !r.IsLock() {
		return 0
	}
	return r.Version
}

// hasLostLock reports whether the lock that a waiter got has ended. Its owner may have acquired
// the lock again since then, with another token.
func (s *executor) hasLostLock(w *waiter) bool {
	if !w.releasesLock() {
		return false
	}
	var r keyspace.Record
	return !s.space.Get(w.command.DB, s.space.Place(w.keys[0]), w.keys[0], &r) || tokenReply(&r) != string(w.reply)
}

// extendLock sets a new duration of the lock, which starts now.
func extendLock(c *call) {
	forMs := c.lockTime()
	if e, ok := c.editLock(); ok {
		e.lastUntil(c.now + forMs)
	}
}

func unlock(c *call) {
	if e, ok := c.editLock(); ok {
		e.remove()
	}
}

// editLock is edit for an operation that only the owner may do. It replies whether the client owns
// the lock.
func (c *call) editLock() (e edit, isOwner bool) {
	e = c.editString(c.args[2])
	isOwner = e.existed && e.isOwnedBy(c.args[3])
	c.bool(isOwner)
	return e, isOwner
}

func (e *edit) isOwnedBy(owner []byte) bool { return e.Equals(owner) }

// markLock protects a lock from eviction. A command that writes the value removes the mark.
func (e *edit) markLock() { e.Encoding = keyspace.EncodingLock }

// lastUntil changes the end of the lock. The token stays the same. The owner now knows that it has
// the lock. So a waiter that got the lock for this owner must not release it any more.
func (e *edit) lastUntil(ms int64) {
	if ws := e.call.store.waiters; len(ws.locks) > 0 {
		ws.keepLock(tokenReply(&e.Record))
	}
	e.ExpireAt = ms
	e.markLock()
	e.call.propagate("PEXPIREAT", e.Key, e.call.store.dateOf(ms))
	e.doneUnwatched("expire")
}

// An import copies a running server, which decides what expires. So the setting import-mode stops
// expiry and eviction. An import can die, so it sets the mode only for a time and renews it.

// importState is the replicated state of an import. It is zero without import-mode.
type importState struct {
	renewedMs uint64 // log time at which the mode was last set or renewed
	untilMs   uint64 // log time after which the mode ends; 0: never
	ownsData  uint64 // 1: the import has written all keys and functions
}

// importStep is what the current logged command knows about the import. Every change clears
// ownsData at once, because a RENEW may or may not follow in the transaction.
type importStep struct {
	ownsData   uint64 // importState.ownsData without the changes of this command
	hasRenewed bool
}

// dataChanged is called for every change of keys or functions by a command.
func (s *state) dataChanged() { s.imports.ownsData = 0 }

// beginImportStep and endImportStep enclose a logged command or transaction.
func (s *executor) beginImportStep() { s.importStep = importStep{ownsData: s.imports.ownsData} }

func (s *executor) endImportStep() {
	if s.importStep.hasRenewed {
		s.imports.ownsData = s.importStep.ownsData
	}
}

// setImportMode turns the mode on until a log time; 0 means without a limit.
func (s *executor) setImportMode(untilMs int64) {
	s.settings[importMode] = 1
	s.imports.renewedMs, s.imports.untilMs = uint64(s.now), uint64(untilMs)
}

func (s *executor) endImportMode() {
	s.settings[importMode], s.imports, s.importStep = 0, importState{}, importStep{}
}

// importEnd returns the first log time without import-mode. ok is false if it has no limit.
func (s *state) importEnd() (ms int64, ok bool) {
	return int64(s.imports.untilMs) + 1, s.imports.untilMs != 0
}

// importCommand implements REDOUBT IMPORT RENEW milliseconds and REDOUBT IMPORT FLUSH.
func importCommand(c *call) {
	switch {
	case len(c.args) == 4 && optionIs(c.args[2], "renew"):
		c.renewImport()
	case len(c.args) == 3 && optionIs(c.args[2], "flush"):
		c.flushImport()
	default:
		c.refuse(resp.ErrSyntax)
	}
}

func (c *call) renewImport() {
	s, ms := c.store, c.atLeast(0, c.args[3], resp.ErrImportTime)
	c.refuseIf(ms >= math.MaxInt64-s.now, resp.ErrImportTime)
	if ms == 0 {
		s.endImportMode()
	} else {
		s.setImportMode(s.now + ms)
		s.importStep.hasRenewed = true
		if s.isEmpty() {
			s.importStep.ownsData = 1
		}
	}
	c.ok()
}

// isEmpty reports whether there is no key and no function.
func (s *state) isEmpty() bool { return s.space.Bytes() == 0 && s.code.Len(libraryCode) == 0 }

func (c *call) flushImport() {
	keys := Command{User: c.user, DB: c.db, Proto: c.proto, Args: [][]byte{[]byte("FLUSHALL")}}
	functions := Command{User: c.user, DB: c.db, Proto: c.proto, Args: [][]byte{[]byte("FUNCTION"), []byte("FLUSH")}}
	keys.Spec, functions.Spec = registry.Commands.LookupArgs(keys.Args), registry.Commands.LookupArgs(functions.Args)
	c.refuseIf(c.store.importStep.ownsData == 0, resp.ErrImportNotOwner)
	c.nested(&keys, nil)
	c.nested(&functions, nil)
	c.ok()
}

// ImportStats describes import-mode. Its times are dates in ms.
type ImportStats struct {
	IsOn      bool
	RenewedMs int64 // when the mode was last set or renewed; 0: unknown
	UntilMs   int64 // when it ends by itself; 0: never
	OwnsData  bool  // the import has written all keys and functions
}

// Import describes import-mode.
func (s *state) Import() ImportStats {
	i := s.imports
	return ImportStats{
		IsOn:      s.settings[importMode] != 0,
		RenewedMs: s.dateOf(int64(i.renewedMs)),
		UntilMs:   s.dateOf(int64(i.untilMs)),
		OwnsData:  i.ownsData != 0,
	}
}
