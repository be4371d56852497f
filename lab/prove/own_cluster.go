package prove

import (
	"context"
	"time"

	"redoubt/lab/cluster"
)

// KillsOf returns faults for a cluster of redoubt on this machine. Each kills processes with SIGKILL, and starts them
// again within patience. Ctrl-C does not end it, because the data must be read back afterwards.
func KillsOf(c *cluster.Cluster, patience time.Duration) []Fault {
	fault := func(name string, kill func(context.Context, *cluster.Cluster) error) Fault {
		return Fault{Name: name, Run: func() error {
			ctx, cancel := context.WithTimeout(context.Background(), patience)
			defer cancel()
			if err := kill(ctx, c); err != nil {
				return err
			}
			return c.Start(ctx)
		}}
	}
	return []Fault{
		fault("kill -9 of the leader", killLeader),
		fault("kill -9 of the next leader", killLeader),
		fault("kill -9 of all nodes", killAll),
	}
}

// killLeader returns when another node leads.
func killLeader(ctx context.Context, c *cluster.Cluster) error {
	leader, err := c.AwaitLeader(ctx)
	if err != nil {
		return err
	}
	leader.Kill()
	_, err = c.AwaitLeader(ctx)
	return err
}

func killAll(_ context.Context, c *cluster.Cluster) error {
	for _, n := range c.Nodes {
		n.Kill()
	}
	return nil
}
