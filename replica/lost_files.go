package replica

import (
	"cmp"
	"time"

	"redoubt/replica/machine"
)

// ProblemFileDeleted means that the next start would miss a file. The node does not stop: it may have the last copy.
const ProblemFileDeleted = "file_deleted"

// lostFilesPause is the time between two searches for such files.
const lostFilesPause = 2 * time.Second

// watchFiles shows the problem if a file is missing in two searches. In one, the node may just have deleted it.
func (n *Node) watchFiles() {
	for before, isShown := "", false; n.life.sleep(lostFilesPause); {
		path := n.lostFile()
		switch {
		case path != "" && path == before:
			isShown = true
			n.Raise(machine.Problem{Name: ProblemFileDeleted, Text: "somebody has deleted " + path +
				", so this node cannot start again: do not stop it before you have a backup or another healthy member"})
		case path == "" && isShown:
			isShown = false
			n.Resolve(ProblemFileDeleted)
		}
		before = path
	}
}

// lostFile returns the path of a file that the next start needs and would not find, or "".
func (n *Node) lostFile() string {
	var snapshots []string
	if newest := n.snapshots.newest.Load(); newest != nil && !n.apply.isLoading() { // a load deletes them first
		for _, f := range newest.chain {
			snapshots = append(snapshots, f.Path)
		}
	}
	return cmp.Or(n.storage.values.Files.LostFile(), n.config.DataDir.LostFile(snapshots...), n.wal.LostFile())
}
