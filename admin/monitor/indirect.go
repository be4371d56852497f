package monitor

import (
	"errors"
	"slices"
	"strconv"
	"time"

	"redoubt/raft"
	"redoubt/resp"
	"redoubt/server/status"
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
func (c *Collector) lacks(answers []answer, m status.Member) bool {
	timedOut := func(a answer) bool { return a.addr == c.addrOf(m) && errors.Is(a.err, errTimedOut) }
	return !hasPage(answers, m.ID) && !slices.ContainsFunc(answers, timedOut)
}

func isConnected(page *status.Page, id raft.NodeID) bool {
	return page != nil && slices.ContainsFunc(page.Members, func(m status.Member) bool { return m.ID == id && m.Up })
}

// askThrough lets the nodes that have answered ask the missing members.
func (c *Collector) askThrough(answers []answer) []answer {
	for i, via := range answers {
		l := c.linkTo(via.addr)
		missing := slices.DeleteFunc(slices.Clone(c.members), func(m status.Member) bool {
			return !c.lacks(answers, m) || !isConnected(via.page, m.ID)
		})
		if l.client == nil || l.cannotAsk || len(missing) == 0 {
			continue
		}
		l.client.SetTimeout(2 * c.Timeout)
		v, err := l.client.Do("REDOUBT", "MEMBER", "STATUS", strconv.FormatInt(max(c.Timeout.Milliseconds(), 1), 10))
		l.client.SetTimeout(c.Timeout)
		answers[i].requests++
		switch {
		case err != nil:
			l.close()
		case v.Err() != nil && v.Err().Error() != resp.ErrLoading: // an older version, or a user without the right
			l.cannotAsk = true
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
		return answer{at: time.Now(), page: page}, err == nil && page.Node == id
	}
	return answer{}, false
}

// askConnected logs in to missing members that have just proven themselves to another member. This is
// the last resort: for nodes of an older version, and after the last seed has ended.
func (c *Collector) askConnected(answers []answer) []answer {
	c.noteConnected(answers)
	var addrs []string
	for _, m := range c.members {
		if slices.Contains(c.connected, m.ID) && c.lacks(answers, m) {
			addrs = append(addrs, c.addrOf(m))
		}
	}
	answers = c.ask(answers, addrs, func(string) bool { return true })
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
