package cluster

import (
	"context"
	"time"

	"redoubt/resp"
)

// RoundTrips sends one PING after the other through the links between two nodes, until ctx ends. It returns their
// times, at least one. They are longer than the delays of the links, because timers are late. It needs Config.Links.
func (c *Cluster) RoundTrips(ctx context.Context, from, to *Node) (times []time.Duration, err error) {
	// The port for nodes accepts only members. So this proxy leads to the port for clients.
	p, err := listen(&Node{ID: to.ID, PeerAddr: to.Addr, proxyAddr: loopback(0)}, c.link)
	if err != nil {
		return nil, err
	}
	defer p.close()
	conn, err := resp.Dial(p.listener.Addr().String(), helloTimeout)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	if _, err := conn.Do("RAFT.HELLO", "", "", from.ID); err != nil { // the proxy reads it, and the node refuses it
		return nil, err
	}
	for len(times) == 0 || ctx.Err() == nil {
		began := time.Now()
		if _, err := conn.Call("PING"); err != nil {
			return nil, err
		}
		times = append(times, time.Since(began))
	}
	return times, nil
}
