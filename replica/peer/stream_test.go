package peer

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"net"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"redoubt/internal/await"
	"redoubt/internal/bigbytes"
	"redoubt/internal/freeport"
	"redoubt/raft"
)

// A later version may send messages of new types.
func TestMessagesOfUnknownTypesAreDropped(t *testing.T) {
	t.Parallel()
	n1, n2 := start(t, "n1", "", nil), start(t, "n2", "", nil)
	n1.dials(t, n2)
	later := heartbeat(n2, 1)
	later.Type = raft.MessageType(MsgHashes) + 1
	n1.Send(later)
	n1.Send(heartbeat(n2, 2))
	if m := receive(t, n2.messages); m.Round != 2 {
		t.Errorf("got %+v", m)
	}
}

func TestMessagesArriveInOrderPerLane(t *testing.T) {
	t.Parallel()
	n1, n2 := start(t, "n1", "", nil), start(t, "n2", "", nil)
	n1.dials(t, n2)
	const count = 2000
	for i := uint64(1); i <= count; i++ {
		n1.Send(heartbeat(n2, i))
		n1.Send(appendOf(n2, i, fmt.Appendf(nil, "entry %d", i)))
	}
	var ctl, log uint64
	for range 2 * count {
		m := receive(t, n2.messages)
		if m.From != "n1" || m.To != "n2" || m.Incarnation != incarnationOf("n1") {
			t.Fatalf("addresses: %+v", m)
		}
		switch m.Type {
		case raft.MsgHeartbeat:
			ctl++
			if m.Round != ctl {
				t.Fatalf("heartbeat %d came as number %d", m.Round, ctl)
			}
		case raft.MsgAppend:
			log++
			want := appendOf(n2, log, fmt.Appendf(nil, "entry %d", log)).Entries
			if !reflect.DeepEqual(m.Entries, want) {
				t.Fatalf("append number %d is %+v", log, m)
			}
		}
	}
	s, r := n1.Peers()[0], n2
	if s.BytesOut == 0 || s.Drops != 0 || s.Reconnects != 0 {
		t.Errorf("sender: %+v", s)
	}
	r.SetMembers(membersOf(n1))
	if s := r.Peers()[0]; s.ID != "n1" || s.BytesIn == 0 {
		t.Errorf("receiver: %+v", s)
	}
}

func TestLanes(t *testing.T) {
	t.Parallel()
	entries := []raft.Entry{{Index: 1}}
	for _, typ := range messageTypes {
		for _, e := range [][]raft.Entry{nil, entries} {
			want := laneCtl
			if e != nil || typ == raft.MsgAppend {
				want = laneLog
			}
			if got := laneOf(&Message{Message: raft.Message{Type: typ, Entries: e}}); got != want {
				t.Errorf("type %d with %d entries goes to %s", typ, len(e), got)
			}
		}
	}
	for _, typ := range replicaMessageTypes {
		for want, data := range map[lane][][]byte{laneCtl: nil, laneLog: {make([]byte, maxSmallBytes)}} {
			if got := laneOf(&Message{Replica: ReplicaMessage{Type: typ, Data: data}}); got != want {
				t.Errorf("type %d of package replica with %d entries goes to %s", typ, len(data), got)
			}
		}
		got := laneOf(&Message{Replica: ReplicaMessage{Type: typ, Data: [][]byte{[]byte("data")}}})
		if (got == laneCtl) != (typ == MsgRPCRequest || typ == MsgRPCResponse) {
			t.Errorf("type %d of package replica with a short entry goes to %s", typ, got)
		}
	}
}

// The goroutine that sends a message does not write a long one itself, because the next heartbeat
// may wait for the same goroutine.
func TestLongMessagesAreWrittenByTheStream(t *testing.T) {
	t.Parallel()
	l := listen(t, "127.0.0.1:0")
	defer l.Close()
	conn, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	k := newLink(context.Background(), conn)
	defer k.close()
	c := Config{}.withDefaults()
	s := newStream(&peer{t: &Transport{config: c}, traffic: &traffic{}}, laneLog)
	s.open(k)
	if !s.push(Message{Message: raft.Message{Type: raft.MsgAppend, Entries: []raft.Entry{{Data: make([]byte, flushBytes)}}}}) {
		t.Fatal("the message is not taken")
	}
	s.writeNow()
	if written := s.peer.traffic.bytesOut.Load(); len(s.wake) != 1 || written > 0 {
		t.Errorf("the stream's goroutine is woken: %t; the sender wrote %d bytes", len(s.wake) == 1, written)
	}
}

