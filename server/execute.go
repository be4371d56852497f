package server

import (
	"redoubt/fsm"
	"redoubt/fsm/acl"
	"redoubt/replica/machine"
	"redoubt/resp"
)

// The server itself executes some commands, because other commands need them.

// commandOf returns a command, which must exist. No user is checked, because the client had the
// right to the command that needs this one.
func commandOf(db int, name string, args ...[]byte) fsm.Command {
	args = append([][]byte{[]byte(name)}, args...)
	spec, _ := fsm.Resolve(args)
	return fsm.Command{User: acl.Node, DB: db, Proto: 2, Spec: spec, Args: args}
}

// execute executes commands as one batch and returns their replies.
func (s *Server) execute(commands ...fsm.Command) (replies []byte) {
	return s.executeWithin(0, commands)
}

// executeWithin is like execute, but limits the replies to maxBytes; 0 = the default limit. Longer
// replies are incomplete.
func (s *Server) executeWithin(maxBytes int, commands []fsm.Command) (replies []byte) {
	b := machine.NewBatch()
	b.Commands, b.MaxReplyBytes = commands, maxBytes
	return s.repliesTo(b)
}

var errStopped = resp.ErrorReply(resp.Uncertain("the node has stopped"))

// repliesTo executes a batch. If the node has stopped, the only reply is errStopped.
func (s *Server) repliesTo(b *machine.Batch) []byte {
	if s.node.Execute(b) != nil {
		return resp.AppendError(nil, string(errStopped))
	}
	return b.Reply
}

// view calls look with one state of the data, and returns the index of its newest entry. The error
// is a resp.ErrorReply.
func (s *Server) view(reads machine.Consistency, look func(b *machine.Batch, state *fsm.Store)) (index uint64, err error) {
	b := machine.NewBatch()
	b.Commands, b.Reads = []fsm.Command{commandOf(0, "DBSIZE")}, reads
	b.View = func(state *fsm.Store) { look(b, state) }
	if err := errorOf(s.repliesTo(b)); err != nil {
		return 0, err
	}
	return b.Index, nil
}

// errorText returns the text of the first reply if that is an error, and "" otherwise.
func errorText(replies []byte) string {
	if len(replies) == 0 || replies[0] != '-' {
		return ""
	}
	return string(replies[1 : replyLen(replies)-2])
}

// errorOf is errorText as a resp.ErrorReply, or nil.
func errorOf(replies []byte) error {
	if text := errorText(replies); text != "" {
		return resp.ErrorReply(text)
	}
	return nil
}
