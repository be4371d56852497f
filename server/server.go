package server

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"io"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"redoubt/fsm"
	"redoubt/fsm/acl"
	"redoubt/internal/await"
	"redoubt/internal/connlimit"
	"redoubt/internal/progress"
	"redoubt/internal/tlsconf"
	"redoubt/metrics"
	"redoubt/raft"
	"redoubt/replica"
	"redoubt/replica/batch"
	"redoubt/replica/changes"
	"redoubt/replica/memory"
	"redoubt/resp"
	"redoubt/server/netpoll"
	"redoubt/server/pubsub"
	"redoubt/server/stats"
)

// Node is the replica that a Server serves: a *replica.Handle or *replica.Node, or the simulator's.
type Node interface {
	History() string
	Execute(*batch.Batch) error
	Submit(*batch.Batch)
	Await(*batch.Batch) error
	Work()
	Done() <-chan struct{}
	Confirm(batch.Consistency) error
	Status() replica.Status
	Recent() *replica.Status
	Fullness() fsm.Fullness
	MemoryIsFull() bool
	KillScript(canceled <-chan struct{}) (isKilled bool)
	TakeSnapshot(context.Context) error
	ReadSnapshot(ctx context.Context, read func(replica.StateHead, io.Reader)) error
	OpenFiles(context.Context) (*replica.StateFiles, error)
	HoldLog(reader, index uint64, d time.Duration)
	LeaseView(stop func()) (release func())
	HasLargeState() bool
	Tasks() *progress.Tracker
	ChangeMembers(context.Context, raft.MemberChange) error
	TransferTo(ctx context.Context, to raft.NodeID) error
	AwaitAcked(ctx context.Context, index uint64, others int) int
	Call(ctx context.Context, to raft.NodeID, method string, body []byte) ([]byte, error)
	GiveUp(since uint64) // the client of a blocking command has disconnected
	Replied(since uint64)
	Committed(after, upTo uint64) ([]raft.Entry, error)
	CommittedBytes(after uint64) int64
	StopIfDamaged(error)
	Changes() *changes.Feed
	SetRetention(changes.Retention) error
}

// Config has the dependencies of a Server. Shutdown, Heap, RedisFiles, NewRequirePass and Now are optional.
type Config struct {
	Node     Node
	Settings *Settings
	Metrics  *metrics.Server
	Log      *slog.Logger
	Version  string // redoubt_version in INFO
	Heap     *memory.Heap
	// RedisFiles is for a node in the place of a Redis.
	RedisFiles RedisFiles
	// NewRequirePass is called when CONFIG SET has changed that setting. It may wait for the disk.
	NewRequirePass func(password string)
	// Now is the clock for the timeouts of blocking commands. If it is nil, the server uses
	// time.Now. The simulator has its own clock.
	Now func() time.Time
	// Shutdown asks the process to stop, for the SHUTDOWN command. It must return at once, because
	// Server.Shutdown waits for the connection that calls it.
	Shutdown func()
}

