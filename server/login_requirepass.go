package server

import (
	"slices"

	"redoubt/fsm/acl"
	"redoubt/fsm/command"
	"redoubt/server/config"
)

// Package acl says when requirepass is a password of the default user. This file keeps the commands that replace
// that password in line with it, so that the old one ends, wherever it came from.

// defaultUser returns the default user that is in force on this node.
func (v *values) defaultUser(users *acl.Users) *acl.User {
	return users.Default().WithRequirePass(v.requirePass)
}

// acceptsRequirePass reports whether the node has a requirepass, and the default user logs in with it.
func (v *values) acceptsRequirePass(users *acl.Users) bool {
	return v.RequirePass != "" && v.defaultUser(users).Accepts([]byte(v.RequirePass))
}

// endingRequirePass returns the arguments of a command for the log. If the command removes passwords of the default
// user, requirepass first becomes an ordinary password. The state machine does not know it otherwise.
func (s *Server) endingRequirePass(spec *command.Spec, args [][]byte) [][]byte {
	inner, innerArgs := spec.Inner(args)
	if inner == nil {
		inner, innerArgs = spec, args
	}
	if inner.Name != "acl|setuser" || string(innerArgs[2]) != acl.DefaultUser {
		return args
	}
	own, modifiers := s.settings.load().requirePass, innerArgs[3:]
	if own == nil || !slices.ContainsFunc(modifiers, acl.RemovesPasswords) {
		return args
	}
	return slices.Concat(args[:len(args)-len(modifiers)], [][]byte{[]byte(own.End())}, modifiers)
}

// followRequirePass is called before CONFIG SET changes the settings of this node. If the cluster stores passwords
// of the default user, the new one replaces them on all nodes. Otherwise the setting is enough.
func (s *Server) followRequirePass(before, after *config.Settings, namesRequirePass bool) error {
	stored := s.users.Load().Default()
	if stored.TakesRequirePass() && stored.NeedsNoPassword() {
		return nil
	}
	var modifiers []string
	switch isNew := after.RequirePass != before.RequirePass; {
	case isNew && after.RequirePass == "": // with TakeRequirePass, other nodes would accept a password that has ended
		return s.setDefaultUser("nopass")
	case isNew, namesRequirePass && after.RequirePass != "" && !stored.TakesRequirePass():
		modifiers = []string{acl.EndRequirePass, "resetpass", ">" + after.RequirePass}
	case stored.TakesRequirePass() || stored.NeedsNoPassword() || after.RequirePassSecond == before.RequirePassSecond:
		return nil
	case before.RequirePassSecond != "" && before.RequirePassSecond != after.RequirePass:
		modifiers = []string{">" + before.RequirePassSecond, "<" + before.RequirePassSecond} // it may be gone
	}
	if after.RequirePassSecond != "" {
		modifiers = append(modifiers, ">"+after.RequirePassSecond)
	}
	return s.setDefaultUser(modifiers...)
}

// TakeRequirePass removes the stored passwords of the default user. It then has the requirepass of each node.
func (s *Server) TakeRequirePass() error { return s.setDefaultUser("nopass", acl.TakeRequirePass) }

func (s *Server) setDefaultUser(modifiers ...string) error {
	args := [][]byte{[]byte("SETUSER"), []byte(acl.DefaultUser)}
	for _, m := range modifiers {
		args = append(args, []byte(m))
	}
	return errorOf(s.execute(commandOf(0, "ACL", acl.HashPasswords(args)...)))
}
