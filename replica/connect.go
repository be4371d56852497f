package replica

import (
	"context"
	"fmt"
	"net"
	"strings"
	"time"

	"redoubt/metrics"
	"redoubt/raft"
	"redoubt/replica/machine"
	"redoubt/replica/peer"
)

// connect starts the transport.
func (n *Node) connect() {
	n.transport = peer.New(n.peerConfig())
	n.raft.transport = n.transport
	for _, m := range n.raft.others() {
		n.transport.Send(n.raft.machine.VersionsMessage(m.ID)) // for the first handshake
	}
	n.transport.SetMembers(n.raft.others())
	n.transport.Start()
	if n.listIsUnknown() {
		n.life.wg.Go(n.watchListed)
	}
}

// Call asks another node over the link between them, see peer.Transport.Call. It needs no leader.
func (n *Node) Call(ctx context.Context, to raft.NodeID, method string, body []byte) ([]byte, error) {
	return n.transport.Call(ctx, to, method, body)
}

// serveRPC answers an RPC of another node.
func (n *Node) serveRPC(ctx context.Context, method string, body []byte) (answer []byte, ok bool) {
	switch {
	case method == methodProgress:
		return n.serveProgress(ctx, body)
	case n.config.ServeRPC != nil:
		return n.config.ServeRPC(ctx, method, body)
	}
	return nil, false
}

const (
	problemSecret   = "secret_differs"
	problemNoSecret = "no_secret"
)

// showSecrets raises and resolves the problems of the cluster secret.
func (r *raftLoop) showSecrets() {
	if text := r.lackOfSecret(); text != "" {
		r.machine.Raise(machine.Problem{Name: problemNoSecret, Text: text})
	} else {
		r.machine.Resolve(problemNoSecret)
	}
	if ids := r.transport.OtherSecrets(); len(ids) > 0 {
		r.machine.Raise(machine.Problem{
			Name: problemSecret,
			Text: fmt.Sprintf("members with another cluster secret or, without one, another password: %v", ids),
		})
	} else {
		r.machine.Resolve(problemSecret)
	}
}

// lackOfSecret says who can act as a node without being one, or is "".
func (r *raftLoop) lackOfSecret() string {
	hasUsers := r.apply.hasUsers()
	switch {
	case r.config.HasNoPeerPort:
	case hasUsers && r.transport.AcceptsAnybody():
		return "users restrict the clients, but any program of this machine can act as a node, " +
			"and nodes of other machines are refused when they next connect: set cluster-secret on all nodes"
	case r.transport.AcceptsPassword() && (hasUsers || !r.isAloneOnLoopback()):
		return "a client that knows the password can act as a node: set another cluster-secret on all nodes"
	}
	return ""
}

// isAloneOnLoopback reports whether a client with all rights would gain nothing at the port for nodes.
func (r *raftLoop) isAloneOnLoopback() bool {
	addr, _ := r.config.PeerListener.Addr().(*net.TCPAddr)
	return len(r.members.Load().config.Members) == 1 && addr != nil && addr.IP.IsLoopback()
}

func (l *applyLoop) hasUsers() bool { return l.config.HasFirstUsers || l.restrictsClients.Load() }

func refusalOf(by raft.NodeID, reason string) error {
	if strings.HasPrefix(reason, peer.ReasonRemoved) {
		return fmt.Errorf("%w, says %s", ErrRemoved, by)
	}
	return fmt.Errorf("%w: %s says: %s", machine.ErrRefused, by, reason)
}

func (n *Node) peerConfig() peer.Config {
	c := n.config
	var recoveredFrom string
	if r := c.Identity.Recovery; r != nil {
		recoveredFrom = r.FromClusterID
	}
	return peer.Config{
		Self: peer.Identity{
			ClusterID: c.Identity.ClusterID, NodeID: c.Identity.NodeID,
			Incarnation: c.Identity.Incarnation, Addr: c.PeerAddr, ClusterAddr: c.ClusterAddr, Version: c.Version,
		},
		Secrets:       c.ClusterSecrets,
		Listener:      c.PeerListener,
		TLS:           c.PeerTLS,
		DataDir:       c.DataDir,
		Values:        n.storage.values.Files,
		MemoryBytes:   c.Heap.Plan().KeyBytes, // a state takes more than its file, and this share has room for that
		QueueBytes:    int(min(c.Heap.Plan().MaxForwardedBytes(), peer.DefaultQueueBytes)),
		Tasks:         n.storage.tasks,
		Log:           n.log,
		Elsewhere:     n.elsewhere(),
		Service:       c.PeerService,
		Passwords:     c.Passwords,
		HasUsers:      n.apply.hasUsers,
		Throttle:      c.PeerThrottle,
		RecoveredFrom: recoveredFrom,
		Heap:          n.config.Heap,
		Handler: peer.Handler{
			Message:     n.receive,
			LacksMemory: n.apply.refuseEntry,
			LinkDown:    func(id raft.NodeID) { n.raft.post(linkDownEvent(id)) },
			ServeRPC:    n.serveRPC,
			Verify:      n.verify,
			TrustsRefusal: func(id raft.NodeID) bool {
				return trustsRefusal(&n.raft.members.Load().config, c.Identity.NodeID, id)
			},
			Refused: func(by raft.NodeID, reason string) { n.life.fence(refusalOf(by, reason)) },
			OtherCluster: func(id raft.NodeID, reason string) {
				n.raft.inTurn(func() { n.raft.machine.OtherCluster(id, reason == peer.ReasonSuccessor) })
			},
			DiskFailed: n.life.fence,
			LacksRoom:  n.makeRoomForTransfer,
			Ignores:    n.ignoresSnapshot,
			SnapshotReceived: func(took time.Duration, err error) {
				n.disk.unfinishedAfter.Store(n.Recent().LastIndex)
				n.metrics.Snapshot.Observe(metrics.SnapshotReceive, took.Seconds(), err)
			},
		},
	}
}

// ignoresSnapshot is false if the node has stopped, because its next start installs the snapshot.
func (n *Node) ignoresSnapshot(meta raft.SnapshotMeta) bool {
	var isIgnored bool
	err := n.await(context.Background(), func(s *Status) bool {
		isIgnored = s.SnapshotIndex < meta.Index
		return true
	})
	return err == nil && isIgnored
}

func (n *Node) receive(m peer.Message) {
	entryBytes := 0
	for i := range m.Entries {
		entryBytes += len(m.Entries[i].Data)
	}
	for _, forwarded := range m.Replica.Data {
		entryBytes += len(forwarded)
	}
	n.disk.measureBefore(entryBytes)
	n.raft.post(n.raft.messageEvents.of(messageEvent(m)))
}