// Server serves clients on any number of listeners.
type Server struct {
	node     Node
	settings *Settings
	metrics  *metrics.Server
	log      *slog.Logger
	version  string
	stop     func()
	now      func() time.Time

	redisFiles RedisFiles // may be nil

	newRequirePass func(password string) // may be nil
	saves          saves
	settingFeed    sync.Mutex // held until the feed and its setting agree again

	requests  resp.Pool // memory for pipelines
	commands  commandTable
	started   time.Time
	runID     string
	stats     *stats.Counters
	uncounted sync.Once // only the first panic in the statistics is logged
	buffers   clientMemory
	cursors   cursors
	slowlog   stats.Slowlog
	hotKeys   hotKeys
	users     atomic.Pointer[acl.Users]
	starting  *acl.Users // used until the node knows the cluster's users
	first     *acl.Users // those that the start names
	aclEvents aclEvents
	latencies stats.LatencyMonitor
	pause     atomic.Pointer[pause]
	writers   atomic.Int64 // number of clients whose writes a new pause would not stop, see cmd_pause.go

	isHeld        atomic.Bool      // clients get -LOADING
	hasStopped    atomic.Bool      // the node has stopped
	startDeadline func() time.Time // one end for all waits for the values of the start

	timedWaiters atomic.Int64 // number of blocked clients that time alone can serve, see cmd_pause.go

	heap   *memory.Heap
	budget *memory.Budget // conn_admission.go

	slots       slots
	throttle    *loginThrottle
	warnings    sync.Map // text → *rateLimitedWarning
	openQueries sync.Map // member → a channel with one element for each query, see queryMember
	subscribers *pubsub.Hub
	awaited     awaitedEntries

	recheckBudget recheckBudget // only the applier uses it

	tracking    *pubsub.Tracking
	led         formerLeader
	syncs       atomic.Int64 // number of clients that read the state
	backupReads atomic.Int64 // number of clients that read the log

	mu        sync.Mutex
	conns     map[int64]*conn
	firstID   int64 // see cmd_client.go
	nextID    int64
	listeners map[net.Listener]bool // true: for clients of Redis Cluster
	work      sync.WaitGroup        // connections and background snapshots

	loops      []*netpoll.Loop // never changes after loopsStart
	loopsStart sync.Once
	stallTime  time.Duration // after so long in one step, another goroutine continues a loop
	ended      chan struct{} // closed when all connections have ended after Shutdown

	stopping     atomic.Bool     // the process will end soon, so the node is not ready
	alive        context.Context // ends when Shutdown begins
	closing      <-chan struct{} // of alive
	beginClosing context.CancelFunc
}

// ErrClosed is returned by Serve after Shutdown.
var ErrClosed = errors.New("server: shut down")

// New returns a server. Call Serve for each listener.
func New(c Config) *Server {
	s := &Server{
		node: c.Node, settings: c.Settings, metrics: c.Metrics, log: c.Log,
		version: c.Version, stop: c.Shutdown, now: c.Now, redisFiles: c.RedisFiles,
		newRequirePass: c.NewRequirePass,
		started:        time.Now(),
		stallTime:      netpoll.StallTime,
		heap:           cmp.Or(c.Heap, memory.NewHeap(0, nil)),
		ended:          make(chan struct{}),
		runID:          newRunID(),
		conns:          map[int64]*conn{},
		listeners:      map[net.Listener]bool{},
		buffers:        clientMemory{held: map[*Buffers]holding{}},
		cursors:        cursors{byID: map[int64]*cursor{}},
	}
	s.firstID = firstClientID()
	s.nextID = s.firstID
	s.alive, s.beginClosing = context.WithCancel(context.Background())
	s.closing = s.alive.Done()
	s.saves.background, s.saves.endBackground = context.WithCancel(s.alive)
	if s.now == nil {
		s.now = monotonic(time.Now())
	}
	s.slots.clients.Grace, s.slots.operators.Grace = connlimit.Grace, connlimit.Grace
	s.starting, s.first = usersAtStart(c.Settings.load()), firstUsers(c.Settings.load())
	s.users.Store(s.starting)
	s.startDeadline = sync.OnceValue(func() time.Time { return time.Now().Add(c.Settings.load().CommandTimeout) })
	s.subscribers = pubsub.NewHub(pubsub.Config{
		Node: c.Node, Log: c.Log, Closing: s.closing,
		MaxRemoteBytes: int(s.heap.Plan().MaxClientBytes() / 2),
		MaxQueueBytes:  int(s.heap.Plan().MaxQueueBytes()),
		ReportTimeout:  func() time.Duration { return s.settings.load().ReportTimeout },
	})
	s.tracking = pubsub.NewTracking(s.subscribers, pubsub.TrackingConfig{
		Find:     s.receiver,
		MaxKeys:  func() int { return s.settings.load().TrackingMaxKeys },
		MaxBytes: func() int64 { return s.settings.load().clientMemoryBytes() / trackingPart },
	})
	s.budget = memory.NewBudget(s.heap, func() int64 { return s.settings.load().clientMemoryBytes() })
	s.buffers.budget = s.budget
	s.slowlog.MaxBytes, s.aclEvents.maxBytes = s.maxLogBytes(), s.maxLogBytes()
	s.throttle = newLoginThrottle(s.heap.Plan().MaxClientBytes() / fsm.ConnectionBytes)
	s.heap.OnExhausted(s.letGoOfMemory)
	s.stats = stats.NewCounters(c.Metrics)
	s.commands = newCommands(s.stats)
	return s
}

