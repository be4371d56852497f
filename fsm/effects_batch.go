package fsm

import (
	"slices"

	"redoubt/fsm/command"
)

// This file has the part of an effectsReader that answers a batch of this node.

// batch reads a recordBatch, and all up to its end.
func (d *effectsReader) batch() {
	flags, refusal := d.Byte(), d.Sized()
	d.isInBatch, d.own, d.counts = true, nil, d.counts[:0]
	if d.clients != nil && !d.Failed {
		d.own = d.clients.Batch(d.origin)
	}
	switch {
	case d.own == nil:
		d.endBatch()
	case flags&batchHasReplies == 0:
		d.endBatch()
		d.store.writeHeldCounts(&d.own.Result, d.counts)
	default:
		d.own.Result.Refusal = string(refusal)
		d.playOwnBatch(flags&batchLacksPredecessor != 0)
	}
	d.own = nil
}

// nextReply reads the records of the next write. ok is false if the batch has no further reply.
func (d *effectsReader) nextReply() (reply []byte, ok bool) {
	for d.isInBatch && !d.Failed {
		switch rest := d.Rest; {
		case len(rest) > 0 && rest[0] == recordBatchEnd:
			return nil, false
		case len(rest) > 0 && rest[0] == recordReply:
			d.Byte()
			return d.Sized(), true
		default:
			d.record(d.Byte())
		}
	}
	return nil, false
}

// endBatch reads the rest of the batch.
func (d *effectsReader) endBatch() (flags byte, w *Wait) {
	for _, ok := d.nextReply(); ok; _, ok = d.nextReply() {
	}
	d.Byte()
	return d.batchEnd()
}

// batchEnd reads the fields of a recordBatchEnd.
func (d *effectsReader) batchEnd() (flags byte, w *Wait) {
	d.isInBatch, flags = false, d.Byte()
	if flags&batchWaits != 0 {
		w = &Wait{Since: d.Uvarint(), TimeoutMs: int64(d.Uvarint()), IsTimed: flags&batchWaitIsTimed != 0}
	}
	return flags, w
}

// playOwnBatch is Store.ApplyBatch for a batch whose writes another node has executed.
func (d *effectsReader) playOwnBatch(lacksPredecessor bool) {
	s, result, batch := d.store, &d.own.Result, d.own.Commands
	if result.Refusal != "" {
		batch = nil
	}
	dst := result.Replies
	s.resetReads()
	reads := s.beginReadsOfBatch(d.seed, dst)
	head, tail := splitAfterWrites(batch)
	done, settled := 0, 0
	for ; done < len(head) && !lacksPredecessor && !d.Failed; done++ {
		c, isSettled := &head[done], settled > 0
		if c.Class() != command.Write {
			dst, isSettled = s.readBetweenWrites(c, &reads, isSettled, dst)
		} else if reply, hasReply := d.playWrite(c); hasReply {
			dst = d.answerWrite(c, reply, &reads, isSettled, dst)
		} else {
			break
		}
		if isSettled {
			settled++
		}
	}
	flags, wait := d.endBatch()
	if d.Failed {
		return
	}
	s.postponed, s.wait = len(head)-done+settled, wait
	result.Replies = s.readAfterWrites(tail, &reads, dst)
	result.Postponed, result.Wait, result.StopsSuccessors = s.postponed, s.wait, flags&batchStopsSuccessors != 0
}

// playWrite is nextReply for a write of this node. It counts the write as if this node had executed it.
func (d *effectsReader) playWrite(c *Command) (reply []byte, ok bool) {
	s := d.store
	s.touchKeysOf(c)
	s.stopwatch.stop()
	d.timing, d.timedCommands = timing{}, c.numbers()
	if reply, ok = d.nextReply(); ok {
		s.observer.commands += uint64(c.numbers())
		s.stopwatch.add(c, d.timing)
	}
	d.timedCommands = 0
	return reply, ok
}

// touchKeysOf records the accesses of a write for LRU and LFU. A script has only those to the keys that it names.
func (s *Store) touchKeysOf(c *Command) {
	if c.NoTouch || !s.settings.policy().needsAccesses() {
		return
	}
	if c.Exec != nil {
		for i := range c.Exec.Commands {
			s.touchKeysOf(&c.Exec.Commands[i])
		}
	}
	if c.Spec == nil || c.Spec.NoTouch {
		return
	}
	s.observer.beginOwn(c)
	for _, key := range c.Spec.AccessedKeys(c.Args) {
		if s.has(c.DB, c.Args[key.At]) {
			s.observer.touched(c.DB, c.Args[key.At])
		}
	}
}

// timed reads a recordSlow or a recordScripted. It drops one that is for another node.
func (d *effectsReader) timed(kind byte) {
	t, number := &d.timing, d.Uvarint()
	isWanted := number < uint64(d.timedCommands)
	if kind == recordSlow {
		if tookNs := int64(d.Uvarint()); isWanted {
			t.slow = append(t.slow, slowCommand{int(number), tookNs})
		}
		return
	}
	if db, args := d.database(), d.strings(nil); isWanted && len(args) > 0 {
		if t.scripts == nil {
			t.scripts = make([][]ScriptedCommand, d.timedCommands)
		}
		t.scripts[number] = append(t.scripts[number], ScriptedCommand{db, cloneAll(args)})
	}
}

// answerWrite gives a write its reply from the entry, with the numbers of the receivers that this node knows.
func (d *effectsReader) answerWrite(c *Command, reply []byte, reads *localReads, isSettled bool, dst []byte) []byte {
	s := d.store
	for i := 1; i < len(d.counts); i++ {
		d.failIf(d.counts[i].at <= d.counts[i-1].at, errEffectsNumber)
	}
	if len(d.counts) > 0 && !d.Failed {
		reply = s.writeCountsWithin(s.appendFinalReply(nil, reply), d.counts)
	}
	d.counts = d.counts[:0]
	switch {
	case isSettled:
		s.settleWrite(c, s.appendFinalReply(nil, reply))
	case len(dst)-reads.base <= s.maxReplyBytes: // otherwise the replies are truncated already
		dst = s.appendFinalReply(dst, reply)
	}
	return dst
}

// writeHeldCounts completes the replies of a batch that this node has executed. counts has one for each of its
// messages whose receivers a client gets, or none if nobody listens.
func (s *Store) writeHeldCounts(result *Result, counts []receiverCount) {
	places := result.counted[:min(len(counts), len(result.counted))]
	for len(places) > 0 {
		settled, n := places[0].settled, 0
		for ; n < len(places) && places[n].settled == settled; n++ {
			counts[n] = countAt(places[n].end, counts[n].receivers)
		}
		if settled == nil {
			result.Replies = s.writeCountsWithin(result.Replies, counts[:n])
		} else {
			s.writeSettledCounts(settled, counts[:n])
		}
		places, counts = places[n:], counts[n:]
	}
	result.counted = nil
}

// writeCountsWithin is writeCounts for replies that may have been truncated or dropped.
func (s *Store) writeCountsWithin(replies []byte, counts []receiverCount) []byte {
	return s.writeCounts(replies, slices.DeleteFunc(counts, func(n receiverCount) bool { return !n.isIn(replies) }))
}

func (s *Store) writeSettledCounts(d *Settled, counts []receiverCount) {
	if d.letGo != nil { // another goroutine may drop an idle reply
		s.idleViews().Remove(d)
		defer s.idleViews().Add(d)
	}
	d.reply = s.writeCountsWithin(d.reply, counts)
}
