package raft

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"testing"
)

var (
	seedFlag  = flag.Uint64("seed", 0, "run TestRandom with this seed only")
	seedsFlag = flag.Int("seeds", 1000, "how many seeds TestRandom runs")
)

// TestRandom runs clusters of three and five nodes with message loss, duplication, reordering,
// delay, partitions, crashes, restarts, lost disks (a minority), compaction, snapshots,
// transfers, reads and changes of the members. The checker observes them. Then all faults end:
// the cluster must elect a leader, complete the change in progress and commit on every node.
func TestRandom(t *testing.T) {
	first, n := uint64(1), *seedsFlag
	if *seedFlag != 0 {
		first, n = *seedFlag, 1
	} else if testing.Short() {
		n /= 10
	}
	for seed := first; seed < first+uint64(n); seed++ {
		if err := runRandom(seed); err != nil {
			t.Fatalf("seed %d: %v\nreplay: go test ./raft -run TestRandom -seed %d", seed, err, seed)
		}
	}
}

// chaos is one random run.
type chaos struct {
	*cluster
	rng     *rand.Rand
	blocked map[[2]NodeID]bool
	// The frequency of faults differs between runs.
	dropPercent, dupPercent, crashPermille, leapPermille int
	proposed                                             int
	// wipes is the number of voters that may still lose their disk for ever: a minority.
	wipes int
	// changes enables changes of the members. Then at most one voter at a time may have a lost
	// disk, until it is replaced or removed.
	changes bool
	wiped   NodeID
}

func runRandom(seed uint64) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("%v\n%s", r, debug.Stack())
		}
	}()
	rng := rand.New(rand.NewPCG(seed, 7))
	voters := 3 + 2*rng.IntN(2)
	learners := rng.IntN(2)
	c := &chaos{
		cluster: newCluster(voters, learners, seed), rng: rng, blocked: map[[2]NodeID]bool{},
		dropPercent: rng.IntN(20), dupPercent: rng.IntN(20), crashPermille: rng.IntN(15), leapPermille: rng.IntN(60),
	}
	for _, n := range c.nodes {
		n.template.MaxAppendBytes = 100 + rng.IntN(400)
		n.template.MaxInflightBytes = 300 + rng.IntN(1000)
		n.template.MaxUncommittedBytes = 2000
		n.template.DiskStallTicks = rng.IntN(2) * 15
		n.template.CacheBytes = 1 + rng.IntN(2)*rng.IntN(4000)
	}
	c.changes = rng.IntN(2) == 0
	if !c.changes && rng.IntN(3) == 0 {
		c.wipes = (voters - 1) / 2
	}
	if rng.IntN(4) > 0 { // start with a leader; otherwise the cluster must elect one during the faults
		c.elect(nodeID(1 + rng.IntN(voters)))
	}
	steps := 200 + rng.IntN(800)
	for range steps {
		c.step()
	}
	c.check.logsMatch()
	c.heal()
	return nil
}

func (c *chaos) step() {
	n := c.nodes[c.rng.IntN(len(c.nodes))]
	if n.core == nil {
		if c.rng.IntN(10) == 0 && !c.gone(n) {
			if c.wipes > 0 && c.rng.IntN(3) == 0 && n.voter() {
				c.wipes--
				n.wipe()
			}
			if c.changes && c.rng.IntN(6) == 0 && c.mayLoseADisk(n) {
				c.wiped = n.id
				n.wipe()
			}
			n.start()
		}
		return
	}
	if c.changes && c.rng.IntN(10) == 0 {
		c.someSettle()
		if leader := c.leader(); leader != nil && c.rng.IntN(4) > 0 {
			n = leader
		}
		c.change(n)
	}
	switch p := c.rng.IntN(1000); {
	case p < 400:
		c.network()
	case p < 600:
		n.core.Tick()
	case p < 600+c.leapPermille:
		for range n.core.cfg.ElectionTicks + c.rng.IntN(10) {
			n.core.Tick() // only this node's clock advances: it runs faster than the others
		}
	case p < 800:
		n.persist(c.rng.IntN(len(n.pending) + 1))
		n.fetched(c.rng.IntN(len(n.fetches) + 1))
	case p < 880:
		for range 1 + c.rng.IntN(3) {
			c.proposed++
			_, _ = n.propose(fmt.Sprintf("%0*d", 1+c.rng.IntN(60), c.proposed))
		}
		if p < 840 { // a follower has forwarded them
			n.core.NotifyCommit(c.anyID(false))
		}
	case p < 930:
		_, _ = n.read(c.rng.Uint64N(n.core.log.commit + 1))
	case p < 945:
		n.snapshot(c.rng.Uint64N(10))
	case p < 950:
		_ = n.core.TransferLeadership(c.anyID(true))
	case p < 952:
		n.core.AbandonUncommitted()
	case p < 960:
		n.core.PeerDown(c.anyID(false))
	case p < 970:
		n.core.NotifyCommit(c.anyID(false))
		n.core.SetFar(p < 965)
	case p < 980:
		c.partition()
	case p < 980+c.crashPermille:
		n.persist(c.rng.IntN(len(n.pending) + 1))
		n.crash()
		return
	}
	if c.rng.IntN(4) > 0 {
		n.flush()
		c.check.marks(n)
	}
}