func TestABlockedReceiverDoesNotBlockTheSender(t *testing.T) {
	t.Parallel()
	n1 := start(t, "n1", "", func(c *Config) { c.QueueMessages = 8 })
	open := make(chan struct{})
	n2 := start(t, "n2", "", func(c *Config) {
		deliver := c.Handler.Message
		c.Handler.Message = func(m Message) {
			if m.Type == raft.MsgAppend {
				<-open
			}
			deliver(m)
		}
	})
	n1.dials(t, n2)
	data := make([]byte, 256<<10)
	sent := uint64(0)
	// One drop is not enough: the socket may still take the whole queue after it.
	await.Until(t, "messages are dropped while others wait", func() bool {
		for range 16 {
			sent++
			n1.Send(appendOf(n2, sent, data))
		}
		s := n1.Peers()[0]
		if s.QueueMessages > 8 {
			t.Fatalf("queue: %+v", s)
		}
		return s.Drops > 0 && s.QueueBytes > 0
	})
	n1.Send(heartbeat(n2, 1)) // the other lane is free
	if m := receive(t, n2.messages); m.Type != raft.MsgHeartbeat {
		t.Errorf("got %+v", m)
	}
	close(open)
	for i := uint64(1); i <= 8; i++ { // at least the queued messages arrive, in order
		if m := receive(t, n2.messages); m.Entries[0].Index != i {
			t.Fatalf("append number %d is %d", i, m.Entries[0].Index)
		}
	}
	await.Until(t, "the queue is empty", func() bool { return n1.Peers()[0].QueueBytes == 0 })
}

func TestTheQueueIsBoundedInBytes(t *testing.T) {
	t.Parallel()
	c := Config{QueueBytes: 1000, Listener: nil}.withDefaults()
	p := &peer{t: &Transport{config: c}, traffic: &traffic{}}
	s := newStream(p, laneLog)
	m := Message{Replica: ReplicaMessage{Type: MsgForward, Data: [][]byte{make([]byte, 600)}}}
	if _, n, _ := s.status(); s.push(m) || n != 0 || p.traffic.drops.Load() != 1 {
		t.Errorf("a stream without a connection queued %d", n)
	}
	conn, other := net.Pipe()
	defer conn.Close()
	defer other.Close()
	s.open(&link{Conn: conn})
	if !s.push(m) || s.push(m) {
		t.Error("the second message is over 1000 bytes, the first is not")
	}
	if _, n, bytes := s.status(); n != 1 || bytes != messageSize(&m) || p.traffic.drops.Load() != 2 {
		t.Errorf("%d messages of %d bytes queued, %d dropped", n, bytes, p.traffic.drops.Load())
	}
	s.shut()
	s.open(&link{Conn: conn})
	m.Replica.Data[0] = make([]byte, 5000) // a single message may be larger than the limit
	s.push(m)
	if _, n, _ := s.status(); n != 1 || p.traffic.drops.Load() != 3 {
		t.Errorf("%d queued, %d dropped", n, p.traffic.drops.Load())
	}
}

func TestInvalidMessagesAreNotSent(t *testing.T) {
	t.Parallel()
	n1 := start(t, "n1", "", func(c *Config) { c.MaxMessageBytes = 10 << 10 })
	n2 := start(t, "n2", "", nil)
	n1.dials(t, n2)
	for _, m := range []Message{
		forwardOf("n2", make([]byte, 11<<10)),
		{Message: raft.Message{Type: raft.MsgAppend, To: "n2", Entries: make([]raft.Entry, maxEntries+1)}},
		{Message: raft.Message{To: "n2"}, Replica: ReplicaMessage{Type: MsgForward, Data: make([][]byte, maxEntries+1)}},
		{Message: raft.Message{Type: raft.MsgHeartbeat, To: "nobody"}},
	} {
		if n1.Send(m) {
			t.Errorf("%d entries to %s are queued", m.entryCount(), m.To)
		}
	}
	if !n1.Send(appendOf(n2, 2, nil)) {
		t.Error("a good message is refused")
	}
	if m := receive(t, n2.messages); m.Entries[0].Index != 2 {
		t.Errorf("got %+v", m)
	}
	if s := n1.Peers()[0]; s.Drops != 3 {
		t.Errorf("%+v", s)
	}
}

func TestALargeMessage(t *testing.T) {
	t.Parallel()
	n1, n2 := start(t, "n1", "", nil), start(t, "n2", "", nil)
	n1.dials(t, n2)
	data := bytes.Repeat([]byte("0123456789abcdef"), (20<<20)/16)
	n1.Send(appendOf(n2, 1, data))
	if m := receive(t, n2.messages); !bytes.Equal(m.Entries[0].Data, data) {
		t.Error("altered")
	}
}

