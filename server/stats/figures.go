package stats

import (
	"time"

	"redoubt/fsm"
	"redoubt/replica"
	"redoubt/server/pubsub"
)

// Clients has the figures about the clients of a node.
type Clients struct {
	*Counters
	Connected            int
	MaxClients           int
	EventLoops           int
	EventLoopStalls      uint64        // steps that took so long that another goroutine continued the loop
	ClientMemoryBytes    int64         // buffers for requests and replies
	MaxClientMemoryBytes int64         // 0 = no limit
	EvictedClients       uint64        // clients closed because of that limit
	Subscribed           pubsub.Counts // names with at least one subscriber on this node
}

// Figures describe a node at one moment.
type Figures struct {
	Clients
	Node     replica.Status
	Saves    Saves
	Tracking *pubsub.Tracking
	Fullness fsm.Fullness // newer than the value in Node

	Version, RunID string
	RedisVersion   string
	ConfigFile     string
	Started        time.Time
	Port           int
}

// Saves describes what SAVE, BGSAVE and BGREWRITEAOF do.
type Saves struct {
	RDB, AOF Save
	Changes  int // since the last save: of keys if the node writes an RDB file, or else entries of the log
}

// Save describes the saves of one kind.
type Save struct {
	IsRunning, IsScheduled bool  // in the background
	HasFailed              bool  // the newest one
	Err                    error // why, if it was a file of Redis
	// Last is when the newest successful one has ended. Changes is fsm.Stats.Changes at its beginning.
	Last    time.Time
	Changes uint64
}

func (s Save) status() string {
	if s.HasFailed {
		return "err"
	}
	return "ok"
}

// LastSave returns the Unix time of the newest save, or of the start if there is none.
func (f *Figures) LastSave() int64 {
	if t := f.Saves.RDB.Last; !t.IsZero() {
		return t.Unix()
	}
	return f.Started.Unix()
}

// Flag returns 1 for true and 0 for false.
func Flag(b bool) int {
	if b {
		return 1
	}
	return 0
}
