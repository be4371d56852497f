package server

import (
	"bytes"
	"context"
	"time"

	"redoubt/fsm"
	"redoubt/fsm/acl"
)

// A restart or a changed aclfile gives an administrator of Redis his rights back. Here the users are
// replicated, so he needs `redoubt reset-user`.

// logUsers names the way back, after a start and when the last administrator is gone.
func (s *Server) logUsers(before, now *acl.Users) {
	isFirst := before == s.starting || before.AreNew()
	switch {
	case !s.hasAdministrator(now) && (isFirst || s.hasAdministrator(before)):
		s.log.Warn("no user can log in and run ACL SETUSER: see redoubt help reset-user", "event", "users")
	case isFirst && !now.AreNew():
		s.log.Info("the cluster stores its users, and a restart does not change them: if you are locked out, see redoubt help reset-user", "event", "users")
	}
}

func (s *Server) hasAdministrator(users *acl.Users) bool {
	spec, args := resolve("ACL", "SETUSER", "name")
	for _, u := range users.All() {
		hasPassword := u.NeedsNoPassword() || len(u.Passwords()) > 0 || u == users.Default() && s.settings.load().RequirePass != ""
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
	for _, words := range [][]string{{"ACL", "DELUSER", name}, {"ACL", "SETUSER", name, "on", "#" + hash, "~*", "&*", "+@all"}} {
		spec, args := resolve(words...)
		both.Commands = append(both.Commands, fsm.Command{User: acl.Node, Proto: 2, Spec: spec, Args: args})
	}
	for wait := firstUsersEvery; s.sleep(ctx, wait); {
		if !s.takesWrites() {
			continue
		}
		reply := s.execute(fsm.Command{Proto: 2, Exec: &both})
		if bytes.HasSuffix(reply, []byte("+OK\r\n")) {
			return true
		}
		s.log.Warn("the user of redoubt reset-user was not created yet", "event", "reset_user", "reply", string(bytes.TrimSpace(reply)))
		wait = min(2*wait, time.Minute)
	}
	return false
}
