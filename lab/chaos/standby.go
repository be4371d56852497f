package chaos

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
	"time"

	"redoubt/lab/cluster"
)

// standby is another cluster with one node, to which redoubt follow copies all changes. The redoubt
// follow process and the node are killed repeatedly.
type standby struct {
	program string
	target  *cluster.Cluster
	rng     *rand.Rand
	counts  map[string]int
	source  caller
	copied  caller
}

// longestFollow is the maximum time after which redoubt follow is killed.
const longestFollow = 3 * time.Second

func newStandby(program string, target *cluster.Cluster, seed uint64) *standby {
	return &standby{program: program, target: target, rng: rand.New(rand.NewPCG(seed, 2)), counts: map[string]int{}}
}

func (s *standby) name() string { return "follow" }

func (s *standby) figures() map[string]int { return s.counts }

// follow returns the command. The end of ctx kills it.
func (s *standby) follow(ctx context.Context, nodes []*cluster.Node, more ...string) *exec.Cmd {
	var addrs []string
	for _, n := range withFeed(nodes) {
		addrs = append(addrs, n.Addr)
	}
	args := []string{"follow", "--to", "redis://" + s.target.Nodes[0].Addr, "--addr", strings.Join(addrs, ",")}
	return exec.CommandContext(ctx, s.program, append(args, more...)...)
}

func (s *standby) run(ctx context.Context, _ int, nodes []*cluster.Node) {
	for ctx.Err() == nil {
		following, kill := context.WithCancel(ctx)
		cmd := s.follow(following, nodes, "--timeout", "2s")
		if cmd.Start() == nil {
			sleep(ctx, time.Duration(s.rng.Int64N(int64(longestFollow))))
			if s.rng.IntN(3) == 0 {
				s.target.Nodes[0].Kill()
				s.counts["kills of the target"]++
			}
		}
		kill()
		_ = cmd.Wait() // it was killed
		s.counts["kills"]++
		if !s.target.Nodes[0].Running() {
			_ = s.target.Nodes[0].Start() // judge waits for it
		}
	}
}

// judge waits until the copy has caught up, and compares all keys.
func (s *standby) judge(ctx context.Context, nodes []*cluster.Node, _ []Operation, violate violate) {
	if err := s.target.Start(ctx); err != nil {
		violate(WrongCopy, "the target does not start: %v", err)
		return
	}
	s.source, s.copied = caller{nodes: nodes}, caller{nodes: s.target.Nodes}
	defer s.source.disconnect()
	defer s.copied.disconnect()
	const tries = 10 // keys can expire during the comparison
	difference := ""
	for range tries {
		out, err := s.follow(ctx, nodes, "--until-caught-up", "--timeout", healTimeout.String()).CombinedOutput()
		if err != nil {
			violate(WrongCopy, "redoubt follow: %v\n%s", err, out)
			return
		}
		if difference = s.compare(ctx); difference == "" {
			return
		}
		sleep(ctx, refusedPause)
	}
	violate(WrongCopy, "%s", difference)
}

// compare returns the first difference between the target and the cluster, or "".
func (s *standby) compare(ctx context.Context) string {
	ask := func(c *caller, commands ...[]string) (texts []string, why string) {
		values, out := c.insist(ctx, commands...)
		if out.result != acknowledged {
			return nil, out.why
		}
		for _, v := range values {
			if v.Type == '*' {
				texts = append(texts, sortedTexts(v)...)
			} else {
				texts = append(texts, v.Str)
			}
		}
		return texts, ""
	}
	both := func(commands ...[]string) (a, b []string, why string) {
		a, whySource := ask(&s.source, commands...)
		b, whyCopied := ask(&s.copied, commands...)
		b = slices.DeleteFunc(b, func(key string) bool { return key == "redoubt:follow" })
		return a, b, whySource + whyCopied
	}
	keys, copied, why := both([]string{"KEYS", "*"})
	if why != "" || !slices.Equal(keys, copied) {
		return fmt.Sprintf("the cluster has %d keys, but the copy has %d%s %s", len(keys), len(copied), firstDifference(keys, copied), why)
	}
	s.counts["compared"] += len(keys)
	for some := range slices.Chunk(keys, ledgerBatch) {
		var dumps [][]string
		for _, key := range some {
			dumps = append(dumps, []string{"DUMP", key})
		}
		values, copied, why := both(dumps...)
		if why != "" {
			return why
		}
		for i, key := range some {
			if values[i] != copied[i] {
				return fmt.Sprintf("%s is %q, but %q in the copy", key, values[i], copied[i])
			}
		}
	}
	return ""
}
