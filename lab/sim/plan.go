package sim

import (
	"math/rand/v2"
	"slices"

	"redoubt/wal"
)

// Plan describes a run. It contains all decisions, except the random details of the network,
// the disks and the clients, which follow from Seed. Shrink removes parts of it.
type Plan struct {
	Seed       uint64
	Nodes      int
	Joiners    int   `json:",omitempty"` // additional nodes that may be added to the cluster
	DurationMs int64 // after this time all faults end
	UpgradeMs  int64 `json:",omitempty"` // processes that start after this time have a higher command level; 0: never
	// Versions: nodes report the versions of their data directories, which older releases do not.
	Versions  bool `json:",omitempty"`
	Registers bool // clients use only single keys, and porcupine judges the history
	Queues    bool `json:",omitempty"` // clients wait for elements of queues
	Starved   bool `json:",omitempty"` // the only fault is a lack of CPU (starve.go)
	Parts     bool `json:",omitempty"` // some pipelines are executed in parts (parts.go)
	Evicts    bool `json:",omitempty"` // the memory is too small, and keys are evicted (evict.go)
	Overlap   bool `json:",omitempty"` // clients do not wait for replies (overlap.go)
	Cold      bool `json:",omitempty"` // nodes keep values on their disks (cold.go)
	// For the other clients: Pieces splits pipelines, so that transactions arrive in several
	// parts. OddSessions adds commands that disturb transactions (workload_everything.go).
	Pieces, OddSessions bool `json:",omitempty"`
	// Leases turns lease reads on. With MixedLeases, some processes promise less or nothing.
	Leases, MixedLeases bool `json:",omitempty"`
	LosesAnnounced      bool `json:",omitempty"` // see announce.go
	// Lockstep: the clients prefer one node, and send at the same moments. So their writes form bundles.
	Lockstep bool `json:",omitempty"`
	Clients  []ClientPlan
	Knobs    Knobs
	Faults   []Fault
}

// ClientPlan describes one client.
type ClientPlan struct {
	Index      int // selects its source of random numbers
	Operations int
	Pipeline   int // maximum number of commands in one pipeline, for Registers
	// Documents: it writes and searches documents (documents.go).
	Documents bool `json:",omitempty"`
}

// Knobs are the settings of a run. Times without another unit are in µs. Those of network, disk
// and clients are mean values.
type Knobs struct {
	Timer
	TimeoutMs                        int64
	MaxElectionMs                    int64 `json:",omitempty"` // 0: timeouts do not adapt
	MaxAppendBytes, MaxInflightBytes int
	MaxUncommittedBytes              int
	SnapshotBytes, SegmentBytes      int
	FrameBytes                       int `json:",omitempty"` // 0: larger than any write
	CacheBytes                       int `json:",omitempty"` // 0: larger than any log
	LongEntryBytes, EntryPieceBytes  int `json:",omitempty"` // 0: larger than any entry
	PieceBytes, ChunkBytes           int
	PieceUs                          int64 // between two pieces or chunks of a snapshot

	LoopUs          int64 // maximum delay of a turn; 0: none
	DiskUs, ApplyUs int64
	NetFloorUs      int64
	NetUs           int64
	ClientUs        int64
	ClientTimeoutMs int64
	ThinkUs         int64

	Reorder           bool
	LossPermille      int64
	DuplicatePermille int64
	ReplayPermille    int64
	SplitReads        bool
	LongFrameBytes    int  `json:",omitempty"` // a longer entry gets a frame of its own
	RewindsSoon       bool `json:",omitempty"` // a snapshot hardly waits for open rounds
	SlowExecutions    bool `json:",omitempty"` // some take so long that faults come in between
	LongReads         bool `json:",omitempty"` // the applier treats every walk over the keys as long
}

// Timer has the settings that must fit together.
type Timer struct{ TickMs, ElectionTicks, HeartbeatTicks int }

func (k *Knobs) tickUs() int64 { return int64(k.TickMs) * 1000 }

func (k *Knobs) walOptions() wal.Options {
	return wal.Options{
		LongEntryBytes: k.LongFrameBytes,
		SegmentBytes:   k.SegmentBytes,
		FrameBytes:     k.FrameBytes,
		CacheBytes:     k.CacheBytes,
		BallastBytes:   -1,
	}
}

// electionUs returns the longest election timeout.
func (k *Knobs) electionUs() int64 { return 2 * int64(k.ElectionTicks) * k.tickUs() }

func pick[T any](rng *rand.Rand, choices ...T) T { return choices[rng.IntN(len(choices))] }

