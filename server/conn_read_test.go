package server

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log/slog"
	"math"
	"math/rand/v2"
	"net"
	"runtime"
	"strings"
	"testing"
	"time"

	"redoubt/admin/transfer"
	"redoubt/internal/await"
	"redoubt/internal/slow"
	"redoubt/internal/tlsconf"
	"redoubt/raft"
	"redoubt/replica"
	"redoubt/replica/changes"
	"redoubt/resp"
	"redoubt/server/config"
	"redoubt/wal"
)

// tlsPort is a TLS port of a running instance, with an authority for certificates.
type tlsPort struct {
	*instance
	addr      string
	authority *tlsconf.Authority
}

func listenTLS(t *testing.T, in *instance, clients string) *tlsPort {
	t.Helper()
	authority, err := tlsconf.NewAuthority(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	p := &tlsPort{in, "", authority}
	l := p.certificates(t, "server").Listen(listen(t), tlsconf.Protocols{}, clients, false)
	l.Refusal = "-ERR speak TLS\r\n"
	p.addr = l.Addr().String()
	done := make(chan error, 1)
	go func() { done <- in.Serve(l) }()
	t.Cleanup(func() {
		l.Close()
		<-done
	})
	return p
}

func (p *tlsPort) certificates(t *testing.T, name string) *tlsconf.Certificates {
	t.Helper()
	files, err := p.authority.Issue(name, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	c, err := tlsconf.Load(files)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// dial connects with a certificate for this name.
func (p *tlsPort) dial(t *testing.T, name string) *wire {
	t.Helper()
	nc, err := p.certificates(t, name).Dialer(tlsconf.Protocols{}, false).Dial(t.Context(), net.Dialer{}, p.addr, testTimeout)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { nc.Close() })
	_ = nc.SetDeadline(time.Now().Add(testTimeout))
	return &wire{nc, bufio.NewReaderSize(nc, 1<<16)}
}

func TestCommandsOverTLS(t *testing.T) {
	t.Parallel()
	p := listenTLS(t, start(t, nil), tlsconf.Yes)
	w, other := p.dial(t, "a"), p.dial(t, "b")
	w.want(t, "SET k v", "+OK\r\n")
	long := strings.Repeat("x", 1<<20)
	w.send(t, "*3\r\n$3\r\nSET\r\n$4\r\nlong\r\n$1048576\r\n"+long+"\r\n")
	if got := w.reply(t); got != "+OK\r\n" {
		t.Fatal(got)
	}
	if got := other.do(t, "GET long"); got != "$1048576\r\n"+long+"\r\n" {
		t.Fatalf("the reply for a long value has %d bytes", len(got))
	}
	other.do(t, "SUBSCRIBE news")
	w.want(t, "PUBLISH news hello", ":1\r\n")
	if got := other.reply(t); got != "*3\r\n$7\r\nmessage\r\n$4\r\nnews\r\n$5\r\nhello\r\n" {
		t.Fatalf("message: %q", got)
	}
	if got := w.do(t, "CLIENT LIST TYPE pubsub"); !strings.Contains(got, "addr="+other.LocalAddr().String()) {
		t.Errorf("CLIENT LIST does not have the subscriber: %s", got)
	}
	w.want(t, "CLIENT KILL ADDR "+other.LocalAddr().String(), ":1\r\n")
	other.closed(t)
	w.want(t, "QUIT", "+OK\r\n")
	if got := w.rest(t); got != "" { // rest also checks that TLS ends correctly
		t.Errorf("got %q after QUIT", got)
	}
}

func TestConnectionsWithoutAHandshakeAreUnauthenticated(t *testing.T) {
	t.Parallel()
	in := start(t, func(v *config.Settings) { v.MaxClients, v.MaxUnauthenticated, v.AuthTimeout = 1, 2, 2*testTimeout })
	p := listenTLS(t, in, tlsconf.No)
	silent := []*wire{dial(t, "tcp", p.addr), dial(t, "tcp", p.addr), dial(t, "tcp", p.addr)}
	silent[0].send(t, "\x16\x03\x01\x02\x00\x01")
	p.dial(t, "known").want(t, "PING", "+PONG\r\n") // the handshake is enough without a password
	silent[0].closed(t)
	p.dial(t, "late").want(t, "PING", tooMany)
}

func TestSlowHandshakesAreClosed(t *testing.T) {
	t.Parallel()
	p := listenTLS(t, start(t, func(v *config.Settings) { v.AuthTimeout = 50 * time.Millisecond }), tlsconf.No)
	for _, beginning := range []string{"", "\x16", "\x16\x03\x01\x02\x00\x01"} {
		w := dial(t, "tcp", p.addr)
		w.send(t, beginning)
		w.closed(t)
	}
}

func TestPlainTextOnATLSPort(t *testing.T) {
	t.Parallel()
	p := listenTLS(t, start(t, nil), tlsconf.No)
	w := dial(t, "tcp", p.addr)
	w.send(t, "PING\r\n")
	if got := w.closed(t); got != "-ERR speak TLS\r\n" {
		t.Errorf("the client got %q", got)
	}
	p.shutDown(t)
	if !strings.Contains(p.log.String(), "plain text on a TLS port") {
		t.Errorf("the log has no warning: %s", p.log)
	}
}

func (in *instance) shutDown(t *testing.T) {
	t.Helper()
	if err := in.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
}

func TestCertificatesNameUsers(t *testing.T) {
	t.Parallel()
	in := start(t, func(v *config.Settings) { v.RequirePass, v.TLSClientUser = "secret", config.UsersByName })
	p := listenTLS(t, in, tlsconf.Optional)
	admin := p.dial(t, "nobody")
	admin.want(t, "PING", "-NOAUTH Authentication required.\r\n") // there is no such user
	admin.want(t, "AUTH secret", "+OK\r\n")
	admin.want(t, "ACL SETUSER alice on ~a:* +@all", "+OK\r\n")
	admin.want(t, "ACL SETUSER bob off ~* +@all", "+OK\r\n")
	alice := p.dial(t, "alice")
	alice.want(t, "ACL WHOAMI", "$5\r\nalice\r\n")
	alice.want(t, "SET a:1 x", "+OK\r\n")
	if got := alice.do(t, "SET b:1 x"); !strings.HasPrefix(got, "-NOPERM") {
		t.Errorf("alice has set a key without the right to it: %q", got)
	}
	p.dial(t, "bob").want(t, "PING", "-NOAUTH Authentication required.\r\n") // this user is off
	admin.want(t, "ACL DELUSER alice", ":1\r\n")
	if _, err := io.ReadAll(alice); err != nil {
		t.Logf("the connection of a deleted user ended with %v", err)
	}
}

// A client that sends a command that is too long gets an error, even if it reads only after it has sent
// everything. Then it can continue.
func TestTooLongCommandsAreAnswered(t *testing.T) {
	t.Parallel()
	var in *instance
	t.Cleanup(func() { // after Shutdown, when the log can be read
		if n := strings.Count(in.log.String(), "level=WARN msg=\"command refused: it is too long\""); n != 6 {
			t.Errorf("the log has %d refused commands, want 6: %s", n, in.log)
		}
	})
	in = start(t, func(v *config.Settings) { v.MaxBulkBytes, v.MaxQueryBytes = 1<<20, 2<<20 })
	w := dial(t, "tcp", in.addr)
	value := strings.Repeat("x", 40<<20)
	c := connect(t, in.addr)
	for range 2 {
		if v, err := c.Do("SET", "big", value, "PX", "1000"); err != nil || v.Str != resp.ArgumentTooLong(40<<20, 1<<20) {
			t.Errorf("the reply to a long value is %.100q, %v", v.Str, err)
		}
		if v, err := c.Do("MSET", "a", value[:1<<20], "b", value[:1<<20], "c", value); err != nil || v.Str != resp.CommandTooLong(2<<20) {
			t.Errorf("the reply to long values is %.100q, %v", v.Str, err)
		}
	}
	long := fmt.Sprintf("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$%d\r\n%s\r\n", 2<<20, value[:2<<20])
	refused := "-" + resp.ArgumentTooLong(2<<20, 1<<20) + "\r\n"
	w.send(t, "MULTI\r\nSET k v\r\n"+long+"EXEC\r\n")
	for _, want := range []string{"+OK\r\n", "+QUEUED\r\n", refused, "-" + resp.ErrExecAbort + "\r\n"} {
		if got := w.reply(t); got != want {
			t.Errorf("in a transaction: %q, want %q", got, want)
		}
	}
	w.send(t, "CLIENT REPLY SKIP\r\n"+long+"EXISTS k big a\r\n")
	if got := w.reply(t); got != ":0\r\n" {
		t.Errorf("after a long command with a skipped reply: %q", got)
	}
	w.want(t, "INFO errorstats", "$66\r\n# Errorstats\r\nerrorstat_ERR:count=6\r\nerrorstat_EXECABORT:count=1\r\n\r\n")
}

func longValue(seed byte, size int) string {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(b)
	return string(b)
}

// pipelineOf returns the bytes of commands.
func pipelineOf(commands ...[]string) (request []byte) {
	for _, words := range commands {
		request = resp.AppendCommand(request, words...)
	}
	return request
}

// exchange sends a request and returns its n replies.
func (w *wire) exchange(t *testing.T, request []byte, n int) (replies string) {
	t.Helper()
	if _, err := w.Write(request); err != nil {
		t.Fatal(err)
	}
	var all strings.Builder
	for range n {
		all.WriteString(w.reply(t))
	}
	return all.String()
}

func memoryNow() (m runtime.MemStats) {
	runtime.ReadMemStats(&m)
	return m
}

// startForLongValues starts three nodes that make no snapshot, and returns a client for each.
func startForLongValues(t *testing.T, cacheBytes int) (clients []*wire, leader int) {
	nodes := startNodes(t, 3, nil, func(c *replica.Config) {
		patient(c)
		c.NoSync, c.CacheBytes, c.SnapshotBytes = true, cacheBytes, 1<<30
	})
	for _, in := range nodes {
		clients = append(clients, dial(t, "tcp", in.addr))
	}
	return clients, leaderOf(t, nodes)
}

// A node needs 1.5 times the value to read it from a client, and 1.15 times to read it from another node.
// Each keyspace has one copy, and so have the effects. That is 7.8 for three nodes, and 8.9 if a follower forwards the
// value. Any further copy adds at least 1.
func TestAllocationsOfALongSet(t *testing.T) {
	slow.Test(t)
	const size = 6 << 20
	clients, leader := startForLongValues(t, 1<<30)
	set := []string{"SET", "k", longValue(1, size)}
	for name, commands := range map[string][][]string{
		"SET":           {set},
		"in a pipeline": {set, {"EXPIRE", "k", "1000"}},
		"in MULTI":      {{"MULTI"}, {"DEL", "k"}, set, {"EXEC"}},
	} {
		request := pipelineOf(commands...)
		for at, most := range map[int]float64{leader: 8.6, (leader + 1) % 3: 9.7} {
			times := math.Inf(1)
			for try := 0; try < 5 && times > most; try++ { // after a lost message the value is sent again
				before := memoryNow().TotalAlloc
				clients[at].exchange(t, request, len(commands))
				for _, w := range clients {
					w.want(t, "STRLEN k", fmt.Sprintf(":%d\r\n", size))
				}
				times = float64(memoryNow().TotalAlloc-before) / size
			}
			if times > most {
				t.Errorf("%s at node %d, leader %d: the nodes allocated %.2f times the value", name, at, leader, times)
			}
		}
	}
}

// The entries share memory with the buffers of the connection. Later commands reuse the connection, and
// change the values in place.
func TestLongValuesStayIntact(t *testing.T) {
	t.Parallel()
	const size = 400_000
	clients, _ := startForLongValues(t, 1<<30)
	for i, w := range clients {
		a, b := longValue(byte(i), size), longValue(byte(i+10), size)
		got := w.exchange(t, pipelineOf(
			[]string{"SET", "a", a, "EX", "1000"}, []string{"SET", "small", "v"}, []string{"SETRANGE", "a", "0", "x"},
			[]string{"MULTI"}, []string{"SET", "b", b}, []string{"SET", "c", a}, []string{"APPEND", "b", "y"}, []string{"EXEC"},
			[]string{"MSET", "d", a, "e", b}, []string{"SET", b, "long key"}, []string{"RENAME", b, "f"},
		), 11)
		for _, other := range clients {
			for key, want := range map[string]string{"a": "x" + a[1:], "b": b + "y", "c": a, "d": a, "e": b, "f": "long key", "small": "v"} {
				if other.do(t, "GET "+key) != string(resp.AppendBulkString(nil, want)) {
					t.Fatalf("key %s is wrong after writes at node %d, which replied %q", key, i, got)
				}
			}
		}
	}
}

// Neither the connections, nor the log's cache, nor a small value of the same entry keep a long value.
func TestNothingKeepsADeletedLongValue(t *testing.T) {
	slow.Test(t)
	const size = 12 << 20
	clients, _ := startForLongValues(t, 1<<20)
	request := pipelineOf([]string{"MSET", "small", "v", "k", longValue(1, size)})
	aborted := pipelineOf([]string{"MULTI"}, []string{"NONSENSE"}, []string{"SET", "k", longValue(1, size)}, []string{"EXEC"})
	runtime.GC()
	before := memoryNow().HeapAlloc
	awaitFree := func() {
		await.Until(t, "the memory of the value is free", func() bool {
			runtime.GC()
			return memoryNow().HeapAlloc < before+size*3/4
		})
	}
	for _, w := range clients {
		w.exchange(t, request, 1)
		w.want(t, "DEL k", ":1\r\n")
		awaitFree()
	}
	clients[0].exchange(t, aborted, 4)
	awaitFree()
	runtime.KeepAlive(aborted)
	runtime.KeepAlive(request)
}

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
	c.operator, c.first = dial(t, "tcp", c.leader.addr), dial(t, "tcp", c.follower.addr)
	c.firstID = c.first.id(t)
	awaitField(t, c.operator, "CLIENT LIST", "id="+c.firstID)
	t.Cleanup(func() { // after a failure, Shutdown would wait for the first write
		for _, conn := range c.follower.connections() {
			conn.kill()
		}
		if t.Failed() { // perhaps because a kill ends no write
			_ = c.follower.replica.Close()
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
	t.Parallel()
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
	t.Parallel()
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
	t.Parallel()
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
	slow.Test(t)
	t.Parallel()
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
