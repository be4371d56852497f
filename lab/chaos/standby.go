package chaos

import (
	"context"
	"fmt"
	"os/exec"
	"time"

	"redoubt/internal/await"
	"redoubt/lab/cluster"
	"redoubt/lab/probe"
)

// standby is another cluster with one node, to which redoubt follow copies all changes. The redoubt
// follow process and the node are killed repeatedly.
type standby struct {
	*notes
	program   string
	authority string // of the cluster's certificates; "" = no TLS
	target    *cluster.Cluster
}

// longestFollow is the maximum time after which redoubt follow is killed.
const longestFollow = 3 * time.Second

// follow returns the command. The end of ctx kills it.
func (s *standby) follow(ctx context.Context, nodes []*cluster.Node, more ...string) *exec.Cmd {
	args := []string{"follow", "--to", "redis://" + s.target.Nodes[0].Addr, "--addr", addresses(withFeed(nodes))}
	if s.authority != "" {
		args = append(args, "--cacert", s.authority)
	}
	return exec.CommandContext(ctx, s.program, append(args, more...)...)
}

func (s *standby) run(ctx context.Context, all clients) {
	target := s.target.Nodes[0]
	all.run(ctx, 1, func(c *client) time.Duration {
		following, kill := context.WithCancel(ctx)
		cmd := s.follow(following, all.nodes, "--timeout", "2s")
		if cmd.Start() == nil {
			_ = await.Time(ctx, between(c.rng, 0, longestFollow))
			if c.rng.IntN(3) == 0 {
				target.Kill()
				s.counts["kills of the target"]++
			}
		}
		kill()
		_ = cmd.Wait() // it was killed
		s.counts["kills"]++
		if !target.Running() {
			_ = target.Start() // verify waits for it
		}
		return 0
	})
}

// verify waits until the copy has caught up, and compares all keys.
func (s *standby) verify(ctx context.Context, c *caller, _ []probe.Operation) error {
	if err := s.target.Start(ctx); err != nil {
		return fmt.Errorf("the target does not start: %w", err)
	}
	copied := &caller{Nodes: s.target.Nodes}
	defer copied.Disconnect()
	for tries := 1; ; tries++ {
		out, err := s.follow(ctx, c.Nodes, "--until-caught-up", "--timeout", healTimeout.String()).CombinedOutput()
		if err != nil {
			return fmt.Errorf("redoubt follow: %w\n%s", err, out)
		}
		keys, err := compare(ctx, c.Retry, copied.Retry)
		s.counts["compared"] += keys
		if err == nil || tries == 10 { // keys can expire during the comparison
			return err
		}
		_ = await.Time(ctx, probe.RefusedPause)
	}
}
