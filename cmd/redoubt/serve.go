package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"redoubt/changes"
	"redoubt/cli"
	"redoubt/config"
	"redoubt/fsm"
	"redoubt/metrics"
	"redoubt/replica"
	"redoubt/secure"
	"redoubt/server"
	"redoubt/wal"
	"redoubt/web"
)

// runServe runs a node until ctx ends or the node stops by itself.
func runServe(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	return runNode(ctx, args, func(string) wal.FS { return wal.OS() }, stdout, stderr)
}

// runNode runs a node. disk returns the file system for its data directory.
func runNode(ctx context.Context, args []string, disk func(dataDir string) wal.FS, stdout, stderr io.Writer) int {
	c, err := config.Load(args, os.Environ())
	if errors.Is(err, cli.ErrHelp) {
		writeHelp(stdout)
		return exitOK
	}
	if err != nil {
		return usageError(stderr, err, "redoubt help serve")
	}
	// Without this, the process would end when the reader of its output ends.
	signal.Ignore(syscall.SIGPIPE)
	log, logOutput := openLog(c, stderr)
	defer logOutput.close(lastWordsTimeout)
	greeting := newOutput(stdout, func(int) error { return nil })
	defer greeting.close(lastWordsTimeout)
	for _, w := range c.Warnings() {
		log.Warn(w, "event", "config")
	}
	limit, err := openFilesLimit()
	if err == nil {
		err = fitClients(c, limit, log)
	}
	if err != nil {
		return usageError(logOutput, err, "redoubt help serve")
	}
	c.FitVolume()
	limitMemory(log)
	fitMemory(c)
	if err := serve(ctx, c, disk(c.DataDir), log, logOutput, greeting); err != nil {
		log.Error("stopped", "event", "stop", "err", err)
		fmt.Fprintf(logOutput, "redoubt: %v\n", err)
		return exitCode(err)
	}
	return exitOK
}

// process has the parts of one `redoubt serve`.
type process struct {
	config    *config.Settings
	disk      wal.FS
	log       *slog.Logger
	logOutput *output
	node      *replica.Handle
	settings  *server.Settings
	changes   *changes.Feed // nil: off
	server    *server.Server
	metrics   *metrics.Metrics
	reg       *prometheus.Registry

	clients, peers net.Listener
	http, cluster  net.Listener // nil: off
}

// serve opens the ports first, and then loads the node. So clients get a reply while the node
// loads.
func serve(ctx context.Context, c *config.Settings, disk wal.FS, log *slog.Logger, logOutput *output, stdout io.Writer) error {
	ctx, shutdown := context.WithCancel(ctx)
	defer shutdown()
	hangUps := make(chan os.Signal, 1) // without this, SIGHUP would end the process
	signal.Notify(hangUps, syscall.SIGHUP)
	defer signal.Stop(hangUps)
	go keepReserve(ctx)
	p := &process{config: c, disk: disk, log: log, logOutput: logOutput, settings: server.NewSettings(*c), reg: prometheus.NewRegistry()}
	p.metrics = metrics.New(p.reg)
	p.changes = changesFeed(c, log, p.short)
	if err := p.listen(ctx); err != nil {
		return err
	}
	p.node = replica.NewHandle(c.Self.ID)
	p.server = server.New(p.serverConfig(shutdown))
	p.disk = wal.Patient(p.disk, p.short)
	metrics.RegisterGauges(p.reg, p.gauges)
	go p.reloadCertificates(ctx, hangUps)
	failed := make(chan error, 3)
	defer p.startPorts(ctx, failed)()

	node, err := p.open(ctx, failed, stdout)
	if node == nil {
		p.stopLoading()
		return err
	}
	go p.showExpiry(ctx, node)
	select {
	case <-ctx.Done():
		log.Info("stopping after a signal or SHUTDOWN", "event", "stop")
	case <-node.Done():
		if errors.Is(node.Err(), replica.ErrDiverged) {
			p.stopLoading()
			return node.Close() // waits until the state is saved
		}
		return node.Err() // no more replies, not even to running commands
	case err = <-failed:
	}
	return errors.Join(err, p.shutdown(node))
}

// listen opens all listeners, or none.
func (p *process) listen(ctx context.Context) (err error) {
	c := p.config
	defer func() {
		if err != nil {
			p.closeListeners()
		}
	}()
	for _, port := range []struct {
		listener      *net.Listener
		setting, addr string
	}{
		{&p.clients, "addr", c.Addr},
		{&p.peers, "peer-addr", c.PeerAddr},
		{&p.cluster, "cluster-addr", c.ClusterAddr},
		{&p.http, "http-addr", c.HTTPAddr},
	} {
		if port.addr == "" {
			continue
		}
		*port.listener, err = new(net.ListenConfig).Listen(ctx, "tcp", port.addr)
		if errors.Is(err, syscall.EADDRINUSE) {
			return fmt.Errorf("%w. Stop the program that uses this port, or choose another with --%s", err, port.setting)
		}
		if err != nil {
			return fmt.Errorf("--%s: %w", port.setting, err)
		}
		*port.listener = &patientListener{*port.listener, p.short}
	}
	p.secureListeners()
	return nil
}

