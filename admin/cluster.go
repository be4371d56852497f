package admin

import (
	"context"
	"fmt"
	"slices"
	"time"

	"redoubt/admin/monitor"
	"redoubt/resp"
	"redoubt/server/status"
)

// memberAnswer is the time limit for a reply. memberAccept is the time limit for the leader to begin a
// change. It is longer than the command timeout of the nodes.
const (
	memberAnswer = 3 * time.Second
	memberAccept = 30 * time.Second
)

// Cluster asks the nodes at Addrs, and the members that they name. Timeout limits a whole change.
type Cluster struct {
	resp.Servers

	id    string   // "" until a node has answered
	named []string // addresses of members, from the nodes
}

// Status returns the status page of the first node that answers.
func (c *Cluster) Status(ctx context.Context) (page *status.Page, err error) {
	for _, addr := range slices.Concat(c.Addrs, c.named) {
		if page, err = monitor.Ask(addr, c.Credentials, min(memberAnswer, c.Timeout)); err == nil {
			err = c.sameCluster(page)
		}
		if err == nil {
			c.learn(page)
			return page, nil
		}
		err = fmt.Errorf("%s: %w", addr, err)
		if ctx.Err() != nil {
			break
		}
	}
	return nil, err
}

// leadingPage returns the status page of the leader, which knows most about the others. If the
// leader does not answer, it returns the page of another node.
func (c *Cluster) leadingPage(ctx context.Context) (*status.Page, error) {
	page, err := c.Status(ctx)
	if err != nil || page.Leader == page.Node {
		return page, err
	}
	if leader := page.Member(page.Leader); leader != nil && leader.Up {
		led, err := monitor.Ask(leader.Addr, c.Credentials, min(memberAnswer, c.Timeout))
		if err == nil && led.ClusterID == page.ClusterID {
			return led, nil
		}
	}
	return page, nil
}

// learn records the cluster and the addresses of its members, because the node at Addrs may be the one
// that leaves. Members without a connection are left out: anybody may listen at their addresses.
func (c *Cluster) learn(page *status.Page) {
	if !slices.ContainsFunc(page.Members, func(s status.Member) bool { return s.Up }) {
		return // the node is loading
	}
	c.id, c.named = page.ClusterID, nil
	for _, s := range page.Members {
		if s.Up && !slices.Contains(c.Addrs, s.Addr) {
			c.named = append(c.named, s.Addr)
		}
	}
}

// connect connects to a node and checks that it belongs to the cluster. From this machine, the
// address of a member may lead to another node.
func (c *Cluster) connect(addr string) (*resp.Client, error) {
	link, err := resp.Login(addr, c.Credentials, min(memberAccept, c.Timeout))
	if err != nil || c.id == "" {
		return link, err
	}
	page, err := monitor.Status(link)
	if err == nil {
		err = c.sameCluster(page)
	}
	if err != nil {
		_ = link.Close()
		return nil, err
	}
	return link, nil
}

func (c *Cluster) sameCluster(page *status.Page) error {
	if c.id != "" && page.ClusterID != c.id {
		return fmt.Errorf("the node %s there belongs to another cluster", page.Node)
	}
	return nil
}
