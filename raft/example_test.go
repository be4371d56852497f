package raft_test

import (
	"fmt"
	"math/rand/v2"

	"redoubt/raft"
)

// Three cores elect a leader and agree on a command. The loop is their runtime. Its disk is durable at once,
// and its network loses nothing.
func Example() {
	members := raft.Configuration{Members: []raft.Member{
		{ID: "a", Role: raft.Voter}, {ID: "b", Role: raft.Voter}, {ID: "c", Role: raft.Voter},
	}}
	cores := map[raft.NodeID]*raft.Core{}
	for i, m := range members.Members {
		cores[m.ID] = raft.New(raft.Config{
			ID: m.ID, Incarnation: uint64(i + 1), Rand: rand.New(rand.NewPCG(1, uint64(i))),
			ElectionTicks: 10, HeartbeatTicks: 1, CacheBytes: raft.DefaultCacheBytes,
			MaxAppendBytes: 1 << 20, MaxInflightBytes: 1 << 20, MaxUncommittedBytes: 1 << 20,
		}, raft.State{Snapshot: raft.SnapshotMeta{Config: members}})
	}

	applied, proposed := map[raft.NodeID]string{}, false
	for len(applied) < len(cores) {
		for _, m := range members.Members {
			core := cores[m.ID]
			core.Tick()
			if !proposed {
				_, err := core.Propose([]byte("x = 1")) // only the leader accepts it
				proposed = err == nil
			}
			out := core.Flush()
			if out.Write != nil {
				core.Persisted(out.Write.Seq) // a real runtime writes and syncs first
			}
			for _, send := range out.Sends {
				cores[send.Msg.To].Receive(send.Msg) // and waits until the write send.After is durable
			}
			for _, entry := range out.Committed {
				if entry.Type == raft.EntryCommand {
					applied[m.ID] = string(entry.Data)
				}
				core.Applied(entry.Index)
			}
		}
	}
	fmt.Println(applied)
	// Output: map[a:x = 1 b:x = 1 c:x = 1]
}