func TestReconnectAfterTheAcceptorRestarts(t *testing.T) {
	t.Parallel()
	n1, n2 := start(t, "n1", "", nil), start(t, "n2", "", nil)
	n1.dials(t, n2)
	n2.Close()
	for _, s := range n1.peers["n2"].streams {
		await.Until(t, "the stream is down", func() bool {
			conn, _, _ := s.status()
			return conn == nil
		})
	}
	n1.Send(heartbeat(n2, 1)) // lost, because messages are not kept while there is no connection
	n2 = start(t, "n2", n2.addr, nil)
	n1.awaitUp(t)
	n1.Send(heartbeat(n2, 2))
	if m := receive(t, n2.messages); m.Round != 2 {
		t.Errorf("got %+v", m)
	}
	if s := n1.Peers()[0]; s.Reconnects != 2 || s.Drops != 1 {
		t.Errorf("%+v", s)
	}
}

func TestAMemberThatMoves(t *testing.T) {
	t.Parallel()
	n1, old := start(t, "n1", "", nil), start(t, "n2", "", nil)
	n1.dials(t, old)
	n2 := start(t, "n2", "", nil)
	n1.dials(t, n2)
	n1.Send(heartbeat(n2, 1))
	receive(t, n2.messages)
	expectNone(t, "at the old address", old.messages)
	n1.SetMembers(nil)
	if got := n1.Peers(); len(got) != 0 {
		t.Errorf("%+v", got)
	}
	receive(t, n2.down)
}

// If a member cannot be reached at its address in the configuration, its node dials the address
// from the settings. After that it uses the address that the member itself reports.
func TestAMemberIsFoundElsewhere(t *testing.T) {
	t.Parallel()
	nowhere := freeport.Addrs(t, 1)[0]
	n2 := start(t, "n2", "", nil)
	n1 := start(t, "n1", "", func(c *Config) { c.Elsewhere = map[raft.NodeID]string{"n2": n2.addr} })
	n1.SetMembers([]raft.Member{{ID: "n2", PeerAddr: nowhere}})
	n1.awaitUp(t)
	if got := n1.Peers()[0].Addr; got != n2.addr {
		t.Errorf("reached at %s, want %s", got, n2.addr)
	}
	n2.Close()
	n2 = start(t, "n2", "", func(c *Config) { c.Self.Addr = c.Listener.Addr().String() })
	n2.dials(t, n1)
	await.Until(t, "n1 finds n2 where that is now", func() bool { p := n1.Peers()[0]; return p.Up && p.Addr == n2.addr })
}

// TestNodesReportTheirClientAddress: a node's address for clients is known while the node is up.
func TestNodesReportTheirClientAddress(t *testing.T) {
	t.Parallel()
	at := func(addr string) func(*Config) { return func(c *Config) { c.Self.ClusterAddr = addr } }
	n1, n2, n3 := start(t, "n1", "", at("a:1")), start(t, "n2", "", at("b:2")), start(t, "n3", "", nil)
	n1.dials(t, n2, n3)
	n3.dials(t, n1, n2)
	for _, tt := range []struct {
		of   *node
		want map[raft.NodeID]string
	}{
		{n1, map[raft.NodeID]string{"n1": "a:1"}}, // n2 has not called
		{n2, map[raft.NodeID]string{"n1": "a:1", "n2": "b:2"}},
		{n3, map[raft.NodeID]string{"n1": "a:1"}},
	} {
		await.Until(t, fmt.Sprintf("%s knows %v", tt.of.id(), tt.want), func() bool { return maps.Equal(tt.of.ClusterAddrs(), tt.want) })
	}
	n1.Close()
	await.Until(t, "n2 forgets n1", func() bool { return maps.Equal(n2.ClusterAddrs(), map[raft.NodeID]string{"n2": "b:2"}) })
}

func TestSendRefusesSnapshots(t *testing.T) {
	t.Parallel()
	n1 := start(t, "n1", "", nil)
	defer func() {
		if recover() == nil {
			t.Error("no panic")
		}
	}()
	n1.Send(Message{Message: raft.Message{Type: raft.MsgSnapshot}})
}

func TestLinkDownWhenThePeerDies(t *testing.T) {
	t.Parallel()
	n1, n2 := start(t, "n1", "", nil), start(t, "n2", "", nil)
	n1.dials(t, n2)
	n1.Close()
	if id := receive(t, n2.down); id != "n1" {
		t.Errorf("LinkDown(%s)", id)
	}
	await.Until(t, "no inbound connection is left", func() bool { return n2.inboundCount() == 0 })
	expectNone(t, "second LinkDown", n2.down)
}

