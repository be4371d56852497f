package fsm

import (
	"cmp"
	"slices"
	"strings"

	"redoubt/fsm/acl"
	"redoubt/fsm/command"
	"redoubt/resp"
)

// Permissions are checked when a command is executed, at its log position. So if a permission
// is removed, all later commands in the log are refused on all nodes.

// catalog describes the command table to package acl.
var catalog = newCatalog()

func newCatalog() *acl.Catalog {
	var commands []acl.Command
	known := map[string]bool{}
	command.Each(func(s *command.Spec) {
		known[s.Name] = true
		isOpen := s.Flags&command.FlagNoAuth != 0
		c := acl.Command{Name: s.Name, Categories: uint64(s.Categories), Open: isOpen, Level: s.Level}
		if slices.Contains(unknownCommands, s.Name) {
			c.Level = 0 // older versions know the name, too
		}
		commands = append(commands, c)
	})
	for _, name := range unknownCommands {
		if !known[name] {
			commands = append(commands, acl.Command{Name: name})
		}
	}
	return acl.NewCatalog(command.Categories(), commands)
}

// NewUsers returns the users of a new cluster.
func NewUsers() *acl.Users { return acl.New(catalog) }

// setUsers replaces the current users.
func (s *executor) setUsers(users *acl.Users) {
	s.users, s.checksDefault = users, !users.Default().MayAll()
}

// Denied returns why a user may not run a command as a client has sent it. Resolve has accepted
// the command. The user also needs the right to a command within it.
func Denied(users *acl.Users, user uint64, s *command.Spec, args [][]byte) acl.Denial {
	d, _ := check(users, user, s, args)
	if inner, innerArgs := s.Inner(args); d.Reason == acl.Allowed && inner != nil {
		d, _ = check(users, user, inner, innerArgs)
		if d.Reason != acl.Allowed {
			d.At, d.Needed = d.At+s.InnerAt, cmp.Or(d.Needed, inner.Name)
		}
	}
	return d
}

// check checks the right to a command and to those that it stands for.
func check(users *acl.Users, user uint64, s *command.Spec, args [][]byte) (_ acl.Denial, comparisons int) {
	u := users.ByID(user)
	if u != nil && u.MayAll() {
		return acl.Denial{}, 0
	}
	d, comparisons := users.CheckCounting(u, aclRequest(s, args))
	if d.Reason != acl.Allowed || s.StandsFor == nil {
		return d, comparisons
	}
	for _, name := range s.StandsFor(args) {
		d = users.Check(u, &acl.Request{Command: command.LookupFullName([]byte(name)).Number()})
		if d.Reason != acl.Allowed {
			d.Needed = name
			break
		}
	}
	return d, comparisons
}

// denied is Denied for a command that is about to be executed. Code that runs commands for a
// client, such as a script, must call it with the client's Command.User. For users who may do
// everything, the check costs nothing; most clusters have only such users.
func (s *executor) denied(c *Command) acl.Denial {
	if c.User == 0 && !s.checksDefault || c.User == acl.Node || c.Spec == nil {
		return acl.Denial{}
	}
	d, comparisons := check(s.users, c.User, c.Spec, c.Args)
	if s.meter.isOn {
		s.meter.steps -= int64(comparisons / 4) // the next count notices the end
	}
	return d
}

// deniedInBatch is denied for a command that ForLog has returned. A REDOUBT SET may be a CONFIG SET,
// so only the right to that command counts here.
func (s *executor) deniedInBatch(c *Command) acl.Denial {
	if c.Spec == nil || c.Spec.LoggedFor == "" {
		return s.denied(c)
	}
	d := s.denied(&Command{User: c.User, Spec: command.LookupFullName([]byte(c.Spec.LoggedFor))})
	d.Needed = c.Spec.LoggedFor
	return d
}

// readsAllKeys reports whether the user may also read keys that the command does not name.
func (c *call) readsAllKeys() bool {
	return c.user == 0 && !c.store.checksDefault || ReadsAllKeys(c.store.users, c.user, c.spec, c.args)
}

// ReadsAllKeys reports whether a user may run a command that reads keys it does not name.
func ReadsAllKeys(users *acl.Users, user uint64, s *command.Spec, args [][]byte) bool {
	return users.ReadsAllKeys(users.ByID(user), aclRequest(s, args))
}

// aclRequest describes a command call to package acl. Arguments may be missing, because a script can
// ask for the rights of any words.
func aclRequest(s *command.Spec, args [][]byte) *acl.Request {
	r := &acl.Request{Command: s.Number(), Args: args}
	for _, f := range s.AccessedKeys(args) {
		if f.Flags != "not_key" && f.At < len(args) {
			r.Keys = append(r.Keys, acl.Key{At: f.At, Access: accessOf(f.Flags)})
		}
	}
	if len(args) > 1 {
		r.Channels = channelsOf(s.Channels, args)
	}
	return r
}

// accessOf converts the flags of a key. A command that only checks whether a key exists, or
// reads its length, needs no specific kind of access.
func accessOf(flags string) (access acl.Access) {
	for word := range strings.FieldsSeq(flags) {
		switch word {
		case "access":
			access |= acl.Read
		case "insert", "delete", "update":
			access |= acl.Write
		}
	}
	return access
}

func channelsOf(which command.Channels, args [][]byte) (channels []acl.Channel) {
	switch which {
	case command.OneChannel:
		return []acl.Channel{{At: 1}}
	case command.AllChannels, command.AllPatterns:
		for i := range args[1:] {
			channels = append(channels, acl.Channel{At: 1 + i, Pattern: which == command.AllPatterns})
		}
	}
	return channels
}

// NoPermission returns the reply to a command that was denied.
func NoPermission(d acl.Denial, s *command.Spec) string {
	switch d.Reason {
	case acl.NoCommand:
		return resp.NoPermCommand(d.User, cmp.Or(d.Needed, s.Name))
	case acl.NoKey:
		return resp.ErrNoPermKey
	case acl.NoChannel:
		return resp.ErrNoPermChannel
	case acl.TooManySteps:
		return resp.ErrNoPermSteps
	}
	return resp.ErrNoAuth
}

// denialsInExec are Redis's texts for commands within a transaction.
var denialsInExec = map[acl.Reason]string{
	acl.NoCommand: "no permission to execute the command or subcommand",
	acl.NoKey:     "no permission to touch the specified keys",
	acl.NoChannel: "no permission to access one of the channels used as arguments",
}

// NoPermissionInExec is NoPermission for a queued command.
func NoPermissionInExec(d acl.Denial) string {
	return resp.NoPermInExec(cmp.Or(denialsInExec[d.Reason], "no permission"))
}
