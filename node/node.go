package node

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"redoubt/fsm"
	"redoubt/internal/await"
	"redoubt/metrics"
	"redoubt/replica"
	"redoubt/replica/changes"
	"redoubt/replica/machine"
	"redoubt/server"
	"redoubt/server/config"
	"redoubt/server/stats"
	"redoubt/wal"
)

// Program has what a node gets from the program that runs it.
type Program struct {
	Version, Revision string
	Disk              wal.FS    // has the data directory
	Greeting          io.Writer // gets a description of the node when it has loaded its data
	Log               *slog.Logger
	LinesDropped      func() int64 // of the log, since the start
}

// process has the parts of one running node.
type process struct {
	Program
	config   *config.Settings
	node     *replica.Handle
	settings *server.Settings
	changes  *changes.Feed // nil: off
	server   *server.Server
	metrics  *metrics.Metrics
	reg      *prometheus.Registry
	pace     pace

	clients, peers net.Listener
	http, cluster  net.Listener // nil: off
}

// Run runs a node until ctx ends or the node stops by itself. It opens the ports first, and then loads
// the data. So clients get a reply while the node loads.
func Run(ctx context.Context, c *config.Settings, program Program) error {
	ctx, shutdown := context.WithCancel(ctx)
	defer shutdown()
	hangUps := make(chan os.Signal, 1) // without this, SIGHUP would end the process
	signal.Notify(hangUps, syscall.SIGHUP)
	defer signal.Stop(hangUps)
	go keepReserve(ctx)
	p := &process{Program: program, config: c, settings: server.NewSettings(*c), reg: prometheus.NewRegistry()}
	p.metrics = metrics.New(p.reg)
	p.pace.busy = make(chan struct{}, 1)
	go calmSysmon(ctx, p.pace.busy)
	if c.ChangesRetention != (config.Retention{}) {
		p.changes = changes.New(changes.Config{
			Dir: filepath.Join(c.DataDir, "changes"), Retention: changes.Retention(c.ChangesRetention), Log: p.Log, Short: p.short,
		})
	}
	if err := p.listen(ctx); err != nil {
		return err
	}
	p.node = replica.NewHandle(c.Self.ID)
	p.server = server.New(server.Config{
		Node: p.node, Settings: p.settings, Metrics: p.metrics.Server, Log: p.Log,
		Shutdown: shutdown, Version: p.Version, Changes: p.changes,
	})
	p.Disk = wal.WithRetry(p.Disk, p.short)
	stats.Register(p.reg, p.figures)
	go p.reloadCertificates(ctx, hangUps)
	failed := make(chan error, 3)
	defer p.startPorts(ctx, failed)()

	node, err := p.open(ctx, failed)
	if node == nil {
		p.stopLoading()
		return err
	}
	go p.showExpiry(ctx, node)
	select {
	case <-ctx.Done():
		p.Log.Info("stopping after a signal or SHUTDOWN", "event", "stop")
	case <-node.Done():
		if errors.Is(node.Err(), machine.ErrDiverged) {
			p.stopLoading()
			return node.Close() // waits until the state is saved
		}
		return node.Err() // no more replies, not even to running commands
	case err = <-failed:
	}
	return errors.Join(err, p.shutdown(node))
}

// open loads the node and prints the greeting. The node is nil after an error, or if the process
// must end first. In that case, loading continues until the process ends. For the data directory
// this is like a crash, which it can handle.
func (p *process) open(ctx context.Context, failed <-chan error) (*replica.Node, error) {
	var node *replica.Node
	var created bool
	loaded := make(chan error, 1)
	go func() {
		var err error
		node, created, err = p.load(ctx)
		loaded <- err
	}()
	select {
	case err := <-loaded:
		if err == nil {
			if err := p.writeAddresses(); err != nil {
				p.Log.Warn("redoubt health may not find this node", "event", "start", "err", err)
			}
			p.greet(created)
		}
		if !errors.Is(err, context.Canceled) {
			return node, err
		}
	case err := <-failed:
		return nil, err
	case <-ctx.Done():
	}
	p.Log.Info("stopping after a signal or SHUTDOWN, before the node was ready", "event", "stop")
	return nil, nil
}

