package monitor

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"redoubt/raft"
	"redoubt/resp"
	"redoubt/server"
)

// Anybody may listen at the address of a member that is down. So a password in plain text goes only to
// the seeds, which the user has named. They ask the other members over the link between nodes.

// isSafe reports whether a login at this address reveals no password to an unknown program.
func (c *Collector) isSafe(addr string) bool {
	return slices.Contains(c.Seeds, addr) || slices.ContainsFunc(c.Credentials, func(own resp.Credential) bool { return own.TLS.Verifies() }) ||
		!slices.ContainsFunc(c.Credentials, func(own resp.Credential) bool { return own.Password != "" })
}

// lacks reports whether another way to a member is worth trying. After a timeout it is not, because the
// user would wait twice.
func (c *Collector) lacks(answers []answer, m server.MemberStatus) bool {
	return !slices.ContainsFunc(answers, func(a answer) bool {
		return a.page != nil && a.page.Node == m.ID || a.addr == c.addrOf(m) && errors.Is(a.err, errTimedOut)
	})
}

func isConnected(page *server.StatusPage, id raft.NodeID) bool {
	return page != nil && slices.ContainsFunc(page.Members, func(m server.MemberStatus) bool { return m.ID == id && m.Up })
}

// askThrough lets the nodes that have answered ask the missing members.
func (c *Collector) askThrough(answers []answer) []answer {
	for i, via := range answers {
		link := c.links[via.addr]
		missing := slices.DeleteFunc(slices.Clone(c.members), func(m server.MemberStatus) bool {
			return !c.lacks(answers, m) || !isConnected(via.page, m.ID)
		})
		if link == nil || len(missing) == 0 || c.cannotAsk[via.addr] == link {
			continue
		}
		link.SetTimeout(2 * c.Timeout)
		v, err := link.Do("REDOUBT", "MEMBER", "STATUS", strconv.FormatInt(max(c.Timeout.Milliseconds(), 1), 10))
		link.SetTimeout(c.Timeout)
		answers[i].moreRequests++
		switch {
		case err != nil:
			_ = link.Close()
			delete(c.links, via.addr)
		case v.Err() != nil && v.Err().Error() != resp.ErrLoading: // an older version, or a user without the right
			c.cannotAsk[via.addr] = link
		}
		for _, m := range missing {
			if a, ok := passedOn(v, m.ID); ok {
				a.addr = c.addrOf(m)
				answers = append(answers, a)
			}
		}
	}
	return answers
}

// passedOn finds the answer of a member in the reply to REDOUBT MEMBER STATUS.
func passedOn(reply resp.Value, id raft.NodeID) (a answer, ok bool) {
	for pair := range slices.Chunk(reply.Array, 2) {
		if len(pair) < 2 || pair[0].Str != string(id) {
			continue
		}
		if err := pair[1].Err(); err != nil {
			return answer{err: errTimedOut}, err.Error() == "ERR "+errTimedOut.Error()
		}
		page, err := pageIn(pair[1])
		return answer{at: time.Now(), page: page, moreRequests: -1}, err == nil && page.Node == id
	}
	return answer{}, false
}

// askConnected logs in to missing members that have just proven themselves to another member. This is
// the last resort: for nodes of an older version, and after the last seed has ended.
func (c *Collector) askConnected(answers []answer) []answer {
	c.noteConnected(answers)
	var addrs []string
	for _, m := range c.members {
		addr := c.addrOf(m)
		if slices.Contains(c.connected, m.ID) && c.lacks(answers, m) && !slices.Contains(addrs, addr) && !hasAddr(answers, addr) {
			addrs = append(addrs, addr)
		}
	}
	answers = c.learn(append(answers, c.ask(addrs, func(string) bool { return true })...))
	c.connected = nil
	c.noteConnected(answers)
	return answers
}

// noteConnected records the members to which the answers report a connection. Without any answer, those
// of the round before stay.
func (c *Collector) noteConnected(answers []answer) {
	if !slices.ContainsFunc(answers, func(a answer) bool { return a.page != nil }) {
		return
	}
	c.connected = nil
	for _, m := range c.members {
		if slices.ContainsFunc(answers, func(a answer) bool { return isConnected(a.page, m.ID) }) {
			c.connected = append(c.connected, m.ID)
		}
	}
}

func hasAddr(answers []answer, addr string) bool {
	return slices.ContainsFunc(answers, func(a answer) bool { return a.addr == addr })
}

// explainUnasked adds an error for each member that was not asked.
func (c *Collector) explainUnasked(answers []answer) []answer {
	for _, m := range c.members {
		if addr := c.addrOf(m); !hasAddr(answers, addr) {
			answers = append(answers, answer{addr: addr, err: fmt.Errorf("no node that answers is connected to it; --addr %s asks it directly", addr)})
		}
	}
	return answers
}
