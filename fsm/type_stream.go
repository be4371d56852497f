package fsm

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"
	"slices"
	"strconv"

	"redoubt/fsm/keyspace"
	"redoubt/internal/wire"
	"redoubt/resp"
)

// A stream is an ordered collection of records of several kinds. The first byte of a record's
// key is its kind. The rest of the key defines the order.
//
//	head      last id 16, highest deleted id 16, entries ever added 8
//	entry     key: id 16; value: its fields and values, each with its length in front
//	group     key: name; value: last id delivered 16, entries read 8 (or -1: unknown);
//	          the byte 1 if the group has an index by time (type_stream_claim.go); if the index has a gap,
//	          its next time 8, next id 16 and last id 16
//	consumer  key: group, name; value: time of its last command 8; time of its last new pending
//	          entry 8 (or -1: never), which a record from before level 3 lacks
//	pending   key: group, id 16; value: time of delivery 8, deliveries 8, consumer; see also type_stream_release.go
//	owned     key: group, consumer, id 16: the pending entries of a consumer
//	delivery  key: group, time of delivery 8, id 16: the index by time
//
// The names of groups and consumers in keys are preceded by their length.
const (
	tagHead     = 0
	tagEntry    = 1
	tagGroup    = 2
	tagConsumer = 3
	tagPending  = 4
	tagOwned    = 5
	tagDelivery = 6
	tagIDMP     = 7 // see type_stream_idmp.go; the keyspace allows no higher one
)

// levelOfNewStreams is the command level from which streams have released entries, and the records for IDMP.
const levelOfNewStreams = 7

// streamID is the id of an entry.
type streamID struct{ Ms, Seq uint64 }

const idBytes = 16 // of an id in a record

var maxStreamID = streamID{math.MaxUint64, math.MaxUint64}

func (id streamID) less(other streamID) bool {
	return id.Ms < other.Ms || id.Ms == other.Ms && id.Seq < other.Seq
}

// next returns the id after id; ok is false if there is none.
func (id streamID) next() (_ streamID, ok bool) {
	id.Seq++
	if id.Seq == 0 {
		id.Ms++
	}
	return id, id != streamID{}
}

// previous returns the id before id; ok is false if there is none.
func (id streamID) previous() (_ streamID, ok bool) {
	if id == (streamID{}) {
		return id, false
	}
	id.Seq--
	if id.Seq == math.MaxUint64 {
		id.Ms--
	}
	return id, true
}

func (id streamID) append(dst []byte) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(dst, id.Ms), id.Seq)
}

func readStreamID(b []byte) streamID {
	return streamID{binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:])}
}

// maxIDTextBytes is the length of the highest id in a reply.
const maxIDTextBytes = 20 + len("-") + 20

func (id streamID) appendText(dst []byte) []byte {
	dst = strconv.AppendUint(dst, id.Ms, 10)
	return strconv.AppendUint(append(dst, '-'), id.Seq, 10)
}

func (id streamID) String() string { return string(id.appendText(make([]byte, 0, maxIDTextBytes))) }

// stream is a stream that a command reads or changes.
type stream struct {
	items              *keyspace.Items
	room               *room    // for the copies of names, which may have megabytes
	last, deleted      streamID // the highest id ever added, and the highest deleted id
	added              uint64   // the number of entries ever added
	entriesAt, entries int      // the position of the first entry, and the number of entries
}

func (c *call) streamOf(items *keyspace.Items) *stream {
	s := &stream{items: items, room: c.store.room}
	var r keyspace.Record
	if items.Len() > 0 && items.Get([]byte{tagHead}, &r) {
		s.last, s.deleted = readStreamID(r.Short), readStreamID(r.Short[16:])
		s.added = binary.BigEndian.Uint64(r.Short[32:])
		s.count()
	}
	return s
}

// count finds the entries of a stream that has its head. That is the only item before them.
func (s *stream) count() {
	s.entriesAt = 1
	s.entries = s.items.Rank([]byte{tagGroup}) - s.entriesAt
}

