package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"redoubt/monitor"
	"redoubt/raft"
	"redoubt/resp"
	"redoubt/server"
)

// memberPoll is the time between two requests. memberAnswer is the time limit for a reply.
// memberAccept is the time limit for the leader to begin a change. It is longer than the command
// timeout of the nodes.
const (
	memberPoll   = 300 * time.Millisecond
	memberAnswer = 3 * time.Second
	memberAccept = 30 * time.Second
)

// change requests the change and waits until it is complete.
func (m *memberCommand) change(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, m.timeout)
	defer cancel()
	ended := func() string {
		if ctx.Err() != nil {
			return "when interrupted"
		}
		return fmt.Sprintf("within %s", m.timeout)
	}
	poll := time.NewTicker(memberPoll)
	defer poll.Stop()
	wait := func() bool {
		select {
		case <-poll.C:
		case <-limited.Done():
		}
		return limited.Err() == nil
	}
	_, _ = m.page(limited) // after an error, the request for the change returns it
	for {
		again, err := m.ask(limited)
		if err == nil {
			break
		}
		switch goesOn := again && wait(); {
		case goesOn:
		case m.unclear:
			return fmt.Errorf("outcome unknown %s: %w", ended(), err)
		case again:
			return fmt.Errorf("probably not begun %s: %w", ended(), err)
		default:
			return fmt.Errorf("nothing was changed: %w", err)
		}
	}
	if m.noWait {
		fmt.Fprintln(m.out, "begun")
		return nil
	}
	for last := ""; ; {
		page, err := m.leadingPage(limited)
		if err == nil {
			text, complete := m.state(page)
			if text != last {
				fmt.Fprintln(m.out, text)
				last = text
			}
			if complete {
				return nil
			}
		}
		if !wait() {
			return fmt.Errorf("not complete %s, but still in progress: %s", ended(), last)
		}
	}
}

// learn records the cluster and the addresses of its members, because the node at --addr may be the one
// that leaves. Members without a connection are left out: anybody may listen at their addresses.
func (m *memberCommand) learn(page *server.StatusPage) {
	if !slices.ContainsFunc(page.Members, func(s server.MemberStatus) bool { return s.Up }) {
		return // the node is loading
	}
	m.cluster, m.named = page.ClusterID, nil
	for _, s := range page.Members {
		if s.Up && !slices.Contains(m.addrs(), s.Addr) {
			m.named = append(m.named, s.Addr)
		}
	}
}

// ask sends the request to one node after the other until one replies. again means that another
// attempt may have another result, or that it is unknown whether an earlier request began the
// change.
func (m *memberCommand) ask(ctx context.Context) (again bool, err error) {
	for _, addr := range slices.Concat(m.addrs(), m.named) {
		link, refused := m.connect(addr)
		if refused != nil {
			err = fmt.Errorf("%s: %w", addr, monitor.InWords(refused))
			continue
		}
		interrupt := context.AfterFunc(ctx, func() { _ = link.Close() })
		v, broken := link.Do(m.request()...)
		if interrupt() {
			_ = link.Close()
		}
		if broken == nil {
			m.unclear = m.unclear || replyCode(v.Err()) == "UNCERTAIN"
			return mayPass(v.Err()), v.Err()
		}
		m.unclear = true
		if ctx.Err() != nil {
			return true, fmt.Errorf("%s: no answer yet", addr)
		}
		err = fmt.Errorf("%s: %w", addr, monitor.InWords(broken))
	}
	return m.unclear, err
}

// connect connects to a node and checks that it belongs to the cluster. From this machine, the
// address of a member may lead to another node.
func (m *memberCommand) connect(addr string) (*resp.Client, error) {
	link, err := resp.Login(addr, m.credentials(), min(memberAccept, m.timeout))
	if err != nil || m.cluster == "" {
		return link, err
	}
	page, err := monitor.Status(link)
	if err == nil {
		err = m.sameCluster(page)
	}
	if err != nil {
		_ = link.Close()
		return nil, err
	}
	return link, nil
}

func (m *memberCommand) sameCluster(page *server.StatusPage) error {
	if m.cluster != "" && page.ClusterID != m.cluster {
		return fmt.Errorf("the node %s there belongs to another cluster", page.Node)
	}
	return nil
}

// mayPass reports whether a reply is a temporary error.
func mayPass(err error) bool {
	return slices.Contains([]string{"CLUSTERDOWN", "LOADING", "TRYAGAIN", "UNCERTAIN"}, replyCode(err))
}

// replyCode returns the first word of a node's error reply, or "" for other errors.
func replyCode(err error) string {
	var reply resp.ErrorReply
	if !errors.As(err, &reply) {
		return ""
	}
	return reply.Code()
}

// page returns the status page of the first node that answers.
func (m *memberCommand) page(ctx context.Context) (page *server.StatusPage, err error) {
	for _, addr := range slices.Concat(m.addrs(), m.named) {
		if page, err = monitor.Ask(addr, m.credentials(), min(memberAnswer, m.timeout)); err == nil {
			err = m.sameCluster(page)
		}
		if err == nil {
			m.learn(page)
			return page, nil
		}
		if err = fmt.Errorf("%s: %w", addr, err); ctx.Err() != nil {
			break
		}
	}
	return nil, err
}

// leadingPage returns the status page of the leader, which knows most about the others. If the
// leader does not answer, it returns the page of another node.
func (m *memberCommand) leadingPage(ctx context.Context) (*server.StatusPage, error) {
	page, err := m.page(ctx)
	if err != nil || page.Leader == page.Node {
		return page, err
	}
	if addr := addrOf(page, page.Leader); addr != "" && memberOf(page, page.Leader).Up {
		if led, err := monitor.Ask(addr, m.credentials(), min(memberAnswer, m.timeout)); err == nil && led.ClusterID == page.ClusterID {
			return led, nil
		}
	}
	return page, nil
}

func addrOf(page *server.StatusPage, id raft.NodeID) string {
	for _, s := range page.Members {
		if s.ID == id {
			return s.Addr
		}
	}
	return ""
}