// startPorts serves clients and HTTP. An error of a port is sent to failed. The returned function
// closes the HTTP port. The server closes the port for clients.
func (p *process) startPorts(ctx context.Context, failed chan<- error) (stop func()) {
	go func() { failed <- p.server.Serve(p.clients) }()
	if p.cluster != nil {
		go func() { failed <- p.server.ServeCluster(p.cluster) }()
	}
	go func() {
		p.server.TakeFirstUsers(ctx)
		p.resetUser(ctx)
	}()
	if p.http == nil {
		return func() {}
	}
	port := web.New(p.webConfig())
	watching, stopWatching := context.WithCancel(context.WithoutCancel(ctx)) // until the end of the shutdown
	go port.Run(watching)
	go func() {
		if err := port.Serve(p.http); !errors.Is(err, http.ErrServerClosed) {
			failed <- err
		}
	}()
	return func() {
		stopWatching()
		port.Close()
	}
}

// open loads the node and prints the greeting. The node is nil after an error, or if the process
// must end first. In that case, loading continues until the process ends. For the data directory
// this is like a crash, which it can handle.
func (p *process) open(ctx context.Context, failed <-chan error, stdout io.Writer) (*replica.Node, error) {
	type result struct {
		node    *replica.Node
		created bool
		err     error
	}
	loaded := make(chan result, 1)
	go func() {
		node, created, err := p.load(ctx)
		loaded <- result{node, created, err}
	}()
	select {
	case r := <-loaded:
		if r.err == nil {
			if err := p.writeAddresses(); err != nil {
				p.log.Warn("redoubt health may not find this node", "event", "start", "err", err)
			}
			p.greet(stdout, r.created)
		}
		if !errors.Is(r.err, context.Canceled) {
			return r.node, r.err
		}
	case err := <-failed:
		return nil, err
	case <-ctx.Done():
	}
	p.log.Info("stopping after a signal or SHUTDOWN, before the node was ready", "event", "stop")
	return nil, nil
}

// load reads or creates the identity of this node, and opens the node.
func (p *process) load(ctx context.Context) (node *replica.Node, created bool, err error) {
	c := p.config
	dir := wal.Dir{Path: c.DataDir, FS: p.disk}
	id, found, err := ownIdentity(c, dir)
	if err == nil && !found {
		p.node.WaitForData(firstTask(c))
		if id, err = newIdentity(ctx, c, p.log); err == nil {
			err = dir.CreateIdentity(id)
		}
	}
	if err != nil {
		return nil, false, err
	}
	node, err = p.node.Open(replica.Config{
		DataDir: dir, Identity: id, Version: version, Seed: randomUint64(),
		PeerListener: p.peers, PeerTLS: c.Dialer(c.TLSReplication), PeerAddr: c.Self.PeerAddr, ClusterAddr: c.ClusterAnnounce, ClusterSecrets: c.ClusterSecrets(), Listed: c.Listed,
		Tick: c.Tick(), ElectionTicks: c.ElectionTicks(), HeartbeatTicks: config.HeartbeatTicks, MaxElectionTimeout: c.MaxElectionTimeout,
		CommandTimeout: c.CommandTimeout, SnapshotBytes: int(c.SnapshotBytes), SnapshotInterval: c.SnapshotInterval,
		MinFreeBytes: uint64(c.MinFreeBytes), MaxMemoryBytes: c.MaxMemoryBytes, NoSync: !c.Fsync, LocalReads: c.Reads == "local",
		Store: fsm.Config{Databases: c.Databases}, Listener: p.server, Latency: p.server.NoteLatency, NewLeader: p.server.NewLeader, Changes: p.changes,
		Answer: p.server.Answer, Passwords: p.nodePasswords, JoinedLevel: c.JoinedLevel, Metrics: p.metrics, Log: p.log,
	})
	return node, !found, err
}

// nodePasswords follows CONFIG SET.
func (p *process) nodePasswords() []string {
	now := p.settings.Values()
	return now.NodePasswords()
}

// changesFeed returns the feed of changes, or nil if it is off.
func changesFeed(c *config.Settings, log *slog.Logger, short func(error)) *changes.Feed {
	if c.ChangesRetention == (config.Retention{}) {
		return nil
	}
	return changes.New(changes.Config{Dir: filepath.Join(c.DataDir, "changes"), Retention: changes.Retention(c.ChangesRetention), Log: log, Short: short})
}