func TestLinkDownOnlyForTheNewestControlConnection(t *testing.T) {
	t.Parallel()
	n := start(t, "n2", "", nil)
	first := rawLink(t, n, "n1", laneCtl)
	log := rawLink(t, n, "n1", laneLog)
	second := rawLink(t, n, "n1", laneCtl)
	readAll(t, first) // replaced and closed
	log.Close()
	await.Until(t, "one connection is left", func() bool { return n.inboundCount() == 1 })
	expectNone(t, "LinkDown", n.down)
	second.(*net.TCPConn).SetLinger(0) // RST
	second.Close()
	if id := receive(t, n.down); id != "n1" {
		t.Errorf("LinkDown(%s)", id)
	}
}

func TestBadFramesCloseTheConnection(t *testing.T) {
	t.Parallel()
	n := start(t, "n2", "", func(c *Config) { c.MaxMessageBytes = 1 << 20 })
	frame := func(m Message) string {
		var c bigbytes.Chain
		addFrame(&c, &queued{m, messageSize(&m)})
		return string(c.Joined())
	}
	damaged := []byte(frame(appendOf(n, 1, []byte("data"))))
	damaged[bytes.Index(damaged, []byte("data"))] ^= 1
	for name, in := range map[string]string{
		"oversized":        "*2\r\n$8\r\nRAFT.MSG\r\n$1048577\r\n",
		"other command":    "*2\r\n$9\r\nRAFT.SNAP\r\n$1\r\nx\r\n",
		"not a message":    "*2\r\n$8\r\nRAFT.MSG\r\n$3\r\nabc\r\n",
		"damaged entry":    string(damaged),
		"snapshot message": frame(Message{Message: raft.Message{Type: raft.MsgSnapshot, Snapshot: &raft.SnapshotMeta{Config: testConfiguration()}}}),
		"text":             strings.Repeat("hello\r\n", 100),
	} {
		t.Run(name, func(t *testing.T) {
			conn := rawLink(t, n, "n1", laneCtl)
			io.WriteString(conn, frame(heartbeat(n, 5))+in)
			readAll(t, conn)
			if m := receive(t, n.messages); m.Round != 5 {
				t.Errorf("got %+v", m)
			}
			expectNone(t, "message", n.messages)
		})
	}
	expectNone(t, "LinkDown, though this side closed", n.down)
}

func TestARemovedMemberIsCutOff(t *testing.T) {
	t.Parallel()
	n1, n2 := start(t, "n1", "", nil), start(t, "n2", "", nil)
	n1.dials(t, n2)
	n1.Send(heartbeat(n2, 1))
	receive(t, n2.messages)
	n2.setVerify("n1", ErrRemoved)
	n2.SetMembers(nil)
	n1.Send(heartbeat(n2, 2)) // not delivered, because the node is refused
	if got, want := receive(t, n1.refused), "n2 removed: "+ErrRemoved.Error(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	expectNone(t, "message of a removed member", n2.messages)
	expectNone(t, "LinkDown", n2.down)
}

func TestAPeerThatReadsNothingIsDisconnected(t *testing.T) {
	t.Parallel()
	n1 := start(t, "n1", "", func(c *Config) { c.WriteTimeout = 50 * time.Millisecond })
	open := make(chan struct{})
	n2 := start(t, "n2", "", func(c *Config) { c.Handler.Message = func(Message) { <-open } })
	defer close(open)
	n1.dials(t, n2)
	data := make([]byte, 1<<20)
	await.Until(t, "reconnected", func() bool {
		n1.Send(appendOf(n2, 1, data))
		return n1.Peers()[0].Reconnects > 0
	})
}

// The write timeout is for a peer that reads nothing. A peer that reads a large message slowly gets
// all of it.
func TestSlowReaderGetsItAll(t *testing.T) {
	t.Parallel()
	synctest.Test(t, slowReaderGetsItAll)
}

func slowReaderGetsItAll(t *testing.T) {
	conn, other := net.Pipe()
	defer other.Close()
	k := newLink(context.Background(), conn)
	defer k.close()
	const timeout = time.Second
	s := &stream{peer: &peer{t: &Transport{config: Config{WriteTimeout: timeout}}, traffic: &traffic{}}}
	const size = 5 * flushBytes
	s.out.frames.Own = make([]byte, size)
	go func() {
		pace := time.NewTicker(timeout / 4)
		defer pace.Stop()
		for range 5 {
			<-pace.C
			if _, err := io.ReadFull(other, make([]byte, flushBytes)); err != nil {
				return
			}
		}
	}()
	if err := s.writeAll(k); err != nil || s.peer.traffic.bytesOut.Load() != size {
		t.Errorf("%v, %d bytes of %d were taken", err, s.peer.traffic.bytesOut.Load(), size)
	}
}
