package cluster

import (
	"fmt"
	"net"
	"slices"
	"strconv"

	"redoubt/internal/freeport"
)

// Offsets from the port for clients. The first two are the defaults of `redoubt serve`.
const (
	httpPortOffset = 1000
	peerPortOffset = 10000
	linkPortOffset = 20000
)

// nodePorts are the ports of a node. link is used only with Config.Links.
type nodePorts struct{ client, http, peer, link int }

// choosePorts returns ports for count nodes. If first is not 0, they are consecutive from first on,
// and all of them must be free. If first is 0, it chooses free ports. claim reserves them until it
// is closed; it may be nil.
func choosePorts(first, count int, links bool) (all []nodePorts, claim net.Listener, err error) {
	all = make([]nodePorts, count)
	if first == 0 {
		ports, claim, err := freeport.Reserve(4 * count)
		if err != nil {
			return nil, nil, err
		}
		for i := range all {
			all[i] = nodePorts{ports[4*i], ports[4*i+1], ports[4*i+2], ports[4*i+3]}
		}
		return all, claim, nil
	}
	if count > httpPortOffset {
		return nil, nil, fmt.Errorf("%d nodes do not fit between the port offsets", count)
	}
	for i := range all {
		p := first + i
		all[i] = nodePorts{p, p + httpPortOffset, p + peerPortOffset, p + linkPortOffset}
	}
	if first < 1 || slices.Max(all[count-1].used(links)) > 65535 {
		return nil, nil, fmt.Errorf("port %d is too high: it leaves no room for the other ports", first)
	}
	// If a port is in use, the node would exit, and requests for it would reach a node of another cluster.
	for _, p := range all {
		for _, port := range p.used(links) {
			if err := freeport.Check(port); err != nil {
				return nil, nil, fmt.Errorf("the ports of the nodes are not free; is another cluster running there? %w", err)
			}
		}
	}
	return all, nil, nil
}

func (p nodePorts) used(links bool) []int {
	if links {
		return []int{p.client, p.http, p.peer, p.link}
	}
	return []int{p.client, p.http, p.peer}
}

func loopback(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }
