package sim

import (
	"errors"
	"io"

	"redoubt/raft"
	"redoubt/replica/machine"
	"redoubt/replica/peer"
	"redoubt/replica/valuefile"
	"redoubt/wal"
)

// shipment is the transmission of a snapshot file to a follower.
type shipment struct {
	from, to               *node
	fromProcess, toProcess uint64
	run                    uint64 // of the sender's machine
	msg                    peer.Message
	file                   wal.SnapshotFile
	values                 valuefile.Manifest
	contents               [][]byte // of the value files and the snapshot
	raw                    []byte   // what the receiver had at the beginning of this attempt, and then the rest
	receiver               peer.Receiver
	tries                  int  // consecutive attempts without progress
	over                   bool // finished, or replaced by the transfer of a newer snapshot
}

const shipmentTries = 5

// sendSnapshot sends the newest snapshot file to a follower, like the replica and package peer.
func (n *node) sendSnapshot(send machine.SnapshotSend) {
	_, term := n.machine.Core.Leader()
	id := send.To
	s := &shipment{from: n, to: n.w.node(id), fromProcess: n.processNo, run: send.Run}
	if !n.onDisk(func() error { return s.read() }) {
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
	if s.contents == nil {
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

// read reads all files of the transfer. It leaves no contents if the next attempt may succeed.
func (s *shipment) read() error {
	out, err := s.from.values.Files.Send(func() bool { return false })
	if errors.Is(err, valuefile.ErrNoSnapshot) {
		return nil
	} else if err != nil {
		return err
	}
	defer out.Close()
	f, err := out.Snapshot.OpenRaw()
	if err != nil {
		return err
	}
	defer f.Close()
	all := make([]byte, out.Bytes())
	if _, err := io.ReadFull(out.Missing(f, make([]int64, len(out.Values)+1)), all); errors.Is(err, errInjected) {
		return err
	} else if err != nil {
		return out.Check()
	}
	s.file, s.values = out.Snapshot, out.Values
	for _, size := range out.Sizes() {
		s.contents, all = append(s.contents, all[:size]), all[size:]
	}
	return nil
}

// offer opens the receiver, and returns the offset at which the transfer goes on.
func (s *shipment) offer() (offset int64, err error) {
	if to := s.to; to.rng.IntN(4) == 0 && (to.values.Stats().Files > 0 || to.rng.IntN(4) == 0) { // its files fill it
		to.postSoon(func(m *machine.Machine) { m.LacksRoomFor(s.msg.Message, true, 0) })
		return 0, wal.ErrNoSpace
	}
	var r peer.Receiver
	if s.file.IsThin {
		r, err = s.to.values.Files.Receive(s.file.ID, s.file.Meta, s.file.Size, s.values)
	} else {
		r, _, err = s.to.dir.ReceiveSnapshot(s.file.ID, s.file.Meta, s.file.Size)
	}
	if err != nil {
		return 0, err
	}
	var had, missing []byte
	for i, stored := range r.Stored() {
		had, missing = append(had, s.contents[i][:stored]...), append(missing, s.contents[i][stored:]...)
		s.to.w.Marks.ValueFileResumed.reachIf(i < len(s.values) && stored > 0 && stored < s.values[i].Size)
	}
	s.receiver, s.raw = r, append(had, missing...)
	return int64(len(had)), nil
}

func (s *shipment) size() int64 { return int64(len(s.raw)) }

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
			offset, err = s.offer()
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
	at := rng.Int64N(s.size())
	if at == offset {
		return
	}
	w.Marks.ChunkMisplaced.reach()
	chunk := s.raw[at:min(s.size(), at+int64(w.plan.Knobs.ChunkBytes))]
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
	size := min(int64(s.from.w.plan.Knobs.ChunkBytes), s.size()-offset)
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
			done = offset+size == s.size()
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
			to.w.Marks.ValueFilesReceived.reachIf(len(s.values) > 0)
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
