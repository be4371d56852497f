package peer

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"redoubt/internal/progress"
	"redoubt/internal/tlsconf"
	"redoubt/raft"
	"redoubt/replica/memory"
	"redoubt/replica/valuefile"
	"redoubt/wal"
)

// Identity is what a node proves about itself when a connection opens.
type Identity struct {
	ClusterID   string
	NodeID      raft.NodeID
	Incarnation uint64
	Addr        string // the node's address, for nodes that do not know it yet
	ClusterAddr string // the node's address for clients of Redis Cluster, or ""
	Version     string // version of redoubt, for logs only
}

// Handler has the node's functions for the transport. All are required. Several goroutines call
// them, for each connection in order. A function must not block for long, because its connection
// reads nothing meanwhile.
type Handler struct {
	// Message receives a message, which then belongs to the node. The connection has proven From,
	// To and Incarnation.
	Message func(m Message)
	// ServeRPC answers the Ask of another node. Each call has its own goroutine and may wait until ctx
	// ends. ok is false for an unknown method. Optional.
	ServeRPC func(ctx context.Context, method string, body []byte) (answer []byte, ok bool)
	// LinkDown reports that the peer broke its control connection to this node. Probably its
	// process has ended.
	LinkDown func(id raft.NodeID)
	// Verify decides whether a node may take part. It returns nil, ErrRemoved or ErrIncarnation,
	// which may be wrapped. It is called when a connection opens in either direction, and for open
	// inbound connections after each SetMembers.
	Verify func(id raft.NodeID, incarnation uint64) error
	// TrustsRefusal reports whether a final refusal of a node counts. If not, the node belongs to another
	// cluster. Optional.
	TrustsRefusal func(id raft.NodeID) bool
	// Refused reports that a peer has refused this node for good: the node was removed, or has
	// another disk. The reason begins with the word of the refusal.
	Refused func(by raft.NodeID, reason string)
	// OtherCluster reports, for each attempt, that a node of another cluster answers at a peer's
	// address. Either that node or this one has the wrong address.
	OtherCluster func(id raft.NodeID, reason string)
	// DiskFailed reports a disk error while a snapshot was received, or damage in the snapshot that
	// is sent. A full disk is not such an error (wal.IsTransient). The node must stop.
	DiskFailed func(err error)
	// LacksRoom gets the message and the size of a transfer that the disk has no room for. Optional.
	LacksRoom func(offer raft.Message, bytes int64)
	// LacksMemory gets the length of a message that is beyond the plan of this node, and has found no room. Optional.
	LacksMemory func(bytes int64)
	// Ignores follows the Message of a snapshot. It waits until the node has handled that, and reports whether the
	// node has no use for the files. Optional.
	Ignores func(snapshot raft.SnapshotMeta) bool
	// SnapshotReceived reports how long it took to receive a snapshot. After an error the received
	// part is kept and not sent again.
	SnapshotReceived func(took time.Duration, err error)
}

// Config has the settings. The zero value of a limit means its default.
type Config struct {
	Self Identity
	// Secrets has one secret, or two while it is being changed. Nodes accept each other if they
	// have a common one. "" means that the cluster has no secret, and proves nothing.
	Secrets []string
	// Passwords returns one password, or two while it is being changed. They take the place of the
	// first secret if that is "". Optional.
	Passwords func() []string
	// HasUsers reports whether users restrict the clients. Optional.
	HasUsers func() bool
	// Throttle slows down callers that guess the secret. Optional.
	Throttle Throttle
	// RecoveredFrom is the id of the cluster from which this one was recovered. Optional.
	RecoveredFrom string

	Listener net.Listener
	TLS      *tlsconf.Dialer // nil = plain text
	Handler  Handler
	DataDir  wal.Dir           // for received snapshots
	Values   *valuefile.Files  // of DataDir
	Tasks    *progress.Tracker // optional
	// MemoryBytes is the largest snapshot that surely fits into the memory of this node; 0: any.
	MemoryBytes int64
	// Elsewhere has more addresses of members that may have moved. Optional.
	Elsewhere map[raft.NodeID]string
	// Service is an address that leads to any member. It is the last route to each of them. Optional.
	Service string
	// Heap gives the memory for messages and handshakes. Optional.
	Heap *memory.Heap
	Log  *slog.Logger

	QueueMessages    int           // per peer and lane; default 4096
	QueueBytes       int           // per peer and lane; default 64 MB. An empty queue accepts one larger message.
	MaxMessageBytes  int           // of all messages except appends; default 65 MB
	DialTimeout      time.Duration // default 1 s
	HandshakeTimeout time.Duration // default 5 s
	WriteTimeout     time.Duration // for data that the peer does not read; default 3 s
	SnapshotTimeout  time.Duration // for one chunk of a snapshot; default 30 s
}

// Throttle returns when a caller may learn whether its guess is right. It returns false if ctx ends first.
type Throttle func(ctx context.Context, from net.Addr, guess []byte, isRight bool) bool

// DefaultQueueBytes is the default of Config.QueueBytes.
const DefaultQueueBytes = 64 << 20

