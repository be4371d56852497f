package replica

import (
	"errors"
	"sync"
	"time"

	"redoubt/metrics"
	"redoubt/raft"
	"redoubt/replica/peer"
	"redoubt/wal"
)

// A follower that refuses a snapshot usually has a full disk, and would immediately refuse it
// again. So the next attempt comes after a pause, which doubles each time.
const (
	minSnapshotPause = 100 * time.Millisecond
	maxSnapshotPause = 5 * time.Second
)

// snapshotPauses has the current pause of each follower that has refused a snapshot.
type snapshotPauses struct {
	mu   sync.Mutex
	last map[raft.NodeID]time.Duration
}

// after returns how long to wait after a transfer with this result.
func (p *snapshotPauses) after(to raft.NodeID, ok bool) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if ok {
		delete(p.last, to)
		return 0
	}
	p.last[to] = min(max(2*p.last[to], minSnapshotPause), maxSnapshotPause)
	return p.last[to]
}

var errNoSnapshot = errors.New("replica: there is no snapshot")

// sendSnapshot sends the newest snapshot file to a follower. After a failure the machine is
// informed when the pause is over, because it starts the next attempt immediately.
func (n *Node) sendSnapshot(send SnapshotSend) {
	to, began := send.To, time.Now()
	done := func(err error) {
		if !errors.Is(err, peer.ErrGivenUp) {
			n.metrics.Snapshot.Observe(metrics.SnapshotSend, time.Since(began).Seconds(), err)
		}
		tell := func() { n.post(snapshotSentEvent{send, err == nil}) }
		if pause := n.pauses.after(to, err == nil); pause > 0 {
			time.AfterFunc(pause, tell)
			return
		}
		tell()
	}
	core := n.machine.Core
	_, term := core.Leader()
	msg := raft.Message{
		Type: raft.MsgSnapshot, From: core.ID(), To: to, Term: term,
		Incarnation: n.config.Identity.Incarnation,
	}
	n.wg.Go(func() {
		file, ok, err := n.config.DataDir.LatestSnapshot()
		switch {
		case wal.IsPassing(err):
			n.log.Warn("snapshot not sent", "event", "snapshot", "peer", to, "err", err)
			done(err)
		case err != nil:
			n.fence(err)
			done(err)
		case !ok:
			done(errNoSnapshot)
		default:
			msg.Snapshot = &file.Meta
			n.transport.SendSnapshot(msg, file, done)
		}
	})
}
