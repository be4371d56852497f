package fsm

import (
	"cmp"
	"encoding/binary"

	"redoubt/fsm/keyspace"
	"redoubt/fsm/rdb"
	"redoubt/resp"
)

// With IDMP, a producer gives each message an idempotent id, the iid. A stream remembers the newest iids of each
// producer for some time, and XADD does not add their messages again. These records exist only in a stream that has
// used the feature. Their keys begin with tagIDMP and their kind.
//
//	config  duration in seconds 8, most iids of a producer 8, iids ever added 8, duplicates ever found 8
//	iid     key: producer, iid; value: id of the entry 16, number 8
//	queue   key: producer, number 8; value: iid
//
// The numbers ascend in the order in which the iids came. A record of the queue has an expiry, so the background work
// for the fields of hashes finds it.
const (
	idmpConfigKind = 0
	idmpIIDKind    = 1
	idmpQueueKind  = 2
)

// idmpConfig is the record config.
type idmpConfig struct{ durationSeconds, maxSize, added, duplicates uint64 }

// idmp is what a stream remembers about its producers.
type idmp struct {
	idmpConfig
	c        *call
	s        *stream
	isStored bool // false: the limits are the settings of the cluster
}

func (c *call) idmpOf(s *stream) *idmp {
	d := &idmp{c: c, s: s}
	d.durationSeconds, d.maxSize = c.store.settings[idmpDuration], c.store.settings[idmpMaxSize]
	var r keyspace.Record
	d.isStored = s.items.Len() > 0 && s.items.Get([]byte{tagIDMP, idmpConfigKind}, &r)
	if d.isStored {
		at := func(i int) uint64 { return binary.BigEndian.Uint64(r.Short[8*i:]) }
		d.idmpConfig = idmpConfig{at(0), at(1), at(2), at(3)}
	}
	return d
}

// editIDMP is idmpOf for a command that may write.
func (c *call) editIDMP(s *stream) *idmp {
	c.refuseIf(c.store.level < levelOfNewStreams, resp.ErrLevel)
	return c.idmpOf(s)
}

func (d *idmp) write() {
	value := make([]byte, 0, 4*8)
	for _, n := range [...]uint64{d.durationSeconds, d.maxSize, d.added, d.duplicates} {
		value = binary.BigEndian.AppendUint64(value, n)
	}
	d.s.put([]byte{tagIDMP, idmpConfigKind}, value)
}

// producerKey returns the beginning of the keys of one kind, with room for more bytes.
func (s *stream) producerKey(kind byte, producer []byte, moreBytes int) []byte {
	return withName(append(s.allocate(2+binary.MaxVarintLen32+len(producer)+moreBytes), tagIDMP, kind), producer)
}

func (s *stream) iidKey(producer, iid []byte) []byte {
	return append(s.producerKey(idmpIIDKind, producer, len(iid)), iid...)
}

func (s *stream) queueKey(producer []byte, number uint64) []byte {
	return binary.BigEndian.AppendUint64(s.producerKey(idmpQueueKind, producer, 8), number)
}

// producerOf returns the name in the key of a record of the queue.
func producerOf(queued *keyspace.Record) []byte {
	_, n := binary.Uvarint(queued.Key[2:])
	return queued.Key[2+n : len(queued.Key)-8]
}

// endDate returns the date at which the iid of an entry is forgotten.
func (d *idmp) endDate(id streamID) int64 {
	return int64(min(id.Ms, longestMs) + 1000*d.durationSeconds)
}

// find returns the entry of an iid, unless its time has ended at a date. Expiry may be behind, or paused.
func (d *idmp) find(producer, iid []byte, dateMs int64) (id streamID, ok bool) {
	var r keyspace.Record
	if !d.isStored || !d.s.items.Get(d.s.iidKey(producer, iid), &r) {
		return id, false
	}
	id = readStreamID(r.Bytes())
	return id, dateMs < d.endDate(id)
}

// remember adds an iid to the end of its queue. It forgets the first one of a full queue.
func (d *idmp) remember(producer, iid []byte, id streamID) {
	s := d.s
	var old keyspace.Record
	key := s.iidKey(producer, iid)
	if s.items.Get(key, &old) {
		s.items.Remove(s.queueKey(producer, binary.BigEndian.Uint64(old.Bytes()[idBytes:])))
	}
	from, to := s.span(s.producerKey(idmpQueueKind, producer, 0))
	number := uint64(0)
	if from < to {
		last := s.items.At(to - 1)
		number = binary.BigEndian.Uint64(last.Key[len(last.Key)-8:]) + 1
	}
	if uint64(to-from) >= d.maxSize {
		first := s.items.At(from)
		s.forget(&first)
	}
	s.put(key, binary.BigEndian.AppendUint64(id.append(make([]byte, 0, idBytes+8)), number))
	s.items.Put(&keyspace.Record{
		Kind: keyspace.String, Key: s.queueKey(producer, number), Short: iid,
		ExpireAt: max(d.c.store.logTime(d.endDate(id)), 1),
	})
}