func newRunID() string {
	var b [20]byte
	_, _ = rand.Read(b[:]) // never fails, says crypto/rand
	return hex.EncodeToString(b[:])
}

const (
	minAcceptDelay = 5 * time.Millisecond
	maxAcceptDelay = time.Second
)

// Serve accepts connections on l until Shutdown, and then closes l. It returns ErrClosed, or the
// error of the listener.
func (s *Server) Serve(l net.Listener) error { return s.serveAll(l, false) }

// ServeCluster is like Serve, for clients of Redis Cluster.
func (s *Server) ServeCluster(l net.Listener) error { return s.serveAll(l, true) }

func (s *Server) serveAll(l net.Listener, forCluster bool) error {
	defer l.Close()
	if !s.addListener(l, forCluster) {
		return ErrClosed
	}
	defer s.removeListener(l)
	delay := time.Duration(0)
	for {
		nc, err := l.Accept()
		if err == nil {
			delay = 0
			s.heap.Input.Admit(fsm.ConnectionBytes, s.closing)
			s.accept(nc, forCluster)
			continue
		}
		if s.isClosing() {
			return ErrClosed
		}
		if errors.Is(err, net.ErrClosed) {
			return err
		}
		// Probably there are no free file descriptors until other connections end. Without a delay
		// the loop would use a whole core.
		delay = min(max(2*delay, minAcceptDelay), maxAcceptDelay)
		s.warnRateLimited("accept failed", "err", err)
		select {
		case <-time.After(delay):
		case <-s.closing:
			return ErrClosed
		}
	}
}

func (s *Server) addListener(l net.Listener, forCluster bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isClosing() {
		return false
	}
	s.listeners[l] = forCluster
	s.loopsStart.Do(s.startLoops)
	return true
}

func (s *Server) removeListener(l net.Listener) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.listeners, l)
}

// port returns the port of the main TCP listener, or 0 if there is none.
func (s *Server) port() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	port := 0
	for l, forCluster := range s.listeners {
		if a, ok := l.Addr().(*net.TCPAddr); ok && !forCluster && (port == 0 || a.Port < port) {
			port = a.Port
		}
	}
	return port
}

func (s *Server) isClosing() bool { return await.IsClosed(s.closing) }

// accept serves a connection in an event loop or in a new goroutine, or refuses it.
func (s *Server) accept(nc net.Conn, forCluster bool) {
	if tcp, ok := tlsconf.Socket(nc).(*net.TCPConn); ok {
		s.keepAlive(tcp)
	}
	if polled := s.adopt(nc); polled != nil {
		if c := s.admit(polled); c != nil {
			c.forCluster = forCluster
			polled.Start(c.serve)
		}
	} else if c := s.admit(netpoll.NewBlockingConn(nc)); c != nil {
		c.forCluster = forCluster
		go c.serve()
	}
}

// ServeConn serves one connection in the goroutine of the caller.
func (s *Server) ServeConn(socket netpoll.Conn) {
	if c := s.admit(socket); c != nil {
		c.serve()
	}
}

func (s *Server) keepAlive(tcp *net.TCPConn) {
	seconds := s.settings.load().KeepAliveSeconds
	keepAlive := net.KeepAliveConfig{Enable: seconds > 0}
	if keepAlive.Enable {
		keepAlive.Idle = time.Duration(seconds) * time.Second
		keepAlive.Interval = keepAlive.Idle / 3
		keepAlive.Count = 3
	}
	_ = tcp.SetKeepAliveConfig(keepAlive) // if the socket is broken, the first read fails too
}

// register adds a new connection to the list. It returns false if the server is shutting down.
func (s *Server) register(c *conn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isClosing() {
		return false
	}
	c.id = s.nextID
	s.nextID++
	s.conns[c.id] = c
	s.budget.AddConnection(1, c.priceBytes())
	s.work.Add(1)
	return true
}