// load reads or creates the identity of this node, and opens the node.
func (p *process) load(ctx context.Context) (node *replica.Node, created bool, err error) {
	c := p.config
	clock, err := leaseClock(c)
	if err != nil {
		return nil, false, err
	}
	dir := wal.Dir{Path: c.DataDir, FS: p.Disk}
	id, found, err := ownIdentity(c, dir)
	j := newJoiner(c, p.Version, p.Log)
	if err == nil && !found {
		p.node.WaitForData(j.task())
		if id, err = j.identity(ctx); err == nil {
			err = dir.CreateIdentity(id)
		}
	}
	if err != nil {
		return nil, false, err
	}
	node, err = p.node.Open(replica.Config{
		DataDir: dir, Identity: id, Version: p.Version, Seed: randomUint64(),
		PeerListener: p.peers, PeerTLS: c.Dialer(c.TLSReplication), PeerAddr: c.Self.PeerAddr, ClusterAddr: c.ClusterAnnounce, ClusterSecrets: c.ClusterSecrets(), Listed: c.Listed,
		Tick: c.Tick(), ElectionTicks: c.ElectionTicks(), HeartbeatTicks: config.HeartbeatTicks, MaxElectionTimeout: c.MaxElectionTimeout,
		CommandTimeout: c.CommandTimeout, SnapshotBytes: int(c.SnapshotBytes), SnapshotInterval: c.SnapshotInterval,
		MinFreeBytes: uint64(c.MinFreeBytes), MaxMemoryBytes: c.MaxMemoryBytes, NoSync: !c.Fsync,
		LocalReads: c.Reads == "local", LeaseClock: clock,
		Store: fsm.Config{Databases: c.Databases}, Listener: p.server, Latency: p.server.NoteLatency, NewLeader: p.server.NewLeader, Changes: p.changes,
		ServeRPC: p.server.ServeRPC, Passwords: p.nodePasswords, Turned: p.pace.turned, Metrics: p.metrics, Log: p.Log,
	})
	return node, !found, err
}

// nodePasswords follows CONFIG SET.
func (p *process) nodePasswords() []string {
	now := p.settings.Current()
	return now.NodePasswords()
}

// shutdown transfers leadership before this node stops accepting commands, so the cluster stays
// available. Running commands get their replies.
func (p *process) shutdown(node *replica.Node) error {
	p.server.Stopping()
	ctx, cancel := context.WithTimeout(context.Background(), p.settings.Current().ShutdownTimeout)
	defer cancel()
	if s := node.Recent(); s.ID == s.Leader && len(s.Config.Members) > 1 {
		handover, stop := context.WithTimeout(ctx, max(p.settings.Current().ShutdownTimeout/4, 2*p.config.ElectionTimeout))
		if err := node.Transfer(handover, ""); err != nil {
			p.Log.Warn("leadership not transferred", "event", "stop", "err", err)
		} else if p.server.Stats().Connected > 0 {
			_ = await.Time(ctx, leaveTaking) // the shutdown goes on in any case
		}
		stop()
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		p.stopClients(ctx)
	}()
	select {
	case <-ended:
	case <-ctx.Done(): // commands that wait for a majority end with the node
	}
	err := node.Close()
	<-ended
	return err
}

// leaveTaking is the time in which a former leader still redirects clients to the new leader.
// Otherwise they would find a closed port when they look for the leader, and some clients would
// keep trying there.
const leaveTaking = 200 * time.Millisecond

func (p *process) stopClients(ctx context.Context) {
	if err := p.server.Shutdown(ctx); err != nil {
		p.Log.Warn("connections closed before all replies were sent", "event", "stop", "err", err)
	}
}

// stopLoading stops a process whose node does not run.
func (p *process) stopLoading() {
	ctx, cancel := context.WithTimeout(context.Background(), p.settings.Current().ShutdownTimeout)
	defer cancel()
	p.stopClients(ctx)
	p.peers.Close()
}