// NewPlan returns the random plan of a seed.
func NewPlan(seed uint64) *Plan {
	p := &Plan{Seed: seed}
	rng := p.stream(streamPlan, 0, 0)
	p.Nodes = pick(rng, 3, 3, 5)
	p.DurationMs = pick[int64](rng, 5_000, 15_000, 30_000, 60_000)
	p.Registers = rng.IntN(3) == 0
	p.Knobs = newKnobs(rng)
	p.chooseClients(rng)
	p.Pieces, p.OddSessions = rng.IntN(2) == 0, rng.IntN(2) == 0
	p.chooseFaults(rng)
	if rng.IntN(40) == 0 {
		p.hunt(rng)
	}
	if cache := p.stream(streamPlan, 2, 0); cache.IntN(2) == 0 {
		p.Knobs.CacheBytes = pick(cache, 1, 500, 5000)
	}
	if members := p.stream(streamPlan, 1, 0); members.IntN(3) == 0 {
		p.changeMembers(members)
	}
	if identities := p.stream(streamPlan, 1, 1); identities.IntN(3) == 0 {
		p.confuseIdentities(identities)
	}
	if wrong := p.stream(streamPlan, 3, 3); wrong.IntN(3) == 0 {
		p.misconfigure(wrong)
	}
	if queues := p.stream(streamPlan, 3, 0); !p.Registers {
		p.Queues = queues.IntN(5) == 0
	}
	if upgrade := p.stream(streamPlan, 2, 0); upgrade.IntN(3) == 0 {
		p.UpgradeMs = 1 + upgrade.Int64N(p.DurationMs)
	}
	timing := p.stream(streamPlan, 0, 1)
	p.Knobs.MaxElectionMs = pick[int64](timing, 0, 1000, 2000)
	if timing.IntN(40) == 0 {
		p.starve(timing)
	} else if hang := p.stream(streamPlan, 36, 0); hang.IntN(40) == 0 {
		p.hangDisk(hang)
	} else if alter := p.stream(streamPlan, 5, 1); alter.IntN(4) == 0 && p.Registers && p.Joiners == 0 {
		p.alterState(alter)
	} else if depose := p.stream(streamPlan, 6, 0); depose.IntN(20) == 0 {
		p.depose(depose)
	}
	if leases := p.stream(streamPlan, 7, 0); leases.IntN(4) == 0 && !p.Leases {
		p.useLeases(leases)
	}
	// An entry that has used its share would skip the command that alters a state.
	alters := slices.ContainsFunc(p.Faults, func(f Fault) bool { return f.Kind == FaultAlterState })
	if p.stream(streamPlan, 9, 0).IntN(8) == 0 && !p.Queues && !p.Starved && !alters {
		p.useParts()
	}
	if p.stream(streamPlan, 13, 0).IntN(4) == 0 && !p.Registers && !p.Queues && !p.Parts && !p.Starved {
		p.addDocuments()
	}
	p.Evicts = p.stream(streamPlan, 10, 0).IntN(3) == 0 && !p.Registers && !p.Queues
	needsAllWrites := p.Starved || slices.ContainsFunc(p.Faults, func(f Fault) bool { return f.ForMs == longHangMs })
	p.Cold = p.stream(streamPlan, 11, 0).IntN(2) == 0
	if long := p.stream(streamPlan, 8, 0); long.IntN(4) == 0 {
		p.splitEntries(long)
	}
	if !needsAllWrites {
		p.chooseForZones(alters)
	}
	if p.stream(streamPlan, 44, 0).IntN(4) == 0 {
		p.Knobs.LongFrameBytes = 200
	}
	if p.stream(streamPlan, 46, 0).IntN(2) == 0 && p.Registers && len(p.Clients) > 1 && !needsAllWrites {
		p.Lockstep, p.Knobs.ClientUs, p.Knobs.LoopUs = true, 20, max(p.Knobs.LoopUs, 1000)
	}
	p.Knobs.RewindsSoon = p.stream(streamPlan, 45, 0).IntN(2) == 0
	p.Knobs.SlowExecutions = len(p.Faults) > 0 && !needsAllWrites
	return p
}

func (p *Plan) chooseClients(rng *rand.Rand) {
	clients, operations := pick(rng, 1, 3, 5, 8, 12, 40), pick(rng, 100, 300, 300)
	if p.Registers {
		clients, operations = min(clients, maxRegisterClients), min(operations, 200)
	}
	p.Knobs.ThinkUs = max(1, p.DurationMs*1000*int64(clients)/int64(operations)/2)
	for i := range clients {
		p.Clients = append(p.Clients, ClientPlan{
			Index:      i,
			Operations: operations / clients,
			Pipeline:   pick(rng, 1, 1, 2, 3),
		})
	}
}

// chooseForZones adds what matters if the nodes are far from each other.
func (p *Plan) chooseForZones(altersState bool) {
	if p.stream(streamPlan, 41, 0).IntN(3) == 0 {
		p.useOverlap()
	}
	mayKill := len(p.Faults) > 0 && !altersState
	p.LosesAnnounced = p.stream(streamPlan, 42, 0).IntN(20) == 0 && p.Nodes == 3 && mayKill
}

