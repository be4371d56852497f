package replica

import "redoubt/internal/progress"

// The long tasks of a node, besides peer.TaskSend and peer.TaskReceive.
const (
	TaskLoad   = "load"   // of a snapshot
	TaskReplay = "replay" // of the log after it
	TaskBackup = "backup" // a backup reads a full state
)

func (s *storage) useTasks(tasks *progress.Tracker) {
	log := s.config.Log
	s.tasks = tasks
	tasks.Announce(func(r progress.Report) {
		log.Info(r.String(), "event", "progress", "task", r.Task,
			"done_bytes", r.DoneBytes, "total_bytes", r.TotalBytes)
	})
}

// minReplayBytes is more than a node that keeps up has to apply.
const minReplayBytes = 16 << 20

// showReplay has a task while the applier is far behind. Its rate is that at which the backlog shrinks.
func (n *Node) showReplay(s *Status) {
	leftBytes := int64(n.machine.Core.UnappliedBytes())
	if s.CaughtUp || s.Applied < s.SnapshotIndex || n.machine.LacksState() {
		leftBytes = 0
	}
	if n.replay != nil && (leftBytes == 0 || leftBytes > n.replay.Report().TotalBytes) {
		n.endReplay()
	}
	if n.replay != nil {
		n.replay.Set(n.replay.Report().TotalBytes - leftBytes)
	} else if leftBytes >= minReplayBytes {
		n.replay = n.storage.tasks.Begin(progress.Report{Task: TaskReplay, TotalBytes: leftBytes})
	}
}

func (n *Node) endReplay() {
	if n.replay != nil {
		n.replay.End()
		n.replay = nil
	}
}

func (n *Node) logThrottle(s *Status) {
	switch s.ThrottledFor {
	case n.throttledFor:
	case "":
		n.log.Info("writes are no longer throttled", "event", "snapshot", "peer", n.throttledFor)
	default:
		n.log.Info("writes are throttled, so that a member catches up", "event", "snapshot", "peer", s.ThrottledFor)
	}
	n.throttledFor = s.ThrottledFor
}

// Tasks returns what the status shows as in progress.
func (n *Node) Tasks() *progress.Tracker { return n.storage.tasks }