// writeHead stores the head after a change.
func (s *stream) writeHead() {
	b := s.deleted.append(s.last.append(make([]byte, 0, 2*idBytes+8)))
	s.put([]byte{tagHead}, binary.BigEndian.AppendUint64(b, s.added))
}

func (s *stream) put(key, value []byte) {
	s.items.Put(&keyspace.Record{Kind: keyspace.String, Key: key, Short: value})
}

// allocate returns an empty buffer for a key or a value that contains names.
func (s *stream) allocate(bytes int) []byte {
	s.room.take(bytes)
	return make([]byte, 0, bytes)
}

func entryKey(id streamID) []byte { return id.append(append(make([]byte, 0, 1+idBytes), tagEntry)) }

// at returns the id of entry number i.
func (s *stream) at(i int) streamID {
	r := s.items.At(s.entriesAt + i)
	return readStreamID(r.Key[1:])
}

// first returns the lowest id, or 0-0 for an empty stream.
func (s *stream) first() streamID {
	if s.entries == 0 {
		return streamID{}
	}
	return s.at(0)
}

// between returns the positions of the entries with low ≤ id ≤ high.
func (s *stream) between(low, high streamID) (from, to int) {
	if s.entries == 0 || high.less(low) {
		return 0, 0
	}
	from = s.items.Rank(entryKey(low)) - s.entriesAt
	if after, ok := high.next(); ok {
		return from, s.items.Rank(entryKey(after)) - s.entriesAt
	}
	return from, s.entries
}

// has reports whether an entry exists.
func (s *stream) has(id streamID) bool { return hasItem(s.items, entryKey(id)) }

// add adds an entry. Its id must be higher than the last one.
func (s *stream) add(id streamID, fields [][]byte) {
	size := binary.MaxVarintLen32
	for _, b := range fields {
		size += binary.MaxVarintLen32 + len(b)
	}
	s.put(entryKey(id), appendStrings(make([]byte, 0, size), fields))
	s.last = id
	s.added++
	s.entries++
}

// remove removes an entry and reports whether it existed.
func (s *stream) remove(id streamID) bool {
	if !s.items.Remove(entryKey(id)) {
		return false
	}
	s.entries--
	return true
}

// delete is remove for an entry that may not be the oldest.
func (s *stream) delete(id streamID) bool {
	existed := s.remove(id)
	if existed && s.deleted.less(id) {
		s.deleted = id
	}
	return existed
}

// entry replies an entry: its id, and its fields and values.
func (c *call) entry(r *keyspace.Record) { c.entryWith(r) }

// entryWith is entry with numbers at the end.
func (c *call) entryWith(r *keyspace.Record, numbers ...int64) {
	c.array(2 + len(numbers))
	c.id(readStreamID(r.Key[1:]))
	if r.Long != nil {
		c.allocate(r.Len())
	}
	d := wire.Decoder{Rest: r.Bytes()}
	fields := int(d.Uvarint())
	c.count(1 + fields/4)
	c.store.meter.expectReply(r.Len() + frameBytes*fields)
	if r.Long != nil && !c.isFull() { // a buffer that grows field by field would be copied many times
		const leastFrameBytes = len("$\r\n\r\n") // the entry has the length already
		c.out = c.store.reserveReply(c.out, r.Len()+leastFrameBytes*fields)
	}
	c.array(fields)
	for range fields {
		c.bulk(d.Sized())
	}
	for _, n := range numbers {
		c.int(n)
	}
}

// entryFields returns the fields and values of an entry, alternately.
func (c *call) entryFields(entry []byte) [][]byte {
	d := wire.Decoder{Rest: entry}
	count := int(d.Uvarint())
	c.allocate(count * sliceHeaderBytes)
	fields := make([][]byte, count)
	for i := range fields {
		fields[i] = d.Sized()
	}
	return fields
}

// entriesBetween replies the entries at positions from ≤ i < to.
func (c *call) entriesBetween(s *stream, from, to int) {
	c.array(to - from)
	s.items.Between(s.entriesAt+from, s.entriesAt+to, func(r *keyspace.Record) bool {
		c.entry(r)
		return true
	})
}

// The text format of stream ids in commands: "ms-seq", or only "ms".

