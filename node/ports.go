package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"syscall"

	"redoubt/internal/tlsconf"
	"redoubt/node/web"
	"redoubt/replica/peer"
	"redoubt/resp"
	"redoubt/server/config"
	"redoubt/wal"
)

// Replies to plain text on a port that only accepts TLS.
const (
	plainClient = "ERR this port needs TLS: connect with --tls, or use a rediss:// URL"
	plainHTTP   = "HTTP/1.0 400 Bad Request\r\nContent-Type: text/plain\r\n\r\nThis port needs https.\n"
)

// listen opens all listeners, or none. It adds TLS as the settings say.
func (n *Node) listen() error {
	c, plainRESP := n.config, string(resp.AppendError(nil, plainClient))
	var opened []net.Listener
	for _, port := range []struct {
		listener      *net.Listener
		setting, addr string
		tls           string
		clients       string // whether clients need a certificate
		refusal       string
	}{
		{&n.clients, "addr", c.Addr, c.TLS, c.TLSAuthClients, plainRESP},
		{&n.peers, "peer-addr", c.PeerAddr, c.TLSReplication, tlsconf.Yes, peer.PlainRefusal},
		{&n.cluster, "cluster-addr", c.ClusterAddr, c.TLS, c.TLSAuthClients, plainRESP},
		{&n.http, "http-addr", c.HTTPAddr, c.TLSHTTP, tlsconf.No, plainHTTP},
	} {
		if port.addr == "" {
			continue
		}
		l, err := n.openPort("tcp", port.addr)
		if err != nil {
			for _, l := range opened {
				l.Close()
			}
			if errors.Is(err, syscall.EADDRINUSE) {
				return fmt.Errorf("%w. Stop the program that uses this port, or choose another with --%s",
					err, port.setting)
			}
			return fmt.Errorf("--%s: %w", port.setting, err)
		}
		opened, *port.listener = append(opened, l), &shortageListener{l, n.noteShortage}
		if port.tls != tlsconf.No {
			secured := c.Certificates.Listen(*port.listener, c.Protocols(), port.clients, port.tls == tlsconf.Optional)
			secured.Refusal, *port.listener = port.refusal, secured
		}
	}
	return nil
}

// startPorts serves clients and HTTP. An error of a port is sent to failed. The returned function
// closes the HTTP port. The server closes the port for clients.
func (n *Node) startPorts(ctx context.Context, failed chan<- error) (stop func()) {
	n.tasks.Go(func() { failed <- n.server.Serve(n.clients) })
	if n.cluster != nil {
		n.tasks.Go(func() { failed <- n.server.ServeCluster(n.cluster) })
	}
	n.tasks.Go(func() {
		n.server.TakeFirstUsers(ctx)
		n.resetUser(ctx)
	})
	if n.http == nil {
		return func() {}
	}
	port := web.New(web.Config{
		Node: n.handle, Server: n.server, Gatherer: n.registry, Ready: n.server.Checks,
		Log: n.program.Log, Changes: n.changes,
		Token: n.config.HTTPToken, Hosts: hosts(n.config), Warnings: n.config.Warnings(), Pprof: n.program.Pprof,
	})
	watching, stopWatching := context.WithCancel(context.WithoutCancel(ctx)) // until the end of the shutdown
	n.tasks.Go(func() { port.Run(watching) })
	n.tasks.Go(func() {
		if err := port.Serve(n.http); !errors.Is(err, http.ErrServerClosed) {
			failed <- err
		}
	})
	return func() {
		stopWatching()
		port.Close()
	}
}

// hosts returns the names by which clients know this node.
func hosts(c *config.Settings) (list []string) {
	for _, addr := range []string{c.HTTPAddr, c.Self.Addr} {
		host, _, _ := net.SplitHostPort(addr)
		list = append(list, host)
	}
	return list
}

// noteShortage makes the node survive a shortage of descriptors or memory. The limit of open files
// may be lowered while the node runs, and other processes may use up those of the system.
func (n *Node) noteShortage(err error) { n.server.CannotOpen(err, wal.IsOutOfFiles(err)) }

// shortageListener reports a shortage of descriptors, so that the next Accept finds one. Otherwise clients
// could keep probes, operators and other nodes out.
type shortageListener struct {
	net.Listener
	report func(error)
}

func (l *shortageListener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	if wal.IsOutOfFiles(err) {
		l.report(err)
	}
	return nc, err
}
