package fsm

// redoubtFromAbove is the drawing of LOLWUT.
const redoubtFromAbove = `
        /\
   ____/  \____
  |   ______   |
 /   |      |   \
<    |      |    >
 \   |______|   /
  |____    ____|
       \  /
        \/

redoubt, for clients of Redis 7
`

// lolwut replies the same drawing for all versions.
func lolwut(c *call) {
	if args := c.from(1); args.option("version", 1) {
		c.integer(args.next())
	}
	c.bulkString(redoubtFromAbove)
}
