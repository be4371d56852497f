package sim

import (
	"errors"
	"io"

	"redoubt/raft"
	"redoubt/replica/machine"
	"redoubt/replica/peer"
	"redoubt/wal"
)

// shipment is the transmission of a snapshot file to a follower.
type shipment struct {
	from, to               *node
	fromProcess, toProcess uint64
	run                    uint64 // of the sender's machine
	msg                    peer.Message
	file                   wal.SnapshotFile
	raw                    []byte
	receiver               *wal.SnapshotReceiver
	tries                  int  // consecutive attempts without progress
	over                   bool // finished, or replaced by the transfer of a newer snapshot
}

const shipmentTries = 5

// sendSnapshot sends the newest snapshot file to a follower, like the replica and package peer.
func (n *node) sendSnapshot(id raft.NodeID, run uint64) {
	_, term := n.machine.Core.Leader()
	s := &shipment{from: n, to: n.w.node(id), fromProcess: n.processNo, run: run}
	ok := n.onDisk(func() error {
		file, exists, release, err := n.values.Files.SnapshotToSend()
		defer release()
		if err != nil || !exists {
			return err
		}
		f, err := file.OpenRaw()
		if err != nil {
			return err
		}
		defer f.Close()
		s.file = file
		s.raw, err = io.ReadAll(f)
		return err
	})
	if !ok {
		return
	}
	s.msg.Message = raft.Message{
		Type:        raft.MsgSnapshot,
		From:        n.id,
		To:          id,
		Term:        term,
		Incarnation: n.identity.Incarnation,
		Snapshot:    &s.file.Meta,
	}
	if s.raw == nil {
		s.finish(false)
		return
	}
	n.w.Marks.SnapshotSent.reach()
	if older := n.sending[s.to.index]; older != nil {
		older.release()
		older.finish(false)
	}
	n.sending[s.to.index] = s
	n.w.tracef("%s sends %s the snapshot of entry %d", n.id, id, s.file.Meta.Index)
	s.dial()
}

// finish reports the result to the sender.
func (s *shipment) finish(ok bool) {
	if s.over {
		return
	}
	s.over = true
	n := s.from
	n.w.tracef("the snapshot from %s to %s has ended, complete: %v", n.id, s.to.id, ok)
	if n.up() && n.processNo == s.fromProcess {
		n.after(0, func() { n.post(func(m *machine.Machine) { m.SnapshotSent(s.msg.To, s.run, ok) }) })
	}
}

// hop runs the next step on the other side, or breaks the connection.
func (s *shipment) hop(from, to *node, step func()) {
	w := from.w
	l := w.net.link(from, to)
	w.after(l.delayUs(&w.plan.Knobs)+exponential(l.rng, w.plan.Knobs.PieceUs), func() {
		if s.over {
			s.release()
			return
		}
		alive := s.from.up() && s.from.processNo == s.fromProcess &&
			s.to.up() && (s.toProcess == 0 || s.to.processNo == s.toProcess)
		if !alive || l.lost(&w.plan.Knobs) || s.to.paused() {
			s.broken()
			return
		}
		step()
	})
}

// broken connects again to continue the transfer.
func (s *shipment) broken() {
	s.release()
	s.tries++
	if s.tries > shipmentTries {
		s.finish(false)
		return
	}
	s.from.w.Marks.TransferBroken.reach()
	s.from.w.tracef("the stream of the snapshot from %s to %s breaks", s.from.id, s.to.id)
	s.from.w.after(100_000, s.dial)
}

// release closes the receiver's file.
func (s *shipment) release() {
	if s.receiver != nil && s.to.up() && s.to.processNo == s.toProcess {
		s.receiver.Close()
		if s.to.receipt == s {
			s.to.receipt = nil
		}
	}
	s.receiver = nil
}

func (s *shipment) dial() {
	if s.over {
		return
	}
	s.toProcess = 0
	s.hop(s.from, s.to, func() {
		to := s.to
		if s.from.refuses(to.id, to.identity.Incarnation) || to.refuses(s.from.id, s.from.identity.Incarnation) {
			s.finish(false)
			return
		}
		s.toProcess = to.processNo
		if other := to.receipt; other != nil && other != s {
			if other.from != s.from && s.msg.Term <= other.msg.Term {
				s.finish(false)
				return
			}
			other.release()
		}
		var offset int64
		ok := to.onDisk(func() (err error) {
			s.receiver, offset, err = to.dir.ReceiveSnapshot(s.file.ID, s.file.Meta, s.file.Size)
			return s.received(err)
		})
		if !ok || s.receiver == nil {
			s.finish(false)
			return
		}
		to.receipt = s
		if offset > 0 {
			to.w.Marks.TransferResumed.reach()
		}
		s.hop(to, s.from, func() { s.chunk(offset) })
	})
}

// replay sends the message about the snapshot again, as if the answer had been lost.
func (s *shipment) replay() {
	w := s.from.w
	rng := w.net.link(s.from, s.to).rng
	if rng.Int64N(1000) >= 10*w.plan.Knobs.ReplayPermille {
		return
	}
	s.to.after(exponential(rng, 1_000_000), func() {
		w.Marks.SnapshotReplayed.reach()
		s.to.receive(&s.msg)
	})
}

// misplace sends a chunk with a wrong offset before the next correct one.
func (s *shipment) misplace(offset int64) {
	w := s.from.w
	rng := w.net.link(s.from, s.to).rng
	if rng.Int64N(1000) >= w.plan.Knobs.DuplicatePermille {
		return
	}
	at := rng.Int64N(s.file.Size)
	if at == offset {
		return
	}
	w.Marks.ChunkMisplaced.reach()
	chunk := s.raw[at:min(s.file.Size, at+int64(w.plan.Knobs.ChunkBytes))]
	if err := s.receiver.Append(chunk, at); !errors.Is(err, wal.ErrSnapshotOffset) {
		w.fail("order of chunks", "%s accepts bytes at offset %d of a snapshot instead of %d: %v",
			s.to.id, at, offset, err)
	}
}

// received distinguishes a disk failure, which ends the process, from a refused snapshot.
func (s *shipment) received(err error) error {
	if err == nil || errors.Is(err, errInjected) {
		return err
	}
	if s.receiver != nil {
		s.receiver.Close()
		s.receiver = nil
	}
	return nil
}

func (s *shipment) chunk(offset int64) {
	size := min(int64(s.from.w.plan.Knobs.ChunkBytes), s.file.Size-offset)
	s.hop(s.from, s.to, func() {
		to := s.to
		if to.receipt != s {
			s.broken()
			return
		}
		done := false
		ok := to.onDisk(func() error {
			if size > 0 {
				s.misplace(offset)
				if err := s.receiver.Append(s.raw[offset:offset+size], offset); err != nil {
					return s.received(err)
				}
			}
			done = offset+size == s.file.Size
			if done {
				_, err := s.receiver.Commit()
				return s.received(err)
			}
			return nil
		})
		switch {
		case !ok:
			s.broken()
		case s.receiver == nil:
			to.receipt = nil
			s.finish(false)
		case done:
			to.receipt = nil
			s.receiver = nil
			to.w.Marks.SnapshotReceived.reach()
			leads, _ := s.from.leads()
			to.w.Marks.TransferAcrossLeaders.reachIf(!leads)
			to.w.gotSnapshot(to)
			if !to.up() {
				s.broken()
				return
			}
			to.receive(&s.msg)
			s.replay()
			s.hop(to, s.from, func() { s.finish(true) })
		default:
			s.tries = 0
			s.hop(to, s.from, func() { s.chunk(offset + size) })
		}
	})
}
