package server

import (
	"context"
	"log/slog"
	"net"
	"strings"
	"testing"

	"redoubt/admin/transfer"
	"redoubt/fsm"
	"redoubt/internal/await"
	"redoubt/raft"
	"redoubt/replica"
	"redoubt/replica/changes"
	"redoubt/resp"
	"redoubt/wal"
)

// inPieces is a cluster whose long writes have pieces of one byte. At one follower, a client has begun a
// write of millions of pieces, which does not end during a test. Other long writes at that node wait
// behind it until release kills this client.
type inPieces struct {
	*testing.T
	leader, follower *instance
	operator         *wire // at the leader
	first            *wire
	firstID          string
}

// oldValue is long enough for pieces.
var oldValue = strings.Repeat("o", 100)

func startInPieces(t *testing.T) *inPieces {
	nodes := startNodes(t, 3, waitsForReports, func(c *replica.Config) {
		patient(c)
		c.NoSync, c.LongEntryBytes, c.PieceBytes = true, len(oldValue), 1
		c.Changes = changes.New(changes.Config{Dir: t.TempDir() + "/changes", Log: slog.New(slog.DiscardHandler)})
	})
	i := leaderOf(t, nodes)
	c := &inPieces{T: t, leader: nodes[i], follower: nodes[(i+1)%3]}
	await.Until(t, "level 3", func() bool { return c.follower.replica.Recent().Level >= fsm.Level3 })
	c.operator, c.first = dial(t, "tcp", c.leader.addr), dial(t, "tcp", c.follower.addr)
	c.firstID = c.first.id(t)
	awaitField(t, c.operator, "CLIENT LIST", "id="+c.firstID)
	t.Cleanup(func() { // after a failure, Shutdown would wait for the first write
		for _, conn := range c.follower.connections() {
			conn.kill()
		}
	})
	before := c.follower.replica.Status().Applied
	c.first.exchange(t, pipelineOf([]string{"SET", "first", strings.Repeat("f", 4<<20)}), 0)
	await.Until(t, "some pieces are applied", func() bool { return c.follower.replica.Status().Applied > before+10 })
	return c
}

// begin connects a client to the follower, and sends a long write.
func (c *inPieces) begin(line string) *wire { return c.send(dial(c, "tcp", c.follower.addr), line) }

// send returns when the follower has accepted the write.
func (c *inPieces) send(w *wire, line string) *wire {
	before := c.follower.writers.Load()
	w.send(c, line+"\r\n")
	await.Until(c, "the write is accepted", func() bool { return c.follower.writers.Load() > before })
	return w
}

func (c *inPieces) release() { c.operator.want(c, "CLIENT KILL ID "+c.firstID, ":1\r\n") }

func (c *inPieces) awaitEnd() {
	await.Until(c, "no write is pending", func() bool { return c.follower.StatusPage().Pending == 0 })
}

func TestKillEndsALongWrite(t *testing.T) {
	c := startInPieces(t)
	c.release()
	c.operator.want(t, "SET first new", "+OK\r\n")
	if got := c.first.closed(t); got != "" {
		t.Errorf("the killed client got %q", got)
	}
	c.awaitEnd()
	c.operator.want(t, "GET first", "$3\r\nnew\r\n")
}

// A node cannot tell a client that has given up from one that has nothing more to send.
func TestLongWriteOutlivesItsClient(t *testing.T) {
	c := startInPieces(t)
	halfClosed := c.begin("SET a " + oldValue)
	if err := halfClosed.Conn.(*net.TCPConn).CloseWrite(); err != nil {
		t.Fatal(err)
	}
	c.begin("SET b " + oldValue).Close()
	c.begin("SET c " + oldValue + " NX").Close()
	c.operator.want(t, "MSET b new c new", "+OK\r\n")
	c.release()
	if got := halfClosed.rest(t); got != "+OK\r\n" {
		t.Errorf("the client that has closed its direction got %q", got)
	}
	c.awaitEnd()
	old := string(resp.AppendBulkString(nil, oldValue))
	c.operator.want(t, "MGET a b c", "*3\r\n"+old+old+"$3\r\nnew\r\n")
}

func TestWatchProtectsNewerDataFromALongWrite(t *testing.T) {
	c := startInPieces(t)
	w := dial(t, "tcp", c.follower.addr)
	w.do(t, "WATCH k", "MULTI", "SET k "+oldValue)
	c.send(w, "EXEC")
	c.operator.want(t, "SET k new", "+OK\r\n")
	c.release()
	if got := w.reply(t); got != "*-1\r\n" {
		t.Errorf("the transaction got %q", got)
	}
	c.operator.want(t, "GET k", "$3\r\nnew\r\n")
}

// listener is a transfer.Output that passes on events and results.
type listener func(line string)

func (listener) Show(string)          {}
func (l listener) Say(line string)    { l(line) }
func (l listener) Result(line string) { l(line) }

func serverAt(in *instance) transfer.Server {
	return transfer.Server{
		Addrs: []string{in.addr}, Timeout: testTimeout,
		Dial: func(addr string) (transfer.Conn, error) { return resp.Dial(addr, testTimeout) },
	}
}

// startOtherCluster runs a node whose cluster id differs from that of startNodes.
func startOtherCluster(t *testing.T) *instance {
	clients, peers := listen(t), listen(t)
	member := raft.Member{ID: "n1", Role: raft.Voter, Addr: clients.Addr().String(), PeerAddr: peers.Addr().String()}
	in := startInstance(t, wal.Identity{
		ClusterID: strings.Repeat("1", 32), NodeID: member.ID, Incarnation: 1, Bootstrap: raft.Configuration{Members: []raft.Member{member}},
	}, clients, peers, nil, func(c *replica.Config) { c.NoSync = true })
	in.awaitLeader(t)
	dial(t, "tcp", in.addr).want(t, "DEL k", ":0\r\n") // the first write gives it a history id
	return in
}

func TestCutOverWaitsForALongWrite(t *testing.T) {
	target, c := startOtherCluster(t), startInPieces(t)
	writer, hasWaited := c.begin("SET k "+oldValue), false
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	err := transfer.Follow(ctx, transfer.Options{
		World: transfer.System{}, Source: serverAt(c.leader), Target: serverAt(target),
		CutOver: func() bool { return true }, Pause: 2 * testTimeout,
		Output: listener(func(line string) {
			t.Log(line)
			if !hasWaited && strings.Contains(line, "still has writes in progress") {
				hasWaited = true
				c.release()
			}
		}),
	})
	if err != nil || !hasWaited {
		t.Fatalf("the cut-over has ended with %v; it has waited for the write: %v", err, hasWaited)
	}
	if got := writer.reply(t); got != "+OK\r\n" {
		t.Errorf("the long write got %q", got)
	}
	dial(t, "tcp", target.addr).want(t, "GET k", string(resp.AppendBulkString(nil, oldValue)))
}
