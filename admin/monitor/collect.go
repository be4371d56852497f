package monitor

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"

	"redoubt/raft"
	"redoubt/resp"
	"redoubt/server/status"
)

// Collector asks the members of one cluster, over connections that it keeps. Only one goroutine at a
// time may use it. The fields may change between two calls of Collect.
type Collector struct {
	// Seeds are addresses where members may be found. They are asked first, and later only if a member
	// does not answer at its own address.
	Seeds []string
	// Credentials are tried in order. A cluster has two passwords while its password is changed.
	Credentials []resp.Credential
	// Timeout limits connecting to a member and, separately, waiting for its answer.
	Timeout time.Duration

	clusterID string            // of the first answer
	members   []status.Member   // the newest list of members
	silent    bool              // a member did not answer
	seedOf    map[string]string // member ID → the seed where it answered
	links     map[string]*link  // by address
	connected []raft.NodeID     // the members to which a node has just had a connection
}

// link is the connection to an address.
type link struct {
	client    *resp.Client // nil: there is none
	cannotAsk bool         // the node at its other end does not ask others
}

func (l *link) close() {
	if l.client != nil {
		_ = l.client.Close()
	}
	*l = link{}
}

// Collect asks all members at the same time. It returns when each of them has answered or timed out.
func (c *Collector) Collect() Snapshot {
	var answers []Answer
	if c.links == nil {
		c.links, c.seedOf = map[string]*link{}, map[string]string{}
	}
	for range 2 { // the first answers may name more members
		answers = c.ask(answers, c.direct(), c.isSafe)
		c.silent = slices.ContainsFunc(c.members, func(m status.Member) bool { return !hasPage(answers, m.ID) })
	}
	answers = c.askConnected(c.learn(c.askViaRelay(answers)))
	members := slices.Clone(c.members)
	for i, m := range members {
		addr := c.addrOf(m)
		members[i].Addr = addr
		if !hasAddr(answers, addr) {
			err := fmt.Errorf("no node that answers is connected to it; --addr %s asks it directly", addr)
			answers = append(answers, Answer{Addr: addr, Err: err})
		}
	}
	if len(members) > 0 { // the silence of a seed that is not a member does not matter
		answers = slices.DeleteFunc(answers, func(a Answer) bool {
			isThere := func(m status.Member) bool { return m.Addr == a.Addr }
			return a.Page == nil && !slices.ContainsFunc(members, isThere)
		})
	}
	s := Assemble(time.Now(), members, answers)
	s.ClusterID = c.clusterID
	for _, m := range c.members {
		if shown := s.Member(string(m.ID)); shown != nil && isLoopback(shown.Addr) && isName(m.Addr) {
			shown.Addr = m.Addr // inside a container, loopback tells nobody which member this is
		}
	}
	for _, m := range s.Answering() {
		m.Page.Members = nil // the snapshot already contains this information
	}
	return s
}

// Close closes the connections. The next Collect opens new ones.
func (c *Collector) Close() {
	for _, l := range c.links {
		l.close()
	}
}

// learn updates the list of members and their addresses. An answer from another cluster becomes an
// error. The first cluster that answers is the right one.
func (c *Collector) learn(answers []Answer) []Answer {
	for i, a := range answers {
		if a.Page == nil || a.Page.ClusterID == "" { // a node that is loading does not know its cluster
			continue
		}
		c.clusterID = cmp.Or(c.clusterID, a.Page.ClusterID)
		if a.Page.ClusterID != c.clusterID {
			answers[i].Page, answers[i].Err = nil, fmt.Errorf("node %s of another cluster answers there", a.Page.Node)
		}
	}
	for _, a := range answers {
		if a.Page != nil && slices.Contains(c.Seeds, a.Addr) {
			// Another node may have had this address.
			maps.DeleteFunc(c.seedOf, func(_, addr string) bool { return addr == a.Addr })
			c.seedOf[string(a.Page.Node)] = a.Addr
		}
	}
	s := Assemble(time.Time{}, nil, answers)
	if f := s.Leading(); f != nil && len(f.Page.Members) > 0 { // a node that is loading knows none
		c.members = f.Page.Members
	}
	return answers
}

// direct returns the addresses that may be asked directly.
func (c *Collector) direct() []string {
	var addrs []string
	for _, m := range c.members {
		addrs = append(addrs, c.addrOf(m))
	}
	if len(c.members) == 0 || c.silent {
		addrs = append(addrs, c.Seeds...)
	}
	return slices.DeleteFunc(addrs, func(addr string) bool { return !c.isSafe(addr) && c.linkTo(addr).client == nil })
}

// addrOf prefers the seed where the member answered, because the address that the cluster uses may
// not be reachable from here.
func (c *Collector) addrOf(m status.Member) string {
	return cmp.Or(c.seedOf[string(m.ID)], m.Addr)
}

func isLoopback(addr string) bool {
	ip, err := netip.ParseAddrPort(addr)
	return err == nil && ip.Addr().IsLoopback()
}

