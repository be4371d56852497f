package upgrade

import (
	"cmp"
	"fmt"
	"strings"

	"redoubt/resp"
)

// scripts store their steps or an error text, or end near a limit. ARGV[1] scales their work.
var scripts = []string{
	"redis.call('rpush','jobs',3,1,2) redis.call('sort','jobs','store','sorted') redis.call('rpush','seen',os.clock())",
	"for i=1,ARGV[1]*2 do redis.call('set','large',string.rep('x',1e5)) end redis.call('incr','n')",
	"redis.call('incr','n') for i=1,ARGV[1]*2 do redis.call('publish','news',string.rep('x',1e5)) end",
	"for i=1,ARGV[1]*3000 do redis.call('incr','a:counter:with:a:long:name') end",
	"for i=1,ARGV[1]*2000 do redis.call('copy','jobs','copy','db',1,'replace') end redis.call('incr','n')",
	"redis.call('rpush','seen',redis.pcall('incr','string').err, redis.pcall('lpop','string').err, select(2,pcall(string.rep)))",
}

// runScripts runs the scripts below and above their limits on all nodes, with and without keyspace
// notifications. The nodes that do not run the program released have a listener. It must not
// change what a script does.
func (r *running) runScripts(released string) {
	r.Helper()
	var clients []*resp.Client
	for _, n := range r.cluster.Nodes {
		c, err := resp.Dial(n.Addr, patience)
		r.must(err)
		defer c.Close()
		clients = append(clients, c)
		if cmp.Or(n.Program, released) != released {
			r.do(c, "CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", "nothing")
		}
	}
	for _, events := range []string{"KEA", ""} {
		r.do(clients[0], "CONFIG", "SET", "script-max-memory", "1mb", "script-max-steps", "100000", "notify-keyspace-events", events)
		undone := 0
		for _, script := range scripts {
			for scale := 1; scale <= 8; scale++ {
				if r.do(clients[scale%len(clients)], "EVAL", script, "0", fmt.Sprint(scale)) {
					undone++
				}
			}
		}
		if undone == 0 {
			r.Error("no script has passed a limit")
		}
	}
	// A restart would hide a difference, because the new version applies the log again.
	for _, read := range []string{"LRANGE seen 0 -1", "MGET n a:counter:with:a:long:name"} {
		want := ask(r.T, r.cluster.Nodes[0].Addr, read)
		for _, n := range r.cluster.Nodes[1:] {
			if got := ask(r.T, n.Addr, read); got != want {
				r.Fatalf("%s replies %s at %s, and %s at the first node", read, got, n.ID, want)
			}
		}
	}
}

// do sends a command. The only error that it accepts is that of a script that was undone.
func (r *running) do(c *resp.Client, args ...string) (isUndone bool) {
	r.Helper()
	v, err := c.Do(args...)
	r.must(err)
	if err := v.Err(); err != nil && !strings.Contains(err.Error(), "undone") {
		r.Fatalf("%q: %v", args, err)
	}
	return v.Err() != nil
}
