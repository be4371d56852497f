package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"net"
	"net/http"
	"os"
	"os/user"
	"strconv"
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

// port describes a listener.
type port struct {
	config.ClientPort
	setting string
	clients string // whether clients need a certificate
	refusal string // the reply to plain text
	keep    func(net.Listener)
}

func (n *Node) ports() (all []port) {
	c, plainRESP := n.config, string(resp.AppendError(nil, plainClient))
	for _, p := range c.ClientPorts() {
		setting := "addr"
		if p.Network == "unix" {
			setting = "unixsocket"
		}
		keep := func(l net.Listener) { n.clients = append(n.clients, l) }
		all = append(all, port{p, setting, c.TLSAuthClients, plainRESP, keep})
	}
	add := func(to *net.Listener, setting, addr, tls, clients, refusal string) {
		if addr != "" {
			p := config.ClientPort{Network: "tcp", Addr: addr, TLS: tls}
			all = append(all, port{p, setting, clients, refusal, func(l net.Listener) { *to = l }})
		}
	}
	if !c.HasNoPeers {
		add(&n.peers, "peer-addr", c.PeerAddr, c.TLSReplication, tlsconf.Yes, peer.PlainRefusal)
	}
	add(&n.cluster, "cluster-addr", c.ClusterAddr, c.TLS, c.TLSAuthClients, plainRESP)
	add(&n.http, "http-addr", c.HTTPAddr, c.TLSHTTP, tlsconf.No, plainHTTP)
	return all
}

// listen opens all listeners, or none. It adds TLS as the settings say.
func (n *Node) listen() error {
	c := n.config
	n.peers = newIdleListener()
	var opened []net.Listener
	for _, p := range n.ports() {
		l, err := n.openListener(p)
		isTaken := errors.Is(err, syscall.EADDRINUSE)
		if err != nil && p.IsOptional && !isTaken {
			continue
		}
		if err != nil {
			for _, l := range opened {
				l.Close()
			}
			if isTaken {
				return fmt.Errorf("%w. Stop the program that uses this port, or choose another with --%s",
					err, p.setting)
			}
			return fmt.Errorf("--%s: %w", p.setting, err)
		}
		opened, l = append(opened, l), &shortageListener{l, n.noteShortage}
		if p.TLS != tlsconf.No {
			secured := c.Certificates.Listen(l, c.Protocols(), p.clients, p.TLS == tlsconf.Optional)
			secured.Refusal, l = p.refusal, secured
		}
		p.keep(l)
	}
	if len(n.clients) == 0 {
		for _, l := range opened {
			l.Close()
		}
		return errors.New("--bind: this machine has none of the addresses")
	}
	return nil
}

func (n *Node) openListener(p port) (net.Listener, error) {
	if p.Network == "unix" {
		mode, group := n.config.SocketRights()
		return listenUnix(p.Addr, fs.FileMode(mode), group)
	}
	if p.setting == "peer-addr" && n.config.HidesPeerPort {
		return n.listenHidden(p)
	}
	return n.openPort(p.Network, p.Addr)
}

// listenUnix replaces the socket that a killed process has left. The new one has its rights before it listens.
func listenUnix(path string, mode fs.FileMode, group string) (net.Listener, error) {
	if info, err := os.Lstat(path); err == nil && info.Mode().Type() == fs.ModeSocket {
		if running, err := net.Dial("unix", path); err == nil {
			running.Close()
		} else {
			_ = os.Remove(path) // otherwise Bind says that the address is in use
		}
	}
	fd, err := syscall.Socket(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err != nil {
		return nil, err
	}
	socket := os.NewFile(uintptr(fd), path)
	defer socket.Close()
	if err := syscall.Bind(fd, &syscall.SockaddrUnix{Name: path}); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if err := setRights(path, mode, group); err != nil {
		return nil, err
	}
	if err := syscall.Listen(fd, math.MaxUint16); err != nil { // the system lowers the backlog to its limit
		return nil, err
	}
	l, err := net.FileListener(socket)
	if err == nil {
		l.(*net.UnixListener).SetUnlinkOnClose(true)
	}
	return l, err
}

func setRights(path string, mode fs.FileMode, group string) error {
	if mode != 0 {
		if err := os.Chmod(path, mode); err != nil {
			return err
		}
	}
	if group == "" {
		return nil
	}
	found, err := user.LookupGroup(group)
	if err != nil {
		return err
	}
	gid, _ := strconv.Atoi(found.Gid) // it is a number on Unix
	return os.Chown(path, -1, gid)
}

// idleListener takes the place of the port for peers. It accepts nothing.
type idleListener struct {
	closed context.Context
	close  context.CancelFunc
}

func newIdleListener() idleListener {
	closed, cancel := context.WithCancel(context.Background())
	return idleListener{closed, cancel}
}

func (l idleListener) Accept() (net.Conn, error) {
	<-l.closed.Done()
	return nil, net.ErrClosed
}

func (l idleListener) Close() error {
	l.close()
	return nil
}

func (idleListener) Addr() net.Addr { return &net.TCPAddr{} }

// startPorts serves clients and HTTP. An error of a port is sent to failed. The returned function
// closes the HTTP port. The server closes the port for clients.
func (n *Node) startPorts(ctx context.Context, failed chan<- error) (stop func()) {
	for _, l := range n.clients {
		n.tasks.Go(func() { failed <- n.server.Serve(l) })
	}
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
		Log:   n.program.Log,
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
