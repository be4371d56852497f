package pubsub

import (
	"cmp"
	"context"
	"encoding/binary"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"redoubt/fsm"
	"redoubt/internal/shrink"
	"redoubt/internal/wire"
	"redoubt/raft"
	"redoubt/replica"
)

// PUBLISH and PUBSUB count the subscribers of all nodes. So each node reports to all others how many
// subscribers it has for each name, and the commands only read memory. This file sends the reports, and
// counts.go receives them. The log knows nothing about them.
//
// A report is a call of RPCMethod:
//
//	series  uvarint  random; a new series replaces everything that the node has reported
//	number  uvarint  of the report in its series, from 0
//	node    text     the sender; a text is a uvarint length and the bytes
//	names            to the end: kind uvarint, subscribers uvarint, name text
//
// The answer is empty, or unknownSeries.

// RPCMethod is the method of reports. Nodes of other versions use it too.
const RPCMethod = "subscribers"

const unknownSeries = "unknown series"

const (
	// reportEvery is the time between two reports while nothing changes, or after a failure.
	reportEvery = 250 * time.Millisecond
	// maxReportBytes is the size at which a report gets no more names. Longer names are not reported.
	maxReportBytes = 64 << 10
	// forgetAfterTimeouts: the subscribers of a silent node count for this many times ReportTimeout.
	forgetAfterTimeouts = 6
)

// subject is what a client subscribes to.
type subject struct {
	kind Kind
	name string
}

// recipient is a member that gets the reports of this node. The lock of the hub guards it.
type recipient struct {
	id raft.NodeID
	// changed has the names that are not reported yet, and whether the member may count subscribers for them. It is nil
	// while there is no series.
	changed  map[subject]bool
	isSilent bool          // the last report timed out, so clients do not wait for the next one
	next     chan struct{} // closed at the end of the next round; nil if nobody wants one
	running  bool          // a goroutine does the rounds

	// Used only by that goroutine:
	series, number uint64
	answeredAt     time.Time
}

// noteChange records that the number of subscribers of a name has changed. isNew: it had none. The caller holds h.mu.
//
// Clients can be faster than the reports, and no client counts a name that it has left. So a name that comes and goes
// between two reports is forgotten.
func (h *Hub) noteChange(k Kind, name string, isNew bool) {
	h.isMonitored.Store(h.subscribers[Monitor].Len() > 0)
	if k == Monitor || len(name) > maxReportBytes {
		return
	}
	for _, r := range h.recipients {
		isKnown, isNoted := r.changed[subject{k, name}]
		switch {
		case r.changed == nil:
		case !isNoted:
			r.changed[subject{k, name}] = !isNew
		case !isKnown && h.countOwn(k, name) == 0:
			delete(r.changed, subject{k, name})
		}
	}
}

// AwaitReports returns when the other members know the present subscriptions. It does not wait for
// members that are down or silent, and not longer than ReportTimeout.
func (h *Hub) AwaitReports() {
	rounds := h.startReports()
	if len(rounds) == 0 {
		return
	}
	timeout := time.NewTimer(h.config.ReportTimeout())
	defer timeout.Stop()
	for _, ended := range rounds {
		select {
		case <-ended:
		case <-timeout.C:
			return
		case <-h.config.Closing:
			return
		}
	}
}

// startReports asks for a round with each member. It returns those for which a client should wait.
func (h *Hub) startReports() (rounds []chan struct{}) {
	st := h.config.Node.Recent()
	h.mu.Lock()
	defer h.mu.Unlock()
	h.recipients = slices.DeleteFunc(h.recipients, func(r *recipient) bool { return !isOtherMember(st, r.id) })
	for _, m := range st.Config.Members {
		if m.ID != st.ID && !slices.ContainsFunc(h.recipients, func(r *recipient) bool { return r.id == m.ID }) {
			h.recipients = append(h.recipients, &recipient{id: m.ID})
		}
	}
	for _, r := range h.recipients {
		if r.next == nil {
			r.next = make(chan struct{})
		}
		if !r.isSilent {
			rounds = append(rounds, r.next)
		}
		if !r.running {
			r.running = true
			go h.reportTo(r)
		}
	}
	if !h.repeats {
		h.repeats = true
		time.AfterFunc(reportEvery, h.repeatReports)
	}
	return rounds
}

// repeatReports goes on as long as there is something to report, or a member is silent.
func (h *Hub) repeatReports() {
	h.mu.Lock()
	h.repeats = false
	again := h.subscribers[Channel].Len()+h.subscribers[Pattern].Len()+h.subscribers[ShardChannel].Len() > 0 ||
		slices.ContainsFunc(h.recipients, func(r *recipient) bool {
			return r.running || r.isSilent || len(r.changed) > 0
		})
	h.mu.Unlock()
	select {
	case <-h.config.Closing:
	default:
		if again {
			h.startReports()
		}
	}
}

