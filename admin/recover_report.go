package admin

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/server/config"
	"redoubt/wal"
)

func (s *survivor) describe(w io.Writer) {
	h := s.found.HardState
	t := tabwriter.NewWriter(w, 0, 0, 3, ' ', 0)
	fmt.Fprintf(w, "Node %s of cluster %s\n", s.id.NodeID, s.id.ClusterID)
	fmt.Fprintf(t, "  data\t%s\n", s.dir.Path)
	fmt.Fprintf(t, "  log written\t%s, %s ago\n",
		s.written.Format(time.DateTime), time.Since(s.written).Round(time.Second))
	fmt.Fprintf(t, "  term\t%d\n", h.Term)
	fmt.Fprintf(t, "  last entry\tindex %d, term %d\n", s.index, s.term)
	fmt.Fprintf(t, "  committed\tat least up to index %d\n", s.commit)
	if s.found.Snapshot.Index > 0 {
		fmt.Fprintf(t, "  snapshot\tof index %d\n", s.found.Snapshot.Index)
	} else {
		fmt.Fprintf(t, "  snapshot\tnone\n")
	}
	if s.found.LostEnd != nil {
		fmt.Fprintf(t, "  damage\t%v\n", s.found.LostEnd)
	} else if s.found.TornBytes > 0 {
		fmt.Fprintf(t, "  torn tail\t%d bytes of an unfinished write\n", s.found.TornBytes)
	}
	for i, m := range s.config.Members {
		title := ""
		if i == 0 {
			title = "members"
		}
		role := m.Role.String()
		if m.Outgoing {
			role += ", outgoing"
		}
		fmt.Fprintf(t, "  %s\t%s %s (%s)\n", title, m.ID, config.AnnouncedForm(m), role)
	}
	t.Flush()
	fmt.Fprintln(w)
}

// describeLogs lists the logs, the best first.
func describeLogs(w io.Writer, all []*survivor) {
	t := tabwriter.NewWriter(w, 0, 0, 3, ' ', 0)
	fmt.Fprintln(w, "The logs, the best first")
	for _, s := range slices.SortedStableFunc(slices.Values(all), compareLogs) {
		fmt.Fprintf(t, "  %s\tterm %d, index %d\twritten %s\t%s\n",
			s.id.NodeID, s.term, s.index, s.written.Format(time.DateTime), s.dir.Path)
	}
	t.Flush()
	fmt.Fprintln(w)
}

// describeLoss describes what may be lost, as far as this disk knows.
func (s *survivor) describeLoss(w io.Writer) {
	fmt.Fprintf(w, `What may be lost
  Everything after index %d. A majority without %s may have committed and confirmed
  any number of writes that never reached this disk. This disk cannot show whether there
  were any. This log was last written at %s: look for writes of clients
  after that time, and also before it if this node was behind.

`, s.index, s.id.NodeID, s.written.Format(time.DateTime))
	if s.found.LostEnd != nil {
		fmt.Fprintf(w, "  This log has lost its end. The writes in it may have been confirmed.\n\n")
	}
	fmt.Fprintf(w, "What may appear\n")
	commands := 0
	for _, e := range s.found.Entries {
		if e.Index > s.commit && e.Type == raft.EntryCommand {
			commands++
		}
	}
	if commands == 0 {
		fmt.Fprintf(w, "  Nothing: all writes of this log are known to be committed.\n\n")
		return
	}
	fmt.Fprintf(w, `  Entries with writes after index %d: %d. This disk does not know whether they were
  committed. Now all of them will be. Some may have been confirmed. Others may have
  got the reply UNCERTAIN or none, or the lost majority may have discarded them. These
  writes will now appear.

`, s.commit, commands)
}

// describeNext lists the next steps.
func describeNext(w io.Writer, id *wal.Identity, dataDir string) {
	m := id.Recovery.Config.Members[0]
	gone := make([]string, len(id.Recovery.Config.Removed))
	for i, removed := range id.Recovery.Config.Removed {
		gone[i] = string(removed)
	}
	fmt.Fprintf(w, `Node %s is the only member of cluster %s, in term %d.
Before, it belonged to cluster %s.

 1. No node of the old cluster may still run (%s): stop them, and move their
    data directories away. The new cluster refuses them, but clients may still use them.
`, m.ID, id.ClusterID, max(id.Recovery.Term, 1), id.Recovery.FromClusterID, strings.Join(gone, ", "))
	describeStart(w, 2, id, m, dataDir, "a name that was never used")
}

// describeStart describes how to start the only member of a new cluster, and how to add others.
func describeStart(w io.Writer, step int, id *wal.Identity, m raft.Member, dataDir, otherNames string) {
	databases := ""
	if id.Databases != fsm.DefaultDatabases {
		databases = fmt.Sprintf(" --databases %d", id.Databases)
	}
	fmt.Fprintf(w, ` %[1]d. Start this node, with the other settings as before:
      redoubt serve --id %[4]s --data-dir %[5]s --addr %[6]s --peer-addr %[7]s%[8]s
 %[2]d. Check the data, and compare it with what the clients know.
 %[3]d. Add nodes, each with an empty data directory and %[9]s:
      redoubt serve --id NAME --data-dir DIR --addr HOST:PORT --join %[6]s%[8]s
`, step, step+1, step+2, m.ID, shellWord(dataDir), m.Addr, m.PeerAddr, databases, otherNames)
}

// shellWord quotes a word for a shell if necessary.
func shellWord(s string) string {
	if strings.ContainsAny(s, " \t\n'\"\\$`&|;<>()*?[]#~!{}") {
		return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
	}
	return s
}
