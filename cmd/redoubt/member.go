package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"

	"redoubt/admin"
	"redoubt/raft"
	"redoubt/server"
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
until the change is complete. If the node at --addr does not answer or is removed, the
command asks the other members.

  add        add ID: first as a learner, and as a voter when it has caught up. A node
             that is started with --join does this itself
  remove     remove ID for good; its process ends with exit code 3
  replace    add NEW-ID and remove OLD-ID in one step, to replace a dead node. Start the
             new one with --join
  promote    make a learner a voter
  demote     make a voter a learner
  address    change the addresses of ID
  transfer   make ID the leader, or without ID the most up-to-date voter

  --learner           keep the new member a learner: it has the data but no vote
  --force             remove even if too few of the remaining voters are up
  --no-wait           return as soon as the change has begun
  --json              print the list as JSON
  --addr HOST:PORT    any member, or several, separated by commas
                      (default: REDOUBT_ADDR in the environment, else
                      127.0.0.1:6379)
  --user NAME         log in as this user (default: REDOUBT_USER in the environment,
                      else the user default)
  --password TEXT     password of the nodes (default: REDOUBT_PASSWORD or
                      REDOUBT_REQUIREPASS in the environment)
  --timeout DURATION  maximum time to wait for the change (default 2m0s)
` + tlsUsage + `
Exit code 0: the change is complete, or was not necessary. 1: it was refused, no node
accepted it, it is not complete yet, or its outcome is unknown; the last line says which.
A change that has begun continues, and it is safe to request it again. 2: wrong usage.
`

// memberCommand is one call of redoubt member.
type memberCommand struct {
	remote
	admin.Change
	asJSON bool
}

// memberVerbs returns the verbs with their minimum and maximum number of operands.
func memberVerbs() map[string][2]int {
	return map[string][2]int{
		"list": {0, 0}, "add": {2, 2}, "remove": {1, 1}, "replace": {3, 3}, "promote": {1, 1}, "demote": {1, 1}, "address": {2, 2}, "transfer": {0, 1},
	}
}

func runMember(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	m := &memberCommand{}
	if err := m.parse(args); err == flag.ErrHelp {
		io.WriteString(stdout, memberUsage)
		return exitOK
	} else if err != nil {
		return usageError(stderr, err, "redoubt help member")
	}
	var err error
	if cluster := (&admin.Cluster{Servers: m.servers()}); m.Verb == "list" {
		err = m.list(ctx, cluster, stdout)
	} else {
		err = m.Make(ctx, cluster, stdout)
	}
	if err != nil {
		fmt.Fprintf(stderr, "redoubt: %v\n", err)
		return exitError
	}
	return exitOK
}

// parse reads the operands and the options, in any order.
func (m *memberCommand) parse(args []string) error {
	f := flag.NewFlagSet("member", flag.ContinueOnError)
	f.SetOutput(io.Discard)
	m.flags(f, 2*time.Minute)
	f.BoolVar(&m.Learner, "learner", false, "")
	f.BoolVar(&m.Force, "force", false, "")
	f.BoolVar(&m.NoWait, "no-wait", false, "")
	f.BoolVar(&m.asJSON, "json", false, "")
	words, err := parseMixed(f, args)
	if err != nil {
		return err
	}
	if len(words) == 0 {
		return errors.New("member needs a verb: list, add, remove, replace, promote, demote, address or transfer")
	}
	m.Verb, m.Args = words[0], words[1:]
	count, ok := memberVerbs()[m.Verb]
	switch {
	case !ok:
		return fmt.Errorf("member has no verb %q", m.Verb)
	case len(m.Args) < count[0] || len(m.Args) > count[1]:
		return fmt.Errorf("wrong number of operands for member %s", m.Verb)
	case m.Learner && m.Verb != "add", m.Force && m.Verb != "remove", m.asJSON && m.Verb != "list":
		return errors.New("--learner is for add, --force for remove, --json for list")
	}
	return m.resolve()
}

// list prints the members as one node sees them.
func (m *memberCommand) list(ctx context.Context, cluster *admin.Cluster, out io.Writer) error {
	page, err := cluster.Status(ctx)
	if err != nil {
		return err
	}
	if m.asJSON {
		encoder := json.NewEncoder(out)
		encoder.SetIndent("", "  ")
		return encoder.Encode(struct {
			ClusterID string                `json:"cluster_id"`
			Node      raft.NodeID           `json:"node"` // the node that answered
			Leader    raft.NodeID           `json:"leader"`
			Members   []server.MemberStatus `json:"members"`
			Removed   []raft.NodeID         `json:"removed"`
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
		fmt.Fprintf(out, "These names were removed and cannot be used again: %s.\n", strings.Join(names(page.Removed), ", "))
	}
	return nil
}

func names(ids []raft.NodeID) (out []string) {
	for _, id := range ids {
		out = append(out, string(id))
	}
	return out
}
