package fsm

import (
	"cmp"
	"encoding/binary"
	"iter"
	"math"
	"slices"
	"strconv"

	"redoubt/fsm/keyspace"
	"redoubt/fsm/rdb"
	"redoubt/fsm/script"
	"redoubt/resp"
)

// DUMP and RESTORE, in Redis's own format (package rdb).

func dump(c *call) {
	r := c.lookup(c.args[1])
	if !r.Exists() {
		c.null()
		return
	}
	size := int(c.store.space.RecordBytes(c.db, c.store.space.Place(c.args[1]), c.args[1]))
	c.countMemory(size)
	if extraBytes := c.extraPayloadBytes(&r); extraBytes > 0 {
		c.countMemory(extraBytes)
		size += extraBytes
		c.store.room.take(size) // the node has not kept the room from the first count, because nothing was allocated
	}
	if c.hasExpiredFields(&r) {
		r = c.withoutExpired(&r)
	}
	var w rdb.Writer
	w.Grow(min(size, c.store.maxReplyBytes)) // a growing buffer would need three times the memory
	if r.Kind == keyspace.Stream {
		w.UseBacklen(c.store.reportedDialect().Backlen())
	}
	w.OmitLinks()
	c.dumpValue(&w, &r)
	c.bulk(w.Payload())
}

// reportedDialect returns that of the Redis that clients take this node for. They will pass a payload to such a server.
func (s *executor) reportedDialect() rdb.Dialect {
	version := script.RedisVersion
	if s.redisVersion != nil {
		version = s.redisVersion()
	}
	dialect, _ := rdb.DialectFor("redis-" + version) // an older one has the default form too
	return dialect
}

// extraPayloadBytes returns by how much a payload may be longer than its value. A listpack of a stream has the length
// of each field twice.
func (c *call) extraPayloadBytes(r *keyspace.Record) (bytes int) {
	const bytesPerField, longFieldDivisor = 2, 512
	if r.Kind.IsRegistered() {
		return max(0, c.registeredPayloadBytes(r)-int(r.ValueBytes()))
	}
	if r.Kind != keyspace.Stream {
		return 0
	}
	items := c.store.space.Items(r)
	s := c.streamOf(&items)
	items.Between(s.entriesAt, s.entriesAt+s.entries, func(entry *keyspace.Record) bool {
		var head [binary.MaxVarintLen32]byte
		entry.ReadAt(head[:min(len(head), entry.Len())], 0)
		fields, _ := binary.Uvarint(head[:])
		bytes += bytesPerField*int(fields) + entry.Len()/longFieldDivisor
		return true
	})
	return bytes
}

// payloadFrameBytes is more than the type, the length, the version and the checksum of a payload.
const payloadFrameBytes = 32

// payload returns a value in Redis's serialization format.
func (c *call) payload(r *keyspace.Record) []byte {
	size := int(min(r.ValueBytes()+int64(c.extraPayloadBytes(r)), MaxReplyBytes)) + payloadFrameBytes
	c.store.room.take(size)
	var w rdb.Writer
	w.Grow(size)
	c.dumpValue(&w, r)
	return w.Payload()
}

func (c *call) dumpValue(w *rdb.Writer, r *keyspace.Record) {
	switch {
	case r.Kind.IsRegistered():
		c.dumpRegistered(w, r)
	case r.Kind == keyspace.String:
		w.String(r.Len(), r.Chunks(0, r.Len()))
	case r.Kind == keyspace.Stream:
		items := c.store.space.Items(r)
		c.dumpStream(w, c.streamOf(&items))
	default:
		items := c.store.space.Items(r)
		c.dumpItems(w, r.Kind, &items, items.Len(), items.SoonestMs())
	}
}

// propagateValue is propagate for a key that gets a new value. The propagated command is RESTORE with
// that value, so another server need not compute it.
func (c *call) propagateValue(key []byte, r *keyspace.Record) {
	maxBytes := c.store.maxReplyBytes // the feed must be able to reply with it
	c.store.observer.computePropagated(func(c *call) {
		payload := c.payload(r)
		if len(payload) > maxBytes {
			panic(overLimit(resp.ErrTooManyChanges))
		}
		c.propagate("RESTORE", key, c.store.dateOf(r.ExpireAt), payload, "REPLACE", "ABSTTL")
	})
}