// forget removes a record of the queue, and its iid.
func (s *stream) forget(queued *keyspace.Record) {
	iidKey := queued.AppendTo(s.producerKey(idmpIIDKind, producerOf(queued), queued.Len()))
	s.items.Remove(append(s.allocate(len(queued.Key)), queued.Key...))
	s.items.Remove(iidKey)
}

// expireIIDs is expireFields for a stream. It emits no event, because each server forgets by its own clock.
func (s *executor) expireIIDs(db int, place keyspace.Place, r *keyspace.Record, beforeMs int64, goesOn func() bool) {
	in := stream{items: s.space.EditItems(r, keyspace.Stream), room: newRoom(nil, false)}
	for leftBytes, hasMore := maxBatchBytes, true; hasMore; {
		queued := in.items.Soonest()
		leftBytes -= 2 * (len(queued.Key) + queued.Len() + pageBytes)
		in.forget(&queued)
		hasMore = leftBytes > 0 && in.items.SoonestMs() < beforeMs && goesOn()
	}
	s.putKey(db, place, r)
}

// record is remember for a command. The caller must still store the edit. The first event of a stream has its limits,
// because another server may have other settings.
func (d *idmp) record(e *edit, producer, iid []byte, id streamID) {
	d.remember(producer, iid, id)
	d.added++
	d.write()
	if !d.isStored {
		d.emitConfig(e)
	}
	d.c.propagate("XIDMPRECORD", e.Key, producer, iid, id)
	e.emit("xidmprecord")
}

func (d *idmp) emitConfig(e *edit) {
	d.c.propagate("XCFGSET", e.Key, "IDMP-DURATION", int64(d.durationSeconds), "IDMP-MAXSIZE", int64(d.maxSize))
	e.emit("xcfgset")
}

// idmpOption is IDMP or IDMPAUTO of XADD.
type idmpOption struct {
	producer []byte // nil: not given
	iid      []byte // nil: it follows from the fields
}

// option returns false if args begin with something else.
func (o *idmpOption) option(c *call, args *arguments) bool {
	switch {
	case args.option("IDMPAUTO", 1):
		c.refuseIf(o.producer != nil, resp.ErrIDMPTwice)
		o.producer = args.next()
		c.refuseIf(len(o.producer) == 0, resp.ErrIDMPAutoNoProducer)
	case args.option("IDMP", 2):
		c.refuseIf(o.producer != nil, resp.ErrIDMPTwice)
		o.producer, o.iid = args.next(), args.next()
		c.refuseIf(len(o.producer) == 0, resp.ErrIDMPNoProducer)
		c.refuseIf(len(o.iid) == 0, resp.ErrIDMPNoID)
	default:
		return false
	}
	return true
}

// addOnce is XADD with an idmpOption. Its events come in the order in which another server can repeat them:
// XIDMPRECORD needs the entry, which the trim may remove.
func (c *call) addOnce(e *edit, s *stream, o idmpOption, t *trimOptions, fields [][]byte) {
	d := c.editIDMP(s)
	if o.iid == nil {
		c.countBytes(bytesOf(fields))
		o.iid = rdb.AutoIID(fields)
	}
	if id, isDuplicate := d.find(c.copied(o.producer), c.copied(o.iid), c.store.Date()); isDuplicate {
		d.duplicates++
		d.write()
		e.put(false)
		c.id(id)
		return
	}
	id := c.addEntry(e, s, newID{auto: true}, fields)
	s.writeHead()
	s.count() // a new stream had no head
	c.propagate("XADD", e.Key, id, fields)
	e.notifyNew()
	e.emit("xadd")
	d.record(e, o.producer, o.iid, id)
	trimmed, gap := c.trim(e, s, t)
	if trimmed > 0 {
		s.writeHead()
	}
	e.put(true)
	if gap != nil {
		e.emitGap(gap, e.emit)
	} else if trimmed > 0 {
		c.propagate("XTRIM", e.Key, "MAXLEN", s.entries)
		e.emit("xtrim")
	}
	c.id(id)
}

func xidmpRecord(c *call) {
	producer, iid, id := c.args[2], c.args[3], c.streamID(c.args[4])
	c.refuseIf(len(producer) == 0, resp.ErrRecordNoProducer)
	c.refuseIf(len(iid) == 0, resp.ErrRecordNoID)
	e, s := c.editStream(c.args[1])
	c.refuseIf(!e.existed, resp.ErrNoSuchKey)
	c.refuseIf(!s.has(id), resp.ErrRecordNoEntry)
	d := c.editIDMP(s)
	// The server that has made the id had forgotten what ended before it.
	if known, ok := d.find(c.copied(producer), c.copied(iid), max(c.store.Date(), int64(min(id.Ms, longestMs)))); ok {
		c.refuseIf(known != id, resp.ErrRecordConflict)
	} else {
		d.record(&e, producer, iid, id)
		e.put(false)
	}
	c.ok()
}

