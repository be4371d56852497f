package sim

import "math/rand/v2"

// deposeEveryMs is the time between two leaders in a plan of Plan.depose.
const deposeEveryMs = 2500

// depose makes a plan in which one leader after the other is replaced, while some nodes do not notice
// it and still get reads. Random faults seldom cause this.
func (p *Plan) depose(rng *rand.Rand) {
	*p = Plan{Seed: p.Seed, Nodes: pick(rng, 3, 3, 5), Joiners: 1, DurationMs: 6 * deposeEveryMs, Registers: true, Knobs: plainKnobs()}
	k := &p.Knobs
	k.TickMs, k.ElectionTicks, k.HeartbeatTicks, k.ThinkUs = 10, pick(rng, 15, 25), 3, 200_000
	k.NetUs, k.Reorder, k.ReplayPermille = pick[int64](rng, 20, 200, 2000), rng.IntN(2) == 0, pick[int64](rng, 0, 0, 50)
	for i := range 6 {
		p.Clients = append(p.Clients, ClientPlan{Index: i, Operations: 70, Pipeline: 1})
	}
	joiner := p.Nodes
	p.add(Fault{Kind: FaultMemberAdd, AtMs: 500, ForMs: 1000, Leader: true}) // as a learner
	for at := int64(deposeEveryMs); at < p.DurationMs; at += deposeEveryMs {
		pair := Fault{Kind: FaultPair, AtMs: at, ForMs: 1500, Leader: true, Peer: pick(rng, joiner, rng.IntN(p.Nodes))}
		if rng.IntN(2) == 0 { // the leader and a follower do not notice the next leader
			pair.Arg, pair.SlowTimer = 1, true
		} else { // only the follower does not notice it
			p.add(Fault{Kind: FaultTransfer, AtMs: at + 1, ForMs: 1000, Node: rng.IntN(p.Nodes), Peer: rng.IntN(p.Nodes)})
		}
		p.add(pair)
	}
}
