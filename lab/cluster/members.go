package cluster

import (
	"errors"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// place adds a node with these ports, and its links.
func (c *Cluster) place(p nodePorts) (n *Node, err error) {
	id := nodeID(c.placed)
	var ns namespace
	on := loopback
	if c.networks != nil {
		if ns, err = c.networks.add(); err != nil {
			return nil, err
		}
		on = func(port int) string { return net.JoinHostPort(ns.host, strconv.Itoa(port)) }
	}
	n = &Node{
		ID: id, Addr: on(p.client), PeerAddr: on(p.peer), HTTPAddr: on(p.http),
		DataDir: filepath.Join(c.Dir, id), LogFile: filepath.Join(c.Dir, id+".log"),
		cluster: c, tls: c.tls, namespace: ns,
	}
	if c.config.Links && c.networks == nil {
		n.proxyAddr = loopback(p.link)
		if n.proxy, err = listen(n, c.link); err != nil {
			return nil, err
		}
	}
	if m := c.config.Machine; m != nil {
		if err := n.moveTo(*m); err != nil {
			return nil, errors.Join(err, n.release())
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, other := range c.Nodes {
		if err := errors.Join(c.join(n, other), c.join(other, n)); err != nil {
			return nil, err
		}
	}
	c.Nodes = append(c.Nodes, n)
	c.placed++
	return n, nil
}

// join creates the link from one node to another, if links are enabled.
func (c *Cluster) join(from, to *Node) error {
	if !c.config.Links && c.networks == nil {
		return nil
	}
	l := newLink(from.ID, to.ID)
	c.links[[2]string{from.ID, to.ID}] = l
	if c.networks == nil {
		return nil
	}
	l.bend = func(s LinkState) error { return to.namespace.bend(from.namespace, s) }
	return to.namespace.listen(from.namespace)
}

// Add prepares a new node. When it is started, it joins the cluster. The other nodes must be
// running, because they receive the request to join.
func (c *Cluster) Add() (*Node, error) {
	first := c.config.Port
	if first != 0 {
		first += c.placed
	}
	ports, claim, err := c.claimPorts(first, 1)
	if err != nil {
		return nil, err
	}
	var seeds []string
	for _, n := range c.Nodes {
		seeds = append(seeds, n.Addr)
	}
	n, err := c.place(ports[0])
	if err != nil {
		if claim != nil {
			claim.Close()
		}
		return nil, err
	}
	n.claim = claim
	n.Join = strings.Join(seeds, ",")
	return n, nil
}

// Forget kills a node that is no longer a member and removes its links, ports, namespace and data.
// Its log remains.
func (c *Cluster) Forget(n *Node) error {
	n.Kill()
	c.mu.Lock()
	// Follow may still read the old slice, so it must not change.
	c.Nodes = slices.DeleteFunc(slices.Clone(c.Nodes), func(other *Node) bool { return other == n })
	maps.DeleteFunc(c.links, func(ends [2]string, _ *Link) bool { return slices.Contains(ends[:], n.ID) })
	c.mu.Unlock()
	errs := []error{n.release(), os.RemoveAll(n.DataDir), os.RemoveAll(n.image())}
	if c.networks != nil {
		for _, other := range c.Nodes {
			errs = append(errs, other.namespace.forget(n.namespace))
		}
		errs = append(errs, c.networks.remove(n.namespace))
	}
	return errors.Join(errs...)
}

// release frees the ports and the machine of the node.
func (n *Node) release() error {
	if n.proxy != nil {
		n.proxy.close()
	}
	if n.claim != nil {
		n.claim.Close()
	}
	return n.leaveMachine()
}