// parseStreamID reads an id. If the sequence number is missing, it is seq.
func parseStreamID(b []byte, seq uint64) (id streamID, ok bool) {
	const maxLength = 127
	if len(b) > maxLength {
		return id, false
	}
	b, _, _ = bytes.Cut(b, []byte{0}) // Redis reads it as a C string
	ms, rest, hasSeq := bytes.Cut(b, []byte("-"))
	if id.Ms, ok = parseCursor(ms); !ok || len(ms) == 0 {
		return id, false
	}
	if !hasSeq {
		id.Seq = seq
		return id, true
	}
	id.Seq, ok = parseCursor(rest)
	return id, ok && len(rest) > 0
}

// parseStreamEnd is parseStreamID, but also accepts - for the lowest id and + for the highest.
func parseStreamEnd(b []byte, seq uint64) (id streamID, ok bool) {
	switch string(b) {
	case "-":
		return streamID{}, true
	case "+":
		return maxStreamID, true
	}
	return parseStreamID(b, seq)
}

// streamID reads an id.
func (c *call) streamID(arg []byte) streamID {
	id, ok := parseStreamID(arg, 0)
	c.refuseIf(!ok, resp.ErrStreamID)
	return id
}

// streamIDs reads several ids.
func (c *call) streamIDs(args [][]byte) (ids []streamID) {
	for _, arg := range args {
		ids = collect(c, ids, c.streamID(arg))
	}
	return ids
}

// streamBound reads one end of a range: an id, - or +. A "(" before the id excludes the id. If the
// sequence number is missing, it is seq.
func (c *call) streamBound(arg []byte, seq uint64) streamID {
	if len(arg) < 2 || arg[0] != '(' {
		id, ok := parseStreamEnd(arg, seq)
		c.refuseIf(!ok, resp.ErrStreamID)
		return id
	}
	id, ok := parseStreamID(arg[1:], seq)
	c.refuseIf(!ok, resp.ErrStreamID)
	if seq == 0 {
		id, ok = id.next()
		c.refuseIf(!ok, resp.ErrStreamStart)
	} else {
		id, ok = id.previous()
		c.refuseIf(!ok, resp.ErrStreamEnd)
	}
	return id
}

func (c *call) streamRange(start, end []byte) (low, high streamID) {
	return c.streamBound(start, 0), c.streamBound(end, math.MaxUint64)
}

// Commands that change the entries of a stream.

// streamNode returns the number of entries that Redis stores in one node. Trimming with ~
// removes only whole nodes. If the number of entries is not limited, Redis limits the bytes of
// a node; streamNode returns the default number then.
func (s *executor) streamNode() int {
	return cmp.Or(min(s.limit(streamNodeEntries), math.MaxInt32), int(settingRows[streamNodeEntries].initial))
}

// trimOptions describes which entries XADD and XTRIM remove.
type trimOptions struct {
	maxLen   int64    // with byLen
	minID    streamID // with byID
	byLen    bool
	byID     bool
	roughly  bool
	limit    int64
	hasLimit bool
	refs     references
}

func (t *trimOptions) wanted() bool { return t.byLen || t.byID }

// option reads an option for trimming. It returns false if args begin with something else.
func (t *trimOptions) option(c *call, args *arguments) bool {
	switch {
	case args.option("LIMIT", 1):
		t.hasLimit, t.limit = true, c.integer(args.next())
		c.refuseIf(t.limit < 0, resp.ErrStreamLimit)
	case args.option("MAXLEN", 1):
		t.maxLen = c.integer(t.threshold(c, args))
		c.refuseIf(t.maxLen < 0, resp.ErrStreamMaxLen)
		t.byLen = true
	case args.option("MINID", 1):
		t.minID = c.streamID(t.threshold(c, args))
		t.byID = true
	default:
		return t.refs.option(args)
	}
	return true
}

// threshold reads "[= | ~] threshold".
func (t *trimOptions) threshold(c *call, args *arguments) []byte {
	c.refuseIf(t.wanted(), resp.ErrStreamTrimTwice)
	t.roughly = args.option("~", 1)
	if !t.roughly {
		args.option("=", 1)
	}
	return args.next()
}

