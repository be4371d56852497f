package replica

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"sort"
	"sync"
	"time"

	"redoubt/raft"
)

// WAIT counts the members that have an entry on their disks. Only the leader knows them. So another node
// asks the leader while it has clients that wait. All of them share one RPC.
//
// The RPC has methodProgress, and its body is the previous answer or null. The answer is matchIndexes
// as JSON. The leader sends it as soon as it differs from the previous one, or after progressHold.

const methodProgress = "progress"

const (
	progressHold    = 250 * time.Millisecond
	progressTimeout = progressHold + time.Second
	progressRetry   = 50 * time.Millisecond
)

// matchIndexes has the newest committed entry that each member has on its disk. It leaves out members that the
// leader has not heard for an election timeout, as Redis leaves out replicas without a connection.
type matchIndexes map[raft.NodeID]uint64

// progressOf returns what a leader knows. Entries above its commit index do not count. It may have been
// replaced without knowing it, and then the cluster has other entries with these indexes.
func progressOf(s *Status) matchIndexes {
	p := matchIndexes{s.ID: min(s.Persisted, s.Commit)}
	for _, peer := range s.Peers {
		if !peer.Active {
			continue
		}
		p[peer.ID] = min(peer.Match, s.Commit)
	}
	return p
}

// acked counts the other members that have a committed entry. reported is from the leader, and may be nil.
func acked(s *Status, reported matchIndexes, index uint64) (count int) {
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
	w := &ackWaiter{others: others, index: index, count: make(chan int, 1)}
	n.raft.post(w)
	for ended := ctx.Done(); ; {
		select {
		case count := <-w.count:
			return count
		case <-ended:
			ended = nil
			n.raft.post(ackWaitEnded{w})
		case <-n.life.dead:
			return acked(n.Recent(), nil, index)
		}
	}
}

// ackWaiter is a caller of AwaitAcked.
type ackWaiter struct {
	others int
	index  uint64
	count  chan int // gets the result
}

func (w *ackWaiter) handle(r *raftLoop) {
	r.ackWaiters = slices.Insert(r.ackWaiters, r.ackWaiters.search(w.others, w.index+1), w)
}

// ackWaitEnded gives a waiter the count that there is now, unless it has its result.
type ackWaitEnded struct{ waiter *ackWaiter }

func (e ackWaitEnded) handle(r *raftLoop) {
	if i := slices.Index(r.ackWaiters, e.waiter); i >= 0 {
		r.ackWaiters = slices.Delete(r.ackWaiters, i, i+1)
		reported, _ := r.progress.get()
		e.waiter.count <- acked(new(r.status()), reported, e.waiter.index)
	}
}

// ackWaiters are sorted by the number of members that they need, and then by their index. Members that lack an
// entry also lack all later ones. So the work of a turn does not grow with the waiters that stay.
type ackWaiters []*ackWaiter

// search returns the position of the first waiter that is not before these values.
func (list ackWaiters) search(others int, index uint64) int {
	return sort.Search(len(list), func(i int) bool {
		return cmp.Or(cmp.Compare(list[i].others, others), cmp.Compare(list[i].index, index)) >= 0
	})
}

// wake answers the waiters for which enough of the members have the entry, and returns the others.
func (list ackWaiters) wake(members int, acked func(index uint64) int) ackWaiters {
	for others := range members + 1 {
		for from := range uint64(2) { // index 0 is no entry, and has a rule of its own
			first := list.search(others, from)
			end := first
			for ; end < len(list) && list[end].others == others; end++ {
				count := acked(list[end].index)
				if count < others {
					break
				}
				list[end].count <- count
			}
			list = slices.Delete(list, first, end)
		}
	}
	return list
}

// wakeAckWaiters is called at the end of each turn.
func (r *raftLoop) wakeAckWaiters() {
	if len(r.ackWaiters) == 0 {
		return
	}
	s := r.status()
	if reported, hasAsked := r.progress.get(); hasAsked || s.Role == raft.Leader {
		count := func(index uint64) int { return acked(&s, reported, index) }
		r.ackWaiters = r.ackWaiters.wake(len(s.Config.Members), count)
	}
}

// progressWatch is what a node has heard from the leader since its clients began to wait.
type progressWatch struct {
	mu        sync.Mutex
	callers   int  // of AwaitAcked
	isRunning bool // askForProgress
	hasAsked  bool // the first RPC has ended, with or without an answer
	reported  matchIndexes

	newestCall time.Time
	called     chan struct{} // gets a token at each call
}

func (w *progressWatch) get() (_ matchIndexes, hasAsked bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.reported, w.hasAsked
}

func (w *progressWatch) set(p matchIndexes) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.reported, w.hasAsked = p, true
}

// isUrgent reports whether a caller has come a moment ago. The others wait for a member that is down or far
// behind. For them, an RPC after each write would be a waste.
func (w *progressWatch) isUrgent() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return time.Since(w.newestCall) < progressHold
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
		w.isRunning, w.called = true, make(chan struct{}, 1)
		go n.askForProgress(w.called)
	}
	w.newestCall = time.Now()
	select {
	case w.called <- struct{}{}:
	default:
	}
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.callers--
	}
}

func (n *Node) askForProgress(called <-chan struct{}) {
	var known matchIndexes
	for n.progress.goesOn() {
		var ok bool
		known, ok = n.askLeaderForProgress(known)
		n.progress.set(known)
		n.raft.inTurn(func() {}) // at its end the waiters count again
		if ok && n.progress.isUrgent() {
			continue
		}
		hurry := called
		if !ok {
			hurry = nil
		}
		select {
		case <-time.After(progressRetry):
		case <-hurry:
		case <-n.life.dead:
			return
		}
	}
}

func (n *Node) askLeaderForProgress(known matchIndexes) (p matchIndexes, ok bool) {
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
	var known matchIndexes
	if json.Unmarshal(body, &known) != nil {
		return nil, false
	}
	ctx, cancel := context.WithTimeout(ctx, progressHold)
	defer cancel()
	var now matchIndexes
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
