package replica

import (
	"context"
	"encoding/json"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"redoubt/raft"
)

// WAIT counts the members that have an entry on their disks. Only the leader knows them. So another node
// asks the leader while it has clients that wait. All of them share one RPC.
//
// The RPC has methodProgress, and its body is the previous answer or null. The answer is a progress
// as JSON. The leader sends it as soon as it differs from the previous one, or after progressHold.

const methodProgress = "progress"

const (
	progressHold    = 250 * time.Millisecond
	progressTimeout = progressHold + time.Second
	progressRetry   = 50 * time.Millisecond
)

// progress has the newest committed entry that each member has on its disk. It leaves out members that the
// leader has not heard for an election timeout, as Redis leaves out replicas without a connection.
type progress map[raft.NodeID]uint64

// progressOf returns what a leader knows. Entries above its commit index do not count. It may have been
// replaced without knowing it, and then the cluster has other entries with these indexes.
func progressOf(s *Status) progress {
	p := progress{s.ID: min(s.Persisted, s.Commit)}
	for _, peer := range s.Peers {
		if !peer.Active {
			continue
		}
		p[peer.ID] = min(peer.Match, s.Commit)
	}
	return p
}

// acked counts the other members that have a committed entry. reported is from the leader, and may be nil.
func acked(s *Status, reported progress, index uint64) (count int) {
	if s.Role == raft.Leader {
		reported = progressOf(s)
	}
	for _, m := range s.Config.Members {
		if newest, ok := reported[m.ID]; ok && newest >= index && m.ID != s.ID {
			count++
		}
	}
	// A majority has a committed entry, whatever the leader says. Index 0 is no entry: then only a leader
	// shows that there is a majority.
	if index <= s.Commit && (index > 0 || s.Leader != "") {
		return max(count, s.Config.Count(raft.Voter)/2)
	}
	return count
}

// AwaitAcked waits until the given number of other members have all entries up to index on their
// disks, or until ctx ends. It returns how many have them. If the leader does not answer, that is only
// what a committed entry guarantees: a majority.
func (n *Node) AwaitAcked(ctx context.Context, index uint64, others int) int {
	defer n.watchProgress()()
	var count atomic.Int64 // a turn may still set it after ctx has ended
	isEnough := func(s *Status) bool {
		reported, hasAsked := n.progress.get()
		count.Store(int64(acked(s, reported, index)))
		return count.Load() >= int64(others) && (hasAsked || s.Role == raft.Leader)
	}
	if n.await(ctx, isEnough) != nil { // ctx may have ended before the first count
		_ = n.await(context.Background(), func(s *Status) bool { isEnough(s); return true })
	}
	return int(count.Load())
}

// progressWatch is what a node has heard from the leader since its clients began to wait.
type progressWatch struct {
	mu        sync.Mutex
	callers   int  // of AwaitAcked
	isRunning bool // askForProgress
	hasAsked  bool // the first RPC has ended, with or without an answer
	reported  progress
}

func (w *progressWatch) get() (_ progress, hasAsked bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.reported, w.hasAsked
}

func (w *progressWatch) set(p progress) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.reported, w.hasAsked = p, true
}

// goesOn reports whether anybody waits. If not, askForProgress must end.
func (w *progressWatch) goesOn() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.callers == 0 {
		w.isRunning, w.hasAsked, w.reported = false, false, nil
	}
	return w.isRunning
}

// watchProgress keeps n.progress up to date until stop is called.
func (n *Node) watchProgress() (stop func()) {
	w := &n.progress
	w.mu.Lock()
	defer w.mu.Unlock()
	w.callers++
	if !w.isRunning {
		w.isRunning = true
		go n.askForProgress()
	}
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.callers--
	}
}

// progressEvent causes a turn, at whose end the waiters count again.
type progressEvent struct{}

func (progressEvent) handle(*Node) {}

func (n *Node) askForProgress() {
	var known progress
	for n.progress.goesOn() {
		var ok bool
		known, ok = n.askLeaderForProgress(known)
		n.progress.set(known)
		n.post(progressEvent{})
		if !ok {
			select {
			case <-time.After(progressRetry):
			case <-n.dead:
				return
			}
		}
	}
}

func (n *Node) askLeaderForProgress(known progress) (p progress, ok bool) {
	s := n.Recent()
	if s.Leader == "" || s.Leader == s.ID {
		return nil, false
	}
	ctx, cancel := context.WithTimeout(context.Background(), progressTimeout)
	defer cancel()
	body, _ := json.Marshal(known) // numbers and strings cannot fail
	answer, err := n.Call(ctx, s.Leader, methodProgress, body)
	if err != nil || json.Unmarshal(answer, &p) != nil {
		return nil, false
	}
	return p, true
}

// serveProgress answers the RPC methodProgress. Only the leader can.
func (n *Node) serveProgress(ctx context.Context, body []byte) (answer []byte, ok bool) {
	var known progress
	if json.Unmarshal(body, &known) != nil {
		return nil, false
	}
	ctx, cancel := context.WithTimeout(ctx, progressHold)
	defer cancel()
	var now progress
	err := n.await(ctx, func(s *Status) bool {
		now = nil
		if s.Role == raft.Leader {
			now = progressOf(s)
		}
		return now == nil || !maps.Equal(now, known)
	})
	if err != nil {
		return body, true
	}
	answer, err = json.Marshal(now)
	return answer, now != nil && err == nil
}
