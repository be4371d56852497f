package server

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"redoubt/fsm"
	"redoubt/fsm/acl"
	"redoubt/fsm/command"
	"redoubt/fsm/registry"
	"redoubt/replica/batch"
	"redoubt/resp"
	"redoubt/server/pubsub"
)

// The users are part of the state (package acl). The state machine checks what a user may do with
// keys. The server checks session commands, with its own copy of the users.

// UsersChanged implements replica.Listener. It ends the connections of deleted users, and of
// subscribers whose user has lost the right to a channel.
func (s *Server) UsersChanged(users *acl.Users) {
	if users.AreNew() && s.settings.load().HasFirstUsers() {
		return // the users of the file come first
	}
	s.subscribers.Deliver() // a revoked client would lose the messages that are still in the queue
	before := s.users.Swap(users)
	s.logUsers(before, users)
	s.revokeProvisional(users)
	deleted, changed := false, map[uint64]*acl.User{}
	for _, u := range before.All() {
		switch now := users.ByID(u.ID); {
		case now == nil:
			deleted = true
		case now != u && !now.MayAll() && now.String() != u.String(): // a defragmentation copies all users
			changed[u.ID] = now
		}
	}
	if deleted || len(changed) > 0 {
		for _, c := range s.connections() {
			if users.ByID(c.user.Load()) == nil {
				c.revoke()
			}
			c.recheckBcast()
		}
	}
	if len(changed) > 0 {
		s.recheckSubscribers(before, users, changed)
	}
}

// The checks of subscriptions may take a few seconds of the applier in each period.
const (
	maxRecheckComparisons = 1 << 25
	recheckPeriod         = 30 * time.Second
	// visitComparisons is the cost of passing one subscription, also of another user.
	visitComparisons = 4
)

// recheckBudget counts the work of recheckSubscribers in the current period.
type recheckBudget struct {
	began       time.Time
	comparisons int
}

// recheckSubscribers ends the connections whose changed user may not have their subscriptions. It also ends those
// for which no time is left. They subscribe again, and then their own goroutines check them.
func (s *Server) recheckSubscribers(before, now *acl.Users, changed map[uint64]*acl.User) {
	budget := &s.recheckBudget
	if s.now().Sub(budget.began) > recheckPeriod {
		*budget = recheckBudget{began: s.now()}
	}
	keepsChannels := map[uint64]bool{}
	for id, u := range changed {
		keepsChannels[id] = u.KeepsChannelsOf(before.ByID(id))
	}
	affected := slices.DeleteFunc(s.connections(), func(c *conn) bool {
		id := c.user.Load()
		return changed[id] == nil || !c.hasSubscribed.Load() || keepsChannels[id] && !c.needsCommandRight.Load()
	})
	if len(affected) == 0 || budget.comparisons > maxRecheckComparisons {
		for _, c := range affected {
			c.revoke()
		}
		return
	}
	s.subscribers.Each(func(sub *pubsub.Subscription) {
		budget.comparisons += visitComparisons
		c := sub.Receiver.(*outbox).conn
		u := changed[c.user.Load()]
		switch {
		case u == nil || c.revoked.Load():
		case keepsChannels[u.ID] && !needsCommandRight(sub):
		case budget.comparisons > maxRecheckComparisons:
			c.revoke()
		default:
			isAllowed, comparisons := mayHave(now, u, sub)
			budget.comparisons += comparisons
			if !isAllowed {
				c.revoke()
			}
		}
	})
}

// setUser gives a connection its user. If this user may not have its subscriptions, the connection ends.
func (c *conn) setUser(id uint64) {
	c.user.Store(id)
	c.recheckBcast()
	c.recheckSubscriptions(c.subs.All(), math.MaxInt)
}