// dumpItems writes the n items that do not expire before soonestMs.
func (c *call) dumpItems(w *rdb.Writer, kind keyspace.Kind, items *keyspace.Items, n int, soonestMs int64) {
	isExpiring := soonestMs != math.MaxInt64
	if isExpiring {
		w.ExpiringHash(n, c.store.dateOf(soonestMs))
	} else {
		w.Collection(kind, n)
	}
	items.Between(0, items.Len(), func(item *keyspace.Record) bool {
		if item.Expired(soonestMs) {
			return true
		}
		switch kind {
		case keyspace.List:
			w.Value(item)
		case keyspace.Set:
			w.Text(item.Key)
		case keyspace.Hash:
			if isExpiring {
				w.ExpiringRecord(item, c.store.dateOf(item.ExpireAt))
			} else {
				w.Text(item.Key)
				w.Value(item)
			}
		case keyspace.SortedSet:
			score, member := keyspace.ScoreOf(item)
			w.Text(member)
			w.Score(score)
		case keyspace.String, keyspace.Stream, keyspace.Pinned: // they do not come here
		}
		return w.Len() <= c.store.maxReplyBytes && w.Err() == nil // a longer value is not replied
	})
}

// dumpStream builds no lists, because a stream may have millions of groups, consumers or pending entries.
func (c *call) dumpStream(w *rdb.Writer, s *stream) {
	from, to := s.span([]byte{tagGroup})
	head, producers := s.rdbHead(), c.idmpOf(s)
	head.IDMP = producers.rdbHead()
	w.BeginStream(&head, c.entriesOf(s), to-from, s.hasActiveTimes)
	for i := from; i < to && w.Err() == nil; i++ {
		g, _ := s.group(s.items.At(i).Key[1:])
		w.BeginGroup(new(g.rdbHead()), s.countOf(g.pendingKey()))
		g.pendingFrom(streamID{}, nil, func(p pendingEntry) bool {
			w.Pending(c.rdbPending(p))
			return w.Err() == nil
		})
		c.dumpConsumers(w, g)
	}
	if w.NeedsIDMP() {
		producers.dump(w)
	}
}

// dumpConsumers gives the released entries to the consumer with an empty name, and makes one up if there is none.
func (c *call) dumpConsumers(w *rdb.Writer, g *streamGroup) {
	s, released := g.s, g.releasedCount()
	write := func(who rdb.Consumer) {
		first, end := s.span(g.ownedKey(who.Name))
		if len(who.Name) == 0 && released > 0 {
			w.BeginConsumer(who, end-first+released)
			g.dumpReleased(w)
		} else {
			w.BeginConsumer(who, end-first)
		}
		s.items.Between(first, end, func(owned *keyspace.Record) bool {
			w.Owned(rdb.StreamID(idOf(owned)))
			return w.Err() == nil
		})
	}
	needsHolder := released > 0 && !g.hasConsumer(nil)
	w.BeginConsumers(s.countOf(g.consumersKey()) + countPresent(needsHolder))
	if needsHolder {
		write(rdb.Consumer{})
	}
	g.consumers(func(who consumer) { write(c.rdbConsumer(who)) })
}

func (s *stream) hasActiveTimes() (found bool) {
	from, to := s.span([]byte{tagConsumer})
	s.items.Between(from, to, func(r *keyspace.Record) bool {
		who := readConsumer(nil, r)
		found = who.activeMs != who.seenMs
		return !found
	})
	return found
}

func (s *stream) rdbHead() rdb.Stream {
	return rdb.Stream{
		Entries: uint64(s.entries), Added: s.added, Last: rdb.StreamID(s.last), Deleted: rdb.StreamID(s.deleted),
	}
}

func (g *streamGroup) rdbHead() rdb.Group {
	return rdb.Group{Name: g.name, Last: rdb.StreamID(g.last), Read: g.read}
}

func (c *call) rdbConsumer(who consumer) rdb.Consumer {
	dateOf := c.store.dateOf
	return rdb.Consumer{Name: who.name, SeenMs: dateOf(who.seenMs), ActiveMs: unlessNever(who.activeMs, dateOf)}
}

func (c *call) rdbPending(p pendingEntry) rdb.Pending {
	dateMs := c.store.dateOf(p.deliveredMs)
	if p.isReleased() {
		dateMs = p.deliveredMs - firstReleasedMs
	}
	return rdb.Pending{ID: rdb.StreamID(p.id), DeliveredMs: dateMs, Deliveries: p.deliveries}
}

func (c *call) entriesOf(s *stream) iter.Seq2[rdb.StreamID, [][]byte] {
	return func(yield func(rdb.StreamID, [][]byte) bool) {
		s.items.Between(s.entriesAt, s.entriesAt+s.entries, func(r *keyspace.Record) bool {
			entry := r.Short
			if r.Long != nil {
				entry = r.AppendTo(s.allocate(r.Len()))
			}
			fields := c.entryFields(entry)
			c.count(len(fields) / 2)
			c.allocate(rdb.EntryBytes(fields))
			return yield(rdb.StreamID(readStreamID(r.Key[1:])), fields)
		})
	}
}

