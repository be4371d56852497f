package node

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"redoubt/fsm"
	"redoubt/internal/await"
	"redoubt/metrics"
	"redoubt/replica"
	"redoubt/replica/applier"
	"redoubt/replica/changes"
	"redoubt/replica/memory"
	"redoubt/server"
	"redoubt/server/config"
	"redoubt/server/stats"
	"redoubt/wal"
)

// Program has what a node gets from the program that runs it.
type Program struct {
	Revision     string
	Disk         wal.FS    // has the data directory
	Greeting     io.Writer // gets a description of the node when it has loaded its data
	Log          *slog.Logger
	LinesDropped func() int64 // of the log, since the start

	Reload <-chan os.Signal    // optional: asks the node to read its certificates again
	Turned func(now time.Time) // optional, see replica.Config
	// Runtime is optional. It is for a process that has only this node.
	Runtime memory.Runtime
	// FollowMemory is optional. It sets the limits of the heap until its context ends.
	FollowMemory func(context.Context, *memory.Heap)
	Pprof        http.Handler // optional: serves /debug/pprof/
	// SpillsAll is for tests, see replica.Config.
	SpillsAll bool
	// Started is optional. A single node calls it when it is ready, and any other when it has loaded its data.
	Started func()
}

// Node is a running node. Its methods are safe for concurrent use.
type Node struct {
	program   Program
	config    *config.Settings
	noBallast bool
	reserve   *wal.Reserve // or nil
	openPort  func(network, addr string) (net.Listener, error)

	clients       []net.Listener // the first has the main address
	peers         net.Listener
	hiddenPeers   *hiddenListener // within peers, or nil
	http, cluster net.Listener    // nil: off

	settings *server.Settings
	registry *prometheus.Registry
	metrics  *metrics.Metrics
	handle   *replica.Handle
	heap     *memory.Heap
	server   *server.Server
	redis    redisFiles

	loaded            chan struct{} // closed when load has returned
	replica           *replica.Node // set before that; nil after an error
	converting        sync.Mutex    // held while redoubt-convert runs
	notingRequirePass sync.Mutex
	isHandingOver     atomic.Bool

	isRestored   bool         // the first state came from a backup
	isFounder    bool         // this start has created the data directory, for a new cluster of several
	closeReplica func() error // may be called again

	cancel context.CancelCauseFunc // asks the node to stop
	tasks  sync.WaitGroup          // the goroutines of this package, for release
	done   chan struct{}           // closed after release
	err    error                   // of run; set before that
}

// Run is the life of a process that has one node. It returns when ctx ends or the node stops by itself. The
// process must end then: Run does not wait for a disk that has failed, or for a node that still loads.
func Run(ctx context.Context, c *config.Settings, program Program) error {
	n := newNode(c, program)
	if err := n.listen(); err != nil {
		return err
	}
	ctx = n.build(ctx)
	defer n.converting.Lock() // the process must not end before it has killed the converter
	defer n.cancel(nil)
	return n.run(ctx)
}

func newNode(c *config.Settings, program Program) *Node {
	n := &Node{program: program, config: c, openPort: net.Listen}
	n.loaded, n.done = make(chan struct{}), make(chan struct{})
	n.closeReplica = sync.OnceValue(func() error { return n.replica.Close() })
	return n
}

// build makes the parts of a node. The returned context ends when the node must stop.
func (n *Node) build(ctx context.Context) context.Context {
	c, log := n.config, n.program.Log
	ctx, n.cancel = context.WithCancelCause(ctx)
	n.settings = server.NewSettings(*c)
	n.registry = prometheus.NewRegistry()
	n.metrics = metrics.New(n.registry)
	n.handle = replica.NewHandle(c.Self.ID)
	n.heap = memory.NewHeap(c.HeapBytes, n.program.Runtime)
	if c.CanReserveSpace() && !n.noBallast {
		n.reserve = wal.NewReserve(n.dir())
		n.program.Disk = n.reserve
	}
	n.program.Disk = wal.WithRetry(n.program.Disk, n.noteShortage)
	n.redis = newRedisFiles(n)
	n.server = server.New(server.Config{
		Node: n.handle, Settings: n.settings, Metrics: n.metrics.Server, Log: log,
		Shutdown: func() { n.cancel(nil) }, Version: Version, RedisFiles: n.redis,
		NewRequirePass: n.noteRequirePass, Heap: n.heap,
	})
	stats.Register(n.registry, n.figures)
	return ctx
}