// reportTo does rounds while somebody wants one. A round reports all changes since the last one, so
// many clients share it.
func (h *Hub) reportTo(r *recipient) {
	for {
		h.mu.Lock()
		ended, hasSeries := r.next, r.changed != nil
		r.next, r.running = nil, ended != nil
		h.mu.Unlock()
		if ended == nil {
			return
		}
		if (!hasSeries || h.reportChanges(r) == unknown) && h.beginSeries(r) {
			h.reportChanges(r)
		}
		close(ended)
	}
}

// beginSeries reports whether the member has accepted a new series. Then all names count as changed.
func (h *Hub) beginSeries(r *recipient) bool {
	r.series, r.number = rand.Uint64(), 0
	if h.report(r, nil) != accepted {
		return false
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	r.changed = map[subject]bool{}
	for k, all := range h.subscribers[:Monitor] {
		for name := range all.All() {
			r.changed[subject{Kind(k), name}] = false
		}
	}
	return true
}

// reportChanges sends at least one report. Without a change, that shows that this node is alive.
func (h *Hub) reportChanges(r *recipient) outcome {
	h.mu.Lock()
	changed := r.changed
	r.changed = map[subject]bool{}
	h.mu.Unlock()
	for rest := slices.Collect(maps.Keys(changed)); ; {
		names, n := h.describe(r, rest)
		result := h.report(r, names)
		if result == accepted {
			rest = rest[n:]
			if len(rest) == 0 {
				return accepted
			}
			continue
		}
		h.mu.Lock()
		for _, to := range rest {
			r.changed[to] = true
		}
		isForgotten := result == unknown || time.Since(r.answeredAt) > h.forgetAfter()
		if isForgotten || h.leftBytes(r) > h.queueLimitBytes() {
			r.changed = nil // the next round begins a new series
		}
		h.mu.Unlock()
		return result
	}
}

// leftBytes returns the memory of the unreported names that have no subscriber. The caller holds h.mu.
func (h *Hub) leftBytes(r *recipient) (bytes int) {
	for to := range r.changed {
		if h.countOwn(to.kind, to.name) == 0 {
			bytes += len(to.name) + queuedMessageBytes
		}
	}
	return bytes
}

// describe encodes the first n subjects, as many as one report takes.
func (h *Hub) describe(r *recipient, list []subject) (names []byte, n int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for ; n < len(list) && len(names) < maxReportBytes; n++ {
		to := list[n]
		if _, isNoted := r.changed[to]; isNoted { // this report has its present number
			r.changed[to] = true
		}
		if len(to.name) <= maxReportBytes {
			names = binary.AppendUvarint(names, uint64(to.kind))
			names = wire.AppendSized(binary.AppendUvarint(names, uint64(h.countOwn(to.kind, to.name))), to.name)
		}
	}
	return names, n
}

// outcome is what has happened to a report.
type outcome uint8

const (
	accepted outcome = iota
	unknown          // the member does not know the series
	lost
)

func (h *Hub) report(r *recipient, names []byte) outcome {
	body := binary.AppendUvarint(binary.AppendUvarint(nil, r.series), r.number)
	body = append(wire.AppendSized(body, string(h.config.Node.Recent().ID)), names...)
	r.number++
	ctx, cancel := context.WithTimeout(context.Background(), h.config.ReportTimeout())
	defer cancel()
	answer, err := h.config.Node.Call(ctx, r.id, RPCMethod, body)
	h.mu.Lock()
	r.isSilent = err != nil && ctx.Err() != nil
	h.mu.Unlock()
	switch {
	case err != nil:
		return lost
	case len(answer) > 0:
		return unknown
	}
	r.answeredAt = time.Now()
	return accepted
}

func (h *Hub) forgetAfter() time.Duration {
	return forgetAfterTimeouts * h.config.ReportTimeout()
}

const (
	// maxCountsBytes limits the memory for the names of one other node. Further names are not counted.
	maxCountsBytes = 128 << 20
	// The memory of a name besides its text. A pattern is also in the index.
	countNameBytes, countPatternBytes = 64, 384
	// arenaChunkBytes is the unit in which names get their memory.
	arenaChunkBytes = 32 << 10
)

// remoteCounts has the numbers of subscribers that another node has reported. The lock of the hub guards it.
type remoteCounts struct {
	series, number  uint64 // of the newest report
	counts          [Monitor]shrink.Map[string, int]
	patterns        prefixIndex[string]
	bytes, maxBytes int
	wasFull         bool
	expiry          *time.Timer

	// The names are in an arena. Each of many small strings could keep a whole page of the heap, and this node has no
	// client that it could close for that.
	chunk      *strings.Builder // the newest one
	arenaBytes int              // of all names since the last compaction
}

func isOtherMember(st *replica.Status, id raft.NodeID) bool {
	return id != st.ID && slices.ContainsFunc(st.Config.Members, func(m raft.Member) bool { return m.ID == id })
}

// TakeReport serves a call of RPCMethod.
func (h *Hub) TakeReport(body []byte) (answer []byte, ok bool) {
	r := wire.Decoder{Rest: body}
	series, number, from := r.Uvarint(), r.Uvarint(), raft.NodeID(r.Sized())
	if r.Failed || !isOtherMember(h.config.Node.Recent(), from) {
		return nil, false
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	c := h.others[from]
	switch {
	case number == 0:
		c = h.newRemoteCounts(from, series)
	case c == nil || c.series != series:
		return []byte(unknownSeries), true
	case number <= c.number: // a later report has overtaken it, and has its names too
		return nil, true
	}
	c.number = number
	c.expiry.Reset(h.forgetAfter())
	for len(r.Rest) > 0 {
		k, count, name := r.Uvarint(), r.Uvarint(), string(r.Sized())
		if r.Failed || k >= uint64(len(c.counts)) || count > math.MaxInt32 {
			return nil, false
		}
		if !c.set(Kind(k), name, int(count)) && !c.wasFull {
			c.wasFull = true
			h.config.Log.Warn("some subscribers of another node are not counted: it has too many channels",
				"event", "too_many_channels", "peer", from)
		}
	}
	if c.arenaBytes > c.bytes+c.bytes/2+arenaChunkBytes {
		c.compact()
	}
	return nil, true
}

// newRemoteCounts replaces what a node has reported. The caller holds the lock of the hub.
func (h *Hub) newRemoteCounts(from raft.NodeID, series uint64) *remoteCounts {
	others := max(len(h.config.Node.Recent().Config.Members)-1, 1)
	shareBytes := cmp.Or(h.config.MaxRemoteBytes/others, maxCountsBytes)
	c := &remoteCounts{series: series, maxBytes: min(shareBytes, maxCountsBytes)}
	c.expiry = time.AfterFunc(h.forgetAfter(), func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		if h.others[from] == c {
			delete(h.others, from)
		}
	})
	if former := h.others[from]; former != nil {
		former.expiry.Stop()
	}
	h.others[from] = c
	return c
}

// set returns false if there is no room for the name.
func (c *remoteCounts) set(k Kind, name string, count int) bool {
	bytes := len(name) + countNameBytes
	if k == Pattern {
		bytes = len(name) + countPatternBytes
	}
	switch isKnown := c.counts[k].Get(name) > 0; {
	case isKnown && count > 0:
		c.counts[k].Set(c.store(name), count) // a map replaces its key too
	case isKnown:
		c.bytes -= bytes
		c.counts[k].Delete(name)
		if k == Pattern {
			c.patterns.remove(prefixOf(name), name)
		}
	case count == 0:
	case c.bytes+bytes > c.maxBytes:
		return false
	default:
		c.bytes += bytes
		name = c.store(name)
		c.counts[k].Set(name, count)
		if k == Pattern {
			c.patterns.add(prefixOf(name), name)
		}
	}
	return true
}

// store returns a copy of a name in the arena.
func (c *remoteCounts) store(name string) string {
	if c.chunk == nil || c.chunk.Cap()-c.chunk.Len() < len(name) {
		c.chunk = &strings.Builder{}
		c.chunk.Grow(max(arenaChunkBytes, len(name)))
	}
	c.chunk.WriteString(name)
	c.arenaBytes += len(name)
	return c.chunk.String()[c.chunk.Len()-len(name):]
}

// compact moves all names to a new arena.
func (c *remoteCounts) compact() {
	old := c.counts
	c.counts, c.patterns = [Monitor]shrink.Map[string, int]{}, prefixIndex[string]{}
	c.bytes, c.chunk, c.arenaBytes = 0, nil, 0
	for k := range old {
		for name, count := range old[k].All() {
			c.set(Kind(k), name, count)
		}
	}
}

// receiversElsewhere returns how many clients of other nodes get a message. Their patterns have their
// own budget, and are not counted while it is used up. The caller holds h.mu.
func (h *Hub) receiversElsewhere(k Kind, m *fsm.Message) (n int) {
	for _, c := range h.others {
		n += c.counts[k].Get(string(m.Channel))
		if !m.Shard {
			count := func(pattern string) { n += c.counts[Pattern].Get(pattern) }
			h.othersBudget.eachMatch(&c.patterns, m.Channel, count, func() bool { return false })
		}
	}
	return n
}

// Names returns the names of a kind with at least one subscriber in the cluster.
func (h *Hub) Names(k Kind) []string {
	h.listing.Lock()
	defer h.listing.Unlock()
	h.mu.Lock()
	count := h.subscribers[k].Len()
	for _, c := range h.others {
		count += c.counts[k].Len()
	}
	names := slices.AppendSeq(make([]string, 0, count), h.subscribers[k].Keys())
	for _, c := range h.others {
		names = slices.AppendSeq(names, c.counts[k].Keys())
	}
	h.mu.Unlock()
	slices.Sort(names)
	return slices.Compact(names)
}

// Count returns the number of subscribers of a name in the cluster.
func (h *Hub) Count(k Kind, name string) int {
	h.mu.Lock()
	defer h.mu.Unlock()
	n := h.countOwn(k, name)
	for _, c := range h.others {
		n += c.counts[k].Get(name)
	}
	return n
}
