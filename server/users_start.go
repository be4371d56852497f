package server

import (
	"context"
	"errors"
	"strings"
	"time"

	"redoubt/fsm"
	"redoubt/fsm/acl"
	"redoubt/server/config"
)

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

// awaitsUsers reports whether a new cluster does not have the users of aclfile yet.
func (s *Server) awaitsUsers() bool {
	return s.users.Load() == s.starting && s.settings.load().ACLFile != ""
}

// firstUsersEvery is the time between two attempts to write the first users into the log.
const firstUsersEvery = 50 * time.Millisecond

// TakeFirstUsers writes the users of aclfile into the log of a new cluster. Clients must wait
// meanwhile. It returns when the node knows the users, or when ctx ends.
func (s *Server) TakeFirstUsers(ctx context.Context) {
	for logged := ""; s.awaitsUsers() && s.sleep(ctx, firstUsersEvery); {
		if !s.takesWrites() {
			continue
		}
		file := s.settings.load().ACLFile
		lines, err := config.ReadUsers(file)
		if err == nil {
			err = errorOf(s.execute(usersCommand("INIT", lines)))
		}
		if errors.Is(err, errStopped) {
			return
		}
		if err != nil && err.Error() != logged {
			logged = err.Error()
			s.log.Error("the users of aclfile are not in force: clients have to wait", "event", "acl_file", "file", file, "err", err)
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