// restoreSteps is what RESTORE may take for each byte of its payload, in addition to the limit of
// its entry. So a value of any size can be imported.
const restoreSteps = 8

func restore(c *call) {
	o := c.restoreOptions(c.from(4))
	e := c.editKey(c.args[1])
	c.refuseIf(e.existed && !o.replace, resp.ErrBusyKey)
	expiry := c.integer(c.args[2])
	c.refuseIf(expiry < 0, resp.ErrRestoreTTL)
	defer c.lendSteps(restoreSteps * len(c.args[3]))()
	c.count(len(c.args[3]) / 4)
	v, ok := c.openPayload(c.args[3])
	c.refuseIf(!ok, resp.ErrDumpPayload)
	v.SetMeter(payloadMeter{c})
	r, ok := c.restored(v)
	c.refuseIf(!ok, resp.ErrBadDataFormat)
	if expiry > 0 && !o.isAbsolute {
		expiry = min(expiry, math.MaxInt64-c.store.Date())
		expiry += c.store.Date()
	}
	e.setRecord(&r)
	e.ExpireAt = c.store.logTime(expiry)
	if e.Expired(c.store.expiryCutoff()) {
		e.remove()
	} else {
		e.existed = false // for Redis it is a new key
		c.propagateValue(e.Key, &e.Record)
		e.done("restore")
		c.store.observer.restored(c.store.accessKey(c.db, &e.Record), o.idleSeconds, o.frequency)
	}
	c.ok()
}

// payloadMeter implements rdb.Meter. openPayload has limited the decompressed strings, so they need only room and
// steps. They may be full of parts that nothing else counts, such as deleted entries of a stream.
type payloadMeter struct{ call *call }

func (m payloadMeter) Keep(bytes int) { m.call.allocate(bytes) }

func (m payloadMeter) Borrow(bytes int) {
	m.call.store.room.take(bytes)
	m.call.count(bytes / 4)
}

// openPayload takes what an import takes. For a type that it does not know, the version decides the error.
func (c *call) openPayload(payload []byte) (v *rdb.Value, ok bool) {
	maxBytes := min(c.store.maxBulkBytes, int(c.store.limits.partBytes))
	if v, ok = rdb.OpenAnyVersion(payload, maxBytes); ok {
		return v, true
	}
	return rdb.Open(payload, maxBytes)
}

type restoreOptions struct {
	replace, isAbsolute    bool
	idleSeconds, frequency int64 // -1: not given
}

func (c *call) restoreOptions(args arguments) restoreOptions {
	o := restoreOptions{idleSeconds: -1, frequency: -1}
	for len(args) > 0 {
		switch {
		case args.option("replace", 0):
			o.replace = true
		case args.option("absttl", 0):
			o.isAbsolute = true
		case o.frequency < 0 && args.option("idletime", 1):
			o.idleSeconds = c.integer(args.next())
			c.refuseIf(o.idleSeconds < 0, resp.ErrRestoreIdleTime)
		case o.idleSeconds < 0 && args.option("freq", 1):
			o.frequency = c.integer(args.next())
			c.refuseIf(o.frequency < 0 || o.frequency > 255, resp.ErrRestoreFreq)
		default:
			c.refuse(resp.ErrSyntax)
		}
	}
	return o
}

// restored converts the value of a payload to a record. ok is false if the payload is damaged,
// or if Redis would refuse it: an empty collection, or duplicate elements.
func (c *call) restored(v *rdb.Value) (r keyspace.Record, ok bool) {
	switch v.Kind {
	case keyspace.Missing:
		return c.restoredRegistered(v)
	case keyspace.String:
		text, err := v.Text()
		r.Kind, r.Short = keyspace.String, text
		return r, err == nil
	case keyspace.Stream:
		return c.restoredStream(v)
	default:
		return c.restoredCollection(v)
	}
}

