package sim

import "math/rand/v2"

// deposeEveryMs is the time between two leaders in a plan of Plan.depose.
const deposeEveryMs = 2500

// depose makes a plan in which one leader after the other is replaced, while some nodes do not notice
// it and still get reads. Random faults seldom cause this.
func (p *Plan) depose(rng *rand.Rand) {
	*p = Plan{
		Seed:       p.Seed,
		Nodes:      pick(rng, 3, 3, 5),
		Joiners:    2,
		DurationMs: 6 * deposeEveryMs,
		Registers:  true,
		Knobs:      plainKnobs(),
	}
	k := &p.Knobs
	k.TickMs, k.ElectionTicks, k.HeartbeatTicks, k.ThinkUs = 10, pick(rng, 15, 25), 3, 200_000
	k.NetUs, k.Reorder, k.ReplayPermille = pick[int64](rng, 20, 200, 2000), rng.IntN(2) == 0, pick[int64](rng, 0, 0, 50)
	for i := range 6 {
		p.Clients = append(p.Clients, ClientPlan{Index: i, Operations: 70, Pipeline: 1})
	}
	leases := rng.IntN(2) == 0
	p.add(Fault{Kind: FaultMemberAdd, AtMs: 500, ForMs: 1000, Leader: true}) // as a learner
	for at := int64(deposeEveryMs); at < p.DurationMs; at += deposeEveryMs {
		if leases {
			p.deposeEarly(rng, at)
		} else {
			p.deposeUnnoticed(rng, at)
		}
	}
	if leases {
		p.useLeases(rng)
	}
}

// deposeUnnoticed hides the next leader from a follower or from the learner.
func (p *Plan) deposeUnnoticed(rng *rand.Rand, atMs int64) {
	pair := Fault{Kind: FaultPair, AtMs: atMs, ForMs: 1500, Leader: true, Peer: pick(rng, p.Nodes, rng.IntN(p.Nodes))}
	if rng.IntN(2) == 0 { // the old leader does not notice it either
		pair.Arg, pair.SlowTimer = 1, true
	} else {
		a, b := (pair.Peer+1)%p.Nodes, (pair.Peer+2)%p.Nodes
		for _, ends := range [...][2]int{{a, b}, {b, a}} { // the old leader learns late what is committed
			p.add(Fault{Kind: FaultSlowLink, AtMs: atMs, ForMs: 1000, Node: ends[0], Peer: ends[1], Arg: 50_000})
			p.add(Fault{Kind: FaultTransfer, AtMs: atMs + 1, ForMs: 1000, Node: ends[0], Peer: ends[1]})
		}
	}
	p.add(pair)
}

// deposeEarly gives the nodes a reason to elect a leader while the old one may have a lease.
func (p *Plan) deposeEarly(rng *rand.Rand, atMs int64) {
	const everyMs = 500
	if atMs == deposeEveryMs { // the leader and a new voter are a majority of only the new configuration
		p.add(Fault{Kind: FaultMemberReplace, AtMs: atMs, ForMs: 1000, Node: rng.IntN(p.Nodes)})
		p.add(Fault{
			Kind:      FaultPair,
			AtMs:      atMs,
			AtJoint:   true,
			ForMs:     1000,
			Leader:    true,
			Peer:      p.Nodes + 1,
			Arg:       1,
			SlowTimer: true,
		})
		return
	}
	for at := atMs; at < atMs+deposeEveryMs; at += everyMs {
		cut := Fault{Kind: FaultIsolate, AtMs: at + rng.Int64N(30), ForMs: 350, Leader: true, Resets: true}
		switch rng.IntN(6) {
		case 0, 1: // a voter forgets its promise
			p.add(Fault{Kind: FaultKill, AtMs: cut.AtMs, ForMs: 1, Node: rng.IntN(p.Nodes)})
		case 2: // the leader hands over, and does not hear the result
			cut.Kind = FaultDeaf
			p.add(Fault{Kind: FaultStop, AtMs: cut.AtMs, ForMs: 400, Leader: true, Arg: 200})
		case 3: // the leader reads its replies late
			cut.Kind = pick(rng, FaultPause, FaultSuspend)
		case 4: // the leader gives up a transfer, and its request arrives after all
			to, lateMs := rng.IntN(p.Nodes), int64((p.Knobs.ElectionTicks+5)*p.Knobs.TickMs)
			p.add(Fault{Kind: FaultSlowLink, AtMs: cut.AtMs, ForMs: 10, Leader: true, Peer: to, Arg: lateMs * 1000})
			p.add(Fault{Kind: FaultTransfer, AtMs: cut.AtMs, ForMs: 10, Node: to, Peer: to})
			cut.Kind, cut.AtMs, cut.ForMs = FaultDeaf, cut.AtMs+lateMs, 100
		}
		p.add(cut)
	}
}
