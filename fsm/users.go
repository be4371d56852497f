package fsm

import (
	"cmp"
	"slices"

	"redoubt/fsm/acl"
	"redoubt/fsm/command"
	"redoubt/resp"
)

// The commands on users. The node of the connection answers those that concern only the
// connection.

func (c *call) userOptions() acl.Options {
	return acl.Options{Level: c.store.level, AllChannels: c.store.settings[aclPubsubDefault] != 0}
}

// changeUsers replaces the users, or refuses if errText is not empty.
func (c *call) changeUsers(users *acl.Users, errText string) {
	c.refuseIf(errText != "", errText)
	c.store.setUsers(users)
	c.ok()
}

// countUsers counts a change of the users, which copies all of them.
func (c *call) countUsers() {
	c.count(bytesOf(c.args) + len(c.store.users.All()) + c.store.users.Bytes()/copiedBytes)
}

func setUser(c *call) {
	c.countUsers()
	c.changeUsers(c.store.users.Set(string(c.args[2]), texts(c.args[3:]), c.userOptions()))
}

func deleteUser(c *call) {
	c.countUsers()
	names := texts(c.args[2:])
	c.refuseIf(slices.Contains(names, acl.DefaultUser), resp.ErrDefaultUser)
	users, deleted := c.store.users.Delete(names)
	if deleted > 0 {
		c.store.setUsers(users)
	}
	c.int(int64(deleted))
}

// loadUsers implements REDOUBT USERS: the users of a file replace all others.
func loadUsers(c *call) {
	c.countUsers()
	switch first := optionIs(c.args[2], "INIT"); {
	case !first && !optionIs(c.args[2], "LOAD"):
		c.refuse(resp.ErrSyntax)
	case first && !c.store.users.AreNew():
		c.ok()
	default:
		c.changeUsers(c.store.users.Load(texts(c.args[3:]), c.userOptions()))
	}
}

func texts(args [][]byte) []string {
	list := make([]string, len(args))
	for i, arg := range args {
		list[i] = string(arg)
	}
	return list
}

func userNames(c *call) {
	all := c.store.users.All()
	c.array(len(all))
	for _, u := range all {
		c.bulkString(u.Name)
	}
}

func listUsers(c *call) {
	all := c.store.users.All()
	c.array(len(all))
	for _, u := range all {
		c.bulkString(u.WithDefaultFlags().String())
	}
}

func getUser(c *call) {
	u := c.store.users.Named(string(c.args[2]))
	if u == nil {
		c.null()
		return
	}
	c.mapHeader(6)
	c.named("flags").bulkStrings(c.setHeader, u.WithDefaultFlags().Flags())
	c.named("passwords").bulkStrings(c.array, u.Passwords())
	rights := u.Rights()
	c.rights(rights[0])
	c.named("selectors").array(len(rights) - 1)
	for _, r := range rights[1:] {
		c.mapHeader(3)
		c.rights(r)
	}
}

// rights replies three pairs of a map.
func (c *call) rights(r acl.Rights) {
	c.named("commands").bulkString(r.Commands)
	c.named("keys").bulkString(r.Keys)
	c.named("channels").bulkString(r.Channels)
}

// dryRun implements ACL DRYRUN: it replies whether a user may run a command.
func dryRun(c *call) {
	user, args := c.store.users.Named(string(c.args[2])), c.args[3:]
	spec := command.LookupArgs(args)
	switch {
	case user == nil:
		c.refuse(resp.UserNotFound(c.args[2]))
	case spec == nil || spec.Level > c.level(): // older versions do not know it
		c.refuse(resp.CommandNotFound(args[0]))
	case !spec.ArityFits(len(args)):
		c.refuse(resp.WrongArity(spec.Name))
	}
	d := Denied(c.store.users, user.ID, spec, args)
	denied := "User " + user.Name + " has no permissions to "
	switch d.Reason {
	case acl.Allowed:
		c.ok()
	case acl.NoKey:
		c.bulkString(denied + "access the '" + string(args[d.At]) + "' key")
	case acl.NoChannel:
		c.bulkString(denied + "access the '" + string(args[d.At]) + "' channel")
	case acl.NoCommand:
		c.bulkString(denied + "run the '" + cmp.Or(d.Needed, spec.Name) + "' command")
	default:
		c.refuse(NoPermission(d, spec))
	}
}
