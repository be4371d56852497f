package machine

import "redoubt/replica/peer"

// A feed of changes needs the command of each change, and only the leader can put that into an entry of effects. It
// makes the entry about twice as long. So the leader leaves it out, but only if it knows that no member keeps a feed.
//
// Each member says so in all its messages. Followers send their hashes to each other, so a new leader knows it already.
// What a member has said last stays true while it is silent: it will want the entries that it has missed.

// feedReport is what a member has said. The zero value means that it may keep a feed.
type feedReport struct {
	isOff bool
	// onUntilTick: before it, a message without the mark may be one from before the feed began that was overtaken.
	onUntilTick uint64
}

// heardFeed records whether a member keeps a feed. A message without a level, such as a refusal, has no marks either.
func (m *Machine) heardFeed(msg *peer.Message) {
	switch {
	case msg.Marks&peer.KeepsChanges != 0:
		m.feeds.set(msg.From, feedReport{onUntilTick: m.ticks + uint64(m.Core.ElectionTicks())})
	case msg.Level > 0 && m.ticks >= m.feeds.get(msg.From).onUntilTick:
		m.feeds.set(msg.From, feedReport{isOff: true})
	}
}

func (m *Machine) reportFeed(msg *peer.Message) {
	if m.KeepsChanges {
		msg.Marks |= peer.KeepsChanges
	}
}

// logsCommands is fsm.RoundOptions.HasCommands for the next execution.
func (m *Machine) logsCommands() bool {
	for _, member := range m.Core.Members() {
		if member.ID != m.Core.ID() && !m.feeds.get(member.ID).isOff {
			return true
		}
	}
	return m.KeepsChanges
}
