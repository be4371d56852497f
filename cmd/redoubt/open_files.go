package main

import (
	"fmt"
	"log/slog"
	"math"
	"net"

	"redoubt/config"
	"redoubt/server"
	"redoubt/wal"
	"redoubt/web"
)

// File descriptors that a node needs besides the connections of its clients: for its files and
// listeners, for nodes that have not authenticated yet, and six connections to each of ten
// members.
const (
	ownFiles  = 64
	peerFiles = 128 + 6*10
)

// fitClients lowers maxclients to what the limit of open files allows, as Redis does. Without a
// free descriptor, a client is only refused, but a node that cannot open its log must wait.
func fitClients(c *config.Settings, limit uint64, log *slog.Logger) error {
	own := uint64(ownFiles + peerFiles + server.SpareFiles)
	if c.HTTPAddr != "" {
		own += web.MaxConns
	}
	if limit <= own {
		return fmt.Errorf("the limit of %d open files (ulimit -n) is too low: the node itself needs %d, and one more for each client", limit, own)
	}
	left := min(limit-own, math.MaxInt-server.SpareFiles)
	c.MaxConnections = int(left) + server.SpareFiles
	if left < uint64(c.MaxClients) {
		log.Warn("maxclients lowered because of the limit of open files (ulimit -n)", "event", "config",
			"maxclients", left, "wanted", c.MaxClients, "limit", limit)
		c.MaxClients = int(left)
	}
	return nil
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