// changeMembers adds changes of the members to the plan.
func (p *Plan) changeMembers(rng *rand.Rand) {
	p.Joiners = 1 + rng.IntN(4)
	for i := range p.Faults {
		if f := &p.Faults[i]; rng.IntN(3) == 0 && !f.Kind.costsDisk() {
			f.Node = rng.IntN(p.Nodes + p.Joiners)
		}
	}
	for range 1 + rng.IntN(pick(rng, 3, 10, 20)) {
		p.add(Fault{
			Kind:   FaultMemberAdd + FaultKind(rng.IntN(int(faultKinds-FaultMemberAdd))),
			AtMs:   rng.Int64N(p.DurationMs),
			ForMs:  pick[int64](rng, 1000, 10_000),
			Node:   rng.IntN(p.Nodes + p.Joiners),
			Peer:   rng.IntN(p.Nodes + p.Joiners),
			Leader: rng.IntN(3) == 0,
		})
	}
	if rng.IntN(3) == 0 && !slices.ContainsFunc(p.Faults, func(f Fault) bool { return f.Kind.costsDisk() }) {
		p.add(Fault{Kind: FaultWipe, AtMs: rng.Int64N(p.DurationMs), ForMs: 1000, Node: rng.IntN(p.Nodes)})
	}
}

// size returns the number of nodes, including those that may be added.
func (p *Plan) size() int { return p.Nodes + p.Joiners }

// hunt makes a plan in which each leader is killed before it has replicated all its entries,
// one by one. This leads to Figure 8, which almost never happens by chance.
func (p *Plan) hunt(rng *rand.Rand) {
	p.Nodes = 3
	p.Knobs.MaxAppendBytes, p.Knobs.MaxInflightBytes = 1, 1
	p.Knobs.NetFloorUs, p.Knobs.NetUs, p.Knobs.DiskUs, p.Knobs.LossPermille = 1000, 20_000, 300, 0
	p.Faults = []Fault{{Kind: FaultHunt, ForMs: p.DurationMs, Arg: pick[int64](rng, 20, 50, 100)}}
}

func newKnobs(rng *rand.Rand) Knobs {
	k := Knobs{
		Timer: Timer{TickMs: pick(rng, 10, 25, 25, 50, 50, 50, 50)}, TimeoutMs: pick[int64](rng, 500, 2000, 5000),
		MaxAppendBytes: 1 << 20, MaxInflightBytes: 16 << 20, MaxUncommittedBytes: 256 << 20,
		SnapshotBytes: 64 << 20, SegmentBytes: 32 << 10, PieceBytes: 4 << 10, ChunkBytes: 16 << 10,
		DiskUs: pick[int64](rng, 50, 300, 3000), ApplyUs: pick[int64](rng, 5, 100, 3000),
		NetFloorUs: pick[int64](rng, 10, 100, 1000), NetUs: pick[int64](rng, 20, 200, 2000, 20_000),
		ClientUs: pick[int64](rng, 20, 500, 5000), ClientTimeoutMs: pick[int64](rng, 1000, 10_000),
		SplitReads: rng.IntN(4) == 0,
	}
	k.ElectionTicks = max(4, pick(rng, 150, 250, 500)/k.TickMs)
	k.HeartbeatTicks = max(1, k.ElectionTicks/pick(rng, 3, 5))
	// Each group of settings is unchanged in about half of the seeds, so that one kind of
	// trouble does not hide the others.
	often := func() bool { return rng.IntN(2) == 0 }
	if rng.IntN(4) == 0 {
		k.LoopUs = pick[int64](rng, 50, 1000, 10_000)
	}
	if often() {
		k.Reorder = often()
		k.LossPermille = pick[int64](rng, 0, 5, 50, 200)
		k.DuplicatePermille = pick[int64](rng, 0, 10, 200)
		k.ReplayPermille = pick[int64](rng, 0, 5, 50)
	}
	if often() {
		k.SnapshotBytes = pick(rng, 500, 3000, 20_000)
		k.PieceBytes = pick(rng, 64, 1024, 64<<10)
		k.ChunkBytes = pick(rng, 64, 700, 64<<10)
		k.PieceUs = pick[int64](rng, 0, 10_000, 200_000)
	}
	if often() {
		k.SegmentBytes = pick(rng, 256, 1024, 5000)
	}
	if often() {
		k.FrameBytes = pick(rng, 1, 200, 2000)
	}
	if often() {
		k.MaxAppendBytes = pick(rng, 1, 300, 5000)
		k.MaxInflightBytes = pick(rng, 1, 1000, 50_000)
		k.MaxUncommittedBytes = pick(rng, 500, 5000, 100_000)
	}
	k.LongReads = often()
	return k
}
