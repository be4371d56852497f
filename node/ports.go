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
func (p *process) listen(ctx context.Context) error {
	c, plainRESP := p.config, string(resp.AppendError(nil, plainClient))
	var opened []net.Listener
	for _, port := range []struct {
		listener      *net.Listener
		setting, addr string
		tls           string
		clients       string // whether clients need a certificate
		refusal       string
	}{
		{&p.clients, "addr", c.Addr, c.TLS, c.TLSAuthClients, plainRESP},
		{&p.peers, "peer-addr", c.PeerAddr, c.TLSReplication, tlsconf.Yes, peer.PlainRefusal},
		{&p.cluster, "cluster-addr", c.ClusterAddr, c.TLS, c.TLSAuthClients, plainRESP},
		{&p.http, "http-addr", c.HTTPAddr, c.TLSHTTP, tlsconf.No, plainHTTP},
	} {
		if port.addr == "" {
			continue
		}
		l, err := new(net.ListenConfig).Listen(ctx, "tcp", port.addr)
		if err != nil {
			for _, l := range opened {
				l.Close()
			}
			if errors.Is(err, syscall.EADDRINUSE) {
				return fmt.Errorf("%w. Stop the program that uses this port, or choose another with --%s", err, port.setting)
			}
			return fmt.Errorf("--%s: %w", port.setting, err)
		}
		opened, *port.listener = append(opened, l), &patientListener{l, p.short}
		if port.tls != tlsconf.No {
			secured := c.Certificates.Listen(*port.listener, c.Protocols(), port.clients, port.tls == tlsconf.Optional)
			secured.Refusal, *port.listener = port.refusal, secured
		}
	}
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
	port := web.New(web.Config{
		Node: p.node, Server: p.server, Gatherer: p.reg, Ready: p.server.Checks, Log: p.Log, Changes: p.changes,
		Token: p.config.HTTPToken, Hosts: hosts(p.config), Warnings: p.config.Warnings(), Pprof: p.config.Pprof,
	})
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

// hosts returns the names by which clients know this node.
func hosts(c *config.Settings) (list []string) {
	for _, addr := range []string{c.HTTPAddr, c.Self.Addr} {
		host, _, _ := net.SplitHostPort(addr)
		list = append(list, host)
	}
	return list
}

// short makes the node survive a shortage of descriptors or memory. The limit of open files
// may be lowered while the node runs, and other processes may use up those of the system.
func (p *process) short(err error) { p.server.CannotOpen(err, wal.IsOutOfFiles(err)) }

// patientListener reports a shortage of descriptors, so that the next Accept finds one. Otherwise clients
// could keep probes, operators and other nodes out.
type patientListener struct {
	net.Listener
	short func(error)
}

func (l *patientListener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	if wal.IsOutOfFiles(err) {
		l.short(err)
	}
	return nc, err
}
