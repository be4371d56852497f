package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"redoubt/admin"
	"redoubt/config"
	"redoubt/monitor"
	"redoubt/node"
	"redoubt/secure"
)

const healthUsage = `Check whether a node is ready: it knows a leader, has caught up and can write.

Usage: redoubt health [--data-dir DIR] [--addr HOST:PORT]

For health checks of containers and for scripts. It prints one line, with the result
of /readyz. It needs no password.

  --data-dir DIR      check the node with this data directory, which has the node's
                      addresses (default: REDOUBT_DATA_DIR in the environment, or
                      data-dir in the file of REDOUBT_CONFIG, else ./redoubt-data)
  --addr HOST:PORT    check the node with this address for clients
  --timeout DURATION  maximum time to wait for an answer (default %s)

Exit code 0: ready. 1: not ready, or no answer. 2: wrong usage.
`

func runHealth(_ context.Context, args []string, stdout, stderr io.Writer) int {
	f := flag.NewFlagSet("health", flag.ContinueOnError)
	f.SetOutput(io.Discard)
	addr := f.String("addr", "", "")
	dataDir := f.String("data-dir", "", "")
	timeout := f.Duration("timeout", time.Second, "")
	f.String("password", "", "") // accepted, because the other commands have this option
	err := f.Parse(args)
	switch {
	case err == flag.ErrHelp:
		fmt.Fprintf(stdout, healthUsage, *timeout)
		return exitOK
	case err == nil && f.NArg() > 0:
		err = fmt.Errorf("health takes no argument %q", f.Arg(0))
	case err == nil && *timeout <= 0:
		err = errors.New("--timeout must be more than 0")
	}
	var c *config.Settings
	if err == nil {
		c, err = findNode(*addr, *dataDir)
	}
	if err == nil {
		_, _, err = net.SplitHostPort(c.Addr)
	}
	if err != nil {
		return usageError(stderr, err, "redoubt help health")
	}
	where, mode, ask := c.Addr, c.TLS, admin.Ready
	if c.HTTPAddr != "" { // HTTP also works when there are too many clients
		where, mode, ask = c.HTTPAddr, c.TLSHTTP, admin.ReadyByHTTP
	}
	var tls *secure.Dialer
	if mode != secure.No { // the question has no secrets, so any certificate is accepted
		tls, err = (&tlsOptions{insecure: true}).resolve(c)
	}
	if err == nil {
		err = ask(tls, where, *timeout)
	}
	if err != nil {
		fmt.Fprintf(stdout, "not ready: %s: %v\n", where, monitor.InWords(err))
		return exitError
	}
	fmt.Fprintf(stdout, "ready: %s\n", where)
	return exitOK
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
	c.DataDir = cmp.Or(dataDir, c.DataDir)
	if err := node.ReadAddresses(c); err != nil {
		return nil, err
	}
	c.Addr, c.HTTPAddr = config.Reachable(c.Addr), config.Reachable(c.HTTPAddr)
	return c, nil
}