// check checks the combination of options.
func (t *trimOptions) check(c *call, must bool) {
	c.refuseIf(t.hasLimit && !t.wanted(), resp.ErrStreamLimitAlone)
	c.refuseIf(must && !t.wanted(), resp.ErrStreamTrimNothing)
	c.refuseIf(t.hasLimit && !t.roughly, resp.ErrStreamLimitExact)
}

// excess returns the number of entries beyond the threshold.
func (s *stream) excess(t *trimOptions) (n int) {
	switch {
	case t.byLen:
		n = max(s.entries-int(min(t.maxLen, math.MaxInt32)), 0)
	case t.byID && t.minID != streamID{}:
		before, _ := t.minID.previous()
		_, n = s.between(streamID{}, before)
	}
	return n
}

// limited returns how many of n entries one command may remove.
func (t *trimOptions) limited(n, node int) int {
	limit := int64(min(100*node, 1e6))
	if t.hasLimit {
		limit = t.limit
	}
	if t.roughly && limit > 0 {
		return int(min(int64(n), limit))
	}
	return n
}

// trim removes entries and returns their number. For gap see trimReferenced.
func (c *call) trim(e *edit, s *stream, t *trimOptions) (removed int, gap []streamID) {
	if t.refs > keepRefs {
		return c.trimReferenced(e, s, t)
	}
	n := s.trimmed(t, c.store.streamNode())
	if n > 0 {
		s.items.RemoveBetween(s.entriesAt, s.entriesAt+n)
		s.entries -= n
	}
	return n, nil
}

// trimmed returns how many of the oldest entries must be removed. With the option ~, these are only
// complete nodes.
func (s *stream) trimmed(t *trimOptions, node int) int {
	n := t.limited(s.excess(t), node)
	if t.roughly {
		if n < s.entries || t.byID && !s.deleted.less(t.minID) {
			// Nodes begin at multiples of their size, counted from the first entry ever.
			first, node := s.added-uint64(s.entries), uint64(node)
			end := (first + uint64(n)) / node * node
			n = max(int(end-first), 0)
		}
	}
	return n
}

// editStream is editItems for streams.
func (c *call) editStream(key []byte) (e edit, s *stream) {
	e = c.editItems(key, keyspace.Stream)
	return e, c.streamOf(e.Items)
}

// newID is the id argument of XADD.
type newID struct {
	streamID
	auto, autoSeq bool
}

func xadd(c *call) {
	var t trimOptions
	var id newID
	var once idmpOption
	args, onlyExisting := c.from(2), false
	for len(args) > 0 {
		if args.option("NOMKSTREAM", 0) {
			onlyExisting = true
		} else if string(args[0]) == "*" || !t.option(c, &args) && !once.option(c, &args) {
			id = c.parseNewID(args.next())
			c.refuseIf(once.producer != nil && !id.auto, resp.ErrIDMPExplicitID)
			break
		}
	}
	t.check(c, false)
	fields := [][]byte(args)
	c.refuseArityIf(len(fields) < 2 || len(fields)%2 != 0)
	c.refuseIf(id == newID{}, resp.ErrStreamZeroID)
	if onlyExisting && !c.lookup(c.args[1]).Exists() {
		c.null()
		return
	}
	e, s := c.editStream(c.args[1])
	if once.producer != nil {
		c.addOnce(&e, s, once, &t, fields)
		return
	}
	given := c.addEntry(&e, s, id, fields)
	trimmed, gap := c.trim(&e, s, &t)
	s.writeHead()
	if trimmed == 0 || gap != nil {
		c.propagate("XADD", e.Key, given, fields)
	} else {
		c.propagate("XADD", e.Key, "MAXLEN", s.entries, given, fields)
	}
	e.done("xadd")
	if gap != nil {
		e.emitGap(gap, e.emit)
	} else if trimmed > 0 {
		e.emit("xtrim")
	}
	c.id(given)
}

