package chaos

import (
	"context"
	"slices"

	"redoubt/internal/await"
	"redoubt/lab/cluster"
)

// effect is the state that one fault gives to some links.
type effect struct {
	state cluster.LinkState
	hits  func(from, to *cluster.Node) bool
}

// bendLinks causes a fault of the links.
func (x *injector) bendLinks(ctx context.Context, f Fault) {
	e := &effect{state: cluster.LinkState{Stalled: !f.Cut, Cut: f.Cut}}
	switch f.Kind {
	case Partition:
		side := x.pick(f, f.Count)
		e.hits = func(from, to *cluster.Node) bool { return slices.Contains(side, from) != slices.Contains(side, to) }
	case CutOffLeader, MuteLeader, DeafenLeader:
		leader := x.leader(f)
		e.hits = func(from, to *cluster.Node) bool {
			return from == leader && f.Kind != DeafenLeader || to == leader && f.Kind != MuteLeader
		}
	case OneWay:
		ends := x.pick(f, 2)
		e.hits = func(from, to *cluster.Node) bool { return from == ends[0] && to == ends[len(ends)-1] }
	case Slow, Lossy:
		e.state = cluster.LinkState{Delay: f.Delay, Jitter: f.Jitter, Loss: f.Loss}
		e.hits = func(_, _ *cluster.Node) bool { return true }
	default:
		panic("chaos: fault " + string(f.Kind))
	}
	x.mu.Lock()
	x.effects = append(x.effects, e)
	x.setLinks()
	x.mu.Unlock()
	_ = await.Time(ctx, f.Length)
	x.remove(e)
}

// remove ends an effect.
func (x *injector) remove(e *effect) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.effects = slices.DeleteFunc(x.effects, func(o *effect) bool { return o == e })
	x.setLinks()
}

// setLinks combines the effects of all faults on each link.
func (x *injector) setLinks() {
	for _, from := range x.cluster.Nodes {
		for _, to := range x.cluster.Nodes {
			if from == to {
				continue
			}
			s := cluster.LinkState{Delay: x.linkDelay}
			for _, e := range x.effects {
				if e.hits(from, to) {
					s = worse(s, e.state)
				}
			}
			if link := x.cluster.Link(from.ID, to.ID); link.State() != s {
				if err := link.Set(s); err != nil {
					x.failures = append(x.failures, err)
				}
			}
		}
	}
}

func worse(a, b cluster.LinkState) cluster.LinkState {
	return cluster.LinkState{
		Cut: a.Cut || b.Cut, Stalled: a.Stalled || b.Stalled,
		Delay: max(a.Delay, b.Delay), Jitter: max(a.Jitter, b.Jitter), Loss: max(a.Loss, b.Loss),
	}
}
