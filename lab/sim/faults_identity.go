package sim

import (
	"errors"
	"math/rand/v2"
	"slices"

	"redoubt/raft"
	"redoubt/replica/machine"
	"redoubt/replica/peer"
	"redoubt/wal"
)

// The faults in which something claims to be a member: a copy of its disk, a node of another cluster
// at its address, or a forged message.

// confuseIdentities turns the versions of data directories on, and may add these faults. It adds none
// if members change or lose data: a member that never knew the original cannot recognise a copy.
func (p *Plan) confuseIdentities(rng *rand.Rand) {
	p.Versions = true
	if p.Joiners > 0 || len(p.Faults) == 0 ||
		slices.ContainsFunc(p.Faults, func(f Fault) bool { return f.Kind.costsDisk() }) {
		return
	}
	for _, kind := range []FaultKind{pick(rng, FaultOldDisk, FaultClone), FaultForeign, FaultForgedTerm} {
		if rng.IntN(3) > 0 {
			p.add(Fault{
				Kind: kind, AtMs: rng.Int64N(p.DurationMs * 2 / 3), ForMs: pick[int64](rng, 300, 2000, 10_000),
				Node: rng.IntN(p.Nodes), Leader: rng.IntN(2) == 0, Arg: pick[int64](rng, 0, 1, 5),
			})
		}
	}
	// Only without writes can a copy lack nothing. They begin again before, while or after it asks to rejoin.
	i := slices.IndexFunc(p.Faults, func(f Fault) bool { return f.Kind == FaultOldDisk || f.Kind == FaultClone })
	if i >= 0 && p.DurationMs >= 30_000 && rng.IntN(3) > 0 {
		f := p.Faults[i]
		p.add(Fault{Kind: FaultIdle, AtMs: max(0, f.AtMs-1000), ForMs: f.ForMs + rng.Int64N(14_000)})
	}
}

func (w *World) identityFault(f Fault, n *node) (end func()) {
	switch f.Kind {
	case FaultForeign:
		n.kill()
		w.answerAsOtherCluster(n)
		return n.start
	case FaultForgedTerm:
		if from := w.nodes[(n.index+1)%w.plan.Nodes]; n.up() {
			n.receive(&peer.Message{Message: raft.Message{
				Type: raft.MsgHeartbeat, From: from.id, Incarnation: from.identity.Incarnation, Term: 1<<62 - 1,
			}})
		}
		return nil
	}
	if !n.up() || !w.plan.Versions {
		return nil
	}
	if f.Arg == 0 {
		n.stop()
	}
	c := &copied{of: n, disk: n.disk.copy(), known: w.oracle.known[n.index].onDisk(), replaces: f.Kind == FaultOldDisk}
	c.dir = wal.Dir{Path: dataDir, FS: c.disk}
	n.start()
	for range 1 + f.Arg { // so the copy may count more starts than the original
		c.open()
	}
	return c.start
}

// answerAsOtherCluster refuses all nodes that dial n, as long as n is down.
func (w *World) answerAsOtherCluster(n *node) {
	if n.up() || w.healed {
		return
	}
	for _, o := range w.nodes {
		if o.up() && !o.paused() {
			w.Marks.OtherClusterShown.reachIf(o.machine.Problems().Has(machine.ProblemOtherCluster))
			o.post(func(m *machine.Machine) { m.OtherCluster(n.id, false) })
		}
	}
	w.after(400_000, func() { w.answerAsOtherCluster(n) })
}

// copy returns a snapshot of the volume.
func (d *disk) copy() *disk {
	c := newDisk(d.rng)
	for name, n := range d.durable {
		c.names[name] = &inode{dir: n.dir, data: slices.Clone(n.durable), durable: slices.Clone(n.durable)}
		c.durable[name] = c.names[name]
	}
	return c
}

// copied is a process that runs on a copy of a member's disk. It uses the links of the member. It needs
// neither log writer nor applier, because it must take no part until it has rejoined.
type copied struct {
	of       *node
	disk     *disk
	dir      wal.Dir
	known    knownNode // what the oracle knew of the original when the copy was made
	replaces bool      // the original is lost
	runs     wal.Runs
	machine  *machine.Machine
}

func (c *copied) open() {
	n := c.of
	log, rec, runs, err := n.openLog(c.dir)
	if err == nil {
		err = log.Close()
	}
	if err != nil {
		n.w.fail("exact recovery", "a snapshot of the volume of %s does not start: %v", n.id, err)
		return
	}
	c.runs, c.machine = runs, n.newMachine(rec)
	c.machine.BeginRun(c.runs)
}