// addEntry adds the entry of an XADD, and returns its id.
func (c *call) addEntry(e *edit, s *stream, id newID, fields [][]byte) streamID {
	c.refuseIf(s.last == maxStreamID, resp.ErrStreamExhausted)
	given, ok := s.idFor(id, c.store.Date())
	c.refuseIf(!ok, resp.ErrStreamSmallID)
	c.allocate(bytesOf(c.args)) // add joins the fields before it stores them
	s.add(given, fields)
	e.servesAll = true
	return given
}

// parseNewID reads *, ms-* or an id.
func (c *call) parseNewID(b []byte) newID {
	if string(b) == "*" {
		return newID{auto: true}
	}
	if n := len(b); n > 2 && string(b[n-2:]) == "-*" {
		ms, ok := parseCursor(b[:n-2])
		c.refuseIf(!ok, resp.ErrStreamID)
		return newID{streamID: streamID{Ms: ms}, autoSeq: true}
	}
	return newID{streamID: c.streamID(b)}
}

// idFor returns the id of a new entry; ok is false if it would not be higher than the last id.
func (s *stream) idFor(id newID, nowMs int64) (_ streamID, ok bool) {
	switch {
	case id.auto && uint64(nowMs) > s.last.Ms:
		return streamID{Ms: uint64(nowMs)}, true
	case id.auto:
		return s.last.next()
	case id.autoSeq && id.Ms == s.last.Ms:
		if s.last.Seq == math.MaxUint64 {
			return s.last, false
		}
		return streamID{id.Ms, s.last.Seq + 1}, true
	}
	return id.streamID, s.last.less(id.streamID) || id.autoSeq && id.Ms > s.last.Ms
}

func xtrim(c *call) {
	var t trimOptions
	for args := c.from(2); len(args) > 0; {
		c.refuseIf(!t.option(c, &args), resp.ErrSyntax)
	}
	t.check(c, true)
	e, s := c.editStream(c.args[1])
	n, gap := c.trim(&e, s, &t)
	if n > 0 {
		s.writeHead()
		if gap != nil {
			e.emitGap(gap, e.done)
		} else {
			c.propagate("XTRIM", e.Key, "MAXLEN", s.entries)
			e.done("xtrim")
		}
	}
	c.int(int64(n))
}

// emitGap emits the events of a trim that has left older entries. A long trim is emitted in parts, because each id of
// the current event takes several times its length in memory.
func (e *edit) emitGap(ids []streamID, emit func(event string)) {
	const wordBytes = 128
	for part := range slices.Chunk(ids, maxBatchBytes/wordBytes) {
		e.call.propagate("XDEL", e.Key, part)
		emit("xtrim")
	}
}

func xdel(c *call) {
	e, s := c.editStream(c.args[1])
	if !e.existed {
		c.int(0)
		return
	}
	n := int64(0)
	for _, id := range c.streamIDs(c.args[2:]) {
		if s.delete(id) {
			n++
		}
	}
	if n > 0 {
		s.writeHead()
		e.done("xdel")
	}
	c.int(n)
}

func xsetid(c *call) {
	id, added, deleted := c.streamID(c.args[2]), int64(-1), streamID{}
	for args := c.from(3); len(args) > 0; {
		switch {
		case args.option("ENTRIESADDED", 1):
			added = c.integer(args.next())
			c.refuseIf(added < 0, resp.ErrStreamAddedNegative)
		case args.option("MAXDELETEDID", 1):
			deleted = c.streamID(args.next())
			c.refuseIf(id.less(deleted), resp.ErrStreamBelowDeleted)
		default:
			c.refuse(resp.ErrSyntax)
		}
	}
	e, s := c.editStream(c.args[1])
	c.refuseIf(!e.existed, resp.ErrNoSuchKey)
	c.refuseIf(id.less(s.deleted), resp.ErrStreamBelowOwnDeleted)
	c.refuseIf(s.entries > 0 && id.less(s.at(s.entries-1)), resp.ErrStreamBelowTop)
	c.refuseIf(added >= 0 && added < int64(s.entries), resp.ErrStreamAddedSmall)
	s.last = id
	if added >= 0 {
		s.added = uint64(added)
	}
	if deleted != (streamID{}) {
		s.deleted = deleted
	}
	s.writeHead()
	e.doneUnwatched("xsetid") // as in Redis
	c.ok()
}

