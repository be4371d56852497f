package fsm

import (
	"redoubt/fsm/command"
)

// Command is one command from a connection. Exactly one of these is set: Args with Spec, Exec,
// Literal, or Gone.
type Command struct {
	User  uint64 // the user who runs it, see acl.User.ID
	DB    int
	Proto int // RESP version of the reply, 2 or 3
	Spec  *command.Spec
	Args  [][]byte
	// Exec holds the queued commands of an EXEC.
	Exec *Exec
	// Literal is a reply that is known already. It only keeps its position among the replies of
	// the batch.
	Literal []byte
	// Waiting allows a blocking command to wait.
	Waiting *Waiting
	Gone    *Gone
	// Watched receives the versions of the keys of a WATCH.
	Watched *[]Watch
}

// Exec is a transaction. It executes all of its commands or, if a watched key has changed,
// none.
type Exec struct {
	Watches  []Watch
	Commands []Command // never nested
}

// Watch is a key with its version at the time of the WATCH command.
type Watch struct {
	DB      int
	Key     []byte
	Version uint64
}

// Class returns Write if any part of the command must go through the log. A Literal is a
// Session command.
func (c *Command) Class() command.Class {
	switch {
	case c.Exec != nil:
		for i := range c.Exec.Commands {
			if c.Exec.Commands[i].Class() == command.Write {
				return command.Write
			}
		}
		return command.Read
	case c.Literal != nil:
		return command.Session
	case c.Gone != nil:
		return command.Write
	}
	return c.Spec.Class
}

// NeedsClock reports whether the reply contains a time. It is false if the reply depends on
// time only because keys expire.
func (c *Command) NeedsClock() bool {
	if c.Exec != nil {
		for i := range c.Exec.Commands {
			if c.Exec.Commands[i].NeedsClock() {
				return true
			}
		}
		return false
	}
	return c.Spec != nil && c.Spec.NeedsClock
}
