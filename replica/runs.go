package replica

import "redoubt/wal"

// saveRuns carries out Effects.SaveRuns. It does not use the logger, so that no client waits for it.
func (n *Node) saveRuns(runs *wal.Runs) {
	n.wg.Go(func() { n.post(runsSavedEvent(n.writeRuns(runs))) })
}

// writeRuns reports whether runs is durable. On a full disk the old file stays valid.
func (n *Node) writeRuns(runs *wal.Runs) bool {
	err := n.config.DataDir.SaveRuns(runs)
	if err != nil && !wal.IsPassing(err) {
		n.fence(err)
	}
	return err == nil
}