// Commands that delete entries, and that know which groups still refer to them.

// references says what a deletion does if groups refer to the entry.
type references uint8

const (
	unsaidRefs references = iota // as keepRefs
	keepRefs                     // the entry stays pending
	deleteRefs                   // the entry is pending in no group any more
	onlyAcked                    // the entry stays if a group has not read or not acknowledged it
)

var referenceWords = []string{"KEEPREF", "DELREF", "ACKED"}

// option reads one of referenceWords. It returns false for other words, and for a second one.
func (refs *references) option(args *arguments) bool {
	for i, word := range referenceWords {
		if *refs == unsaidRefs && args.option(word, 0) {
			*refs = keepRefs + references(i)
			return true
		}
	}
	return false
}

// deletion deletes entries of a stream in one command.
type deletion struct {
	e      *edit
	s      *stream
	refs   references
	groups []*streamGroup // that must be examined
	ids    []streamID     // of the deleted entries
	// nextPending is for ids that ascend: for each group, no id before this one is pending any more.
	nextPending []streamID
}

func newDeletion(e *edit, s *stream, refs references) *deletion {
	d := &deletion{e: e, s: s, refs: refs}
	if refs > keepRefs && e.existed {
		d.groups = e.call.groups(s)
	}
	return d
}

// isUnread reports whether an entry must stay because a group has not read it.
func (d *deletion) isUnread(id streamID) bool {
	d.e.call.count(len(d.groups) / 16)
	return d.refs == onlyAcked && slices.ContainsFunc(d.groups, func(g *streamGroup) bool { return g.last.less(id) })
}

// release does what the references need before an entry is deleted. It returns false if the entry
// must stay.
func (d *deletion) release(id streamID) bool {
	for i, g := range d.groups {
		d.e.call.countKey(g.name)
		switch {
		case d.refs == onlyAcked && g.last.less(id):
			return false
		case d.nextPending != nil && id.less(d.nextPending[i]):
		case d.refs == deleteRefs && g.emitAcknowledged(d.e, id):
		case d.refs == onlyAcked && hasItem(d.s.items, id.append(g.pendingKey())):
			return false
		case d.nextPending != nil:
			d.nextPending[i] = g.firstPendingFrom(id)
		}
	}
	return true
}

// delete deletes an entry like XDEL, and reports whether it existed.
func (d *deletion) delete(id streamID) bool {
	existed := d.s.delete(id)
	if existed {
		d.ids = append(d.ids, id)
	}
	return existed
}

// done stores the stream. The listener gets an XDEL, which older servers know.
func (d *deletion) done() {
	if len(d.ids) == 0 {
		d.e.put(false)
		return
	}
	d.s.writeHead()
	d.e.call.propagate("XDEL", d.e.Key, d.ids)
	d.e.done("xdel")
}

// emitAcknowledged is acknowledge, and also emits an event for the listener.
func (g *streamGroup) emitAcknowledged(e *edit, id streamID) bool {
	wasPending := g.acknowledge(id)
	if wasPending {
		e.call.propagate("XACK", e.Key, g.name, id)
		e.emit("xack")
	}
	return wasPending
}

// The replies of XDELEX and XACKDEL for one id.
const (
	entryNotFound = -1
	entryDeleted  = 1
	entryKept     = 2
)

func xdelEx(c *call) {
	e, s := c.editStream(c.args[1])
	refs, words := c.deletionOptions(c.from(2))
	if !e.existed {
		c.noneFound(len(words))
		return
	}
	ids, d := c.streamIDs(words), newDeletion(&e, s, refs)
	c.array(len(ids))
	for _, id := range ids {
		switch {
		case !d.release(id):
			c.int(entryKept)
		case d.delete(id):
			c.int(entryDeleted)
		default:
			c.int(entryNotFound)
		}
	}
	d.done()
}