// run serves the ports first, and then loads the data. So clients get a reply while the node loads.
func (n *Node) run(ctx context.Context) error {
	n.tasks.Go(func() { n.reloadCertificates(ctx) })
	if follow := n.program.FollowMemory; follow != nil {
		n.tasks.Go(func() { follow(ctx, n.heap) })
	}
	values, err := n.readStartValues()
	n.server.HoldClients(!values.areNone() || err != nil)
	failed := make(chan error, len(n.clients)+5)
	if err != nil {
		failed <- err
		values = nil
	}
	closeHTTP := n.startPorts(ctx, failed)
	defer closeHTTP()

	isOpen, err := n.open(ctx, failed)
	if !isOpen {
		n.stopLoading()
		if err == nil && !errors.Is(context.Cause(ctx), errKilled) {
			return n.errOfEarlyStop()
		}
		return err
	}
	if values != nil {
		n.tasks.Go(func() { n.admitClients(ctx, values, failed) })
	}
	if n.hiddenPeers != nil {
		n.tasks.Go(func() { n.revealPeerPort(ctx, failed) })
	}
	n.tasks.Go(func() { n.reportStart(ctx) })
	n.tasks.Go(func() { n.recordAnnounced(ctx) })
	n.tasks.Go(func() { n.showExpiry(ctx) })
	n.tasks.Go(func() { n.showLimits(ctx) })
	n.tasks.Go(func() { n.showFileProblems(ctx) })
	n.server.StartSavePoints()
	select {
	case <-ctx.Done():
		if errors.Is(context.Cause(ctx), errKilled) {
			return nil
		}
		n.program.Log.Info("stopping after a signal or SHUTDOWN", "event", "stop")
		return n.stopAndHandOver()
	case <-n.replica.Done():
		if errors.Is(n.replica.Err(), applier.ErrDiverged) {
			n.stopLoading()
			return n.closeReplica() // waits until the state is saved
		}
		return n.replica.Err() // no more replies, not even to running commands
	case err = <-failed:
	}
	return errors.Join(err, n.shutdown())
}

var errNeedsPeers = errors.New("the data directory belongs to a cluster of several nodes: set --cluster or --peer-addr")

// reportStart calls Program.Started. A single node that cannot write, for example, has also finished its start.
func (n *Node) reportStart(ctx context.Context) {
	if n.program.Started == nil {
		return
	}
	err := await.Done(ctx, "the start", func() (bool, error) { return !n.isSingle() || n.server.IsCurrent(), nil })
	if err == nil {
		n.program.Started()
	}
}

// open loads the node and prints the greeting. It returns false after an error, or if the node must
// stop first. In that case, loading continues, and the process may end meanwhile. For the data directory
// this is like a crash, which it can handle.
func (n *Node) open(ctx context.Context, failed <-chan error) (bool, error) {
	var origin string
	var loadErr error
	go func() {
		defer close(n.loaded)
		n.replica, origin, loadErr = n.load(ctx)
	}()
	select {
	case <-n.loaded:
		if loadErr == nil && n.config.HasNoPeers && !n.isSingle() {
			return false, errors.Join(errNeedsPeers, n.closeReplica())
		}
		if loadErr == nil {
			if err := n.writeAddresses(); err != nil {
				n.program.Log.Warn("redoubt health may not find this node", "event", "start", "err", err)
			}
			n.redis.RemoveUnfinished()
			n.greet(origin)
			return true, nil
		}
		if !errors.Is(loadErr, context.Canceled) {
			return false, loadErr
		}
	case err := <-failed:
		return false, err
	case <-ctx.Done():
	}
	n.program.Log.Info("stopping after a signal or SHUTDOWN, before the node was ready", "event", "stop")
	return false, nil
}

// load reads or creates the identity of this node, and opens the node. origin describes a new data directory.
func (n *Node) load(ctx context.Context) (opened *replica.Node, origin string, err error) {
	c := n.config
	clock, err := leaseClock(c)
	if err != nil {
		return nil, "", err
	}
	dir := n.dir()
	converter, err := n.findConverter(ctx)
	if err != nil {
		return nil, "", err
	}
	if err := dir.CheckReserve(n.reserve != nil); err != nil {
		return nil, "", err
	}
	id, origin, err := n.findIdentity(ctx, dir)
	if err == nil && converter != nil && origin == "" { // an import sets the old data aside
		err = n.convert(ctx, converter)
	}
	if err != nil {
		return nil, "", err
	}
	n.isRestored = id.IsRestored
	opened, err = n.handle.Open(replica.Config{
		DataDir: dir, Identity: id, Version: Version, Seed: randomUint64(),

		PeerListener: n.peers, PeerTLS: c.Dialer(c.TLSReplication), PeerAddr: c.Self.PeerAddr,
		PeerService:   c.PeerService,
		HasNoPeerPort: c.HasNoPeers, ClusterAddr: c.ClusterAnnounce, Listed: c.Listed,
		ClusterSecrets: c.ClusterSecrets(), Passwords: n.nodePasswords,
		PeerThrottle: server.NewPeerThrottle(), HasFirstUsers: n.server.FirstUsersRestrict(),

		Tick: c.Tick(), ElectionTicks: c.ElectionTicks(), HeartbeatTicks: config.HeartbeatTicks,
		MaxElectionTimeout: c.MaxElectionTimeout, CommandTimeout: c.CommandTimeout,
		LocalReads: c.Reads == "local", LeaseClock: clock,

		SnapshotBytes: int(c.SnapshotBytes), StretchesLog: c.StretchesLog, SnapshotInterval: c.SnapshotInterval,
		MinFreeBytes: uint64(c.MinFreeBytes), NoSync: !c.Fsync, NoBallast: n.noBallast, Reserve: n.reserve,
		Store:          fsm.Config{Databases: c.Databases, RedisVersion: n.server.RedisVersion},
		Heap:           n.heap,
		Dumps:          n.redis.dumps,
		MaxMemoryBytes: c.MaxMemoryBytes, FollowsDisk: c.FollowsDisk, SpillsAll: n.program.SpillsAll,

		Listener: n.server, Latency: n.server.NoteLatency, NewLeader: n.server.NewLeader,
		ServeRPC: n.server.ServeRPC, Turned: n.program.Turned,
		Changes: n.newFeed(changes.Retention(c.ChangesRetention)), NewFeed: n.newFeed,
		Metrics: n.metrics, Log: n.program.Log,
	})
	return opened, origin, err
}

