package fsm

// publish implements PUBLISH and SPUBLISH channel message. It changes no key. It is in the log
// so that the clients of all nodes get all messages in the same order. Within another command
// it replies 0, because the effect of that command must not depend on the subscribers of one
// node.
func publish(c *call) {
	m := Message{Channel: c.args[1], Text: c.args[2], Shard: c.spec.Name == "spublish"}
	receivers := 0
	if l := c.store.listener; l != nil {
		receivers = l.Published(&m)
	}
	if c.store.within > 0 {
		receivers = 0
	}
	c.int(int64(receivers))
	if reports := c.store.undo.withheld.reports; len(reports) > 0 && c.store.within == 0 {
		reports[len(reports)-1].replyEnd = len(c.out)
	}
}