func isName(addr string) bool {
	_, err := netip.ParseAddrPort(addr)
	return err != nil
}

func hasAddr(answers []Answer, addr string) bool {
	return slices.ContainsFunc(answers, func(a Answer) bool { return a.Addr == addr })
}

func hasPage(answers []Answer, id raft.NodeID) bool {
	return slices.ContainsFunc(answers, func(a Answer) bool { return a.Page != nil && a.Page.Node == id })
}

func (c *Collector) linkTo(addr string) *link {
	c.links[addr] = cmp.Or(c.links[addr], &link{})
	return c.links[addr]
}

// ask adds the answers of the addresses that have none yet, and asks them at the same time. It asks
// each address once, because a connection has one user at a time. A new member may have the address of
// the member that it replaces.
func (c *Collector) ask(answers []Answer, addrs []string, mayConnect func(addr string) bool) []Answer {
	known := len(answers)
	for _, addr := range addrs {
		if !hasAddr(answers, addr) {
			answers = append(answers, Answer{Addr: addr, Requests: 1})
		}
	}
	var wg sync.WaitGroup
	for i := known; i < len(answers); i++ {
		a, l := &answers[i], c.linkTo(answers[i].Addr)
		wg.Go(func() {
			a.Page, a.Err = c.askOne(a.Addr, l, mayConnect(a.Addr))
			a.At = time.Now()
		})
	}
	wg.Wait()
	return c.learn(answers)
}

// askOne replaces a broken connection once, because the member may have been restarted.
func (c *Collector) askOne(addr string, l *link, mayConnect bool) (page *status.Page, err error) {
	if l.client != nil {
		if page, err = Status(l.client); err == nil {
			return page, nil
		}
		l.close()
		if errors.Is(err, os.ErrDeadlineExceeded) || !mayConnect {
			return nil, Explain(err)
		}
	}
	if l.client, err = resp.Login(addr, c.Credentials, c.Timeout); err == nil {
		page, err = Status(l.client)
	}
	if err != nil {
		l.close()
	}
	return page, Explain(err)
}

// Ask returns the status of one node.
func Ask(addr string, credentials []resp.Credential, timeout time.Duration) (*status.Page, error) {
	c, l := Collector{Credentials: credentials, Timeout: timeout}, &link{}
	defer l.close()
	return c.askOne(addr, l, true)
}

// Status returns the status of the node at the other end of the connection.
func Status(link *resp.Client) (*status.Page, error) {
	v, err := link.Do("REDOUBT", "STATUS")
	if err != nil {
		return nil, err
	}
	return pageIn(v)
}

func pageIn(v resp.Value) (*status.Page, error) {
	if err := v.Err(); err != nil {
		return nil, err
	}
	page := &status.Page{}
	if err := json.Unmarshal([]byte(v.Str), page); err != nil || !valid(page) {
		return nil, fmt.Errorf("no status page in the reply: %.80q", v.Str)
	}
	return page, nil
}

// valid rejects JSON that is not a status page, and text that could control the terminal.
func valid(page *status.Page) bool {
	texts := []string{string(page.Node), page.Role, string(page.Leader), page.Version, page.ClusterID}
	texts = append(texts, page.NotReady...)
	for _, task := range page.Tasks {
		texts = append(texts, task.Task, task.Member)
	}
	for _, m := range page.Members {
		texts = append(texts, string(m.ID), m.Addr)
	}
	return page.Node != "" && !slices.ContainsFunc(texts, func(s string) bool { return !printable(s) })
}

func printable(s string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool { return !unicode.IsPrint(r) })
}

var (
	errNoPassword    = errors.New("a password is needed: set REDOUBT_PASSWORD or use --password")
	errWrongPassword = errors.New("the password is wrong")
	errTimedOut      = errors.New("timed out")
)

// isDenied reports whether a node has answered, but does not show its status to this user.
func isDenied(err error) bool {
	return errors.Is(err, errNoPassword) || errors.Is(err, errWrongPassword) || strings.HasPrefix(err.Error(), "NOPERM")
}

// Explain shortens errors of the network and of servers so that they fit into the row of a table.
func Explain(err error) error {
	var op *net.OpError
	var syscallErr *os.SyscallError
	switch {
	case err == nil:
		return nil
	case strings.HasPrefix(err.Error(), "NOAUTH"):
		return errNoPassword
	case strings.HasPrefix(err.Error(), "WRONGPASS"):
		return errWrongPassword
	case strings.Contains(err.Error(), "unknown command"):
		return errors.New("this server does not know REDOUBT STATUS")
	case errors.Is(err, io.EOF):
		return errors.New("the connection was closed")
	case errors.Is(err, os.ErrDeadlineExceeded), errors.As(err, &op) && op.Timeout():
		return errTimedOut
	case errors.As(err, &syscallErr):
		return syscallErr.Err
	case op != nil && op.Op == "dial":
		return op.Err
	case !printable(err.Error()):
		return fmt.Errorf("%q", err.Error())
	}
	return err
}
