package main

import (
	"context"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"redoubt/admin"
	"redoubt/raft"
	"redoubt/server/status"
)

const memberUsage = `Show and change the members of a cluster while clients use it.

Usage: redoubt member list [--json]
       redoubt member add ID ADDRESS [--learner]
       redoubt member remove ID [--force]
       redoubt member replace OLD-ID NEW-ID ADDRESS
       redoubt member promote ID
       redoubt member demote ID
       redoubt member address ID ADDRESS
       redoubt member transfer [ID]

ADDRESS is HOST:PORT[@[BUSHOST:]BUSPORT], as other nodes and clients reach it. Any node
accepts a change and sends it to the leader. The command shows the progress and waits
until the change is complete, at most for --timeout. If the node at --addr does not
answer or is removed, the command asks the other members.

  add        add ID: first as a learner, and as a voter when it has caught up. A node
             that is started with --join does this itself
  remove     remove ID for good; its process ends with exit code 3
  replace    add NEW-ID and remove OLD-ID in one step, to replace a dead node. Start the
             new one with --join
  promote    make a learner a voter
  demote     make a voter a learner
  address    change the addresses of ID
  transfer   make ID the leader, or without ID the most up-to-date voter

Exit code 0: the change is complete, or was not necessary. 1: it was refused, no node
accepted it, it is not complete yet, or its outcome is unknown; the last line says which.
A change that has begun continues, and it is safe to request it again. 2: wrong usage.
`

type memberCommand struct {
	Words   []string `arg:"" optional:""`
	Learner bool     `help:"Keep the new member a learner: it has the data but no vote."`
	Force   bool     `help:"Remove even if too few of the remaining voters are up."`
	NoWait  bool     `help:"Return as soon as the change has begun."`
	JSON    bool     `help:"Print the list as JSON."`
	remote
}

// memberVerbs returns the verbs with their minimum and maximum number of operands.
func memberVerbs() map[string][2]int {
	return map[string][2]int{
		"list": {0, 0}, "add": {2, 2}, "remove": {1, 1}, "replace": {3, 3},
		"promote": {1, 1}, "demote": {1, 1}, "address": {2, 2}, "transfer": {0, 1},
	}
}

func (m *memberCommand) run(ctx context.Context, stdout, _ io.Writer) error {
	if len(m.Words) == 0 {
		return wrongUsage("member needs a verb: list, add, remove, replace, promote, demote, address or transfer")
	}
	verb, args := m.Words[0], m.Words[1:]
	cluster := &admin.Cluster{Servers: m.servers()}
	switch count, ok := memberVerbs()[verb]; {
	case !ok:
		return wrongUsage("member has no verb %q", verb)
	case len(args) < count[0] || len(args) > count[1]:
		return wrongUsage("wrong number of operands for member %s", verb)
	case m.Learner && verb != "add", m.Force && verb != "remove", m.JSON && verb != "list":
		return wrongUsage("--learner is for add, --force for remove, --json for list")
	case verb == "list":
		return m.list(ctx, cluster, stdout)
	}
	change := admin.Change{Verb: verb, Args: args, Learner: m.Learner, Force: m.Force, NoWait: m.NoWait}
	return change.Make(ctx, cluster, stdout)
}

// list prints the members as one node sees them.
func (m *memberCommand) list(ctx context.Context, cluster *admin.Cluster, out io.Writer) error {
	page, err := cluster.Status(ctx)
	if err != nil {
		return err
	}
	if m.JSON {
		return writeIndented(out, struct {
			ClusterID string          `json:"cluster_id"`
			Node      raft.NodeID     `json:"node"` // the node that answered
			Leader    raft.NodeID     `json:"leader"`
			Members   []status.Member `json:"members"`
			Removed   []raft.NodeID   `json:"removed"`
		}{page.ClusterID, page.Node, page.Leader, page.Members, append([]raft.NodeID{}, page.Removed...)})
	}
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "NODE\tROLE\tCLIENTS\tNODES\tLINK\t")
	for _, s := range page.Members {
		link, note := "up", ""
		if !s.Up {
			link = "down"
		}
		if s.ID == page.Leader {
			note = "leader"
		}
		if s.Replaces != "" {
			note = "replaces " + string(s.Replaces)
		}
		if s.Up && s.NotReady {
			note = strings.TrimPrefix(note+", not ready", ", ")
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\n", s.ID, s.Role, s.Addr, s.PeerAddr, link, note)
	}
	if err := w.Flush(); err != nil {
		return err
	}
	fmt.Fprintf(out, "\nThis is the view of %s. A link is up if %s is connected to that node.\n", page.Node, page.Node)
	if len(page.Removed) > 0 {
		fmt.Fprintf(out, "These names were removed and cannot be used again: %s.\n",
			strings.Join(names(page.Removed), ", "))
	}
	return nil
}

func names(ids []raft.NodeID) (out []string) {
	for _, id := range ids {
		out = append(out, string(id))
	}
	return out
}
