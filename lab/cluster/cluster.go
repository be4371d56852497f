package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"redoubt/internal/await"
	"redoubt/internal/tlsconf"
)

// Config describes a cluster.
type Config struct {
	Program string   // path of the redoubt binary
	Command []string // subcommand with its arguments; nil = "serve"
	Nodes   int
	Port    int      // port for clients of the first node; 0 = choose free ports for all nodes
	Dir     string   // data and logs; "" = a temporary directory
	Args    []string // more flags for all nodes
	Links   bool     // put proxies between the nodes
	TLS     bool     // use TLS; between the nodes only if there are no proxies
	// Namespaces gives each node its own network namespace, with links that need no proxies. It
	// requires Linux and root.
	Namespaces bool
	Machine    *Machine // of each node; nil = they share this one. It requires Linux and root
}

// Cluster is a set of processes that form one cluster.
type Cluster struct {
	Nodes []*Node // only for the goroutine that calls Add and Forget
	// Founders are the first members, which --cluster lists. Forget does not change them.
	Founders []*Node
	Dir      string
	// ClientFiles are the certificate files for clients, if Config.TLS is set.
	ClientFiles tlsconf.Files

	config Config
	placed int // number of nodes ever placed; names are not used again
	keep   bool
	tls    *tlsconf.Dialer // nil = plain text

	networks *namespaces  // nil without Config.Namespaces
	claim    net.Listener // reserves the block of ports, see freeport.Reserve; may be nil

	mu    sync.Mutex // guards Nodes and links, which Follow and the proxies read
	links map[[2]string]*Link
}

// New prepares a cluster and opens its proxies. It does not start nodes.
func New(config Config) (c *Cluster, err error) {
	if config.Nodes < 1 {
		return nil, fmt.Errorf("a cluster of %d nodes", config.Nodes)
	}
	if len(config.Command) == 0 {
		config.Command = []string{"serve"}
	}
	c = &Cluster{Dir: config.Dir, config: config, keep: config.Dir != "", links: map[[2]string]*Link{}}
	if c.Dir == "" {
		if c.Dir, err = os.MkdirTemp("", "redoubt-"); err != nil {
			return nil, err
		}
	} else if err := os.MkdirAll(c.Dir, 0o700); err != nil {
		return nil, err
	}
	n := nodesIn(c.Dir)
	switch {
	case n > 0 && n != config.Nodes:
		return nil, fmt.Errorf("%s holds a cluster of %d nodes, not %d", c.Dir, n, config.Nodes)
	case n > 0 && (config.Port == 0 || config.Namespaces):
		return nil, fmt.Errorf("%s holds a cluster with fixed addresses, which cannot be started at other ones", c.Dir)
	case config.Port != 0:
		if err := notePort(c.Dir, config.Port, n == 0); err != nil {
			return nil, err
		}
	}
	if err := c.layOut(); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// nodesIn counts the nodes that have data in the directory.
func nodesIn(dir string) (count int) {
	entries, _ := os.ReadDir(dir) // if it fails, writing to the directory will fail too, and report the error
	for _, e := range entries {
		number, err := strconv.Atoi(strings.TrimPrefix(e.Name(), "n"))
		if err == nil && e.IsDir() && e.Name() == nodeID(number-1) {
			count++
		}
	}
	return count
}

// notePort stores the port of the first node in a new directory. Later it refuses any other port,
// because the nodes have stored each other's addresses.
func notePort(dir string, port int, first bool) error {
	path := filepath.Join(dir, "port")
	if first {
		return os.WriteFile(path, fmt.Appendln(nil, port), 0o600)
	}
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil // written by a version that did not store the port
	}
	if err != nil {
		return err
	}
	if was := strings.TrimSpace(string(text)); was != strconv.Itoa(port) {
		return fmt.Errorf("%s holds a cluster whose first node is at port %s. It cannot be started at port %d", dir, was, port)
	}
	return nil
}

func nodeID(i int) string { return fmt.Sprintf("n%d", i+1) }

// claimPorts chooses ports. They are reserved for this cluster until claim is closed; claim may be
// nil.
func (c *Cluster) claimPorts(first, count int) (ports []nodePorts, claim net.Listener, err error) {
	if c.networks != nil {
		return slices.Repeat([]nodePorts{namespacePorts}, count), nil, nil
	}
	return choosePorts(first, count, c.config.Links)
}

// layOut makes the certificates, assigns addresses to all nodes and opens the proxies.
func (c *Cluster) layOut() (err error) {
	if c.config.TLS {
		if err := c.certify(); err != nil {
			return err
		}
	}
	if c.config.Namespaces {
		if c.networks, err = newNamespaces(); err != nil {
			return err
		}
	}
	ports, claim, err := c.claimPorts(c.config.Port, c.config.Nodes)
	if err != nil {
		return err
	}
	c.claim = claim
	for _, p := range ports {
		n, err := c.place(p)
		if err != nil {
			return err
		}
		c.Founders = append(c.Founders, n)
	}
	return nil
}

