package prove

import (
	"fmt"
	"strconv"
	"strings"

	"redoubt/resp"
)

// A primary that was replaced confirms writes until it learns of that, and the clients may not know the
// new one. But its replicas have left it. So a node is a witness only if its writes reach a majority.

// manyReplicas makes WAIT count all replicas.
const manyReplicas = 1000

// countReplicas counts the different replicas in INFO. Tools that copy the data have the port 0.
func countReplicas(info map[string]string) int {
	addrs := map[string]bool{}
	for i := 0; info[fmt.Sprint("slave", i)] != ""; i++ {
		if addr, _, _ := strings.Cut(info[fmt.Sprint("slave", i)], ",state="); !strings.HasSuffix(addr, ",port=0") {
			addrs[addr] = true
		}
	}
	return len(addrs)
}

// learnReplicas asks WAIT for the number of replicas, if INFO has not shown it. It follows a write.
func (c *client) learnReplicas() {
	addr := c.Node().Name()
	if _, known := c.replicas[addr]; known {
		return
	}
	v, err := c.wait(manyReplicas)
	c.replicas[addr] = int(v.Int)
	c.report.ReplicasUnknown = c.report.ReplicasUnknown || err != nil
}

// checkMajority returns an error unless a majority of the nodes has the writes of the connection.
func (c *client) checkMajority() error {
	nodes := 1
	for _, replicas := range c.replicas {
		nodes = max(nodes, 1+replicas)
	}
	if nodes == 1 {
		return nil
	}
	v, err := c.wait(nodes / 2)
	if err == nil && int(v.Int) < nodes/2 {
		return fmt.Errorf("the writes of %s reach only %d of %d nodes, so another node may be the primary",
			c.Node().Name(), 1+v.Int, nodes)
	}
	return err
}

func (c *client) wait(replicas int) (resp.Value, error) {
	return c.ask("WAIT", strconv.Itoa(replicas), strconv.FormatInt(waitTimeout.Milliseconds(), 10))
}
