package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"time"

	"redoubt/admin"
	"redoubt/admin/monitor"
	"redoubt/internal/tlsconf"
	"redoubt/node"
	"redoubt/node/tuning"
	"redoubt/server/config"
)

const healthUsage = `Check whether a node is ready: it knows a leader, has caught up and can write.

Usage: redoubt health [--data-dir DIR] [--addr HOST:PORT]

For health checks of containers and for scripts. It prints one line, with the result
of /readyz. It needs no password.

Exit code 0: ready. 1: not ready, or no answer. 2: wrong usage.
`

type healthCommand struct {
	DataDir  string        `placeholder:"DIR" help:"Check the node with this data directory, which has the node's addresses." shown:"REDOUBT_DATA_DIR in the environment, or data-dir in the file of REDOUBT_CONFIG, else ./redoubt-data"`
	Addr     string        `placeholder:"HOST:PORT" help:"Check the node with this address for clients."`
	Timeout  time.Duration `placeholder:"DURATION" default:"1s" help:"Maximum time to wait for an answer."`
	Password string        `placeholder:"TEXT" hidden:""` // accepted, because the other commands have this option
}

func (c *healthCommand) run(_ context.Context, stdout, _ io.Writer) error {
	if c.Timeout <= 0 {
		return wrongUsage("--timeout must be more than 0")
	}
	s, err := findNode(c.Addr, c.DataDir)
	if err == nil && !filepath.IsAbs(s.Addr) {
		_, _, err = net.SplitHostPort(s.Addr)
	}
	if err != nil {
		return failure{exitUsage, err}
	}
	where, mode, ask := s.Addr, s.TLS, admin.Ready
	if s.HTTPAddr != "" { // HTTP also works when there are too many clients
		where, mode, ask = s.HTTPAddr, s.TLSHTTP, admin.ReadyByHTTP
	}
	var tls *tlsconf.Dialer
	if mode != tlsconf.No { // the question has no secrets, so any certificate is accepted
		tls, err = (&tlsOptions{Insecure: true}).dialerFor(s)
	}
	if err == nil {
		err = ask(tls, where, c.Timeout)
	}
	if err != nil {
		fmt.Fprintf(stdout, "not ready: %s: %v\n", where, monitor.Explain(err))
		return failure{code: exitError}
	}
	fmt.Fprintf(stdout, "ready: %s\n", where)
	return nil
}

// findNode returns the node at addr. Without addr, it returns the node of the data directory. The
// default of dataDir comes from the environment.
func findNode(addr, dataDir string) (*config.Settings, error) {
	if addr != "" {
		c, err := nodeOfEnvironment()
		if err == nil {
			c.Addr, c.HTTPAddr = addr, ""
		}
		return c, err
	}
	c, err := config.Read(nil, os.Environ())
	if err != nil {
		return nil, err
	}
	if dataDir != "" {
		c.DataDir, c.Defaults = dataDir, ""
	}
	err = node.ReadAddresses(c)
	if errors.Is(err, fs.ErrPermission) && c.RunAs != 0 && tuning.BecomeOwner(c.DataDir) == nil {
		err = node.ReadAddresses(c)
	}
	if err != nil {
		return nil, err
	}
	c.Addr, c.HTTPAddr = config.Reachable(c.Addr), config.Reachable(c.HTTPAddr)
	return c, nil
}
