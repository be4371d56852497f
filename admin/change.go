package admin

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"redoubt/admin/monitor"
	"redoubt/internal/await"
	"redoubt/raft"
	"redoubt/resp"
	"redoubt/server/config"
	"redoubt/server/status"
)

// memberPoll is the time between two requests.
const memberPoll = 300 * time.Millisecond

// Change is a change of the members or of the leader.
type Change struct {
	Verb    string   // add, remove, replace, promote, demote, address or transfer
	Args    []string // as for REDOUBT MEMBER
	Learner bool     // for add
	Force   bool     // for remove
	NoWait  bool     // return as soon as the change has begun

	unclear bool // an earlier request may have begun the change
}

// Make requests the change and waits until it is complete. It writes the progress to w.
func (m *Change) Make(ctx context.Context, c *Cluster, w io.Writer) error {
	limited, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	ended := func() string {
		if ctx.Err() != nil {
			return "when interrupted"
		}
		return fmt.Sprintf("within %s", c.Timeout)
	}
	// After an error, the request for the change returns it.
	if page, err := c.Status(limited); err == nil && m.Verb == "remove" {
		describeRemoval(w, page, m.subject())
	}
	again, err := m.ask(limited, c)
	for again && await.Time(limited, memberPoll) == nil {
		again, err = m.ask(limited, c)
	}
	switch {
	case err != nil && m.unclear:
		return fmt.Errorf("outcome unknown %s: %w", ended(), err)
	case again:
		return fmt.Errorf("probably not begun %s: %w", ended(), err)
	case err != nil:
		return fmt.Errorf("nothing was changed: %w", err)
	case m.NoWait:
		fmt.Fprintln(w, "begun")
		return nil
	}
	for last := ""; ; {
		if page, err := c.leadingPage(limited); err == nil {
			text, complete := m.state(page)
			if text != last {
				fmt.Fprintln(w, text)
				last = text
			}
			if complete {
				return nil
			}
		}
		if await.Time(limited, memberPoll) != nil {
			return fmt.Errorf("not complete %s, but still in progress: %s", ended(), last)
		}
	}
}

// describeRemoval tells the operator if the node was already removed, or stays under a newer name. Neither
// is an error, because it must be safe to repeat a removal.
func describeRemoval(w io.Writer, page *status.Page, id raft.NodeID) {
	if slices.Contains(page.Removed, id) {
		fmt.Fprintf(w, "%s was already removed\n", id)
	}
	for _, s := range page.Members {
		if s.ID != id && config.IsNameOf(s.ID, string(id)) {
			fmt.Fprintf(w,
				"WARNING: %s stays a member. A node gets such a name after it has lost its data. "+
					"To remove it, run: redoubt member remove %[1]s\n", s.ID)
		}
	}
}

// ask sends the request to one node after the other until one replies. again means that another
// attempt may have another result, or that it is unknown whether an earlier request began the
// change.
func (m *Change) ask(ctx context.Context, c *Cluster) (again bool, err error) {
	for _, addr := range slices.Concat(c.Addrs, c.named) {
		link, refused := c.connect(addr)
		if refused != nil {
			err = fmt.Errorf("%s: %w", addr, monitor.Explain(refused))
			continue
		}
		interrupt := context.AfterFunc(ctx, func() { _ = link.Close() })
		v, broken := link.Do(m.request()...)
		if interrupt() {
			_ = link.Close()
		}
		if broken == nil {
			m.unclear = m.unclear || resp.ErrorCode(v.Err()) == "UNCERTAIN"
			return resp.IsUnavailable(v.Err()), v.Err()
		}
		m.unclear = true
		if ctx.Err() != nil {
			return true, fmt.Errorf("%s: no answer yet", addr)
		}
		err = fmt.Errorf("%s: %w", addr, monitor.Explain(broken))
	}
	return m.unclear, err
}

// subject returns the member that the change is about.
func (m *Change) subject() raft.NodeID {
	switch {
	case m.Verb == "replace":
		return raft.NodeID(m.Args[1])
	case len(m.Args) > 0:
		return raft.NodeID(m.Args[0])
	}
	return ""
}

// request returns the command for a node.
func (m *Change) request() []string {
	args := append([]string{"REDOUBT", "MEMBER", strings.ToUpper(m.Verb)}, m.Args...)
	switch {
	case m.Verb == "transfer":
		return append([]string{"REDOUBT", "TRANSFER"}, m.Args...)
	case m.Learner:
		args = append(args, "LEARNER")
	case m.Force:
		args = append(args, "FORCE")
	}
	return args
}

// state describes the progress of the change, and reports whether it is complete.
func (m *Change) state(page *status.Page) (text string, complete bool) {
	id := m.subject()
	s, role := page.Member(id), "not a member"
	if s != nil {
		role = s.Role
	}
	joint := slices.ContainsFunc(page.Members, func(other status.Member) bool { return other.Outgoing })
	text = fmt.Sprintf("%s is %s", id, role)
	switch m.Verb {
	case "transfer":
		isDone := page.Leader != "" && (id == "" || id == page.Leader)
		return fmt.Sprintf("%s leads", cmp.Or(page.Leader, "nobody")), isDone
	case "remove":
		if s == nil && slices.Contains(page.Removed, id) {
			return fmt.Sprintf("done: %s is removed", id), true
		}
		return text, false
	case "demote":
		return text, role == "learner" && !joint
	case "address":
		return text, s != nil
	}
	want := "voter"
	if m.Learner {
		want = "learner"
	}
	if role == "joining" {
		switch {
		case s.Match == 0 && !s.Up:
			text += ": not connected; start it, with --join"
		case page.Node == page.Leader:
			text += fmt.Sprintf(": it has %d of %d entries", s.Match, page.Last)
		default:
			text += ": it is catching up"
		}
	}
	return text, role == want && !joint
}
