package replica

import (
	"errors"

	"redoubt/fsm"
	"redoubt/replica/batch"
	"redoubt/replica/changes"
)

// Changes returns the feed of this node, or nil if it has none now.
func (n *Node) Changes() *changes.Feed { return n.apply.fanout.feed.Load() }

// SetRetention changes how much the feed keeps. A zero value ends the feed and deletes its files. Any other value
// begins one if there is none. That needs Config.NewFeed.
func (n *Node) SetRetention(r changes.Retention) error {
	isNew, err := n.switchFeed(r)
	if !isNew {
		return err
	}
	// This write does nothing. It tells the leader of the feed, and follows all that the leader has executed before it
	// knew. So a reader that begins now gets no gap. If the write fails, the next message tells the leader.
	b := batch.New()
	b.Commands = []fsm.Command{{Gone: &fsm.Gone{}}}
	return n.Execute(b)
}

func (n *Node) switchFeed(r changes.Retention) (isNew bool, err error) {
	n.switchingFeed.Lock()
	defer n.switchingFeed.Unlock()
	feed, isOff := n.Changes(), r == changes.Retention{}
	switch {
	case n.life.isStopping():
		return false, errors.New("the node stops")
	case feed == nil && isOff:
		return false, nil
	case isOff:
		n.apply.fanout.feed.Store(nil)
		feed.Discard()
		return false, nil
	case feed != nil:
		feed.SetRetention(r)
		return false, nil
	}
	feed = n.config.NewFeed(r)
	if err := feed.Open(n.Recent().Applied, 0); err != nil {
		return false, err
	}
	go feed.Run()
	n.apply.fanout.feed.Store(feed)
	n.disk.measureSoon()
	return true, nil
}

// closeFeed is called after the last change.
func (n *Node) closeFeed() {
	n.switchingFeed.Lock()
	defer n.switchingFeed.Unlock()
	if feed := n.Changes(); feed != nil {
		feed.Close()
	}
}