// start starts the copy as soon as all other members have saved a later version of the original.
// Before that, they cannot know that it is a copy.
func (c *copied) start() {
	n, w := c.of, c.of.w
	if w.healed || w.copied != nil {
		return
	}
	if !w.mayLose(n) || slices.ContainsFunc(w.nodes, func(o *node) bool {
		seen := o.saved.Seen[n.identity.Incarnation]
		_, has := c.runs.End(seen)
		return o != n && (seen.Run == 0 || has)
	}) {
		w.after(200_000, c.start)
		return
	}
	w.tracef("a copy of %s starts", n.id)
	w.copied = c
	if c.replaces {
		n.powerOff("for an old copy of its disk")
		n.lost = true
	}
	c.tick()
}

// overhear gives the copy a message for its original.
func (c *copied) overhear(msg peer.Message, afterUs int64) {
	c.of.w.after(afterUs, func() { c.machine.Receive(msg) })
}

func (c *copied) tick() {
	n, w, m := c.of, c.of.w, c.machine
	m.NowMs, m.UpMicros = n.nowMs(), w.nowUs
	m.Core.SetClock(uint64(w.nowUs))
	m.Tick()
	fx := m.Flush()
	if leader, _ := m.Core.Leader(); leader != "" || slices.ContainsFunc(fx.Writes, needsSync) {
		w.fail("state machine safety", "a copy of %s takes part in the cluster", n.id)
	}
	if fx.SaveRuns != nil {
		if err := c.dir.SaveRuns(fx.SaveRuns); err != nil {
			panic(err) // this disk has no faults
		}
		if fx.SaveRuns.Rejoined == c.runs.Current {
			c.rejoin()
			return
		}
		m.RunsSaved(true)
	}
	for _, msg := range fx.Sends {
		if msg.Replica.Type == peer.MsgRejoin && msg.Replica.ID != 0 {
			n.damaged = true // a member may stop listening to the original
		}
		w.net.send(n, &msg)
	}
	if !errors.Is(m.Refusal(), machine.ErrStale) {
		w.after(w.plan.Knobs.tickUs(), c.tick)
		return
	}
	w.tracef("the copy of %s stops: %v", n.id, m.Refusal())
	shown := w.count(func(o *node) bool { return o.up() && o.machine.Problems().Has(machine.ProblemStaleCopy) }) > 0
	w.Marks.OldDiskRefused.reachIf(shown && c.replaces)
	w.Marks.CloneRefused.reachIf(shown && !c.replaces)
	w.copied = nil
}

// rejoin makes the copy the member's disk.
func (c *copied) rejoin() {
	n, w := c.of, c.of.w
	w.Marks.CopyRejoins.reach()
	for _, o := range w.nodes {
		if o != n && o.saved.Seen[n.identity.Incarnation].Run < c.runs.Current {
			w.fail("state machine safety", "a copy of %s rejoins, but %s may still listen to the original", n.id, o.id)
		}
	}
	n.powerOff("for a copy of its disk that rejoins")
	n.disk, n.dir, n.lost, w.copied = c.disk, c.dir, false, nil
	w.oracle.known[n.index] = c.known
	n.start()
	if last := len(w.oracle.commits); n.up() && !w.oracle.onQuorum(uint64(last), w.oracle.commits[last-1].chain) {
		w.fail("durable commits", "a copy of %s rejoins, and entry %d is no longer on a majority", n.id, last)
	}
}

// saveRuns simulates raftLoop.saveRuns of package replica.
func (n *node) saveRuns(runs *wal.Runs) {
	n.afterDisk(n.diskUs(), func() {
		durable := false
		if n.onDisk(func() error {
			err := n.dir.SaveRuns(runs)
			durable = err == nil
			if wal.IsTransient(err) {
				return nil
			}
			return err
		}) {
			if durable {
				n.saved = *runs
			}
			n.post(func(m *machine.Machine) { m.RunsSaved(durable) })
		}
	})
}

// giveUpWaitingNodes ends each node that can never rejoin, because a member that it must ask is gone. An operator
// would replace it. A node is in this state if it has lost the file RUNS.
func (w *World) giveUpWaitingNodes() {
	for _, n := range w.nodes {
		if !n.up() || !n.machine.Stale() {
			continue
		}
		isGoneMember := func(o *node) bool {
			_, isMember := n.machine.Core.Member(o.id)
			return isMember && o.away()
		}
		if w.count(isGoneMember) > 0 {
			n.refused(errors.New("it waits for a member that is gone"))
		}
	}
}

// refused ends a process that its machine has stopped. Only a node with a damaged disk may be refused.
func (n *node) refused(err error) {
	if !n.damaged {
		n.w.fail("no unexplained stop", "%s stops: %v", n.id, err)
	}
	n.lost = true
	n.end(err.Error())
}