func (s *Server) unregister(c *conn) {
	defer s.work.Done()
	c.leaveSlots()
	s.budget.AddConnection(-1, c.priceBytes())
	c.buffers.Hold(0)
	c.outbox.close()
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.conns, c.id)
}

// Shutdown closes the listeners and all connections. Each connection first answers the commands that
// it has read. If ctx ends earlier, Shutdown closes the remaining connections at once and returns the
// error of ctx.
func (s *Server) Shutdown(ctx context.Context) error {
	defer s.cursors.dropAll()
	s.mu.Lock()
	if !s.isClosing() {
		defer s.endLoops()
	}
	s.beginClosing()
	for l := range s.listeners {
		_ = l.Close()
	}
	for _, c := range s.conns {
		c.socket.Wake()
	}
	s.mu.Unlock()

	done := make(chan struct{})
	go func() {
		s.work.Wait()
		close(done)
	}()
	select {
	case <-done:
		return nil
	case <-ctx.Done():
	}
	s.mu.Lock()
	for _, c := range s.conns {
		c.kill()
	}
	s.mu.Unlock()
	<-done
	return ctx.Err()
}

// Event loops serve the connections without TLS. A loop gives the batches of all its connections to one
// turn, and then runs the applier if nobody else does. So a request wakes no goroutine.
//
// Code that waits for anything but its socket or its batch calls Detach first. If it does not, it delays
// the other connections of the loop for up to twice netpoll.StallTime.

// startLoops starts the event loops. Without them each connection gets a goroutine. The caller holds s.mu.
func (s *Server) startLoops() {
	for range s.settings.load().EventLoops {
		l, err := netpoll.NewLoop(s.node.Work, s.stallTime, &s.heap.Input)
		if err != nil {
			if !errors.Is(err, errors.ErrUnsupported) {
				s.log.Warn("fewer event loops than event-loops says",
					"event", "config", "loops", len(s.loops), "err", err)
			}
			break
		}
		s.loops = append(s.loops, l)
	}
	go s.resumeAfterStop()
}

// endLoops is called once, when all connections have ended.
func (s *Server) endLoops() {
	close(s.ended)
	for _, l := range s.loops {
		l.Close()
	}
}

// resumeAfterStop continues the connections that wait for a batch when the node has stopped. They get no
// answer any more.
func (s *Server) resumeAfterStop() {
	select {
	case <-s.ended:
	case <-s.node.Done():
		s.hasStopped.Store(true)
		for _, l := range s.loops {
			l.ResumeAll()
		}
		s.wakeReaders() // they may have sent batches
	}
}

// adopt moves a connection to the loop that has the fewest. It returns nil if the connection needs a
// goroutine.
func (s *Server) adopt(nc net.Conn) *netpoll.PolledConn {
	tcp, isPlain := nc.(*net.TCPConn)
	if !isPlain || len(s.loops) == 0 {
		return nil
	}
	best := slices.MinFunc(s.loops, func(a, b *netpoll.Loop) int { return a.Connections() - b.Connections() })
	polled, _ := best.Adopt(tcp) // it needs a free descriptor, and a goroutine does not
	return polled
}

// The applier tells the server what happens to the data. UsersChanged is in login_users.go.

// Published implements replica.Listener.
func (s *Server) Published(m *fsm.Message) (receivers int) { return s.subscribers.Publish(m) }

// Changed implements replica.Listener.
func (s *Server) Changed(c *fsm.Change) {
	if c.Event == fsm.FunctionEvent || c.Event == fsm.IndexEvent {
		return // clients neither wait for functions and definitions, nor keep them
	}
	s.awaited.changed(c)
	if s.tracking.IsOn() {
		s.tracking.Changed(c)
	}
}

// ChangesEnd implements replica.Listener.
func (s *Server) ChangesEnd() {
	s.awaited.changesEnd()
	s.tracking.ChangesEnd()
}

// HearsChanges implements replica.Listener.
func (s *Server) HearsChanges() bool { return s.awaited.count.Load() > 0 || s.tracking.IsOn() }

// Missed implements replica.Listener.
func (s *Server) Missed() {
	s.awaited.wakeAll()
	s.tracking.Missed()
	s.subscribers.Missed()
}
