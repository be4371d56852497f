package server

import (
	"cmp"
	"slices"
	"strings"

	"redoubt/fsm"
	"redoubt/fsm/command"
	"redoubt/fsm/registry"
	"redoubt/resp"
	"redoubt/server/config"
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
	number := 0 // of the command, as fsm.Stopwatch counts them
	for f, reply := range withReplies(c.batch) {
		switch {
		case f.Waiting != nil && f.Waiting.Since != 0: // a blocking command that was already shown
		case isDenial(reply):
		case f.Exec == nil && f.Literal == nil:
			c.showScript(f.DB, f.Args, number)
		case f.Exec != nil && !slices.ContainsFunc(f.Exec.Commands, isLiteral):
			// With session commands, runSessions shows it.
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
	spec, _ := registry.Commands.Resolve(args)
	if spec == nil || spec.Flags&command.FlagAdmin != 0 ||
		spec.Flags&command.FlagSkipMonitor != 0 && spec.Group != "scripting" {
		return
	}
	c.server.subscribers.Show(origin, db, redacted(spec, args))
}

// redacted returns the arguments of a command without passwords, for MONITOR, SLOWLOG and the log. The
// command may be malformed, or the argument of another one. It does not change args.
func redacted(spec *command.Spec, args [][]byte) [][]byte {
	start := 0
	for spec != nil && commandAt(spec) > 0 && start+commandAt(spec) < len(args) {
		start += commandAt(spec)
		spec, _ = registry.Commands.Resolve(args[start:])
	}
	var shown [][]byte // nil while nothing is hidden
	eachSecret(spec, args[start:], func(from, n int) {
		if shown == nil {
			shown = slices.Clone(args)
		}
		for i := start + from; i < min(start+from+n, len(args)); i++ {
			shown[i] = []byte("(redacted)")
		}
	})
	if shown == nil {
		return args
	}
	return shown
}

// eachSecret calls hide for each n arguments that may contain passwords. Some may be missing. spec is
// nil for a malformed command.
func eachSecret(spec *command.Spec, args [][]byte, hide func(from, n int)) {
	if spec == nil {
		top := registry.Commands.Lookup(args[0])
		if top != nil && top.Container() {
			hide(2, len(args))
		} else {
			hide(1, len(args))
		}
		return
	}
	if spec.SecretsAt > 0 {
		hide(spec.SecretsAt, len(args))
	}
	switch cmp.Or(spec.LoggedFor, spec.Name) {
	case "hello":
		for i := 1; i < len(args); i++ {
			if isWord(args[i], "auth") {
				hide(i+1, 2)
			} else if isWord(args[i], "setname") {
				i++
			}
		}
	case "migrate":
		for i, arg := range args {
			if isWord(arg, "auth") {
				hide(i+1, 1)
			} else if isWord(arg, "auth2") {
				hide(i+1, 2)
			}
		}
	case "config|set":
		if len(args)%2 != 0 { // nobody knows which arguments are names
			hide(3, len(args))
		}
		for i := 2; i < len(args); i += 2 {
			if !isPublic(args[i]) {
				hide(i+1, 1)
			}
		}
	}
}

// commandAt returns the position of the command among the arguments of a command; 0: there is none.
func commandAt(spec *command.Spec) int { return cmp.Or(spec.InnerAt, spec.QuotesAt) }

// isPublic reports whether a setting exists and is no secret. An unknown name may be a misspelled
// secret. As in Redis, masteruser is a secret, too.
func isPublic(name []byte) bool {
	lower := strings.ToLower(string(name))
	return config.IsPublic(lower) && lower != "masteruser"
}
