package server

import (
	"bytes"
	"maps"
	"slices"

	"redoubt/fsm"
	"redoubt/resp"
)

func pubsubHandlers() []row {
	return []row{
		{name: "subscribe", handle: subscribe(ofChannel), barrier: true, subscribed: true},
		{name: "psubscribe", handle: subscribe(ofPattern), barrier: true, subscribed: true},
		{name: "ssubscribe", handle: subscribe(ofShardChannel), barrier: true, subscribed: true},
		{name: "unsubscribe", handle: unsubscribe(ofChannel), barrier: true, subscribed: true},
		{name: "punsubscribe", handle: unsubscribe(ofPattern), barrier: true, subscribed: true},
		{name: "sunsubscribe", handle: unsubscribe(ofShardChannel), barrier: true, subscribed: true},
		{name: "pubsub|channels", handle: pubsubChannels(ofChannel), barrier: true},
		{name: "pubsub|shardchannels", handle: pubsubChannels(ofShardChannel), barrier: true},
		{name: "pubsub|numsub", handle: pubsubNumSub(ofChannel), barrier: true},
		{name: "pubsub|shardnumsub", handle: pubsubNumSub(ofShardChannel), barrier: true},
		{name: "pubsub|numpat", handle: pubsubNumPat, barrier: true},
	}
}

// subscriptions has the subscriptions of one connection.
type subscriptions struct {
	own       [kinds]map[string]*subscription
	new       []*subscription // not active yet, see outbox.writeReplies
	nameBytes int             // total length of the names in own
	isChanged bool            // other nodes do not know about a change yet
}

// subscriptionBytes is the memory of a subscription besides its name.
const subscriptionBytes = 192

const errSubscriptionsTooLong = "ERR subscriptions are longer than client-query-buffer-limit"

// isSubscribed reports whether the client receives messages.
func (s *subscriptions) isSubscribed() bool {
	return len(s.own[ofChannel])+len(s.own[ofPattern])+len(s.own[ofShardChannel]) > 0
}

// isSubscribed reports whether the client receives messages.
func (c *conn) isSubscribed() bool { return c.outbox != nil && c.outbox.isSubscribed() }

// isListening reports whether the client receives messages or uses MONITOR.
func (c *conn) isListening() bool {
	return c.outbox != nil && (c.outbox.isSubscribed() || len(c.outbox.own[ofMonitor]) > 0)
}

// getsOnlyMessages reports whether most commands are forbidden. In RESP2, clients with
// subscriptions cannot tell messages from replies.
func (c *conn) getsOnlyMessages() bool { return c.proto == 2 && c.isSubscribed() }

// count returns the number that Redis shows in a confirmation.
func (s *subscriptions) count(k kind) int {
	if k == ofShardChannel {
		return len(s.own[k])
	}
	return len(s.own[ofChannel]) + len(s.own[ofPattern])
}

func (o *outbox) subscribe(k kind, name string) {
	if o.own[k][name] != nil {
		return
	}
	if o.own[k] == nil {
		o.own[k] = map[string]*subscription{}
	}
	sub := &subscription{outbox: o, kind: k, name: name, provisional: o.conn.confirmation.provisional.Load() != nil}
	o.own[k][name] = sub
	o.new = append(o.new, sub)
	o.nameBytes += len(name) + subscriptionBytes
}

// forget removes a subscription from the connection's list. The caller must also remove it from
// subscribers.
func (s *subscriptions) forget(k kind, name string) *subscription {
	sub := s.own[k][name]
	if sub != nil {
		delete(s.own[k], name)
		s.nameBytes -= len(name) + subscriptionBytes
	}
	return sub
}

// unsubscribeAll ends all subscriptions without a reply.
func (c *conn) unsubscribeAll() {
	if c.outbox == nil {
		return
	}
	var left []*subscription
	for _, own := range c.outbox.own {
		left = slices.AppendSeq(left, maps.Values(own))
	}
	c.outbox.subscriptions = subscriptions{isChanged: c.outbox.isChanged || c.outbox.isSubscribed()}
	c.server.subscribers.leave(left)
}

// subscribe is SUBSCRIBE, PSUBSCRIBE or SSUBSCRIBE. The client gets one confirmation per name.
func subscribe(k kind) handler {
	return func(c *conn, args [][]byte, dst []byte) []byte {
		o, bytes := c.openOutbox(), 0
		for _, name := range args[1:] {
			bytes += len(name) + subscriptionBytes
		}
		if o.nameBytes+bytes > c.server.settings.load().MaxQueryBytes {
			return resp.AppendError(dst, errSubscriptionsTooLong)
		}
		for _, name := range args[1:] {
			o.subscribe(k, string(name))
			c.confirm(args[0], name, o.count(k))
		}
		o.isChanged = true
		return dst
	}
}

// unsubscribe is UNSUBSCRIBE, PUNSUBSCRIBE or SUNSUBSCRIBE. Earlier messages come before the
// confirmations.
func unsubscribe(k kind) handler {
	return func(c *conn, args [][]byte, dst []byte) []byte {
		own, names := &subscriptions{}, args[1:]
		if c.outbox != nil {
			own = &c.outbox.subscriptions
		}
		if len(names) == 0 {
			for _, name := range slices.Sorted(maps.Keys(own.own[k])) {
				names = append(names, []byte(name))
			}
		}
		if len(names) == 0 {
			c.confirm(args[0], nil, own.count(k))
		}
		var left []*subscription
		for _, name := range names {
			if sub := own.forget(k, string(name)); sub != nil {
				left, own.isChanged = append(left, sub), true
			}
			c.confirm(args[0], name, own.count(k))
		}
		c.server.subscribers.leave(left)
		return dst
	}
}

// confirm sends the confirmation of a subscription. name is nil if there was none. CLIENT REPLY
// does not suppress confirmations.
func (c *conn) confirm(command, name []byte, count int) {
	c.out = resp.AppendPush(c.out, 3, c.proto)
	c.out = resp.AppendBulk(c.out, bytes.ToLower(command))
	if name == nil {
		c.out = resp.AppendNull(c.out, c.proto)
	} else {
		c.out = resp.AppendBulk(c.out, name)
	}
	c.out = resp.AppendInt(c.out, int64(count))
}

func pubsubChannels(k kind) handler {
	return func(c *conn, args [][]byte, dst []byte) []byte {
		if len(args) > 3 {
			return resp.AppendError(dst, resp.SubcommandSyntax("pubsub", args[1]))
		}
		names := c.server.subscribers.names(k)
		if len(args) == 3 {
			names = slices.DeleteFunc(names, func(name string) bool { return !fsm.Match(args[2], []byte(name)) })
		}
		dst = resp.AppendArray(dst, len(names))
		for _, name := range names {
			dst = resp.AppendBulkString(dst, name)
		}
		return dst
	}
}

func pubsubNumSub(k kind) handler {
	return func(c *conn, args [][]byte, dst []byte) []byte {
		dst = resp.AppendArray(dst, 2*len(args[2:]))
		for _, name := range args[2:] {
			dst = resp.AppendBulk(dst, name)
			dst = resp.AppendInt(dst, int64(c.server.subscribers.count(k, string(name))))
		}
		return dst
	}
}

func pubsubNumPat(c *conn, _ [][]byte, dst []byte) []byte {
	return resp.AppendInt(dst, int64(len(c.server.subscribers.names(ofPattern))))
}