func (c *chaos) anyID(orNone bool) NodeID {
	if orNone && c.rng.IntN(2) == 0 {
		return ""
	}
	return c.nodes[c.rng.IntN(len(c.nodes))].id
}

// network delivers, drops or duplicates one message, usually an old one.
func (c *chaos) network() {
	if len(c.net) == 0 {
		return
	}
	i := 0
	if c.rng.IntN(3) == 0 {
		i = c.rng.IntN(len(c.net))
	}
	m := c.take(i)
	if c.rng.IntN(100) < c.dropPercent || c.blocked[[2]NodeID{m.From, m.To}] {
		c.drop(m)
		return
	}
	if c.rng.IntN(100) < c.dupPercent {
		c.net = append(c.net, m)
	}
	c.deliver(m)
	if n := c.node(m.To); n.core != nil && c.rng.IntN(4) > 0 {
		n.flush()
	}
}

// partition removes all partitions or blocks some links, each in one direction.
func (c *chaos) partition() {
	clear(c.blocked)
	if c.rng.IntN(2) == 0 {
		return
	}
	for _, a := range c.nodes {
		for _, b := range c.nodes {
			if a != b && c.rng.IntN(3) == 0 {
				c.blocked[[2]NodeID{a.id, b.id}] = true
			}
		}
	}
}

// heal ends all faults. A leader must be elected soon, and a write must reach every node.
func (c *chaos) heal() {
	for _, n := range c.nodes {
		if n.core == nil && !c.gone(n) {
			n.start()
		}
		n.flush()
	}
	c.stabilize()
	for range 400 {
		c.tick(1)
		leader := c.leader()
		if leader == nil {
			continue
		}
		index, err := leader.propose("after the storm")
		if err != nil {
			continue
		}
		c.stabilize()
		c.tick(6)
		if c.leader() == nil {
			continue // another node knows a later term
		}
		if !c.changeIsComplete() {
			continue
		}
		if !slices.ContainsFunc(c.nodes, func(n *node) bool { return c.isMember(n) && n.applied < index }) {
			c.reads()
			c.check.logsMatch()
			return
		}
	}
	panic(fmt.Sprintf("no progress after everything healed: %+v", c.nodes[0].core.Status()))
}

func (n *node) voter() bool {
	m, ok := n.disk.snap.Config.member(n.id)
	return ok && m.Role == Voter
}

// isMember reports whether the log contains n with its present disk.
func (c *chaos) isMember(n *node) bool {
	m, ok := c.leader().core.Member(n.id)
	return ok && m.Incarnation == n.incarnation
}

// reads checks that a read on each node is answered and that no earlier read is still open.
func (c *chaos) reads() {
	for _, n := range c.nodes {
		if !c.isMember(n) {
			continue
		}
		if _, err := n.read(0); err != nil {
			panic(fmt.Sprintf("%s cannot read: %v", n.id, err))
		}
	}
	c.stabilize()
	c.tick(10) // reads whose messages were lost have failed by now
	for _, n := range c.nodes {
		if c.isMember(n) && len(n.reads) > 0 {
			panic(fmt.Sprintf("%s: reads without an answer: %v", n.id, n.reads))
		}
	}
}