func (c *call) restoredCollection(v *rdb.Value) (_ keyspace.Record, ok bool) {
	to, n := c.newCollection(v.Kind), 0
	if fields := v.AnnouncedFields(); fields > 0 && !c.fits(fields, hashMaxEntries) {
		to.SetEncoding(keyspace.EncodingRaw) // a listpack would compare each field with all others
	}
	if v.IsSkiplist() { // a listpack would change -0 to 0
		to.Encoding = keyspace.EncodingRaw
	}
	ok = true
	err := v.Items(func(item rdb.Item) {
		n++
		if v.Kind != keyspace.List && len(item.Text) > entryFreeBytes { // it may have been compressed
			c.allocate(3 * len(item.Text))
		}
		switch expireAt := c.store.restoredFieldExpiry(item.ExpireAt); {
		case v.Kind == keyspace.List:
			addElement(to.Items, right, element(item.Text))
		case v.Kind == keyspace.SortedSet:
			c.countNumber(item.Value)
			score, err := strconv.ParseFloat(string(c.copied(item.Value)), 64)
			if ok = ok && err == nil && !math.IsNaN(score); ok {
				c.addTo(&to, item.Text, score)
			}
		case to.Encoding == keyspace.EncodingRaw:
			to.batch.Put(&keyspace.Record{Kind: keyspace.String, Key: item.Text, Short: item.Value, ExpireAt: expireAt})
		case v.Kind == keyspace.Set:
			c.appendMember(&to.Record, item.Text)
		default:
			c.setFieldUntil(&to.Record, item.Text, item.Value, expireAt)
		}
	})
	r := to.complete()
	if v.Kind == keyspace.Set && r.Encoding == keyspace.EncodingRaw {
		c.preferIntset(r)
	} else if v.IsSkiplist() {
		c.preferListpack(r)
	}
	return *r, ok && err == nil && n > 0 && n == r.Items.Len()
}

func (c *call) restoredStream(v *rdb.Value) (r keyspace.Record, ok bool) {
	s := c.streamOf(c.store.space.EditItems(&r, keyspace.Stream))
	ok = true
	in, err := v.Stream(func(id rdb.StreamID, fields [][]byte) {
		c.count(len(fields))
		if bytes := bytesOf(fields); ok && bytes > entryFreeBytes { // its block may have been compressed
			c.allocate(2*bytes + len(fields)*sliceHeaderBytes)
		}
		if ok = ok && (s.entries == 0 || s.last.less(streamID(id))); ok {
			s.add(streamID(id), fields)
		}
	})
	if !ok || err != nil || streamID(in.Last).less(s.last) {
		return r, false
	}
	if in.Entries != uint64(s.entries) { // Redis loads such streams, so its files can contain them
		in.Added = max(in.Added, uint64(s.entries))
	}
	s.last, s.deleted, s.added = streamID(in.Last), streamID(in.Deleted), in.Added
	s.writeHead()
	s.count()
	for i := range in.Groups {
		if !in.SaysRead {
			in.Groups[i].Read = s.readUpTo(streamID(in.Groups[i].Last))
		}
		g, items := &in.Groups[i], s.items.Len()
		written := c.restoreGroup(s, g)
		if hasRepeatedName := s.items.Len()-items < written; hasRepeatedName {
			return r, false
		}
	}
	if in.IDMP != nil {
		c.restoreIDMP(s, in.IDMP)
	}
	return r, true
}

// restoreGroup returns the number of records that it has written.
func (c *call) restoreGroup(s *stream, in *rdb.Group) (written int) {
	g := &streamGroup{s: s, name: c.copied(in.Name), last: streamID(in.Last), read: in.Read}
	g.write()
	holder := c.releasedHolder(in)
	for i, who := range in.Consumers {
		if i == holder {
			continue
		}
		seenMs, activeMs := c.store.logTime(who.SeenMs), unlessNever(who.ActiveMs, c.store.logTime)
		c.writeConsumer(g, consumer{c.copied(who.Name), seenMs, activeMs})
	}
	for _, p := range in.Pending {
		deliveredMs := max(c.store.logTime(p.DeliveredMs), firstReleasedMs/2)
		if p.Consumer == holder {
			deliveredMs = firstReleasedMs + min(max(p.DeliveredMs, 0), longestMs/4)
		}
		g.putPending(pendingEntry{streamID(p.ID), in.Consumers[p.Consumer].Name, deliveredMs, p.Deliveries})
	}
	written = 1 + len(in.Consumers) - countPresent(holder >= 0) + len(in.Pending)
	in.Pending = slices.DeleteFunc(in.Pending, func(p rdb.Pending) bool { return p.Consumer == holder })
	restoreOwners(g, in)
	return written + len(in.Pending)
}

// restoreOwners goes from consumer to consumer. In the order of the ids, each entry would write a cold page again.
func restoreOwners(g *streamGroup, in *rdb.Group) {
	slices.SortFunc(in.Pending, func(a, b rdb.Pending) int {
		return cmp.Or(cmp.Compare(a.Consumer, b.Consumer), rdb.CompareIDs(a.ID, b.ID))
	})
	for _, p := range in.Pending {
		g.putOwned(in.Consumers[p.Consumer].Name, streamID(p.ID))
	}
}

// restoredFieldExpiry returns a log time. Only a payload can have math.MaxInt64, which in a keyspace means that no
// field expires.
func (s *state) restoredFieldExpiry(dateMs int64) int64 {
	return min(s.logTime(dateMs), math.MaxInt64-1)
}
