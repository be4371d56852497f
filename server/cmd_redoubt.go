package server

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica"
	"redoubt/replica/machine"
	"redoubt/resp"
	"redoubt/server/config"
	"redoubt/server/stats"
	"redoubt/wal"
)

// redoubtHandlers are the subcommands of REDOUBT, which Redis does not have.
func redoubtHandlers() []row {
	return []row{
		{name: "redoubt|status", handle: redoubtStatus, barrier: true, local: true},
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
		if c.server.settings.load().HasNoPeers {
			return resp.AppendError(dst, "ERR this node has no port for other nodes: start it with --peer-addr")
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

// The command `redoubt backup` uses REDOUBT BACKUP to get a state and the log after it. Any node
// answers. A backup may change the node at any time, because all nodes have the same log.

// maxBackupReads limits how many clients may read the log at the same time.
const maxBackupReads = 4

func redoubtBackup(c *conn, args [][]byte, dst []byte) []byte {
	if !c.readsAllKeys(args) {
		return resp.AppendError(dst, resp.ErrNoPermChanges)
	}
	switch {
	case isWord(args[2], "state") && len(args) == 3:
		return c.backupState(dst, args, machine.ReadsLinearizable)
	case isWord(args[2], "state") && len(args) == 4 && isWord(args[3], "local"):
		return c.backupState(dst, args, machine.ReadsLocal)
	case isWord(args[2], "history") && len(args) == 3:
		return resp.AppendBulkString(dst, c.server.node.History())
	case isWord(args[2], "done") && len(args) == 3:
		c.server.stats.LastBackupMs.Store(time.Now().UnixMilli())
		return resp.AppendOK(dst)
	case isWord(args[2], "after") && len(args) == 4:
		after, ok := resp.ParseInt(args[3])
		if !ok || after < 0 {
			return resp.AppendError(dst, resp.ErrNotInteger)
		}
		return c.backupLog(uint64(after), dst)
	}
	return resp.AppendError(dst, resp.ErrSyntax)
}

// backupState sends a line with the cluster's id, the number of databases, the index of the newest
// entry in the state, the log's time in ms and the state's hash. Then comes a snapshot file, up to a
// mark as in SYNC.
func (c *conn) backupState(dst []byte, args [][]byte, reads machine.Consistency) []byte {
	s := c.server
	fromView := c.viewSource(reads,
		func(b *machine.Batch, state *fsm.Store) string { return s.stateLine(replica.HeadOf(b.Index, state)) },
		func(b *machine.Batch, state *fsm.Store, w io.Writer) error { return replica.WriteState(w, b, state) })
	if reads == machine.ReadsLocal || !s.node.HasLargeState() { // a local state is wanted as it is in memory
		return c.sendFile(dst, args, fromView, withMark)
	}
	return c.sendFile(dst, args, s.snapshotSource(reads, fromView), withMark)
}

func (s *Server) stateLine(h replica.StateHead) string {
	return fmt.Sprintf("+STATE %s %d %d %d %016x\r\n",
		s.node.Recent().ClusterID, s.settings.load().Databases, h.Index, h.DateMs, h.Hash)
}

// snapshotPatience is less than the time for which a backup waits.
const snapshotPatience = 20 * time.Second

// snapshotSource sends a new snapshot from the disk. If none is written in time, it uses the other source.
func (s *Server) snapshotSource(reads machine.Consistency, otherwise fileSource) fileSource {
	return func(send func(string, func(io.Writer) error)) error {
		if err := s.node.Confirm(reads); err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(context.Background(), snapshotPatience)
		defer cancel()
		err := s.node.ReadSnapshot(ctx, func(head replica.StateHead, file io.Reader) {
			send(s.stateLine(head), func(w io.Writer) error {
				_, err := io.Copy(w, file)
				return err
			})
		})
		if err != nil {
			return otherwise(send)
		}
		return nil
	}
}

// backupLog replies the cluster's id, the index up to which the log is committed, and the packed
// entries after index after. The pack is empty if there are no such entries.
func (c *conn) backupLog(after uint64, dst []byte) []byte {
	defer c.server.backupReads.Add(-1)
	if c.server.backupReads.Add(1) > maxBackupReads {
		return resp.AppendError(dst, resp.ErrTooManySyncs)
	}
	newest, err := c.server.newestEntry()
	if err != nil {
		return resp.AppendError(dst, err.Error())
	}
	if after > newest {
		return resp.AppendError(dst, resp.LogEndsBefore(after, newest))
	}
	var pack []byte
	if after < newest {
		entries, err := c.server.node.Committed(after, newest)
		switch {
		case errors.Is(err, replica.ErrCut):
			return resp.AppendError(dst, resp.LogCut(after))
		case err != nil:
			c.server.log.Error("log not read for a backup", "event", "disk", "err", err)
			return resp.AppendError(dst, resp.ErrLogUnread)
		}
		pack = wal.PackEntries(nil, entries)
	}
	return resp.AppendAny(dst, c.proto, []any{c.server.node.Recent().ClusterID, newest, pack})
}

// newestEntry returns the index of the newest entry that this node has applied. This includes all
// entries that were committed before the call. If the node cannot guarantee that, newestEntry returns
// a resp.ErrorReply.
func (s *Server) newestEntry() (index uint64, err error) {
	return s.view(machine.ReadsLinearizable, func(*machine.Batch, *fsm.Store) {})
}
