package server

import (
	"context"

	"redoubt/resp"
)

// A script that may write runs in the applier of the leader, and each command of the keyspace would wait behind it. So
// SCRIPT KILL and FUNCTION KILL go to the leader as an RPC. If it runs no such script, they are reads of this node,
// which end a script that only reads.

// killScript reports whether it has answered the command.
func (c *conn) killScript(cmd *servedCommand, args [][]byte) (isAnswered bool) {
	c.flush()
	if c.isClosing() || !c.mayRun(cmd, args) {
		return true
	}
	isKilled := false
	c.workOn(func(ctx context.Context) { isKilled = c.server.killScriptOfLeader(ctx) })
	if isKilled {
		start := len(c.lit)
		c.lit = resp.AppendOK(c.lit)
		c.addReply(cmd, start)
	}
	return isKilled
}

func (s *Server) killScriptOfLeader(ctx context.Context) (isKilled bool) {
	ctx, cancel := context.WithTimeout(ctx, s.settings.load().CommandTimeout)
	defer cancel()
	st := s.node.Recent()
	if st.Leader == st.ID {
		return s.node.KillScript(ctx.Done())
	}
	answer, _ := s.node.Call(ctx, st.Leader, methodKillScript, nil) // the read tells the client what is wrong
	return len(answer) > 0
}