// mayHave reports whether a user may have this subscription. As in Redis, the right to the channel is
// enough. But a provisional login may never have had the right to the command.
func mayHave(users *acl.Users, u *acl.User, s *pubsub.Subscription) (isAllowed bool, comparisons int) {
	isAllowed, comparisons = u.MayHear([]byte(s.Name), s.Kind == pubsub.Pattern)
	if needsCommandRight(s) {
		name := []string{
			pubsub.Channel:      "subscribe",
			pubsub.Pattern:      "psubscribe",
			pubsub.ShardChannel: "ssubscribe",
			pubsub.Monitor:      "monitor",
		}[s.Kind]
		args := [][]byte{[]byte(name), []byte(s.Name)}
		isAllowed = fsm.Denied(users, u.ID, registry.Commands.Lookup(args[0]), args).Reason == acl.Allowed
	}
	return isAllowed, comparisons
}

func needsCommandRight(s *pubsub.Subscription) bool { return s.Kind == pubsub.Monitor || s.Provisional }

// revoke ends a connection after its current commands. It gets no more messages. Any goroutine may call it.
func (c *conn) revoke() {
	c.revoked.Store(true)
	c.notify(shuttingDown)
	c.socket.Wake()
}

// isRevoked reports whether revoke was called, or the user was deleted.
func (c *conn) isRevoked() bool {
	return c.revoked.Load() || c.server.users.Load().ByID(c.user.Load()) == nil
}

// recheckSubscriptions ends the connection if its user may not have these subscriptions, or if that takes more than
// maxComparisons. It returns the user that it has checked.
func (c *conn) recheckSubscriptions(list []*pubsub.Subscription, maxComparisons int) *acl.User {
	if len(list) == 0 {
		return nil
	}
	users := c.server.users.Load()
	u := users.ByID(c.user.Load())
	isDenied := func(sub *pubsub.Subscription) bool {
		isAllowed, comparisons := mayHave(users, u, sub)
		maxComparisons -= comparisons
		return !isAllowed || maxComparisons < 0
	}
	if u == nil || slices.ContainsFunc(list, isDenied) {
		c.revoke()
	}
	return u
}

// join activates the new subscriptions. If the rights have changed since their check, UsersChanged may not have seen
// them. The caller holds the lock of the outbox, so no message comes meanwhile, and the applier may wait.
func (c *conn) join(checked *acl.User) {
	for _, sub := range c.subs.New {
		c.hasSubscribed.Store(true)
		if needsCommandRight(sub) {
			c.needsCommandRight.Store(true)
		}
	}
	c.server.subscribers.Join(c.subs.New)
	if len(c.subs.New) > 0 && c.server.users.Load().ByID(c.user.Load()) != checked {
		c.recheckSubscriptions(c.subs.New, maxRecheckComparisons)
	}
	c.subs.Activated()
}

// needsPassword reports whether a new connection must log in first. Until the users of the start are in force, it
// must if they would demand it.
func (s *Server) needsPassword(v *values) bool {
	users := s.users.Load()
	return !v.areOpen(users) || (users == s.starting || s.isHeld.Load()) && !v.areOpen(s.first)
}

// areOpen reports whether clients need no login with these users.
func (v *values) areOpen(users *acl.Users) bool {
	main := v.defaultUser(users)
	return main.IsOn() && main.NeedsNoPassword()
}

// NeedsPassword reports whether a client must log in first.
func (s *Server) NeedsPassword() bool { return s.needsPassword(s.settings.load()) }

// login returns the user with this name and password, or nil. The caller must confirm the user. A refusal
// is confirmed here, because the user or the password may be new. Without a leader only an unknown name
// waits for one.
func (s *Server) login(name, password []byte) *acl.User {
	if u := s.userWith(name, password); u != nil {
		return u
	}
	if s.node.Recent().Leader != "" || s.users.Load().Named(string(name)) == nil {
		_ = s.Confirm(batch.ReadsLinearizable) // after an error, the known users decide
	}
	return s.userWith(name, password)
}

// userWith is login with the users that this node knows now.
func (s *Server) userWith(name, password []byte) *acl.User {
	if u := s.users.Load().Named(string(name)); s.settings.load().logsIn(u, sha256.Sum256(password)) {
		return u
	}
	return nil
}

// logsIn reports whether a user, who may be nil, has the password with this hash on this node.
func (v *values) logsIn(u *acl.User, hash [sha256.Size]byte) bool {
	return u.WithRequirePass(v.requirePass).AcceptsHash(hash)
}

