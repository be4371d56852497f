package chaos

import (
	"cmp"
	"strings"

	"redoubt/lab/cluster"
	"redoubt/lab/probe"
	"redoubt/resp"
)

// caller is a client of the nodes of the cluster.
type caller = probe.Caller[*cluster.Node]

// ask executes a command on a connection of its own. It returns an error reply as an error.
func ask(n *cluster.Node, args ...string) (resp.Value, error) {
	c, err := n.Dial(probe.DialTimeout)
	if err != nil {
		return resp.Value{}, err
	}
	defer c.Close()
	c.SetTimeout(probe.ReplyTimeout)
	v, err := c.Do(args...)
	return v, cmp.Or(err, v.Err())
}

// addresses returns the addresses for clients, separated by commas.
func addresses(nodes []*cluster.Node) string {
	var addrs []string
	for _, n := range nodes {
		addrs = append(addrs, n.Addr)
	}
	return strings.Join(addrs, ",")
}
