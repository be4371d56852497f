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
	verifies := func(own resp.Credential) bool { return own.TLS.Verifies() }
	return slices.Contains(c.Seeds, addr) || slices.ContainsFunc(c.Credentials, verifies) ||
		!slices.ContainsFunc(c.Credentials, func(own resp.Credential) bool { return own.Password != "" })
}

// needsFallback reports whether another way to a member is worth trying. After a timeout it is not, because the
// user would wait twice.
func (c *Collector) needsFallback(answers []Answer, m status.Member) bool {
	timedOut := func(a Answer) bool { return a.Addr == c.addrOf(m) && errors.Is(a.Err, errTimedOut) }
	return !hasPage(answers, m.ID) && !slices.ContainsFunc(answers, timedOut)
}

func isConnected(page *status.Page, id raft.NodeID) bool {
	return page != nil && slices.ContainsFunc(page.Members, func(m status.Member) bool { return m.ID == id && m.Up })
}

// askViaRelay lets the nodes that have answered ask the missing members.
func (c *Collector) askViaRelay(answers []Answer) []Answer {
	for i, via := range answers {
		l := c.linkTo(via.Addr)
		missing := slices.DeleteFunc(slices.Clone(c.members), func(m status.Member) bool {
			return !c.needsFallback(answers, m) || !isConnected(via.Page, m.ID)
		})
		if l.client == nil || l.cannotAsk || len(missing) == 0 {
			continue
		}
		l.client.SetTimeout(2 * c.Timeout)
		v, err := l.client.Do("REDOUBT", "MEMBER", "STATUS", strconv.FormatInt(max(c.Timeout.Milliseconds(), 1), 10))
		l.client.SetTimeout(c.Timeout)
		answers[i].Requests++
		switch {
		case err != nil:
			l.close()
		case v.Err() != nil && v.Err().Error() != resp.ErrLoading: // an older version, or a user without the right
			l.cannotAsk = true
		}
		for _, m := range missing {
			if a, ok := relayedAnswer(v, m.ID); ok {
				a.Addr = c.addrOf(m)
				answers = append(answers, a)
			}
		}
	}
	return answers
}

// relayedAnswer finds the answer of a member in the reply to REDOUBT MEMBER STATUS.
func relayedAnswer(reply resp.Value, id raft.NodeID) (a Answer, ok bool) {
	for pair := range slices.Chunk(reply.Array, 2) {
		if len(pair) < 2 || pair[0].Str != string(id) {
			continue
		}
		if err := pair[1].Err(); err != nil {
			return Answer{Err: errTimedOut}, err.Error() == "ERR "+errTimedOut.Error()
		}
		page, err := pageIn(pair[1])
		return Answer{At: time.Now(), Page: page}, err == nil && page.Node == id
	}
	return Answer{}, false
}

// askConnected logs in to missing members that have just proven themselves to another member. This is
// the last resort: for nodes of an older version, and after the last seed has ended.
func (c *Collector) askConnected(answers []Answer) []Answer {
	c.noteConnected(answers)
	var addrs []string
	for _, m := range c.members {
		if slices.Contains(c.connected, m.ID) && c.needsFallback(answers, m) {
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
func (c *Collector) noteConnected(answers []Answer) {
	if !slices.ContainsFunc(answers, func(a Answer) bool { return a.Page != nil }) {
		return
	}
	c.connected = nil
	for _, m := range c.members {
		if slices.ContainsFunc(answers, func(a Answer) bool { return isConnected(a.Page, m.ID) }) {
			c.connected = append(c.connected, m.ID)
		}
	}
}
