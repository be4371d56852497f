package server

import (
	"bytes"
	"context"
	"errors"
	"strings"

	"redoubt/raft"
	"redoubt/replica/machine"
	"redoubt/resp"
	"redoubt/server/config"
	"redoubt/server/stats"
)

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
		c.server.log.Info("a change of the members is asked for", "event", "members", "client", c.addr(),
			"change", string(bytes.Join(args[2:], []byte(" "))))
		return appendOutcome(dst, c.server.node.ChangeMembers(context.Background(), change))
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
		return resp.AppendError(dst, "ERR too few of the voters that would be left are up and caught up; nothing was changed")
	case errors.Is(err, raft.ErrMember), errors.Is(err, raft.ErrNoMember), errors.Is(err, raft.ErrNotVoter),
		errors.Is(err, raft.ErrRemoved), errors.Is(err, raft.ErrLast), errors.Is(err, raft.ErrNoTransferee):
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
	return resp.AppendAny(dst, c.proto, list)
}
