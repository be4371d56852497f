package sim

import (
	"redoubt/replica/machine"
)

// cutLinks disconnects nodes.
func (w *World) cutLinks(f Fault) func() {
	inSet := func(i int) bool { return f.Arg>>i&1 == 1 }
	cut := func(from, to int) bool {
		switch f.Kind {
		case FaultIsolate:
			return from == f.Node || to == f.Node
		case FaultSplit:
			return inSet(from) != inSet(to)
		case FaultOneWay:
			return from == f.Node && to == f.Peer
		case FaultDeaf:
			return to == f.Node
		case FaultMute:
			return from == f.Node
		case FaultBridge:
			return from != f.Node && to != f.Node && inSet(from) != inSet(to)
		case FaultPair:
			inPair := func(i int) bool { return i == f.Node || i == f.Peer }
			return inPair(from) != inPair(to) && (f.Arg == 1 || from == f.Peer || to == f.Peer)
		default: // FaultChain
			d := (from - to + len(w.nodes)) % len(w.nodes)
			return d != 1 && d != len(w.nodes)-1
		}
	}
	var links []*link
	leader, aroundLeader := w.leader(), false
	for i := range w.nodes {
		for j := range w.nodes {
			if i != j && cut(i, j) {
				l := &w.net.links[i][j]
				l.cuts++
				links = append(links, l)
				if from, to := w.nodes[i], w.nodes[j]; f.Resets && to.up() {
					to.after(0, func() { to.post(func(m *machine.Machine) { m.Core.PeerDown(from.id) }) })
				}
				aroundLeader = aroundLeader || leader != nil && (leader.index == i || leader.index == j)
			}
		}
	}
	var slow []*node
	if f.SlowTimer && aroundLeader {
		w.Marks.LeaderSlow.reach()
		slow = append(slow, leader)
	}
	if f.Kind == FaultPair {
		slow = append(slow, w.nodes[f.Peer])
	}
	for _, n := range slow {
		n.faults.tickPercent = 10
	}
	return func() {
		for _, l := range links {
			l.cuts--
		}
		for _, n := range slow {
			n.faults.tickPercent = 0
		}
	}
}

func (w *World) worsenLinks(f Fault) func() {
	if f.Kind == FaultSlowLink {
		l := &w.net.links[f.Node][f.Peer]
		l.slowUs += f.Arg
		return func() { l.slowUs -= f.Arg }
	}
	var links []*link
	for i := range w.nodes {
		links = append(links, &w.net.links[i][f.Node], &w.net.links[f.Node][i])
	}
	for _, l := range links {
		l.lossPermille += f.Arg
	}
	return func() {
		for _, l := range links {
			l.lossPermille -= f.Arg
		}
	}
}
