package fsm

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"redoubt/fsm/acl"
	"redoubt/fsm/command"
	"redoubt/fsm/registry"
	"redoubt/resp"
)

// Permissions are checked when a command is executed, at its log position. So if a permission
// is removed, all later commands in the log are refused.

// catalog describes the command table to package acl.
var catalog = newCatalog()

func newCatalog() *acl.Catalog {
	var commands []acl.Command
	known := map[string]bool{}
	registry.Commands.Each(func(s *command.Spec) {
		known[s.Name] = true
		isOpen := s.Flags&command.FlagNoAuth != 0
		commands = append(commands, acl.Command{Name: s.Name, Categories: uint64(s.Categories), Open: isOpen})
	})
	for _, name := range slices.Concat(unknownCommands, newerCommands) {
		if !known[name] { // a second entry would take the rules that name the command
			commands = append(commands, acl.Command{Name: name})
		}
	}
	return acl.NewCatalog(registry.Commands.Categories(), commands)
}

// NewUsers returns the users of a new cluster.
func NewUsers() *acl.Users { return acl.New(catalog) }

// Users returns the users of the store. They never change: a command replaces them.
func (s *Store) Users() *acl.Users { return s.users }

// ImportUsers gives a state that no log has yet the users of another. image is from acl.Users.AppendTo.
func (s *Store) ImportUsers(image []byte) error {
	users, err := acl.Restore(image, catalog)
	if err == nil {
		s.setUsers(users)
	}
	return err
}

// setUsers replaces the current users.
func (s *executor) setUsers(users *acl.Users) {
	s.users, s.checksDefault = users, !users.Default().MayAll()
}

// Denied returns why a user may not run a command as a client has sent it. Resolve has accepted
// the command. The user also needs the right to a command within it.
func Denied(users *acl.Users, user uint64, s *command.Spec, args [][]byte) acl.Denial {
	d, _ := checkWithInner(users, user, s, args)
	return d
}

func checkWithInner(users *acl.Users, user uint64, s *command.Spec, args [][]byte) (_ acl.Denial, comparisons int) {
	d, comparisons := check(users, user, s, args)
	inner, innerArgs := s.Inner(args)
	if d.Reason != acl.Allowed || inner == nil {
		return d, comparisons
	}
	d, more := check(users, user, inner, innerArgs)
	if d.Reason != acl.Allowed {
		d.At, d.Needed = d.At+s.InnerAt, cmp.Or(d.Needed, inner.Name)
	}
	return d, comparisons + more
}

// ruleComparisons is the number of comparisons with rules in one step.
const ruleComparisons = 4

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
		d = users.Check(u, &acl.Request{Command: registry.Commands.LookupFullName([]byte(name)).Number()})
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
	d, steps := s.checkRights(c)
	if s.meter.isOn {
		s.meter.steps -= steps // the next count notices the end
	}
	return d
}

// checkRights is denied outside of a command. The caller must count the steps.
func (s *executor) checkRights(c *Command) (_ acl.Denial, steps int64) {
	if s.mayAll(c.User) || c.Spec == nil {
		return acl.Denial{}, 0
	}
	s.askForKeyLists(c.Args)
	d, comparisons := check(s.users, c.User, c.Spec, c.Args)
	return d, int64(s.stepsOfCheck(s.users.ByID(c.User), c.Args, comparisons))
}

// stepsOfCheck returns the steps of a check that has made so many comparisons.
func (s *state) stepsOfCheck(user *acl.User, args [][]byte, comparisons int) int {
	return (comparisons + user.PassedRules(len(args))) / ruleComparisons
}

// mayAll is true for the node itself, and for a default user who may do everything.
func (s *executor) mayAll(user uint64) bool { return user == 0 && !s.checksDefault || user == acl.Node }

// deniedInBatch is denied for a command that ForLog has returned. A REDOUBT SET may be a CONFIG SET,
// so only the right to that command counts here.
func (s *executor) deniedInBatch(c *Command) acl.Denial {
	if c.Spec == nil || c.Spec.LoggedFor == "" {
		return s.denied(c)
	}
	d := s.denied(&Command{User: c.User, Spec: registry.Commands.LookupFullName([]byte(c.Spec.LoggedFor))})
	d.Needed = c.Spec.LoggedFor
	return d
}

// readsAllKeys reports whether the user may also read keys that the command does not name.
func (c *call) readsAllKeys() bool {
	if c.store.mayAll(c.user) {
		return true
	}
	users := c.store.users
	c.store.askForKeyLists(c.args)
	isAllowed, comparisons := users.ReadsAllKeys(users.ByID(c.user), aclRequest(c.spec, c.args))
	c.count(comparisons / ruleComparisons)
	return isAllowed
}

// ReadsAllKeys reports whether a user may run a command that reads keys it does not name.
func ReadsAllKeys(users *acl.Users, user uint64, s *command.Spec, args [][]byte) bool {
	isAllowed, _ := users.ReadsAllKeys(users.ByID(user), aclRequest(s, args))
	return isAllowed
}

// aclRequest describes a command call to package acl. Arguments may be missing, because a script can
// ask for the rights of any words.
func aclRequest(s *command.Spec, args [][]byte) *acl.Request {
	found := s.AccessedKeys(args)
	r := &acl.Request{Command: s.Number(), Args: args, Keys: make([]acl.Key, 0, len(found))}
	for _, f := range found {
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
		channels = make([]acl.Channel, 0, len(args)-1)
		for i := range args[1:] {
			channels = append(channels, acl.Channel{At: 1 + i, Pattern: which == command.AllPatterns})
		}
	}
	return channels
}

