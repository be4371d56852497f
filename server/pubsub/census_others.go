package pubsub

import (
	"maps"
	"math"
	"slices"
	"time"

	"redoubt/fsm"
	"redoubt/internal/wire"
	"redoubt/raft"
	"redoubt/replica"
)

const (
	// maxCensusBytes limits the memory for the names of one other node. Further names are not counted.
	maxCensusBytes = 128 << 20
	// The memory of a name besides its text. A pattern is also in the index.
	censusNameBytes, censusPatternBytes = 64, 384
)

// census has the numbers of subscribers that another node has reported. The lock of the hub guards it.
type census struct {
	series, number uint64 // of the newest report
	counts         [Monitor]map[string]int
	patterns       prefixIndex[string]
	bytes          int
	wasFull        bool
	expiry         *time.Timer
}

func isOtherMember(st *replica.Status, id raft.NodeID) bool {
	return id != st.ID && slices.ContainsFunc(st.Config.Members, func(m raft.Member) bool { return m.ID == id })
}

// TakeReport answers a question with Topic. census.go has the format.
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
		c = h.newCensus(from, series)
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
			h.config.Log.Warn("some subscribers of another node are not counted: it has too many channels", "event", "too_many_channels", "peer", from)
		}
	}
	return nil, true
}

// newCensus replaces what a node has reported. The caller holds the lock of the hub.
func (h *Hub) newCensus(from raft.NodeID, series uint64) *census {
	c := &census{series: series}
	for k := range c.counts {
		c.counts[k] = map[string]int{}
	}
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
func (c *census) set(k Kind, name string, count int) bool {
	bytes := len(name) + censusNameBytes
	if k == Pattern {
		bytes = len(name) + censusPatternBytes
	}
	switch isKnown := c.counts[k][name] > 0; {
	case isKnown && count > 0:
		c.counts[k][name] = count
	case isKnown:
		c.bytes -= bytes
		delete(c.counts[k], name)
		if k == Pattern {
			c.patterns.remove(prefixOf(name), name)
		}
	case count == 0:
	case c.bytes+bytes > maxCensusBytes:
		return false
	default:
		c.bytes += bytes
		c.counts[k][name] = count
		if k == Pattern {
			c.patterns.add(prefixOf(name), name)
		}
	}
	return true
}

// receiversElsewhere returns how many clients of other nodes get a message. Their patterns have their
// own budget, and are not counted while it is used up. The caller holds h.mu.
func (h *Hub) receiversElsewhere(k Kind, m *fsm.Message) (n int) {
	for _, c := range h.others {
		n += c.counts[k][string(m.Channel)]
		if !m.Shard {
			h.othersBudget.eachMatch(&c.patterns, m.Channel, func(pattern string) { n += c.counts[Pattern][pattern] }, func() bool { return false })
		}
	}
	return n
}

// Names returns the names of a kind with at least one subscriber in the cluster.
func (h *Hub) Names(k Kind) []string {
	h.mu.Lock()
	names := slices.Collect(maps.Keys(h.audiences[k]))
	for _, c := range h.others {
		names = slices.AppendSeq(names, maps.Keys(c.counts[k]))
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
		n += c.counts[k][name]
	}
	return n
}
