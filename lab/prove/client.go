package prove

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"redoubt/lab/probe"
	"redoubt/resp"
)

// waitTimeout is the timeout of WAIT. It is less than probe.ReplyTimeout.
const waitTimeout = time.Second

// node is one of Config.Servers, as one client sees it.
type node struct {
	url    resp.URL
	config *Config
	moved  string // where Redis Cluster has sent the client; used for the next connection only
	addr   string // of the newest connection
	err    error  // why there is none
}

func (n *node) Name() string { return cmp.Or(n.addr, n.url.Addr) }

func (n *node) Dial(timeout time.Duration) (conn *resp.Client, err error) {
	defer func() { n.err = err }()
	n.addr, n.moved = cmp.Or(n.moved, n.url.Addr), ""
	login := n.url.Credential
	if n.config.Sentinel != "" {
		primary, err := n.askSentinel(timeout)
		if err != nil {
			return nil, err
		}
		n.addr = primary
	}
	if n.config.Password != "" {
		login.User, login.Password = n.config.User, n.config.Password
	}
	if conn, err = resp.Login(n.addr, []resp.Credential{login}, timeout); err != nil || n.url.DB == 0 {
		return conn, err
	}
	if _, err := conn.Call("SELECT", strconv.Itoa(n.url.DB)); err != nil {
		conn.Close()
		return nil, err
	}
	return conn, nil
}

// askSentinel returns the address of the primary.
func (n *node) askSentinel(timeout time.Duration) (string, error) {
	conn, err := resp.Login(n.url.Addr, []resp.Credential{n.url.Credential}, timeout)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	v, err := conn.Call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", n.config.Sentinel)
	if err != nil {
		return "", err
	}
	if len(v.Array) != 2 {
		return "", fmt.Errorf("the Sentinel knows no primary %q", n.config.Sentinel)
	}
	return net.JoinHostPort(v.Array[0].Str, v.Array[1].Str), nil
}

// client uses one node at a time, and never repeats an operation.
type client struct {
	probe.Caller[*node]
	*run
	number   int
	steps    int              // makes its values unique
	writable bool             // the connection has confirmed a write
	read     *probe.Operation // counts only if the same connection takes the next write
	arrived  time.Time        // when it last moved on without a failure
}

// newClient returns a client that begins at the node with its number.
func (r *run) newClient(number int) *client {
	c := &client{run: r, number: number, arrived: time.Now()}
	c.At, c.Recorder = number, r.recorder
	for _, url := range r.config.Servers {
		c.Nodes = append(c.Nodes, &node{url: url, config: &r.config})
	}
	return c
}

// newClientAt returns a client that uses only one node.
func (r *run) newClientAt(index int) *client {
	c := r.newClient(index)
	c.Nodes = c.Nodes[index : index+1]
	return c
}

// perform executes an operation and records it. It reports whether the server has confirmed it.
func (c *client) perform(ctx context.Context, op probe.Operation) bool {
	n := c.Node()
	out := c.Connect()
	if out.Result == probe.Acknowledged {
		out = c.Do(&op)
		if out.Result == probe.Acknowledged && op.Verb != probe.Get {
			if c.writable && c.read != nil {
				c.Recorder.Add(*c.read)
			}
			c.writable, c.read = true, nil
			c.watch(ctx, n)
			c.age(op.Return)
			out = c.awaitReplicas()
			op.Return = c.Recorder.Now()
		}
		if out.Result != probe.Acknowledged {
			op.Known, op.Return, op.Reply = false, probe.Forever, ""
		}
		if op.Verb != probe.Get {
			c.Recorder.Add(op)
		} else if op.Known {
			c.read = &op
		}
	}
	if out.Why == "OOM" {
		c.abort(n.Name() + " is out of memory")
	}
	c.note(n.Name(), op.Verb, out)
	if out.Result != probe.Acknowledged {
		c.moveOn(n, out)
	}
	return out.Result == probe.Acknowledged
}

// awaitReplicas waits until Config.Wait replicas have the writes of the connection.
func (c *client) awaitReplicas() probe.Outcome {
	if c.config.Wait == 0 {
		return probe.Outcome{}
	}
	v, out := c.Command(probe.ReplyTimeout, "WAIT", strconv.Itoa(c.config.Wait),
		strconv.FormatInt(waitTimeout.Milliseconds(), 10))
	if out.Result == probe.Acknowledged && v.Int < int64(c.config.Wait) {
		return probe.Outcome{Result: probe.UnknownOutcome, Why: "too few replicas for WAIT"}
	}
	return out
}

// moveOn ends the connection to n after a failure. The next one goes to the next node, or follows a
// redirection. It reports whether there was one.
func (c *client) moveOn(n *node, out probe.Outcome) (redirected bool) {
	c.writable = false
	if words := strings.Fields(out.Why); len(words) == 3 && words[0] == "MOVED" {
		n.moved = words[2]
		if n.moved[0] == ':' { // the same host
			host, _, _ := net.SplitHostPort(n.addr)
			n.moved = net.JoinHostPort(host, n.moved[1:])
		}
		c.Disconnect()
		return true
	}
	if c.Node() == n {
		c.Next()
	}
	return false
}

// ask executes a command that is not part of the history. It follows one redirection.
func (c *client) ask(args ...string) (resp.Value, error) {
	n := c.Node()
	for attempt := 1; ; attempt++ {
		v, out := c.Command(probe.ReplyTimeout, args...)
		if out.Result == probe.Acknowledged {
			return v, nil
		}
		if !c.moveOn(n, out) || attempt == 2 {
			return v, fmt.Errorf("%s: %w", n.Name(), cmp.Or(n.err, errors.New(args[0]+": "+out.Why)))
		}
	}
}