func xcfgSet(c *call) {
	e, s := c.editStream(c.args[1])
	c.refuseIf(!e.existed, resp.ErrNoSuchKey)
	var seconds, maxSize int64
	for args := c.from(2); len(args) > 0; {
		switch {
		case args.option("IDMP-DURATION", 1):
			c.refuseIf(seconds != 0, resp.ErrIDMPDurationTwice)
			seconds = c.integer(args.next())
			c.refuseIf(seconds < 1 || seconds > rdb.MaxIDMPSeconds, resp.ErrIDMPDurationRange)
		case args.option("IDMP-MAXSIZE", 1):
			c.refuseIf(maxSize != 0, resp.ErrIDMPMaxSizeTwice)
			maxSize = c.integer(args.next())
			c.refuseIf(maxSize < 1 || maxSize > rdb.MaxIDMPSize, resp.ErrIDMPMaxSizeRange)
		default:
			c.refuse(resp.ErrSyntax)
		}
	}
	c.refuseIf(seconds == 0 && maxSize == 0, resp.ErrXCfgSetNothing)
	d := c.editIDMP(s)
	before := d.idmpConfig
	d.durationSeconds, d.maxSize = cmp.Or(uint64(seconds), d.durationSeconds), cmp.Or(uint64(maxSize), d.maxSize)
	if d.idmpConfig != before {
		s.removeAll([]byte{tagIDMP, idmpIIDKind})
		s.removeAll([]byte{tagIDMP, idmpQueueKind})
	}
	if d.idmpConfig != before || !d.isStored {
		d.write()
		e.put(false)
		d.emitConfig(&e)
	}
	c.ok()
}

// producers calls visit with the positions of each queue.
func (d *idmp) producers(visit func(name []byte, from, to int)) {
	s := d.s
	for from, end := s.span([]byte{tagIDMP, idmpQueueKind}); from < end; {
		first := s.items.At(from)
		name := append(s.allocate(len(first.Key)), producerOf(&first)...)
		_, to := s.span(s.producerKey(idmpQueueKind, name, 0))
		visit(name, from, to)
		from = to
	}
}

func (d *idmp) producerCount() (n int) {
	d.producers(func([]byte, int, int) { n++ })
	return n
}

// idmpInfoPairs is the number of pairs that replyInfo replies. Only a stream that has used IDMP shows them, because
// libraries from before Redis 8.6 may fail on them.
const idmpInfoPairs = 6

func (d *idmp) replyInfo() {
	c, s := d.c, d.s
	c.named("idmp-duration").int(int64(d.durationSeconds))
	c.named("idmp-maxsize").int(int64(d.maxSize))
	c.named("pids-tracked").int(int64(d.producerCount()))
	c.named("iids-tracked").int(int64(s.countOf([]byte{tagIDMP, idmpQueueKind})))
	c.named("iids-added").int(int64(d.added))
	c.named("iids-duplicates").int(int64(d.duplicates))
}

// rdbHead returns nil for a stream that has not used the feature.
func (d *idmp) rdbHead() *rdb.IDMP {
	if !d.isStored {
		return nil
	}
	return &rdb.IDMP{DurationSeconds: d.durationSeconds, MaxSize: d.maxSize, Added: d.added, Duplicates: d.duplicates}
}

// dump ends the payload of a stream.
func (d *idmp) dump(w *rdb.Writer) {
	s, head := d.s, d.rdbHead()
	w.BeginIDMP(head, d.producerCount())
	d.producers(func(name []byte, from, to int) {
		w.BeginProducer(name, to-from)
		for i := from; i < to && w.Err() == nil; i++ {
			queued := s.items.At(i)
			iid := queued.AppendTo(s.allocate(queued.Len()))
			id, _ := d.find(name, iid, 0)
			w.Message(rdb.Message{IID: iid, ID: rdb.StreamID(id)})
		}
	})
	w.EndIDMP(head)
}

func (c *call) restoreIDMP(s *stream, in *rdb.IDMP) {
	d := c.editIDMP(s)
	d.idmpConfig = idmpConfig{in.DurationSeconds, in.MaxSize, in.Added, in.Duplicates}
	d.write()
	for _, p := range in.Producers {
		for _, m := range p.Messages {
			d.remember(c.copied(p.Name), c.copied(m.IID), streamID(m.ID))
		}
	}
}
