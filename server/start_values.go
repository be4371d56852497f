package server

import (
	"context"
	"maps"
	"slices"

	"redoubt/fsm"
	"redoubt/fsm/acl"
	"redoubt/internal/await"
	"redoubt/server/config"
)

// Settings of the cluster and users are in the log, but a user may give them at the start, as for Redis. Package
// node decides which of them go into the log.

// HoldClients makes clients get -LOADING, or ends that.
func (s *Server) HoldClients(isHeld bool) { s.isHeld.Store(isHeld) }

// awaitStart lets the commands of a single node wait for the values of the start, as they wait for its election.
// The node has loaded its data then, and clients of Redis expect no more -LOADING. All waits have one end.
func (c *conn) awaitStart() {
	s := c.server
	if !s.isHeld.Load() {
		return
	}
	if recent := s.node.Recent(); recent.Loading != nil || len(recent.Config.Members) != 1 {
		return
	}
	c.socket.Detach()
	ctx, cancel := context.WithDeadline(context.Background(), s.startDeadline())
	defer cancel()
	_ = await.Done(ctx, "the start", func() (bool, error) { // after an error the client gets -LOADING
		return !s.isStarting() || s.isClosing(), nil
	})
}

// isStarting reports whether clients must wait for settings or users.
func (s *Server) isStarting() bool { return s.isHeld.Load() || s.AwaitsUsers() }

// SetClusterSettings is CONFIG SET. With onlyDefaults, it keeps the settings that somebody has changed.
func (s *Server) SetClusterSettings(values map[string]string, onlyDefaults bool) error {
	args := [][]byte{[]byte("SET")}
	if onlyDefaults {
		args = append(args, []byte("INIT"))
	}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		args = append(args, []byte(name), []byte(values[name]))
	}
	return errorOf(s.execute(commandOf(0, "REDOUBT", args...)))
}

// firstUsers returns the users that the start names. After an error, with which the node does not start, nobody
// can log in.
func firstUsers(v *values) *acl.Users {
	lines, err := v.FirstUsers()
	if err != nil {
		return nobody()
	}
	return parseUsers(lines, false)
}

func parseUsers(lines [][]byte, allChannels bool) *acl.Users {
	users, err := config.ParseUsers(lines, acl.Options{AllChannels: allChannels})
	if err != nil {
		return nobody()
	}
	return users
}

func nobody() *acl.Users {
	users, _ := fsm.NewUsers().Set(acl.DefaultUser, []string{"off"}, acl.Options{})
	return users
}

// HasUsers reports whether ReplaceUsers is needless.
func (s *Server) HasUsers(lines [][]byte) bool {
	settings, v := s.node.Status().Store.Settings, s.settings.load()
	wanted, stored := parseUsers(lines, settings.Has("acl-pubsub-default", "allchannels")), s.users.Load()
	// Version 0.2.0 has accepted requirepass beside the passwords of these lines. Its clients may use both.
	mayKeepBoth := stored.Default().TakesRequirePass() && !(v.AsRedis && v.HasNoPeers)
	return wanted.File(nil) == stored.File(nil) &&
		(wanted.Default().TakesRequirePass() == stored.Default().TakesRequirePass() || mayKeepBoth)
}

// HasOpenUsers reports whether the users that the node knows let clients in without a login.
func (s *Server) HasOpenUsers() bool { return s.settings.load().areOpen(s.users.Load()) }

// IsOpenToAll reports whether the node has its current users, and these let other machines in without a login.
func (s *Server) IsOpenToAll() bool {
	return s.IsCurrent() && s.HasOpenUsers() && s.settings.load().IsExposed()
}

// HasOpenFirstUsers is HasOpenUsers for the users that the start names.
func (s *Server) HasOpenFirstUsers() bool { return s.settings.load().areOpen(s.first) }

// FirstUsersRestrict reports whether the users that the start names restrict the clients.
func (s *Server) FirstUsersRestrict() bool { return s.first.Restrict() }

// IgnoresRequirePass reports whether the node has a requirepass, and only the stored users keep it out of force.
func (s *Server) IgnoresRequirePass() bool {
	return s.settings.load().RequirePass != "" && s.first.Default().TakesRequirePass() &&
		!s.users.Load().Default().TakesRequirePass()
}

// RefusesRequirePass reports whether the node has a requirepass, but the default user is on and has only others.
func (s *Server) RefusesRequirePass() bool {
	v, users := s.settings.load(), s.users.Load()
	return v.RequirePass != "" && users.Default().IsOn() && !v.acceptsRequirePass(users)
}

// UserNames returns the names of the users that the node knows.
func (s *Server) UserNames() (names []string) {
	for _, u := range s.users.Load().All() {
		names = append(names, u.Name)
	}
	return names
}

// UsersImage returns the users for fsm.Store.ImportUsers.
func (s *Server) UsersImage() []byte { return s.users.Load().AppendTo(nil) }

// ReplaceUsers is ACL LOAD with these lines.
func (s *Server) ReplaceUsers(lines [][]byte) error {
	return errorOf(s.execute(usersCommand("LOAD", append(slices.Clip(lines), nil)))) // it needs one line
}
