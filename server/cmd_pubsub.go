package server

import (
	"bytes"
	"slices"

	"redoubt/internal/glob"
	"redoubt/resp"
	"redoubt/server/pubsub"
)

func pubsubHandlers() []row {
	return []row{
		{name: "subscribe", handle: subscribe(pubsub.Channel), barrier: true, subscribed: true, listens: true},
		{name: "psubscribe", handle: subscribe(pubsub.Pattern), barrier: true, subscribed: true, listens: true},
		{name: "ssubscribe", handle: subscribe(pubsub.ShardChannel), barrier: true, subscribed: true, listens: true},
		{name: "unsubscribe", handle: unsubscribe(pubsub.Channel), barrier: true, subscribed: true, local: true},
		{name: "punsubscribe", handle: unsubscribe(pubsub.Pattern), barrier: true, subscribed: true, local: true},
		{name: "sunsubscribe", handle: unsubscribe(pubsub.ShardChannel), barrier: true, subscribed: true, local: true},
		{name: "pubsub|channels", handle: pubsubChannels(pubsub.Channel), barrier: true, report: true},
		{name: "pubsub|shardchannels", handle: pubsubChannels(pubsub.ShardChannel), barrier: true, report: true},
		{name: "pubsub|numsub", handle: pubsubNumSub(pubsub.Channel), barrier: true},
		{name: "pubsub|shardnumsub", handle: pubsubNumSub(pubsub.ShardChannel), barrier: true},
		{name: "pubsub|numpat", handle: pubsubNumPat, barrier: true, report: true},
	}
}

const errSubscriptionsTooLong = "ERR subscriptions are longer than client-query-buffer-limit"

func (c *conn) subscribe(k pubsub.Kind, name string) {
	c.subs.Add(&pubsub.Subscription{
		Receiver:    c.outbox,
		Kind:        k,
		Name:        name,
		Provisional: c.confirmation.provisional.Load() != nil,
	})
}

// Disconnect implements pubsub.Receiver.
func (o *outbox) Disconnect() { o.conn.kill() }

// IsRevoked implements pubsub.Receiver.
func (o *outbox) IsRevoked() bool { return o.conn.revoked.Load() }

// Inherit implements pubsub.Receiver.
func (o *outbox) Inherit(bytes int) { o.conn.buffers.inherit(int64(bytes)) }

// unsubscribeAll ends all subscriptions without a reply.
func (c *conn) unsubscribeAll() { c.server.subscribers.Leave(c.subs.RemoveAll()) }

// writeBeforeReports sends the earlier replies. The confirmation of a change waits for the other nodes.
func (c *conn) writeBeforeReports() {
	if c.phase == running && !c.subs.IsChanged && len(c.out) > 0 {
		c.write()
	}
}

// subscribe is SUBSCRIBE, PSUBSCRIBE or SSUBSCRIBE. The client gets one confirmation per name.
func subscribe(k pubsub.Kind) handler {
	return func(c *conn, args [][]byte, dst []byte) []byte {
		bytes := 0
		for _, name := range args[1:] {
			bytes += len(name) + pubsub.SubscriptionBytes
		}
		if c.subs.Bytes+bytes > c.server.settings.load().MaxQueryBytes {
			return resp.AppendError(dst, errSubscriptionsTooLong)
		}
		c.writeBeforeReports()
		for _, arg := range args[1:] {
			name := string(arg)
			c.subscribe(k, name)
			c.confirm(args[0], k, &name)
		}
		return dst
	}
}

// unsubscribe is UNSUBSCRIBE, PUNSUBSCRIBE or SUNSUBSCRIBE. Earlier messages come before the
// confirmations.
func unsubscribe(k pubsub.Kind) handler {
	return func(c *conn, args [][]byte, dst []byte) []byte {
		c.writeBeforeReports()
		names := make([]string, 0, len(args)-1)
		for _, arg := range args[1:] {
			names = append(names, string(arg))
		}
		if len(names) == 0 {
			names = c.subs.Names(k)
		}
		if len(names) == 0 {
			c.confirm(args[0], k, nil)
		}
		var left []*pubsub.Subscription
		for _, name := range names {
			if sub := c.subs.Remove(k, name); sub != nil {
				left = append(left, sub)
				c.awaitedBytes += len(name) // the hub still has it
			}
			c.confirm(args[0], k, &name)
		}
		c.server.subscribers.Leave(left)
		c.awaitedBytes = 0
		return dst
	}
}

// confirm sends the confirmation of a subscription. name is nil if there was none. CLIENT REPLY
// does not suppress confirmations.
func (c *conn) confirm(command []byte, k pubsub.Kind, name *string) {
	const frameBytes = 64
	if name != nil && !c.grow(&c.out, frameBytes+len(*name)) {
		return
	}
	n := c.subs.Counts()
	count := n[pubsub.Channel] + n[pubsub.Pattern]
	if k == pubsub.ShardChannel {
		count = n[k]
	}
	c.out = resp.AppendPush(c.out, 3, c.proto)
	c.out = resp.AppendBulk(c.out, bytes.ToLower(command))
	if name == nil {
		c.out = resp.AppendNull(c.out, c.proto)
	} else {
		c.out = resp.AppendBulkString(c.out, *name)
	}
	c.out = resp.AppendInt(c.out, int64(count))
}

const stringHeaderBytes = 16

func pubsubChannels(k pubsub.Kind) handler {
	return func(c *conn, args [][]byte, dst []byte) []byte {
		if len(args) > 3 {
			return resp.AppendError(dst, resp.SubcommandSyntax("pubsub", args[1]))
		}
		names := c.server.subscribers.Names(k)
		if len(args) == 3 {
			held := c.newBuffers() // a slow pattern outlasts the lease of its permit
			held.Hold(cap(names) * stringHeaderBytes)
			defer held.Hold(0)
			m := glob.Matcher{MustStop: c.pollOfCommand()}
			names = slices.DeleteFunc(names, func(name string) bool { return !m.Match(args[2], []byte(name)) })
			if m.HasStopped {
				return resp.AppendError(dst, resp.ErrClosedInQueue)
			}
		}
		return c.appendReport(dst, names)
	}
}

func pubsubNumSub(k pubsub.Kind) handler {
	return func(c *conn, args [][]byte, dst []byte) []byte {
		dst = resp.AppendArray(dst, 2*len(args[2:]))
		for _, name := range args[2:] {
			dst = resp.AppendBulk(dst, name)
			dst = resp.AppendInt(dst, int64(c.server.subscribers.Count(k, string(name))))
		}
		return dst
	}
}

func pubsubNumPat(c *conn, _ [][]byte, dst []byte) []byte {
	return resp.AppendInt(dst, int64(len(c.server.subscribers.Names(pubsub.Pattern))))
}