// Other nodes recognise a node without data by these texts, so they never change.
const (
	taskJoin = "joins the cluster"
	taskAsk  = "asks whether its cluster exists"
)

// firstTask describes what a node without data does first.
func firstTask(c *config.Settings) string {
	if c.Joins() {
		return taskJoin
	}
	return taskAsk
}

func (p *process) closeListeners() {
	for _, l := range []net.Listener{p.clients, p.peers, p.http, p.cluster} {
		if l != nil {
			l.Close()
		}
	}
}

// greet describes this node and what to try next.
func (p *process) greet(w io.Writer, created bool) {
	c := p.config
	s := p.node.Recent()
	host, port, _ := net.SplitHostPort(config.Reachable(p.clients.Addr().String()))
	how := fmt.Sprintf("recovered up to index %d", s.LastIndex)
	if created {
		how = "new"
	}
	fmt.Fprintf(w, "redoubt %s, node %s, cluster %s\n", version, s.ID, s.ClusterID)
	fmt.Fprintf(w, "  data       %s (%s)\n", c.DataDir, how)
	try, diskWarning := "set a 1", c.DiskWarning(p.disk)
	if diskWarning != "" {
		try = "get a"
	}
	if c.TLS == secure.Yes {
		try = "--tls … " + try
	}
	fmt.Fprintf(w, "  clients    %s   try: redis-cli -h %s -p %s %s\n", p.clients.Addr(), host, port, try)
	if p.cluster != nil {
		fmt.Fprintf(w, "  discovery  clients of Redis Cluster connect to %s\n", c.ClusterAnnounce)
	}
	if p.http != nil {
		fmt.Fprintf(w, "  console    %s://%s/   metrics: /metrics   health: /readyz\n", scheme(c), config.Reachable(p.http.Addr().String()))
	}
	switch n := config.Voters(s.Config); {
	case n == 0:
		fmt.Fprintf(w, "  joining    this node was added to a cluster; it becomes a voter when it has caught up\n")
	case n > 1:
		fmt.Fprintf(w, "  cluster    %d members; a write is acknowledged when it is on %d disks\n", len(s.Config.Members), n/2+1)
	default:
		fmt.Fprintf(w, "  single     a write is acknowledged when it is on disk; add other nodes with --join, see redoubt help serve\n")
	}
	if c.IsOpenToAll() {
		fmt.Fprintf(w, "  WARNING    %s\n", config.OpenToAllWarning)
		fmt.Fprintf(w, "             (ports of a container are only reachable if they are published, for example with docker run -p)\n")
	}
	if diskWarning != "" {
		fmt.Fprintf(w, "  WARNING    %s\n", diskWarning)
	}
	if !c.Fsync {
		fmt.Fprintf(w, "  WARNING    --fsync no: a power failure may lose acknowledged writes\n")
	}
}

// shutdown transfers leadership before this node stops accepting commands, so the cluster stays
// available. Running commands get their replies.
func (p *process) shutdown(node *replica.Node) error {
	p.server.Stopping()
	ctx, cancel := context.WithTimeout(context.Background(), p.config.ShutdownTimeout)
	defer cancel()
	if s := node.Recent(); s.ID == s.Leader && len(s.Config.Members) > 1 {
		handover, stop := context.WithTimeout(ctx, max(p.config.ShutdownTimeout/4, 2*p.config.ElectionTimeout))
		if err := node.Transfer(handover, ""); err != nil {
			p.log.Warn("leadership not transferred", "event", "stop", "err", err)
		} else if p.server.Stats().Connected > 0 {
			p.takeLeave(ctx)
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

func (p *process) takeLeave(ctx context.Context) {
	select {
	case <-time.After(leaveTaking):
	case <-ctx.Done():
	}
}

func (p *process) stopClients(ctx context.Context) {
	if err := p.server.Shutdown(ctx); err != nil {
		p.log.Warn("connections closed before all replies were sent", "event", "stop", "err", err)
	}
}

// stopLoading stops a process whose node does not run.
func (p *process) stopLoading() {
	ctx, cancel := context.WithTimeout(context.Background(), p.config.ShutdownTimeout)
	defer cancel()
	p.stopClients(ctx)
	p.peers.Close()
}

// serverConfig returns the configuration of the server.
func (p *process) serverConfig(shutdown func()) server.Config {
	return server.Config{
		Node: p.node, Settings: p.settings, Metrics: p.metrics.Server, Log: p.log,
		Shutdown: shutdown, Version: version, Changes: p.changes,
	}
}