// FounderList returns the value of --cluster: the founders with their present addresses.
func (c *Cluster) FounderList() string {
	var members []string
	for _, n := range c.Founders {
		members = append(members, n.ID+"="+n.Announced())
	}
	return strings.Join(members, ",")
}

// Start starts all nodes that do not run, and waits until all nodes are ready.
func (c *Cluster) Start(ctx context.Context) error {
	for _, n := range c.Nodes {
		if n.Running() {
			continue
		}
		if err := n.Start(); err != nil {
			return err
		}
	}
	return c.AwaitReady(ctx)
}

// AwaitReady waits until all nodes are ready to serve.
func (c *Cluster) AwaitReady(ctx context.Context) error {
	for _, n := range c.Nodes {
		if err := n.AwaitReady(ctx); err != nil {
			return err
		}
	}
	return nil
}

// Stop stops all nodes with SIGTERM and waits for them. The leader is last, so that leadership is
// transferred at most once.
func (c *Cluster) Stop(ctx context.Context) error {
	leader := c.Leader()
	followers := slices.DeleteFunc(slices.Clone(c.Nodes), func(n *Node) bool { return n == leader })
	var errs []error
	for _, n := range followers {
		errs = append(errs, n.Terminate())
	}
	for _, n := range followers {
		errs = append(errs, n.AwaitExit(ctx))
	}
	if leader != nil {
		errs = append(errs, leader.Terminate(), leader.AwaitExit(ctx))
	}
	return errors.Join(errs...)
}

// Close kills all nodes, and removes proxies, namespaces, cgroups, mounts and a temporary directory.
// It may be called again.
func (c *Cluster) Close() error {
	for _, n := range c.Nodes {
		n.Kill()
	}
	var errs []error
	for _, n := range c.Nodes {
		errs = append(errs, n.release())
	}
	if c.claim != nil {
		c.claim.Close()
	}
	if c.networks != nil {
		errs = append(errs, c.networks.close())
		c.networks = nil
	}
	if !c.keep {
		errs = append(errs, os.RemoveAll(c.Dir))
	}
	return errors.Join(errs...)
}

// KeepDir prevents Close from removing a temporary directory.
func (c *Cluster) KeepDir() { c.keep = true }

// Node returns the node with that ID, or nil.
func (c *Cluster) Node(id string) *Node {
	for _, n := range c.Nodes {
		if n.ID == id {
			return n
		}
	}
	return nil
}

// Leader returns the node that reports to be the leader, or nil. If there are several, it returns
// the one with the highest term.
func (c *Cluster) Leader() *Node {
	leader, _ := c.leader()
	return leader
}

func (c *Cluster) leader() (leader *Node, status Status) {
	for _, n := range c.Nodes {
		if !n.Running() || n.Paused() {
			continue
		}
		if s, err := n.Status(); err == nil && s.Role == "leader" && s.Term >= status.Term {
			leader, status = n, s
		}
	}
	return leader, status
}

// AwaitLeader waits until a node reports to be the leader.
func (c *Cluster) AwaitLeader(ctx context.Context) (*Node, error) {
	s, err := c.AwaitLeaderStatus(ctx)
	return c.Node(s.Node), err
}

// AwaitLeaderStatus waits until a node reports to be the leader, and returns its status.
func (c *Cluster) AwaitLeaderStatus(ctx context.Context) (s Status, err error) {
	err = await.Done(ctx, "a leader", func() (bool, error) {
		_, s = c.leader()
		return s.Role == "leader", nil
	})
	return s, err
}

// Link returns the link from one node to another. It panics if there is none, for example without
// Config.Links and Config.Namespaces.
func (c *Cluster) Link(from, to string) *Link {
	l := c.link(from, to)
	if l == nil {
		panic(fmt.Sprintf("cluster: no link from %q to %q", from, to))
	}
	return l
}

func (c *Cluster) link(from, to string) *Link {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.links[[2]string{from, to}]
}

// Heal removes the faults from all links.
func (c *Cluster) Heal() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	var errs []error
	for _, l := range c.links {
		errs = append(errs, l.Set(LinkState{}))
	}
	return errors.Join(errs...)
}

// Separate sets the state of all links between the two sides, in both directions.
func (c *Cluster) Separate(left, right []*Node, state LinkState) error {
	var errs []error
	for _, a := range left {
		for _, b := range right {
			errs = append(errs, c.Link(a.ID, b.ID).Set(state), c.Link(b.ID, a.ID).Set(state))
		}
	}
	return errors.Join(errs...)
}