// mayRun checks the right to a session command. If it returns false, the client already has the
// error.
func (c *conn) mayRun(cmd *servedCommand, args [][]byte) bool {
	if c.denied(cmd.spec, args).Reason == acl.Allowed {
		return true
	}
	// The right may come from an earlier command of the pipeline, or from a change on another node.
	c.flush()
	if c.isClosing() {
		return false
	}
	c.socket.Detach()
	c.server.confirmsNow()
	users := c.server.users.Load()
	d := fsm.Denied(users, c.user.Load(), cmd.spec, args)
	switch {
	case d.Reason == acl.Allowed:
		return true
	case users == c.server.starting: // the real users may give the right
		c.reject(cmd, resp.ErrLoading)
		return false
	}
	c.noteDenied(cmd.spec, args, c.multi != nil)
	c.reject(cmd, fsm.NoPermission(d, cmd.spec))
	return false
}

// denied checks a command with the users that this node knows.
func (c *conn) denied(spec *command.Spec, args [][]byte) acl.Denial {
	return fsm.Denied(c.server.users.Load(), c.user.Load(), spec, args)
}

// userName returns the name of the connection's user.
func (c *conn) userName() string {
	if u := c.server.users.Load().ByID(c.user.Load()); u != nil {
		return u.Name
	}
	return "(deleted)"
}

// readsAllKeys reports whether the user may run this command and read all keys.
func (c *conn) readsAllKeys(args [][]byte) bool {
	spec, _ := registry.Commands.Resolve(args)
	return fsm.ReadsAllKeys(c.server.users.Load(), c.user.Load(), spec, args)
}

// May checks whether a user may run a command over another protocol than RESP. The error is a
// resp.ErrorReply.
func (s *Server) May(user uint64, args ...string) error {
	spec, command := resolve(args...)
	if d := fsm.Denied(s.users.Load(), user, spec, command); d.Reason != acl.Allowed {
		return resp.ErrorReply(fsm.NoPermission(d, spec))
	}
	return nil
}

// MayUse is May for a request that names its database. Every connection begins in database 0. The
// others need the right to SELECT.
func (s *Server) MayUse(user uint64, db int) error {
	if db == 0 {
		return nil
	}
	return s.May(user, "SELECT", strconv.Itoa(db))
}

// ReadableKeys returns a function that reports whether a user may read a key.
func (s *Server) ReadableKeys(user uint64) func(key []byte) bool {
	users := s.users.Load()
	return users.ReadableKeys(users.ByID(user))
}

// MayReadChanges is May for the changes in some databases; nil: in all. They may be about any key.
func (s *Server) MayReadChanges(user uint64, databases []int) error {
	if u := s.users.Load().ByID(user); u != nil && u.MayAll() {
		return nil
	}
	words := []string{"REDOUBT", "CHANGES", "AFTER", "$"}
	err := s.May(user, words...)
	if spec, args := resolve(words...); err == nil && !fsm.ReadsAllKeys(s.users.Load(), user, spec, args) {
		err = resp.ErrorReply(resp.ErrNoPermChanges)
	}
	for db := 0; db < s.settings.load().Databases && err == nil; db++ {
		if databases == nil || slices.Contains(databases, db) {
			err = s.MayUse(user, db)
		}
	}
	return err
}

// resolve returns a command, which must exist.
func resolve(words ...string) (spec *command.Spec, args [][]byte) {
	for _, word := range words {
		args = append(args, []byte(word))
	}
	spec, errText := registry.Commands.Resolve(args)
	if errText != "" {
		panic("server: " + errText)
	}
	return spec, args
}

// usersAtStart returns the users for the time before the node knows those of the cluster. They get only the
// status of the node, because nobody confirms them. Without a password they get no messages either.
func usersAtStart(v *values) *acl.Users {
	users := fsm.NewUsers()
	if v.RequirePass != "" {
		return users
	}
	rules := "-@all +@connection +@transaction +info +role +time +command +lastsave +redoubt|status"
	users, errText := users.Set(acl.DefaultUser, strings.Fields(rules), acl.Options{})
	if errText != "" {
		panic("server: " + errText)
	}
	return users
}