// NoPermission returns the reply to a command that was denied. No meter counts it, so it shortens a long name.
func NoPermission(d acl.Denial, s *command.Spec) string {
	const maxNameBytes = 256
	d.User = d.User[:min(len(d.User), maxNameBytes)]
	return denialText(d, s)
}

// denialText is NoPermission as scripts see it.
func denialText(d acl.Denial, s *command.Spec) string {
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

// unknownCommands are commands of Redis that redoubt does not have, or did not have when this
// list was written. ACL rules may name them. So users of a Redis server can be copied
// unchanged.
var unknownCommands = strings.Fields(`
	asking bgrewriteaof debug failover lolwut migrate pfdebug pfselftest psync replconf replicaof
	restore-asking slaveof sync
	cluster cluster|addslots cluster|addslotsrange cluster|bumpepoch cluster|count-failure-reports
	cluster|countkeysinslot cluster|delslots cluster|delslotsrange cluster|failover cluster|flushslots
	cluster|forget cluster|getkeysinslot cluster|help cluster|info cluster|keyslot cluster|links
	cluster|meet cluster|myid cluster|myshardid cluster|nodes cluster|replicas cluster|replicate
	cluster|reset cluster|saveconfig cluster|set-config-epoch cluster|setslot cluster|shards
	cluster|slaves cluster|slots
	eval eval_ro evalsha evalsha_ro fcall fcall_ro
	function function|delete function|dump function|flush function|help function|kill function|list
	function|load function|restore function|stats
	memory|doctor memory|malloc-stats memory|purge memory|stats
	module module|help module|list module|load module|loadex module|unload
	script script|debug script|exists script|flush script|help script|kill script|load`)

// newerCommands are like unknownCommands, for Redis 8.8 and Valkey 9.1.
var newerCommands = strings.Fields(`
	arcount ardel ardelrange arget argetrange argrep arinfo arinsert arlastitems arlen armget armset arnext arop
	arring arscan arseek arset
	clusterscan increx trimslots xcfgset xidmprecord xnack client|capa client|import-source script|show
	cluster|cancelslotmigrations cluster|flushslot cluster|getslotmigrations cluster|migrateslots cluster|migration
	cluster|slot-stats cluster|syncslots
	commandlog commandlog|get commandlog|help commandlog|len commandlog|reset
	hotkeys hotkeys|get hotkeys|help hotkeys|reset hotkeys|start hotkeys|stop`)

// The commands on users. The node of the connection answers those that concern only the
// connection.

func (c *call) userOptions() acl.Options {
	o := acl.Options{AllChannels: c.store.settings[aclPubsubDefault] != 0}
	if c.store.followsPlan() {
		o.MaxMemoryBytes = max(c.store.usersBound(), c.store.users.MemoryBytes())
	}
	const comparisonsPerStep = 8
	o.Count = func(comparisons int) { c.count(comparisons / comparisonsPerStep) }
	return o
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
	c.count(c.store.users.Bytes() / hashedBytes) // one user may have most of the rules
}

// checkLevelOfRules refuses the rules that a member below level 7 could not parse. It accepts other names of modules.
func (c *call) checkLevelOfRules(rules [][]byte) {
	const level = 7
	for i := 0; i < len(rules) && c.store.level < level; i++ {
		c.refuseIf(newerRule.Match(rules[i]), resp.ErrLevel)
	}
}

var newerRule = regexp.MustCompile(
	`(?i)(^|[ (])[-+](@vectorset|vset\.load|(ts\.\w+|ft\.(sug|syn|dict|spell|expl|hyb|prof)\w+)\|)`)

func setUser(c *call) {
	c.countUsers()
	c.checkLevelOfRules(c.args[3:])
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
	c.checkLevelOfRules(c.args[3:])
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
	c.count(len(all))
	c.array(len(all))
	for _, u := range all {
		c.bulkString(u.Name)
	}
}

// describedBytes is the part of a user's rules that one step describes.
const describedBytes = 4

// shown returns a user as it is in force on the client's node. A logged command must not depend on that node.
func (c *call) shown(u *acl.User) *acl.User {
	if !c.logged {
		u = u.WithRequirePass(c.requirePass)
	}
	return u.WithDefaultFlags()
}

func listUsers(c *call) {
	all := c.store.users.All()
	c.count(c.store.users.Bytes() / describedBytes)
	c.array(len(all))
	for _, u := range all {
		c.bulkString(c.shown(u).String())
	}
}

func getUser(c *call) {
	u := c.store.users.Named(string(c.args[2]))
	if u == nil {
		c.null()
		return
	}
	u = c.shown(u)
	c.mapHeader(6)
	c.named("flags").bulkStrings(c.setHeader, u.Flags())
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
	c.count((len(r.Commands) + len(r.Keys) + len(r.Channels)) / describedBytes)
	c.named("commands").bulkString(r.Commands)
	c.named("keys").bulkString(r.Keys)
	c.named("channels").bulkString(r.Channels)
}

// dryRun implements ACL DRYRUN: it replies whether a user may run a command.
func dryRun(c *call) {
	user, args := c.store.users.Named(string(c.args[2])), c.args[3:]
	spec := registry.Commands.LookupArgs(args)
	switch {
	case user == nil:
		c.refuse(resp.UserNotFound(c.args[2]))
	case spec == nil:
		c.refuse(resp.CommandNotFound(args[0]))
	case !spec.ArityFits(len(args)):
		c.refuse(resp.WrongArity(spec.Name))
	}
	d, comparisons := checkWithInner(c.store.users, user.ID, spec, args)
	c.count(c.store.stepsOfCheck(user, args, comparisons))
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
		c.refuse(denialText(d, spec))
	}
}
