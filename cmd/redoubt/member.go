package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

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
	verb    string
	args    []string
	learner bool
	force   bool
	noWait  bool
	asJSON  bool
	out     io.Writer

	cluster string   // id of the cluster; "" until a node has answered
	named   []string // addresses of members, from the nodes
	unclear bool     // an earlier request may have begun the change
}

// memberVerbs returns the verbs with their minimum and maximum number of operands.
func memberVerbs() map[string][2]int {
	return map[string][2]int{
		"list": {0, 0}, "add": {2, 2}, "remove": {1, 1}, "replace": {3, 3}, "promote": {1, 1}, "demote": {1, 1}, "address": {2, 2}, "transfer": {0, 1},
	}
}

func runMember(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	m := &memberCommand{out: stdout}
	if err := m.parse(args); err == flag.ErrHelp {
		io.WriteString(stdout, memberUsage)
		return exitOK
	} else if err != nil {
		return usageError(stderr, err, "redoubt help member")
	}
	var err error
	if m.verb == "list" {
		err = m.list(ctx)
	} else {
		err = m.change(ctx)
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
	f.BoolVar(&m.learner, "learner", false, "")
	f.BoolVar(&m.force, "force", false, "")
	f.BoolVar(&m.noWait, "no-wait", false, "")
	f.BoolVar(&m.asJSON, "json", false, "")
	for len(args) > 0 {
		if err := f.Parse(args); err != nil {
			return err
		}
		if args = f.Args(); len(args) > 0 {
			m.args, args = append(m.args, args[0]), args[1:]
		}
	}
	if len(m.args) == 0 {
		return errors.New("member needs a verb: list, add, remove, replace, promote, demote, address or transfer")
	}
	m.verb, m.args = m.args[0], m.args[1:]
	count, ok := memberVerbs()[m.verb]
	switch {
	case !ok:
		return fmt.Errorf("member has no verb %q", m.verb)
	case len(m.args) < count[0] || len(m.args) > count[1]:
		return fmt.Errorf("wrong number of operands for member %s", m.verb)
	case m.learner && m.verb != "add", m.force && m.verb != "remove", m.asJSON && m.verb != "list":
		return errors.New("--learner is for add, --force for remove, --json for list")
	}
	return m.resolve()
}

// list prints the members as one node sees them.
func (m *memberCommand) list(ctx context.Context) error {
	page, err := m.page(ctx)
	if err != nil {
		return err
	}
	if m.asJSON {
		encoder := json.NewEncoder(m.out)
		encoder.SetIndent("", "  ")
		return encoder.Encode(struct {
			ClusterID string                `json:"cluster_id"`
			Node      raft.NodeID           `json:"node"` // the node that answered
			Leader    raft.NodeID           `json:"leader"`
			Members   []server.MemberStatus `json:"members"`
			Removed   []raft.NodeID         `json:"removed"`
		}{page.ClusterID, page.Node, page.Leader, page.Members, append([]raft.NodeID{}, page.Removed...)})
	}
	w := tabwriter.NewWriter(m.out, 0, 0, 2, ' ', 0)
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
	fmt.Fprintf(m.out, "\nThis is the view of %s. A link is up if %s is connected to that node.\n", page.Node, page.Node)
	if len(page.Removed) > 0 {
		fmt.Fprintf(m.out, "These names were removed and cannot be used again: %s.\n", strings.Join(names(page.Removed), ", "))
	}
	return nil
}

func names(ids []raft.NodeID) (out []string) {
	for _, id := range ids {
		out = append(out, string(id))
	}
	return out
}

// subject returns the member that the change is about.
func (m *memberCommand) subject() raft.NodeID {
	switch {
	case m.verb == "replace":
		return raft.NodeID(m.args[1])
	case len(m.args) > 0:
		return raft.NodeID(m.args[0])
	}
	return ""
}

// request returns the command for a node.
func (m *memberCommand) request() []string {
	args := append([]string{"REDOUBT", "MEMBER", strings.ToUpper(m.verb)}, m.args...)
	switch {
	case m.verb == "transfer":
		return append([]string{"REDOUBT", "TRANSFER"}, m.args...)
	case m.learner:
		args = append(args, "LEARNER")
	case m.force:
		args = append(args, "FORCE")
	}
	return args
}

// state describes the progress of the change, and reports whether it is complete.
func (m *memberCommand) state(page *server.StatusPage) (text string, complete bool) {
	id := m.subject()
	i := slices.IndexFunc(page.Members, func(s server.MemberStatus) bool { return s.ID == id })
	role := "not a member"
	if i >= 0 {
		role = page.Members[i].Role
	}
	joint := slices.ContainsFunc(page.Members, func(s server.MemberStatus) bool { return s.Outgoing })
	switch text = fmt.Sprintf("%s is %s", id, role); m.verb {
	case "transfer":
		return fmt.Sprintf("%s leads", cmp.Or(page.Leader, "nobody")), page.Leader != "" && (id == "" || id == page.Leader)
	case "remove":
		return text, i < 0 && slices.Contains(page.Removed, id)
	case "demote":
		return text, role == "learner" && !joint
	case "address":
		return text, i >= 0
	}
	want := "voter"
	if m.learner {
		want = "learner"
	}
	if role == "joining" {
		switch s := page.Members[i]; {
		case s.Match == 0 && !s.Up:
			text += ": not connected; start it, with --join"
		case page.Node == page.Leader:
			text += fmt.Sprintf(": it has %d of %d entries", s.Match, page.Last)
		default:
			text += ": it is catching up"
		}
	}
	return text, role == want && !joint
}