// AwaitsUsers reports whether a new cluster does not have the users of aclfile yet.
func (s *Server) AwaitsUsers() bool {
	return s.users.Load() == s.starting && s.settings.load().HasFirstUsers()
}

// firstUsersEvery is the time between two attempts to write the first users into the log.
const firstUsersEvery = 50 * time.Millisecond

// TakeFirstUsers writes the users of aclfile into the log of a new cluster. Clients must wait
// meanwhile. It returns when the node knows the users, or when ctx ends.
func (s *Server) TakeFirstUsers(ctx context.Context) {
	for logged := ""; s.AwaitsUsers() && s.sleep(ctx, firstUsersEvery); {
		// acl-pubsub-default decides what the lines mean.
		if !s.takesWrites() || s.isHeld.Load() {
			continue
		}
		file := s.settings.load().ACLFile
		lines, err := s.settings.load().FirstUsers()
		if err == nil {
			err = errorOf(s.execute(usersCommand("INIT", lines)))
		}
		if errors.Is(err, errStopped) {
			return
		}
		if err != nil && err.Error() != logged {
			logged = err.Error()
			s.log.Error("the users of aclfile are not in force: clients have to wait",
				"event", "acl_file", "file", file, "err", err)
		}
	}
}

// sleep returns false if ctx or the server ends first.
func (s *Server) sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-s.closing:
	case <-time.After(d):
		return true
	}
	return false
}

func (s *Server) takesWrites() bool {
	recent := s.node.Recent()
	return recent.Loading == nil && recent.Leader != ""
}

// A restart or a changed aclfile gives an administrator of Redis his rights back. Here the users are
// replicated, so he needs `redoubt reset-user`.

// logUsers names the way back, after a start and when the last administrator is gone.
func (s *Server) logUsers(before, now *acl.Users) {
	isFirst := before == s.starting || before.AreNew()
	switch {
	case !s.hasAdministrator(now) && (isFirst || s.hasAdministrator(before)):
		s.log.Warn("no user can log in and run ACL SETUSER: see redoubt help reset-user", "event", "users")
	case isFirst && !now.AreNew():
		s.log.Info("the cluster stores its users, and a restart does not change them: "+
			"if you are locked out, see redoubt help reset-user", "event", "users")
	}
}

func (s *Server) hasAdministrator(users *acl.Users) bool {
	spec, args := resolve("ACL", "SETUSER", "name")
	for _, u := range users.All() {
		u = u.WithRequirePass(s.settings.load().requirePass)
		hasPassword := u.NeedsNoPassword() || len(u.Passwords()) > 0
		if u.IsOn() && hasPassword && fsm.Denied(users, u.ID, spec, args).Reason == acl.Allowed {
			return true
		}
	}
	return false
}

// MakeAdministrator replaces a user by one with all rights and the password of this hash. The clients of
// the old user are disconnected. It tries until it succeeds, and returns false if the server or ctx ends
// first.
func (s *Server) MakeAdministrator(ctx context.Context, name, hash string) bool {
	var both fsm.Exec
	for _, words := range [][]string{
		{"ACL", "DELUSER", name}, {"ACL", "SETUSER", name, "on", "#" + hash, "~*", "&*", "+@all"},
	} {
		spec, args := resolve(words...)
		both.Commands = append(both.Commands, fsm.Command{User: acl.Node, Proto: 2, Spec: spec, Args: args})
	}
	for wait := firstUsersEvery; s.sleep(ctx, wait); {
		if !s.takesWrites() || s.isHeld.Load() { // the start may replace all users
			continue
		}
		reply := s.execute(fsm.Command{Proto: 2, Exec: &both})
		if bytes.HasSuffix(reply, []byte("+OK\r\n")) {
			return true
		}
		s.log.Warn("the user of redoubt reset-user was not created yet",
			"event", "reset_user", "reply", string(bytes.TrimSpace(reply)))
		wait = min(2*wait, time.Minute)
	}
	return false
}
