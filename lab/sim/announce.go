package sim

import (
	"slices"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica/peer"
)

// In a plan with LosesAnnounced, a leader now and then announces an entry that no follower gets, and is then killed.
// So the next leader has another entry at the announced index. Random faults seldom cause this.

// losesAppend reports whether the network drops a message for that purpose.
func (n *node) losesAppend(msg *peer.Message) bool {
	w := n.w
	if !w.plan.LosesAnnounced || w.healed || msg.Type != raft.MsgAppend {
		return false
	}
	isForwarded := func(e raft.Entry) bool {
		origin, _ := fsm.EntryOrigin(e.Data)
		return origin.Boot != 0 && origin.Boot != n.machine.Boot() && e.Index > msg.Commit
	}
	if !n.isDoomed && slices.ContainsFunc(msg.Entries, isForwarded) && n.rng.IntN(20) == 0 {
		n.isDoomed = true
		n.after(w.plan.Knobs.electionUs()/4, func() {
			n.isDoomed = false
			if !w.healed {
				w.Marks.AnnouncedEntryLost.reach()
				n.kill()
				w.after(2*w.plan.Knobs.electionUs(), n.start)
			}
		})
	}
	return n.isDoomed
}
