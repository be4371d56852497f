package fsm

import (
	"cmp"

	"redoubt/fsm/command"
	"redoubt/internal/bigbytes"
	"redoubt/resp"
)

// Settled is the outcome of a command whose reply is postponed, although its entry is applied.
//
// The reads between the writes of a batch share one limit. If they pass it, they cannot wait for another
// entry, because the later writes are in this one. So each remaining read gets a view of the state at its
// position, and each write keeps its reply. ReadPart then answers these commands.
type Settled struct {
	reply      []byte
	replyBytes int    // of a write
	timing     timing // of a write
	view       *Store // for a read
	release    func()
	letGo      func()
	isDropped  bool
	// ownsLongReply: the reply is too long for a copy. ReadPart returns the reply itself, as the first one of a part.
	ownsLongReply bool
}

// IdleViews holds the Settled reads that are not running, and the Settled writes with long replies. Between Add and
// Remove, IdleViews may call DropView from any goroutine to free memory. The applier cannot drop the views itself: it
// may be in the middle of an entry or a load, and wait there for the memory that the views hold.
type IdleViews interface {
	Add(*Settled)
	Remove(*Settled)
}

// keptViews never drops a view.
type keptViews struct{}

func (keptViews) Add(*Settled)    {}
func (keptViews) Remove(*Settled) {}

func (s *Store) idleViews() IdleViews { return cmp.Or[IdleViews](s.config.IdleViews, keptViews{}) }

// DropView frees the pages that only this read holds, or the reply of a write. The command gets an error.
func (d *Settled) DropView() {
	d.letGo()
	d.isDropped = true
}

// ReplyBytes returns the memory of the reply of a write.
func (d *Settled) ReplyBytes() int { return d.replyBytes }

// SettledBytes is about the memory of a Settled command: a view, or the pages that a write copies for it.
const SettledBytes = 8 << 10

// viewMarginBytes must be free for a new view, so that the reads of the earlier ones can run.
const viewMarginBytes = 4 << 20

// HoldsViews reports whether a Settled read was not released yet. Its view keeps old data in memory.
func (s *Store) HoldsViews() bool { return s.settledViews > 0 }

// settleWrite keeps the reply of a write, which must have a buffer of its own.
func (s *Store) settleWrite(c *Command, reply []byte) {
	d := &Settled{reply: reply, replyBytes: cap(reply), timing: s.stopwatch.timingOf(c)}
	c.Settled, d.ownsLongReply, s.call.out = d, bigbytes.IsLong(reply), nil
	if r := s.observer.round; r != nil {
		r.settleCounted(d)
	}
	if d.replyBytes > SettledBytes {
		d.letGo = func() { d.reply = nil }
		d.release = func() { s.idleViews().Remove(d) }
		s.idleViews().Add(d)
	}
}

// Settle gives postponed reads a view of the present state, unless they have one. So later entries cannot change their
// replies. All writes among the commands must be Settled.
func (s *Store) Settle(commands []Command) {
	var own localReads
	for i := range commands {
		if commands[i].Settled == nil {
			s.settle(&commands[i], &own)
		}
	}
}

// settle is settleWrite for a read or a Literal.
func (s *Store) settle(c *Command, own *localReads) {
	if c.Class() == command.Session {
		c.Settled = &Settled{reply: c.Literal}
	} else {
		c.Settled = s.settleRead(c, own)
	}
}

// settleRead returns a view, or an error if the node has waited in vain for the memory of one.
func (s *Store) settleRead(c *Command, own *localReads) *Settled {
	if !s.HoldsViews() && !own.lacksRoom { // afterwards no value can give way
		s.prepareRoom(2*viewMarginBytes, false)
	}
	own.lacksRoom = own.lacksRoom || !s.room.await(viewMarginBytes)
	if own.lacksRoom {
		return &Settled{reply: resp.AppendError(nil, resp.ErrNoMemoryForRead)}
	}
	view := s.ViewFor([]Command{*c})
	s.KeepScriptsOf([]Command{*c})
	s.settledViews++
	d := &Settled{view: view, letGo: view.LetGo}
	d.release = func() {
		s.idleViews().Remove(d)
		view.LetGo() // the batch still refers to it
		s.EndView(view)
		s.settledViews--
	}
	s.idleViews().Add(d)
	return d
}

// Cancel gives a read an error in place of its view. Other commands keep their replies. Only the goroutine that
// may call Release may call Cancel.
func (d *Settled) Cancel(errText string) {
	if d.view != nil {
		d.release()
		*d = Settled{reply: resp.AppendError(nil, errText)}
	}
}

// readSettled appends the reply of a settled command. The work counts as that of s.
func (s *Store) readSettled(c *Command, own *localReads, dst []byte) []byte {
	v := c.Settled.view
	if v == nil {
		s.stopwatch.add(c, c.Settled.timing)
		return s.appendSettled(dst, c.Settled)
	}
	v.idleViews().Remove(c.Settled)
	if c.Settled.isDropped {
		s.stopwatch.skip(c.numbers())
		return resp.AppendError(dst, resp.ErrNoMemoryForRead)
	}
	defer v.idleViews().Add(c.Settled) // it may have to run again
	read := *c
	read.Settled = nil
	v.reads, v.room, v.stopwatch, v.poll, v.pollScript = s.reads, s.room, s.stopwatch, s.poll, s.pollScript
	v.reads.executor = &v.executor
	v.space.OnWait(s.poll)
	v.space.SetMayWait(s.space.MayWait())
	dst = v.readOwn(&read, own, dst)
	s.reads, s.wantedBytes, v.wantedBytes = v.reads, v.wantedBytes, 0
	s.reads.executor = &s.executor
	v.dropBuffers() // the batch keeps the view
	return dst
}

// appendSettled appends the reply of a command without a view.
func (s *Store) appendSettled(dst []byte, d *Settled) []byte {
	if d.letGo != nil {
		s.idleViews().Remove(d)
		defer s.idleViews().Add(d) // the attempt may be repeated
	}
	switch {
	case d.isDropped:
		return resp.AppendError(dst, resp.Uncertain("the node had no memory to keep the reply"))
	case d.ownsLongReply && len(dst) == 0:
		return d.reply
	}
	return s.appendFinalReply(dst, d.reply)
}

// appendFinalReply appends the reply of a command that is executed already. No lack of memory may replace it by an error.
func (s *Store) appendFinalReply(dst, reply []byte) []byte {
	if need := len(dst) + len(reply); need > cap(dst) && 2*need >= longBytes {
		capacity := bigbytes.Capacity(dst, need, quotaBytes)
		s.room.take(capacity)
		dst = bigbytes.WithCapacity(dst, capacity)
	}
	return bigbytes.Append(dst, reply)
}

// Release must be called once for each Settled, after its command was answered. Only the goroutine of the
// Store that has applied the entry may call it.
func (d *Settled) Release() {
	if d.release != nil {
		d.release()
	}
	d.reply = nil // the batch refers to d until its last part
}
