package fsm

func publish(c *call)  { c.publish(plainMessage) }
func spublish(c *call) { c.publish(shardMessage) }

// publish implements PUBLISH and SPUBLISH channel message. It changes no key. It is in the log
// so that the clients of all nodes get all messages in the same order. Within another command
// it replies 0, because the effect of that command must not depend on the subscribers of one
// node.
func (c *call) publish(kind reportKind) {
	c.int(0) // observer.deliver corrects it
	replyEnd := 0
	if c.store.within == 0 {
		replyEnd = len(c.out)
	}
	if c.isScripted() {
		c.store.host.reportBytes += len(c.args[1]) + len(c.args[2])
	}
	c.countChange(nil)
	c.store.observer.published(kind, c.args[1:], replyEnd)
}
