package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"

	"redoubt/internal/await"
	"redoubt/raft"
	"redoubt/server/config"
	"redoubt/wal"
)

// Config describes a node for [Start]. All fields are optional.
type Config struct {
	// Flags are the settings, as for redoubt serve (docs/SETTINGS.md). The environment does not count.
	// A node that starts alone may have port 0 in --addr. It then takes free ports.
	//
	// The node does not own the machine. So --maxmemory and --event-loops are 0 by default, and the
	// limit of open files does not lower --maxclients.
	Flags []string

	// Log gets the log of the node; nil = no log. Its handler decides about level and format.
	Log *slog.Logger

	// Listen opens a port of the settings; nil = net.Listen. The node closes the listener.
	Listen func(network, addr string) (net.Listener, error)

	// NoBallast saves the space that a node sets aside for the time when its disk is full: BALLAST and RESERVE.
	NoBallast bool
}

// Start starts a node and waits until it is ready: it has loaded its data, knows a leader and has caught up.
// A member of a larger cluster needs the others for that, so start the members at the same time.
//
// ctx limits only the start. After an error, the ports and the data directory are free again. A node that
// reads its files finishes that first.
func Start(ctx context.Context, c Config) (*Node, error) {
	settings, err := embeddedSettings(c.Flags)
	if err != nil {
		return nil, err
	}
	n := newNode(settings, Program{
		Revision:     "unknown",
		Disk:         wal.OS(),
		Greeting:     io.Discard,
		Log:          cmp.Or(c.Log, slog.New(slog.DiscardHandler)).With("node", settings.ID),
		LinesDropped: func() int64 { return 0 },
	})
	n.noBallast = c.NoBallast
	if c.Listen != nil {
		n.openPort = c.Listen
	}
	if err := n.listen(); err != nil {
		return nil, err
	}
	announced := settings.Announce
	settings.UseListeners(n.clients[0].Addr(), n.peers.Addr())
	for _, warning := range settings.Warnings() {
		n.program.Log.Warn(warning, "event", "config")
	}
	running := n.build(context.Background())
	go func() {
		defer close(n.done)
		n.err = n.run(running)
		n.release()
	}()
	err = n.awaitReady(ctx)
	if err == nil && settings.Announce != announced {
		err = n.recordAddresses(ctx)
	}
	if err != nil {
		n.Kill()
		return nil, err
	}
	return n, nil
}

// embeddedSettings returns the settings of a node that shares its process.
func embeddedSettings(flags []string) (*config.Settings, error) {
	settings, err := config.Load(flags, nil)
	if err != nil {
		return nil, err
	}
	if settings.Pprof {
		return nil, errors.New("--pprof is only for redoubt serve: import net/http/pprof into your program")
	}
	if settings.Derives("event-loops") {
		settings.EventLoops = 0 // a loop needs a processor of its own, see package tuning
	}
	if settings.ProcessBytes > 0 {
		settings.FitHeap(settings.ProcessBytes)
	}
	settings.FitVolume()
	return settings, nil
}

func (n *Node) awaitReady(ctx context.Context) error {
	var failing []string
	err := await.Done(ctx, "the node to be ready", func() (bool, error) {
		select {
		case <-n.done:
			return false, cmp.Or(n.err, errors.New("SHUTDOWN stopped the node before it was ready"))
		default:
		}
		failing = nil
		for _, check := range n.server.Checks() {
			if !check.OK {
				failing = append(failing, check.Name+": "+check.Detail)
			}
		}
		return failing == nil, nil
	})
	if err != nil && errors.Is(err, context.Cause(ctx)) {
		return fmt.Errorf("%w (%s)", err, strings.Join(failing, "; "))
	}
	return err
}

// recordAddresses replaces the free ports of an earlier start in the log. Clients of Sentinel get the address
// of the leader from there.
func (n *Node) recordAddresses(ctx context.Context) error {
	self, status := n.config.Self, n.handle.Recent()
	for _, m := range status.Config.Members {
		if m.ID == status.ID && (m.Addr != self.Addr || m.PeerAddr != self.PeerAddr) {
			change := raft.MemberChange{Kind: raft.Readdress, ID: m.ID, Addr: self.Addr, PeerAddr: self.PeerAddr}
			return n.handle.ChangeMembers(ctx, change)
		}
	}
	return nil
}

// Addr returns the address for clients, as HOST:PORT. For a node without TCP, it is the path of its socket.
func (n *Node) Addr() string { return config.Reachable(n.clients[0].Addr().String()) }

// HTTPAddr returns the address of the console and of /metrics, or "" if HTTP is off.
func (n *Node) HTTPAddr() string {
	if n.http == nil {
		return ""
	}
	return config.Reachable(n.http.Addr().String())
}

// IsLeader reports whether the node runs and believes that it leads its cluster.
func (n *Node) IsLeader() bool {
	select {
	case <-n.done:
		return false
	default:
		return n.handle.Recent().Role == raft.Leader
	}
}

// Done returns a channel that is closed when the node has stopped, and has freed its ports and its data
// directory. A node also stops by itself, for example after SHUTDOWN or an error of its disk. Close then
// returns the reason.
func (n *Node) Done() <-chan struct{} { return n.done }

// Close stops the node as SIGTERM stops redoubt serve: a leader transfers leadership, and running commands get
// their replies. It returns the error that stopped the node, if there was one. Every call returns the same.
func (n *Node) Close() error {
	n.cancel(nil)
	<-n.done
	return n.err
}

// errKilled is the cause of the end of a node's context after Kill.
var errKilled = errors.New("node: killed")

// Kill stops the node at once. To clients and other nodes, this looks like a crash: connections break, and a
// leader does not transfer leadership. Confirmed writes stay in the data directory.
func (n *Node) Kill() {
	n.cancel(errKilled)
	<-n.done
}

// release frees what run leaves to the end of the process.
func (n *Node) release() {
	n.cancel(nil)
	expired, cancel := context.WithCancel(context.Background())
	cancel()
	n.tasks.Go(func() { _ = n.server.Shutdown(expired) }) // its error says that it did not wait for replies
	<-n.loaded
	if n.replica != nil {
		_ = n.closeReplica() // the node has stopped for another reason, or run has returned this error
	}
	_ = n.peers.Close()
	n.tasks.Wait()
}
