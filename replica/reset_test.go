package replica

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica/peer"
)

// twoMachines are a leader and a follower with a connection that loses messages.
type twoMachines struct {
	nodes    [2]*Machine
	lose     func() bool
	answered map[*Batch]int
	writes   int // entries with writes that the follower has applied
}

func newTwoMachines() *twoMachines {
	p := &twoMachines{lose: func() bool { return false }, answered: map[*Batch]int{}}
	disk := raft.State{Snapshot: raft.SnapshotMeta{Config: members(2)}}
	for i, member := range members(2).Members {
		rng := rand.New(rand.NewPCG(1, uint64(i)))
		core := raft.New(raft.Config{
			ID: member.ID, Incarnation: member.Incarnation, ElectionTicks: 20 + 20*i, HeartbeatTicks: 2, Rand: rng,
			MaxAppendBytes: 1 << 20, MaxInflightBytes: 1 << 20, CacheBytes: 1 << 20,
			MaxUncommittedBytes: 1, // so the leader refuses some proposals
		}, disk)
		p.nodes[i] = NewMachine(core, disk.Snapshot, uint64(i+1), 1000, rng, Limits{Databases: 1, TimeoutMs: 1000, SnapshotBytes: 64 << 20})
	}
	p.run(60)
	return p
}

func (p *twoMachines) run(ticks int) {
	for step := range 8 * ticks {
		from := step % 2
		if step%8 < 2 {
			p.nodes[from].Tick()
		}
		fx := rest(p.nodes[from])
		for _, msg := range fx.Sends {
			p.send(p.nodes[1-from], msg)
		}
		for _, item := range fx.Apply {
			switch it := item.(type) {
			case *ConfirmedReads:
				for _, b := range it.Batches {
					p.answered[b]++
				}
			case *ApplyEntry:
				p.answered[it.Batch]++
				if _, ok := fsm.EntryOrigin(it.Entry.Data); ok && from == 1 && isWrite(it.Entry) {
					p.writes++
				}
			}
		}
	}
}

func (p *twoMachines) send(to *Machine, msg peer.Message) {
	if p.lose() {
		return
	}
	for i, data := range msg.Replica.Data {
		msg.Replica.Data[i] = bytes.Clone(data)
	}
	deliver(to, msg.From, msg.Term, msg)
}

// A connection may break after any message, and nobody learns what was lost. Each write and each
// read of the follower is still executed exactly once, without a new term.
func TestRequestsSurviveLostMessages(t *testing.T) {
	for first := range 30 {
		for count := 1; count <= 4; count++ {
			p, sent := newTwoMachines(), 0
			p.lose = func() bool { sent++; return sent > first && sent <= first+count }
			batches := []*Batch{batchOf("INCR a"), batchOf("GET a"), batchOf("INCR b"), batchOf("INCR c")}
			for i, b := range batches {
				p.nodes[1].Submit(b)
				p.run(i % 2)
			}
			p.run(100)
			for i, b := range batches {
				if p.answered[b] != 1 {
					t.Errorf("%d messages lost after %d: batch %d is executed %d times", count, first, i, p.answered[b])
				}
			}
			if leader, term := p.nodes[1].Core.Leader(); p.writes != 3 || leader != "n1" || term != 1 {
				t.Fatalf("%d messages lost after %d: %d writes, %q leads term %d; want 3, n1 and 1", count, first, p.writes, leader, term)
			}
		}
	}
}