func (c Config) withDefaults() Config {
	c.QueueMessages = cmp.Or(c.QueueMessages, 4096)
	c.QueueBytes = cmp.Or(c.QueueBytes, DefaultQueueBytes)
	c.MaxMessageBytes = cmp.Or(c.MaxMessageBytes, 65<<20)
	c.DialTimeout = cmp.Or(c.DialTimeout, time.Second)
	c.HandshakeTimeout = cmp.Or(c.HandshakeTimeout, 5*time.Second)
	c.WriteTimeout = cmp.Or(c.WriteTimeout, 3*time.Second)
	c.SnapshotTimeout = cmp.Or(c.SnapshotTimeout, 30*time.Second)
	if len(c.Secrets) == 0 {
		c.Secrets = []string{""}
	}
	if c.HasUsers == nil {
		c.HasUsers = func() bool { return false }
	}
	if c.Throttle == nil {
		c.Throttle = func(context.Context, net.Addr, []byte, bool) bool { return true }
	}
	c.Heap = cmp.Or(c.Heap, memory.NewHeap(0, nil))
	c.Log = cmp.Or(c.Log, slog.New(slog.DiscardHandler))
	return c
}

// Transport has the connections to and from all other members. All methods are safe for concurrent
// use. None of them blocks, except Call and Close.
type Transport struct {
	config Config
	ctx    context.Context // ends with Close and then closes all connections
	cancel context.CancelFunc
	wg     sync.WaitGroup

	// membership counts the calls of SetMembers. When it has changed, a connection calls Verify
	// again before it delivers the next message.
	membership  atomic.Uint64
	callID      atomic.Uint64 // begins at random, so that answers to an earlier process fit no RPC
	serving     atomic.Int64
	overdrawing atomic.Pointer[inbound] // the one connection whose message need not fit into memory

	mu       sync.Mutex
	closed   bool
	peers    map[raft.NodeID]*peer
	sent     []*stream                // streams with messages for Flush
	traffic  map[raft.NodeID]*traffic // stays when a peer's address changes
	inbound  map[inboundKey]*inbound
	receipt  *incomingSnapshot // the snapshot that is being received
	refusals map[refusalKey]time.Time
	calls    map[callKey]chan ReplicaMessage
	versions map[raft.NodeID]Message // the newest MsgVersions for each node
	// elsewhere has other addresses of peers. At first these come from Config, later from the
	// peers' own handshakes.
	elsewhere map[raft.NodeID]route
}

// peer is a member that this node dials.
type peer struct {
	t       *Transport
	id      raft.NodeID
	addr    string
	ctx     context.Context // ends when the member leaves or gets another address
	cancel  context.CancelFunc
	streams [2]*stream // by lane
	traffic *traffic
	// otherSecret: the newest attempt to dial has failed because the secrets differ.
	otherSecret atomic.Bool
	// guest, guarded by Transport.mu: the node is not a member, but it has called. It is dialled as
	// long as it holds a connection, so that it gets answers.
	guest bool

	mu       sync.Mutex
	snapshot *snapshotSend // the snapshot that is being sent
}

// traffic counts the bytes to and from one peer.
type traffic struct {
	bytesOut, bytesIn atomic.Uint64
	drops, reconnects atomic.Uint64
}

// PeerState describes one peer. The counters begin with the process.
type PeerState struct {
	ID            raft.NodeID
	Addr          string // the address in use or, without a connection, the one in the log
	Up            bool   // both streams to the peer are open
	QueueMessages int
	QueueBytes    int
	BytesOut      uint64
	BytesIn       uint64
	Drops         uint64 // messages that were not sent
	Reconnects    uint64 // opened streams, without the first ones
}

// New returns a transport that dials. It accepts connections after Start.
func New(c Config) *Transport {
	t := &Transport{
		config:    c.withDefaults(),
		peers:     map[raft.NodeID]*peer{},
		traffic:   map[raft.NodeID]*traffic{},
		inbound:   map[inboundKey]*inbound{},
		refusals:  map[refusalKey]time.Time{},
		calls:     map[callKey]chan ReplicaMessage{},
		versions:  map[raft.NodeID]Message{},
		elsewhere: map[raft.NodeID]route{},
	}
	t.callID.Store(rand.Uint64())
	for id, addr := range c.Elsewhere {
		t.elsewhere[id] = direct(addr)
	}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	return t
}

// Start begins to accept connections.
func (t *Transport) Start() { t.spawn(t.accept) }

// Close closes all connections and waits for all goroutines. No function of Handler is called
// afterwards.
func (t *Transport) Close() {
	t.mu.Lock()
	t.closed = true
	t.mu.Unlock()
	t.cancel()
	t.config.Listener.Close()
	t.wg.Wait()
}

// spawn starts a goroutine for which Close waits. It returns false after Close.
func (t *Transport) spawn(f func()) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.spawnLocked(f)
}

func (t *Transport) spawnLocked(f func()) bool {
	if !t.closed {
		t.wg.Go(f)
	}
	return !t.closed
}

