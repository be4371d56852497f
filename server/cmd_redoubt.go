package server

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica/batch"
	"redoubt/replica/machine"
	"redoubt/resp"
	"redoubt/server/config"
	"redoubt/server/stats"
)

// redoubtHandlers are the subcommands of REDOUBT, which Redis does not have.
func redoubtHandlers() []row {
	return []row{
		{name: "redoubt|status", handle: redoubtStatus, barrier: true, local: true, report: true},
		{name: "redoubt|ready", handle: redoubtReady, local: true},
		{name: "redoubt|member", handle: redoubtMember, barrier: true},
		{name: "redoubt|transfer", handle: redoubtTransfer, barrier: true},
		{name: "redoubt|changes", handle: redoubtChanges, barrier: true},
		{name: "redoubt|backup", handle: redoubtBackup, barrier: true},
	}
}

func redoubtStatus(c *conn, _ [][]byte, dst []byte) []byte {
	text, err := json.Marshal(c.server.StatusPage())
	if err != nil {
		panic(fmt.Sprintf("a status page without JSON: %v", err))
	}
	return resp.AppendBulk(dst, text)
}

func redoubtReady(c *conn, _ [][]byte, dst []byte) []byte {
	if failing := c.server.failingChecks(); len(failing) > 0 {
		return resp.AppendError(dst, resp.NotReady(strings.Join(failing, ", ")))
	}
	return resp.AppendSimple(dst, "READY")
}

func redoubtTransfer(c *conn, args [][]byte, dst []byte) []byte {
	to := raft.NodeID("")
	switch len(args) {
	case 2:
	case 3:
		to = raft.NodeID(args[2])
	default:
		return resp.AppendError(dst, resp.WrongArity("redoubt|transfer"))
	}
	return c.handOver(dst, to)
}

// memberVerb is a subcommand of REDOUBT MEMBER.
type memberVerb struct {
	name     string
	kind     raft.ChangeKind
	operands []string
	option   string // optional, after the operands
}

func memberVerbs() []memberVerb {
	return []memberVerb{
		{"add", raft.AddVoter, []string{"id", "addr"}, "learner"},
		{"remove", raft.Remove, []string{"id"}, "force"},
		{"replace", raft.Replace, []string{"old", "id", "addr"}, ""},
		{"promote", raft.Promote, []string{"id"}, ""},
		{"demote", raft.Demote, []string{"id"}, ""},
		{"address", raft.Readdress, []string{"id", "addr"}, ""},
	}
}

// redoubtMember lists the members, or asks the leader to change them. It replies within the command
// timeout.
func redoubtMember(c *conn, args [][]byte, dst []byte) []byte {
	verb, operands := strings.ToLower(string(args[2])), args[3:]
	if verb == "list" && len(operands) == 0 {
		return c.appendMembers(dst)
	}
	if verb == "status" && len(operands) == 1 {
		return c.appendMemberPages(dst, operands[0])
	}
	for _, v := range memberVerbs() {
		if v.name != verb {
			continue
		}
		change, problem := v.parse(operands)
		if problem != "" {
			return resp.AppendError(dst, problem)
		}
		if err := c.server.settings.load().CheckPeerPort(); err != nil {
			return resp.AppendError(dst, "ERR "+err.Error())
		}
		c.server.log.Info("a change of the members is asked for", "event", "members", "client", c.addr(),
			"change", string(bytes.Join(args[2:], []byte(" "))))
		var err error
		c.workOn(func(ctx context.Context) { err = c.server.node.ChangeMembers(ctx, change) })
		return appendOutcome(dst, err)
	}
	return resp.AppendError(dst, resp.SubcommandSyntax("redoubt", args[2]))
}

// parse reads the arguments after the verb. problem describes an error in them.
func (v *memberVerb) parse(operands [][]byte) (ch raft.MemberChange, problem string) {
	ch.Kind = v.kind
	switch extra := len(operands) - len(v.operands); {
	case extra == 0:
	case extra == 1 && v.option != "" && strings.EqualFold(string(operands[len(v.operands)]), v.option):
		ch.Force = v.option == "force"
		if v.option == "learner" {
			ch.Kind = raft.AddLearner
		}
	default:
		return ch, resp.WrongArity("redoubt|member|" + v.name)
	}
	for i, name := range v.operands {
		value := string(operands[i])
		switch name {
		case "old":
			ch.Old = raft.NodeID(value)
		case "id":
			ch.ID = raft.NodeID(value)
		case "addr":
			var err error
			if ch.Addr, ch.PeerAddr, err = config.ParseAnnounced(value); err != nil {
				return ch, "ERR " + err.Error()
			}
		}
		if name != "addr" && !config.ValidID(value) {
			return ch, "ERR the name of a node has letters, digits, '-', '_' and '.', at most 64"
		}
	}
	return ch, ""
}

// appendOutcome appends the reply to a request for the leader.
func appendOutcome(dst []byte, err error) []byte {
	switch {
	case err == nil:
		return resp.AppendOK(dst)
	case errors.Is(err, machine.ErrNoLeader):
		return resp.AppendError(dst, resp.ErrClusterDown)
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrTransferring), errors.Is(err, raft.ErrChanging):
		return resp.AppendError(dst, resp.TryAgain(inWords(err)))
	case errors.Is(err, raft.ErrNoQuorum):
		return resp.AppendError(dst,
			"ERR too few of the voters that would be left are up and caught up; nothing was changed")
	case errors.Is(err, raft.ErrMember), errors.Is(err, raft.ErrNoMember), errors.Is(err, raft.ErrNotVoter),
		errors.Is(err, raft.ErrRemoved), errors.Is(err, raft.ErrLast), errors.Is(err, raft.ErrNoTransferee),
		errors.Is(err, raft.ErrTooLarge):
		return resp.AppendError(dst, "ERR "+inWords(err))
	}
	return resp.AppendError(dst, resp.Uncertain("The change is not known to be complete and goes on if it was begun"))
}

func inWords(err error) string { return strings.TrimPrefix(err.Error(), "raft: ") }

// appendMembers appends one map per member.
func (c *conn) appendMembers(dst []byte) []byte {
	st := c.server.node.Status()
	var list []resp.Map
	for _, m := range members(&st) {
		list = append(list, resp.Map{
			"id", m.ID, "role", m.Role, "addr", m.Addr, "peer-addr", m.PeerAddr,
			"leader", stats.Flag(m.ID == st.Leader), "up", stats.Flag(m.Up),
		})
	}
	return c.appendReport(dst, list)
}

// newestEntry returns the index of the newest entry that this node has applied. This includes all
// entries that were committed before the call. If the node cannot guarantee that, newestEntry returns
// a resp.ErrorReply.
func (s *Server) newestEntry(isAbandoned func() bool) (index uint64, err error) {
	return s.view(batch.ReadsLinearizable, isAbandoned, func(*batch.Batch, *fsm.Store) {})
}
