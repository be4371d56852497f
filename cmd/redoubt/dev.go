package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"slices"
	"sync"
	"text/tabwriter"
	"time"

	"redoubt/lab/cluster"
	"redoubt/node"
	"redoubt/server/config"
)

const devUsage = `Run a cluster on this machine, for development.

Usage: redoubt dev [--nodes N] [--port P] [--cluster-ports] [--tls] [--data-dir DIR]

It starts the nodes, prints their addresses and what happens to them, and restarts
nodes that are killed. Ctrl-C stops all nodes.
`

// devRestartDelay is the time until a killed node starts again. It is long enough to see what the
// others do without it.
const devRestartDelay = 3 * time.Second

// dev is a running `redoubt dev`.
type dev struct {
	cluster *cluster.Cluster
	config  cluster.Config

	mu  sync.Mutex // guards out, which several goroutines use
	out io.Writer
}

type devCommand struct {
	Nodes        int    `placeholder:"N" default:"3" help:"Number of nodes."`
	Port         int    `placeholder:"P" default:"7001" help:"Port of the first node for clients. The other nodes use the next ports. HTTP uses port + 1000, the nodes port + 10000."`
	ClusterPorts bool   `help:"Also open ports for clients of Redis Cluster, port + 100."`
	TLS          bool   `help:"Use TLS everywhere, with certificates that are made for this cluster."`
	DataDir      string `placeholder:"DIR" help:"Directory for data and logs, which another start with the same --nodes and --port can use." shown:"a temporary one"`
}

func (c *devCommand) run(ctx context.Context, stdout, _ io.Writer) (err error) {
	switch {
	case c.Nodes < 1 || c.Nodes > 9:
		return wrongUsage("--nodes must be between 1 and 9")
	case c.Port < 0 || c.Port+c.Nodes-1+config.PeerPortOffset > 65535:
		return wrongUsage("--port %d: the highest port that follows from it must be at most 65535", c.Port)
	}
	plan := cluster.Config{
		Nodes: c.Nodes, Port: c.Port, Dir: c.DataDir, TLS: c.TLS,
		Args: []string{"--shutdown-timeout", "2s"},
	}
	if c.ClusterPorts {
		plan.Args = append(plan.Args, "--cluster-addr", config.ClusterAddrAuto)
	}
	if plan.Program, err = os.Executable(); err != nil {
		return err
	}
	return startDev(ctx, plan, stdout)
}

// startDev runs the cluster until ctx ends.
func startDev(ctx context.Context, plan cluster.Config, stdout io.Writer) (err error) {
	c, err := cluster.New(plan)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	d := &dev{cluster: c, config: plan, out: stdout}
	starting, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	switch err := c.Start(starting); {
	case ctx.Err() != nil:
		return nil
	case err != nil:
		return err
	}
	d.greet()
	watching, stop := context.WithCancel(ctx)
	defer stop()
	c.Follow(watching, d.note)
	// Like the systemd unit deploy/redoubt.service, dev does not restart a node whose exit code says that
	// this is useless.
	c.Supervise(ctx, devRestartDelay, []int{exitOK, exitUsage, exitRefused, exitDisk}, d.tell)
	d.tell("stopping all nodes")
	stopping, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	return c.Stop(stopping)
}

// greet lists the nodes and shows what to try.
func (d *dev) greet() {
	c := d.cluster
	where := "deleted at the end"
	if d.config.Dir != "" {
		where = "kept"
	}
	fmt.Fprintf(d.out, "redoubt %s, %d nodes; data and logs in %s (%s)\n\n", node.Version, len(c.Nodes), c.Dir, where)
	leader := c.Leader()
	cli, scheme, watchFlags := "redoubt cli", "http", ""
	if d.config.TLS {
		cli, scheme = "redoubt cli --tls --cacert "+c.ClientFiles.CA, "https"
		watchFlags = " --tls --cacert " + c.ClientFiles.CA
	}
	w := tabwriter.NewWriter(d.out, 0, 0, 3, ' ', 0)
	fmt.Fprintln(w, "  node\tclients\tconsole, REST\tpid\t")
	for _, n := range c.Nodes {
		role := ""
		if n == leader {
			role = "leader"
		}
		fmt.Fprintf(w, "  %s\t%s\t%s://%s/\t%d\t%s\n", n.ID, n.Addr, scheme, n.HTTPAddr, n.Pid(), role)
	}
	w.Flush()
	first, last := port(c.Nodes[0].Addr), port(c.Nodes[len(c.Nodes)-1].Addr)
	victim := cmp.Or(leader, c.Nodes[0])
	fmt.Fprintf(d.out, "\nTry, in another terminal:\n")
	for _, try := range [][2]string{
		{cli + " -p " + first + " set a 1", "write through any node"},
		{cli + " -p " + last + " get a", "read it through another"},
		{"redoubt watch --addr " + c.Nodes[0].Addr + watchFlags, "watch all nodes"},
		{
			fmt.Sprintf("kill -9 %d", victim.Pid()),
			fmt.Sprintf("kill the leader; it starts again after %v", devRestartDelay),
		},
	} {
		fmt.Fprintf(d.out, "  %-*s %s\n", len(cli)+27, try[0], try[1])
	}
	if d.config.TLS {
		fmt.Fprintf(d.out, "Clients use the certificate %s and the key %s.\n", c.ClientFiles.Cert, c.ClientFiles.Key)
	}
	if slices.Contains(d.config.Args, "--cluster-addr") {
		fmt.Fprintf(d.out, "Clients of Redis Cluster connect to the ports 100 above.\n")
	}
	fmt.Fprintf(d.out, "Ctrl-C stops all nodes.\n\n")
}

func port(addr string) string {
	_, p, _ := net.SplitHostPort(addr)
	return p
}

// note prints the important records of a node's log.
func (d *dev) note(r cluster.Record) {
	// Warnings without an event come from both sides of every broken connection.
	if r.Level >= slog.LevelError || r.Level >= slog.LevelWarn && r.Event != "" ||
		slices.Contains([]string{"repair", "snapshot", "shutdown"}, r.Event) {
		d.tell("%s: %s", r.Node, r)
		return
	}
	// Every node logs the new leader. The record of the leader itself is enough.
	if r.Event == "leader" && r.Rest["leader"] == r.Node {
		d.tell("%s is the leader of term %s", r.Node, r.Rest["term"])
	}
}

func (d *dev) tell(format string, args ...any) {
	d.mu.Lock()
	defer d.mu.Unlock()
	fmt.Fprintf(d.out, "%s  %s\n", time.Now().Format("15:04:05.000"), fmt.Sprintf(format, args...))
}