// SetMembers sets which nodes to dial. members does not include this node. Nodes that are missing
// in it are no longer dialled, unless they hold a connection to this node, and their queues are
// dropped. Connections of nodes that may no longer take part are closed.
func (t *Transport) SetMembers(members []raft.Member) {
	t.closeInbound()
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return
	}
	addrs := map[raft.NodeID]string{}
	for _, m := range members {
		if m.ID != t.config.Self.NodeID {
			addrs[m.ID] = m.PeerAddr
		}
	}
	for id, p := range t.peers {
		addr, ok := addrs[id]
		p.guest = !ok && t.hasCalledLocked(id)
		if ok && addr != p.addr || !ok && !p.guest {
			p.cancel()
			delete(t.peers, id)
		}
	}
	for id, addr := range addrs {
		if t.peers[id] == nil {
			t.peers[id] = t.newPeerLocked(id, addr)
		}
	}
	t.membership.Add(1)
}

func (t *Transport) newPeerLocked(id raft.NodeID, addr string) *peer {
	p := &peer{t: t, id: id, addr: addr, traffic: t.trafficLocked(id)}
	p.ctx, p.cancel = context.WithCancel(t.ctx)
	for l := range p.streams {
		s := newStream(p, lane(l))
		p.streams[l] = s
		t.spawnLocked(s.run)
	}
	return p
}

// peerOf returns nil if this node does not dial id.
func (t *Transport) peerOf(id raft.NodeID) *peer {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.peers[id]
}

// controlLink returns the connection of the control lane to id, or nil.
func (t *Transport) controlLink(id raft.NodeID) (k *link) {
	if p := t.peerOf(id); p != nil {
		k, _, _ = p.streams[laneCtl].status()
	}
	return k
}

func (t *Transport) trafficLocked(id raft.NodeID) *traffic {
	if t.traffic[id] == nil {
		t.traffic[id] = &traffic{}
	}
	return t.traffic[id]
}

// Send queues m for m.To, and m then belongs to the transport. Flush writes it. Send never blocks.
// It returns false if the message was dropped, because the queue is full, the connection is down or
// the receiver is unknown. A queued message may still be lost. Messages keep their order within a
// lane only. Long entries are written from where they are, so the data of entries must not change.
func (t *Transport) Send(m Message) bool {
	if m.Type == raft.MsgSnapshot {
		panic(fmt.Sprintf("peer: a snapshot is sent with SendSnapshot: %+v", m))
	}
	t.mu.Lock()
	p := t.peers[m.To]
	if m.Replica.Type == MsgVersions {
		t.versions[m.To] = m
	}
	t.mu.Unlock()
	if p == nil {
		return false
	}
	s := p.streams[laneOf(&m)]
	if !s.push(m) {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if !slices.Contains(t.sent, s) {
		t.sent = append(t.sent, s)
	}
	return true
}

// Flush writes the queued messages. It never blocks. If a socket does not accept everything
// immediately, the rest is written later.
func (t *Transport) Flush() {
	t.mu.Lock()
	sent := t.sent
	t.sent = nil
	t.mu.Unlock()
	for _, s := range sent {
		s.writeNow()
	}
}

// laneOf returns the lane of a message. Large messages never use the control lane. Appends never
// use it either, also if they are empty, because they must not overtake an earlier append.
func laneOf(m *Message) lane {
	if t := m.Replica.Type; (t == MsgRPCRequest || t == MsgRPCResponse) && messageSize(m) <= maxSmallBytes {
		return laneCtl
	}
	if m.Type == raft.MsgAppend || m.entryCount() > 0 {
		return laneLog
	}
	return laneCtl
}

// Peers returns the state of all dialled peers, sorted by id.
func (t *Transport) Peers() []PeerState {
	t.mu.Lock()
	peers := slices.SortedFunc(maps.Values(t.peers), func(a, b *peer) int { return cmp.Compare(a.id, b.id) })
	t.mu.Unlock()
	states := make([]PeerState, len(peers))
	for i, p := range peers {
		states[i] = p.state()
	}
	return states
}

// ClusterAddrs returns the addresses for clients of Redis Cluster: that of this node and those of
// connected peers. The caller may keep the map.
func (t *Transport) ClusterAddrs() map[raft.NodeID]string {
	addrs := map[raft.NodeID]string{}
	if own := t.config.Self.ClusterAddr; own != "" {
		addrs[t.config.Self.NodeID] = own
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for key, in := range t.inbound {
		if key.lane == laneCtl && in.clusterAddr != "" {
			addrs[key.id] = in.clusterAddr
		}
	}
	return addrs
}

func (p *peer) state() PeerState {
	s := PeerState{
		ID: p.id, Addr: p.addr, Up: true,
		BytesOut: p.traffic.bytesOut.Load(), BytesIn: p.traffic.bytesIn.Load(),
		Drops: p.traffic.drops.Load(), Reconnects: p.traffic.reconnects.Load(),
	}
	moved := 0 // number of streams to another address
	for _, st := range p.streams {
		k, messages, bytes := st.status()
		s.QueueMessages += messages
		s.QueueBytes += bytes
		if k == nil {
			s.Up = false
			continue
		}
		if k.addr != p.addr {
			moved++
		}
		if moved == len(p.streams) {
			s.Addr = k.addr
		}
	}
	return s
}
