package server

import (
	"slices"

	"redoubt/fsm"
	"redoubt/resp"
	"redoubt/server/pubsub"
)

// monitor is MONITOR. The client gets a line for every command that clients send to this node.
func monitor(c *conn, _ [][]byte, dst []byte) []byte {
	if c.subs.Counts()[pubsub.Monitor] > 0 {
		return dst // like Redis, without a reply
	}
	c.subscribe(pubsub.Monitor, "")
	return resp.AppendOK(dst)
}

// isMonitored reports whether a client uses MONITOR on this node.
func (s *Server) isMonitored() bool { return s.subscribers.IsMonitored() }

// showBatch shows the executed commands of a batch. The commands of a transaction come before their
// EXEC.
func (c *conn) showBatch() {
	number := 0 // see fsm.Stopwatch
	for f, reply := range withReplies(c.batch) {
		switch {
		case f.Waiting != nil && f.Waiting.Since != 0: // a blocking command that was already shown
		case isDenial(reply):
		case f.Exec == nil && f.Literal == nil:
			c.showScript(f.DB, f.Args, number)
		case f.Exec != nil && !slices.ContainsFunc(f.Exec.Commands, isLiteral): // with session commands, runSessions shows it
			if _, _, ok := splitExec(reply); ok {
				for j, queued := range f.Exec.Commands {
					c.showScript(queued.DB, queued.Args, number+j)
				}
			}
		}
		if f.Exec != nil {
			number += len(f.Exec.Commands)
		} else {
			number++
		}
	}
}

func isLiteral(f fsm.Command) bool { return f.Literal != nil }

// showScript shows a command of the batch. For a script, it also shows the commands that the script
// has called. number is the command's number in fsm.Stopwatch.
func (c *conn) showScript(db int, args [][]byte, number int) {
	c.show(db, args)
	if c.batch.Stopwatch != nil {
		for _, called := range c.batch.Stopwatch.Scripts[number] {
			c.showFrom("lua", called.DB, called.Args)
		}
	}
}

// show sends an executed command to the clients that use MONITOR.
func (c *conn) show(db int, args [][]byte) { c.showFrom(c.addr(), db, args) }

// showFrom leaves out commands for administrators, and passwords, as Redis does.
func (c *conn) showFrom(origin string, db int, args [][]byte) {
	spec, _ := fsm.Resolve(args)
	if spec == nil || spec.Flags&fsm.FlagAdmin != 0 || spec.Flags&fsm.FlagSkipMonitor != 0 && spec.Group != "scripting" {
		return
	}
	c.server.subscribers.Show(origin, db, redacted(spec, args))
}
