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
func (r *raftLoop) showReplay(s *Status) {
	leftBytes := int64(r.machine.Core.UnappliedBytes())
	if s.CaughtUp || s.Applied < s.SnapshotIndex || r.machine.LacksState() {
		leftBytes = 0
	}
	if r.replay != nil && (leftBytes == 0 || leftBytes > r.replay.Report().TotalBytes) {
		r.endReplay()
	}
	if r.replay != nil {
		r.replay.Set(r.replay.Report().TotalBytes - leftBytes)
	} else if leftBytes >= minReplayBytes {
		r.replay = r.tasks.Begin(progress.Report{Task: TaskReplay, TotalBytes: leftBytes})
	}
}

func (r *raftLoop) endReplay() {
	if r.replay != nil {
		r.replay.End()
		r.replay = nil
	}
}

func (r *raftLoop) logThrottle(s *Status) {
	switch s.ThrottledFor {
	case r.throttledFor:
	case "":
		r.log.Info("writes are no longer throttled", "event", "snapshot", "peer", r.throttledFor)
	default:
		r.log.Info("writes are throttled, so that a member catches up", "event", "snapshot", "peer", s.ThrottledFor)
	}
	r.throttledFor = s.ThrottledFor
}

// Tasks returns what the status shows as in progress.
func (n *Node) Tasks() *progress.Tracker { return n.storage.tasks }
