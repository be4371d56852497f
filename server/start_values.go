package server

import (
	"maps"
	"slices"

	"redoubt/fsm"
	"redoubt/fsm/acl"
	"redoubt/server/config"
)

// Settings of the cluster and users are in the log, but a user may give them at the start, as for Redis. Package
// node decides which of them go into the log.

// HoldClients makes clients get -LOADING, or ends that.
func (s *Server) HoldClients(isHeld bool) { s.isHeld.Store(isHeld) }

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

// HasUsers reports whether ReplaceUsers would change nothing.
func (s *Server) HasUsers(lines [][]byte) bool {
	settings := s.node.Status().Store.Settings
	options := acl.Options{Level: fsm.HighestLevel, AllChannels: settings.Has("acl-pubsub-default", "allchannels")}
	wanted, err := config.ParseUsers(lines, options)
	return err == nil && wanted.File() == s.users.Load().File()
}

// NeedsPasswordWith is what NeedsPassword would report after ReplaceUsers.
func (s *Server) NeedsPasswordWith(lines [][]byte) bool {
	wanted, err := config.ParseUsers(lines, acl.Options{Level: fsm.HighestLevel})
	return err != nil || needsPassword(wanted, s.settings.load())
}

// ReplaceUsers is ACL LOAD with these lines.
func (s *Server) ReplaceUsers(lines [][]byte) error {
	return errorOf(s.execute(usersCommand("LOAD", append(slices.Clip(lines), nil)))) // it needs one line
}