// newFeed returns nil for the zero value.
func (n *Node) newFeed(r changes.Retention) *changes.Feed {
	if r == (changes.Retention{}) {
		return nil
	}
	return changes.New(changes.Config{
		Dir: filepath.Join(n.config.DataDir, wal.ChangesName), Retention: r,
		Log: n.program.Log, Short: n.noteShortage, Heap: n.heap,
	})
}

// findIdentity reads or creates the identity of this node. origin describes a new data directory.
func (n *Node) findIdentity(ctx context.Context, dir wal.Dir) (id wal.Identity, origin string, err error) {
	if err := dir.FinishSetAside(); err != nil {
		return id, "", err
	}
	id, found, err := ownIdentity(n.config, dir)
	volume := n.redis.Volume()
	if err == nil && !found && volume == nil {
		id, err = n.create(ctx, dir)
		origin, found = "new", true
	}
	mustImport := !found
	if err == nil && found {
		mustImport, err = n.redis.Open()
	} else if errors.Is(err, errDatabases) && n.config.AsRedis {
		if isChanged, openErr := n.redis.Open(); isChanged { // the new data get a new identity
			mustImport, err = true, openErr
		}
	}
	if err != nil || !mustImport {
		return id, origin, err
	}
	id, err = n.importVolume(ctx, volume, dir)
	return id, "new, imported from " + volume.Name(), err
}

// create makes the data directory of a node without data.
func (n *Node) create(ctx context.Context, dir wal.Dir) (wal.Identity, error) {
	if err := n.config.CheckOtherData(""); err != nil {
		return wal.Identity{}, err
	}
	if err := dir.EndWantedImport(); err != nil { // there is nothing to import, and a later start must not obey it
		return wal.Identity{}, err
	}
	j := newJoiner(n.config, Version, n.program.Log)
	n.handle.WaitForData(j.task())
	id, err := j.identity(ctx)
	if err != nil {
		return id, err
	}
	n.isFounder = len(id.Bootstrap.Members) > 1
	return id, dir.CreateIdentity(id)
}

// nodePasswords follows CONFIG SET.
func (n *Node) nodePasswords() []string {
	now := n.settings.Current()
	return now.NodePasswords()
}

// shutdown transfers leadership before this node stops accepting commands, so the cluster stays
// available. Running commands get their replies.
func (n *Node) shutdown() error {
	n.server.Stopping()
	n.replica.Stopping()
	timeout := n.settings.Current().ShutdownTimeout
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	if s := n.replica.Recent(); s.ID == s.Leader && len(s.Config.Members) > 1 {
		handover, stop := context.WithTimeout(ctx, max(timeout/4, 2*n.config.ElectionTimeout))
		if err := n.replica.Transfer(handover, ""); err != nil {
			n.program.Log.Warn("leadership not transferred", "event", "stop", "err", err)
		} else if n.server.Stats().Connected > 0 {
			_ = await.Time(ctx, redirectGrace) // the shutdown goes on in any case
		}
		stop()
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		n.stopClients(ctx)
	}()
	select {
	case <-ended:
	case <-ctx.Done(): // commands that wait for a majority end with the node
	}
	n.replica.PrepareRestart(ctx)
	err := n.closeReplica()
	<-ended
	return err
}

// redirectGrace is the time in which a former leader still redirects clients to the new leader.
// Otherwise they would find a closed port when they look for the leader, and some clients would
// keep trying there.
const redirectGrace = 200 * time.Millisecond

func (n *Node) stopClients(ctx context.Context) {
	if err := n.server.Shutdown(ctx); err != nil {
		n.program.Log.Warn("connections closed before all replies were sent", "event", "stop", "err", err)
	}
}

// stopLoading closes the ports of a node whose replica does not run.
func (n *Node) stopLoading() {
	ctx, cancel := context.WithTimeout(context.Background(), n.settings.Current().ShutdownTimeout)
	defer cancel()
	n.stopClients(ctx)
	n.peers.Close()
}
