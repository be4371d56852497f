package fsm

import "slices"

// A listener gets only what a round has recorded. These helpers let tests hear the commands of a single store.

// applyHeard is Apply. If s has a listener, it runs in a round that is committed at once.
func (s *Store) applyHeard(index uint64, entry, dst []byte) Result {
	return s.inOwnRound(index, entry, func(entry []byte) Result { return s.Apply(index, entry, dst) })
}

// applyBatchHeard is applyHeard for ApplyBatch.
func (s *Store) applyBatchHeard(index uint64, entry []byte, batch []Command, dst []byte) Result {
	return s.inOwnRound(index, entry, func(entry []byte) Result { return s.ApplyBatch(index, entry, batch, dst) })
}

func (s *Store) inOwnRound(index uint64, entry []byte, apply func(entry []byte) Result) Result {
	if s.observer.listener == nil {
		return apply(entry)
	}
	origin, hasOrigin := EntryOrigin(entry)
	if !hasOrigin { // only a batch with one gets the numbers of receivers
		SetOrigin(entry, Origin{Seq: 1})
		defer SetOrigin(entry, Origin{})
	}
	client := onlyClient{woken: slices.Clone(s.waiters.woken)}
	s.BeginRound(index, RoundOptions{Boot: origin.Boot, HasCommands: true})
	client.Result = apply(entry)
	s.Commit(index, s.EndRound(), &client)
	s.waiters.woken = client.woken
	return client.Result
}

type onlyClient struct {
	OwnBatch
	woken []uint64
}

func (c *onlyClient) Batch(Origin) *OwnBatch { return &c.OwnBatch }
func (c *onlyClient) Wake(w Woken)           { c.woken = append(c.woken, w.Since) }

// collectEvents makes the next calls of applyWrite record their events as in a round, but no other effects.
func (s *Store) collectEvents() {
	s.beginEvents(false)
	if s.observer.listener != nil {
		s.observer.round = &round{RoundOptions: RoundOptions{HasCommands: true}, ahead: &ahead{ofKeys: new([1 << 12]uint64)}}
	}
}

// deliverCollected ends collectEvents, and passes the events to the listener.
func (s *Store) deliverCollected() {
	o := s.observer
	if o.round == nil {
		return
	}
	s.deliverUsers(s.users)
	if o.events.areLost {
		o.listener.Missed()
	} else {
		o.events.each(nil, func(e *bufferedEvent) {
			if o.hearsChanges || e.kind > otherChange {
				o.pass(e, s.index, s.Date(), false)
			}
		})
	}
	o.events.empty()
	o.round = nil
}

// takeWoken returns the clients that were served or removed since its last call.
func (s *Store) takeWoken() []uint64 {
	woken := s.waiters.woken
	s.waiters.woken = woken[:0]
	return woken
}

// finalReply returns what Woken.FinalReply must be.
func (s *Store) finalReply(since uint64) []byte {
	if w := s.waiters.find(since); w != nil && w.undo == nil {
		return w.reply
	}
	return nil
}
