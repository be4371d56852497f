package fsm

import "redoubt/resp"

// memoryUsage replies the estimated memory of a key, as used in Stats. It checks SAMPLES and
// ignores it, because the estimate needs no samples.
func memoryUsage(c *call) {
	for args := c.from(3); len(args) > 0; {
		c.refuseIf(!args.option("SAMPLES", 1) || c.integer(args.next()) < 0, resp.ErrSyntax)
	}
	key := c.args[2]
	if c.lookup(key).Exists() {
		c.int(c.store.space.RecordBytes(c.db, c.store.space.Place(key), key))
	} else {
		c.null()
	}
}
