package server

import (
	"context"
	"maps"
	"slices"

	"redoubt/fsm"
	"redoubt/resp"
)

// Settings of the cluster and users are in the log, but a user may give them at the start, as for Redis. Package
// node decides which of them go into the log.

// HoldClients makes clients get -LOADING, or ends that.
func (s *Server) HoldClients(isHeld bool) { s.isHeld.Store(isHeld) }

// isStarting reports whether clients must wait for settings or users.
func (s *Server) isStarting() bool { return s.isHeld.Load() || s.awaitsUsers() }

// SetClusterSettings is CONFIG SET. With onlyDefaults, it keeps the settings that somebody has changed.
func (s *Server) SetClusterSettings(ctx context.Context, values map[string]string, onlyDefaults bool) error {
	args := [][]byte{[]byte("SET")}
	if onlyDefaults {
		args = append(args, []byte("INIT"))
	}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		args = append(args, []byte(name), []byte(values[name]))
	}
	return s.executeUntilCertain(ctx, commandOf(0, "REDOUBT", args...))
}

// ReplaceUsers is ACL LOAD with these lines.
func (s *Server) ReplaceUsers(ctx context.Context, lines [][]byte) error {
	return s.executeUntilCertain(ctx, usersCommand("LOAD", append(slices.Clip(lines), nil))) // it needs one line
}

// executeUntilCertain repeats a command while the cluster has no leader. It may be executed more than once.
func (s *Server) executeUntilCertain(ctx context.Context, c fsm.Command) error {
	for {
		err := errorOf(s.execute(c))
		isPassing := slices.Contains([]string{"CLUSTERDOWN", "TRYAGAIN", "UNCERTAIN"}, resp.ErrorCode(err))
		if !isPassing || !s.sleep(ctx, firstUsersEvery) {
			return err
		}
	}
}
