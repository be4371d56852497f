package chaos

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// Kind is a kind of fault.
type Kind string

// All kinds of faults. Killing a node is a power cut: the node loses everything that it has not synced.
const (
	KillLeader   Kind = "kill-leader"
	KillOne      Kind = "kill-one"
	KillSeveral  Kind = "kill-several" // at most all nodes except one
	KillAll      Kind = "kill-all"
	KillAgain    Kind = "kill-again" // one node, three times
	PauseLeader  Kind = "pause-leader"
	PauseOne     Kind = "pause-one"
	StopLeader   Kind = "stop-leader" // with SIGTERM
	RestartAll   Kind = "restart-all" // one after the other, with SIGTERM
	Partition    Kind = "partition"   // into two sides
	CutOffLeader Kind = "cut-off-leader"
	MuteLeader   Kind = "mute-leader"   // it receives messages, but cannot send
	DeafenLeader Kind = "deafen-leader" // it can send, but receives nothing
	OneWay       Kind = "one-way"       // from one node to another
	Slow         Kind = "slow"          // latency on all links
	Lossy        Kind = "lossy"         // messages are dropped on all links
	LowDisk      Kind = "low-disk"
	FullDisk     Kind = "full-disk"
	SlowDisk     Kind = "slow-disk"
	// A node joins and another one leaves: the leader, or a node whose machine has failed permanently.
	ReplaceLeader Kind = "replace-leader"
	ReplaceDead   Kind = "replace-dead"
	None          Kind = "none" // shows what the load of the machine alone does
)

// exchanges reports whether the fault changes the members. A round has at most one such fault.
func (k Kind) exchanges() bool { return k == ReplaceLeader || k == ReplaceDead }

// Kinds returns all kinds.
func Kinds() []Kind {
	return []Kind{KillLeader, KillOne, KillSeveral, KillAll, KillAgain, PauseLeader, PauseOne, StopLeader, RestartAll,
		Partition, CutOffLeader, MuteLeader, DeafenLeader, OneWay, Slow, Lossy,
		LowDisk, FullDisk, SlowDisk, ReplaceLeader, ReplaceDead, None}
}

// ParseKinds parses a list that is separated by commas.
func ParseKinds(list string) ([]Kind, error) {
	var kinds []Kind
	for _, word := range strings.Split(list, ",") {
		k := Kind(strings.TrimSpace(word))
		if !slices.Contains(Kinds(), k) {
			return nil, fmt.Errorf("unknown kind of fault %q", word)
		}
		kinds = append(kinds, k)
	}
	return kinds, nil
}

// Fault is a fault in a round.
type Fault struct {
	Kind   Kind          `json:"kind"`
	At     time.Duration `json:"at_ns"` // time since the start of the round
	Length time.Duration `json:"length_ns"`
	// Nodes are indexes of nodes in random order. Each kind uses as many as it needs. The leader is
	// determined when the fault begins.
	Nodes []int `json:"nodes"`
	Count int   `json:"count"` // number of nodes that are killed, whose disks fail, or on one side of a partition
	// Cut: connections break, also those of a killed node. Otherwise they stall, as after a cable or a
	// machine has failed.
	Cut bool `json:"cut"`
	// BusyDisks: the disks of a majority are slow before a power cut.
	BusyDisks bool          `json:"busy_disks"`
	Delay     time.Duration `json:"delay_ns"`
	Loss      float64       `json:"loss"`
	Jitter    time.Duration `json:"jitter_ns"`
}

// Round has the faults between two checks. They may overlap.
type Round struct {
	Faults []Fault `json:"faults"`
}

// exchanges reports whether the members change in this round.
func (r Round) exchanges() bool {
	return slices.ContainsFunc(r.Faults, func(f Fault) bool { return f.Kind.exchanges() })
}

// String returns the kinds of the faults, ordered by their start.
func (r Round) String() string {
	var names []string
	for _, f := range r.Faults {
		names = append(names, string(f.Kind))
	}
	return strings.Join(names, " + ")
}

// NewPlan returns the faults for all rounds. length is the approximate duration of a round. The
// result depends only on the arguments. All kinds occur equally often, in random order. About half
// of the rounds have two faults.
func NewPlan(seed uint64, rounds, nodes int, kinds []Kind, length time.Duration) []Round {
	rng := rand.New(rand.NewPCG(seed, 0))
	var deck []Kind
	draw := func(fits func(Kind) bool) (Kind, bool) {
		if len(deck) == 0 {
			deck = slices.Clone(kinds)
			rng.Shuffle(len(deck), func(i, j int) { deck[i], deck[j] = deck[j], deck[i] })
		}
		at := slices.IndexFunc(deck, fits)
		if at < 0 {
			return "", false
		}
		k := deck[at]
		deck = slices.Delete(deck, at, at+1)
		return k, true
	}
	plan := make([]Round, rounds)
	for i := range plan {
		first, _ := draw(func(Kind) bool { return true })
		plan[i].Faults = []Fault{newFault(rng, first, nodes, length)}
		if rng.IntN(2) == 0 {
			if second, ok := draw(func(k Kind) bool { return !k.exchanges() || !first.exchanges() }); ok {
				plan[i].Faults = append(plan[i].Faults, newFault(rng, second, nodes, length))
			}
		}
		slices.SortStableFunc(plan[i].Faults, func(a, b Fault) int { return int(a.At - b.At) })
	}
	return plan
}

func newFault(rng *rand.Rand, kind Kind, nodes int, length time.Duration) Fault {
	f := Fault{
		Kind:      kind,
		At:        length/10 + between(rng, 0, length*3/10),
		Length:    between(rng, length/20, length/2),
		Nodes:     rng.Perm(nodes),
		Cut:       rng.IntN(2) == 0,
		BusyDisks: rng.IntN(2) == 0,
	}
	switch kind {
	case KillSeveral:
		f.Count = 1 + rng.IntN(max(1, nodes-1))
	case LowDisk, FullDisk, SlowDisk:
		f.Count = 1 + rng.IntN(nodes)
	case Partition:
		f.Count = 1 + rng.IntN(max(1, nodes/2))
	case Slow:
		f.Delay, f.Jitter = between(rng, time.Millisecond, 80*time.Millisecond), between(rng, 0, 40*time.Millisecond)
	case Lossy:
		f.Loss = 0.02 + 0.4*rng.Float64()
	}
	return f
}

// between returns a random duration from lo up to, but not including, hi.
func between(rng *rand.Rand, lo, hi time.Duration) time.Duration {
	if hi <= lo {
		return lo
	}
	return lo + time.Duration(rng.Int64N(int64(hi-lo)))
}
