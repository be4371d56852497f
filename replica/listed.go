package replica

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"redoubt/raft"
	"redoubt/replica/peer"
)

// The list of members in the settings may have no entry in common with the log. Then either all
// nodes have moved, or the data directory belongs to another cluster than the list. In the second
// case the node would answer the clients of one cluster with the data of the other. Only the listed
// nodes can tell which it is.

// listIsUnknown reports whether the listed nodes must be asked.
func (n *Node) listIsUnknown() bool {
	listed, logged := n.config.Listed.Members, n.Members().Members
	return len(listed) > 1 && len(logged) > 0 && !slices.ContainsFunc(listed, func(l raft.Member) bool {
		return slices.ContainsFunc(logged, func(m raft.Member) bool { return m.ID == l.ID && m.PeerAddr == l.PeerAddr })
	})
}

// askListed asks the listed nodes once. It returns true if one belongs to this node's cluster.
// Otherwise it returns an error if one belongs to another cluster.
func (n *Node) askListed() (bool, error) {
	listed := n.config.Listed.Members
	answers := make([]peer.Affiliation, len(listed))
	var wg sync.WaitGroup
	for i, m := range listed {
		if m.PeerAddr != n.config.PeerAddr {
			wg.Go(func() { answers[i] = peer.AskCluster(n.peerConfig(), m) })
		}
	}
	wg.Wait()
	same := slices.Contains(answers, peer.SameCluster)
	if i := slices.Index(answers, peer.OtherCluster); i >= 0 && !same {
		return false, fmt.Errorf("%w: %s belongs to another cluster than %s at %s in --cluster",
			ErrRefused, n.config.DataDir.Path, listed[i].ID, listed[i].PeerAddr)
	}
	return same, nil
}

// watchListed asks until a listed node answers.
func (n *Node) watchListed() {
	const name = "unknown_list"
	n.Raise(Problem{Name: name, Text: "no member of --cluster has the same address in the log: all nodes have moved, or the data directory belongs to another cluster"})
	defer n.Resolve(name)
	for n.listIsUnknown() {
		if same, err := n.askListed(); same {
			return
		} else if err != nil {
			n.fence(err)
		}
		select {
		case <-n.quit:
			return
		case <-time.After(250 * time.Millisecond):
		}
	}
}