func xackDel(c *call) {
	e, s := c.editStream(c.args[1])
	refs, words := c.deletionOptions(c.from(3))
	g, ok := s.group(c.copied(c.args[2]))
	if !ok {
		c.noneFound(len(words))
		return
	}
	ids, d := c.streamIDs(words), newDeletion(&e, s, refs)
	c.array(len(ids))
	for _, id := range ids {
		switch {
		case !g.emitAcknowledged(&e, id):
			c.int(entryNotFound)
		case !d.release(id):
			c.int(entryKept)
		default:
			d.delete(id)
			c.int(entryDeleted) // also if only the reference was left
		}
	}
	d.done()
}

func (c *call) noneFound(ids int) {
	c.array(ids)
	for range ids {
		c.int(entryNotFound)
	}
}

// deletionOptions reads "[KEEPREF | DELREF | ACKED] IDS numids id ...", in any order.
func (c *call) deletionOptions(args arguments) (refs references, ids [][]byte) {
	for len(args) > 0 {
		if !args.option("IDS", 1) {
			c.refuseIf(!refs.option(&args), resp.ErrSyntax)
			continue
		}
		n := c.atLeast(1, args.next(), resp.ErrIDsCount)
		c.refuseIf(n > int64(len(args)), resp.ErrIDsMissing)
		ids, args = args[:n], args[n:]
	}
	return refs, ids
}

// maxKeptEntries is how many pending entries trimming with ~ and ACKED passes. Otherwise a stalled
// consumer would make each XADD slow.
const maxKeptEntries = 10_000

// trimReferenced is trim for DELREF and ACKED. As in Redis, ~ then only limits the work, and
// MAXLEN removes newer entries in place of those that must stay. gap contains all removed entries if an
// older one has stayed.
func (c *call) trimReferenced(e *edit, s *stream, t *trimOptions) (removed int, gap []streamID) {
	c.store.meter.onlyCounts = false // the work grows with entries × groups
	most, end := s.excess(t), s.entries
	if most == 0 {
		return 0, nil
	}
	if t.byID {
		end = most
	}
	most = t.limited(most, c.store.streamNode())
	if t.refs == deleteRefs {
		c.trimAndAcknowledge(e, s, most)
		return most, nil
	}
	d, kept := newDeletion(e, s, t.refs), 0
	d.nextPending = make([]streamID, len(d.groups))
	var ids []streamID
	var positions []int
	for i := 0; i < end && len(ids) < most && (!t.roughly || kept < maxKeptEntries); i++ {
		id := s.at(i)
		if d.isUnread(id) { // and so are all later ones
			break
		}
		if !d.release(id) {
			kept++
		} else {
			ids, positions = collect(c, ids, id), collect(c, positions, s.entriesAt+i)
			if kept > 0 {
				gap = ids
			}
		}
	}
	s.items.RemoveEach(positions)
	s.entries -= len(ids)
	if gap != nil && s.deleted.less(gap[len(gap)-1]) { // otherwise the lag of groups would be wrong
		s.deleted = gap[len(gap)-1]
	}
	return len(ids), gap
}

// trimAndAcknowledge removes the n oldest entries, and their pending entries in all groups.
func (c *call) trimAndAcknowledge(e *edit, s *stream, n int) {
	const batchEntries = 1024 // bounds the memory, and the length of an event
	groups := c.groups(s)
	for ; n > 0; n -= batchEntries {
		var ids []streamID
		from, to := s.entriesAt, s.entriesAt+min(n, batchEntries)
		s.items.Between(from, to, func(r *keyspace.Record) bool {
			ids = collect(c, ids, idOf(r))
			return true
		})
		for _, g := range groups {
			c.acknowledgeInBatches(e, g, ids)
		}
		s.items.RemoveBetween(from, to)
		s.entries -= len(ids)
	}
}

func (c *call) acknowledgeInBatches(e *edit, g *streamGroup, ids []streamID) {
	for len(ids) > 0 {
		var acknowledged []streamID
		acknowledged, ids = g.acknowledgeSorted(c, ids, maxBatchBytes)
		if acknowledged != nil {
			c.propagate("XACK", e.Key, g.name, acknowledged)
			e.emit("xack")
		}
	}
}
