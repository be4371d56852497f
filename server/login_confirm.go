package server

import (
	"crypto/sha256"
	"slices"
	"sync/atomic"
	"time"

	"redoubt/fsm/acl"
	"redoubt/fsm/command"
	"redoubt/raft"
	"redoubt/replica/batch"
	"redoubt/replica/machine"
	"redoubt/resp"
)

// A node that is cut off or has just started may know users that the cluster has changed since. So:
//
//  1. A session command first waits until the leader has confirmed the users, unless its row
//     is local or listens. Other commands are checked by the state machine.
//  2. A login without this confirmation is provisional. It is checked again before each command, and the
//     first command that needs a leader makes it final. So a login never fails because of an election.

// needsLeader reports whether rule 1 applies to a command with these arguments.
func (s *Server) needsLeader(cmd *servedCommand, args [][]byte) bool {
	switch cmd.spec.Name {
	case "redoubt|member":
		return !isWord(args[2], "list") && !isWord(args[2], "status")
	case "client|tracking": // BCAST shows the names of all changed keys
		return slices.ContainsFunc(args, func(arg []byte) bool { return isWord(arg, "bcast") })
	case "redoubt|backup": // an operator who repairs different states has stopped the other nodes
		return !isWord(args[len(args)-1], "local") || !s.node.Recent().Problems.Has(machine.ProblemDiverged)
	}
	return cmd.confirmed
}

// IsCurrent reports whether a leader has confirmed a read of this node a moment ago.
func (s *Server) IsCurrent() bool { return s.node.Recent().CaughtUp && !s.isStarting() }

// Confirm returns when the node knows the users that a read with this consistency would see. It waits
// for an election as a read does. The error is a resp.ErrorReply.
func (s *Server) Confirm(reads batch.Consistency) error {
	if s.isStarting() {
		return resp.ErrorReply(resp.ErrLoading)
	}
	return s.node.Confirm(reads)
}

// provisionalLogin is a login that the cluster has not confirmed.
type provisionalLogin struct {
	holds   func(*acl.Users) bool // these users would accept it too
	listens atomic.Bool           // the connection may get messages
}

// confirmation is what a connection knows about the confirmation of its user.
type confirmation struct {
	provisional atomic.Pointer[provisionalLogin] // nil: the login is final

	// The newest failure counts for the rest of its pipeline, so that a pipeline waits only once.
	failure     error
	failedReads batch.Consistency
	failedSince time.Time
}

// noteLogin records a new login. One that is not confirmed stays valid while holds is true.
func (c *conn) noteLogin(confirmed bool, holds func(*acl.Users) bool) {
	var p *provisionalLogin
	if !confirmed {
		p = &provisionalLogin{holds: holds}
		p.listens.Store(c.getsMessages())
	}
	c.confirmation.provisional.Store(p)
}

// noteOpenLogin is noteLogin for a client that needs no password. It never waits.
func (c *conn) noteOpenLogin() {
	c.noteLogin(c.server.IsCurrent(), func(users *acl.Users) bool {
		return users.Default().IsOn() && users.Default().NeedsNoPassword() // a later requirepass does not end it
	})
}

// confirmsNow is Confirm, but does not wait for a node that is known to be cut off or slow. Its status
// is needed most then.
func (s *Server) confirmsNow() bool {
	return s.IsCurrent() && s.Confirm(batch.ReadsLinearizable) == nil
}

// confirmPassword checks a password again that the known users accept. It returns the user, or nil.
func (c *conn) confirmPassword(name, password []byte) *acl.User {
	c.holdSlot()
	confirmed := c.server.confirmsNow()
	u := c.server.userWith(name, password)
	if u == nil {
		c.releaseSlot()
		return nil
	}
	id, hash, v := u.ID, sha256.Sum256(password), c.server.settings.load()
	c.noteLogin(confirmed, func(users *acl.Users) bool { return v.logsIn(users.ByID(id), hash) })
	return u
}

// revokeProvisional ends the listeners whose provisional login these users refuse.
func (s *Server) revokeProvisional(users *acl.Users) {
	for _, c := range s.connections() {
		if p := c.confirmation.provisional.Load(); p != nil && p.listens.Load() && !p.holds(users) {
			c.revoke()
		}
	}
}

// isConfirmed applies both rules. If it returns false, the client already has the error.
func (c *conn) isConfirmed(cmd *servedCommand, args [][]byte) bool {
	if cmd.spec.Flags&command.FlagNoAuth != 0 {
		return c.mayTryLogin(cmd, args)
	}
	p := c.confirmation.provisional.Load()
	if p == nil && !cmd.confirmed && !cmd.sometimesConfirmed {
		return true
	}
	if p != nil && cmd.listens {
		p.listens.Store(true) // before the users are loaded, so that no change is missed
	}
	reads, waits := c.confirmationFor(cmd, args, p != nil)
	if waits {
		if err := c.confirmUsers(reads); err != nil {
			c.reject(cmd, err.Error())
			return false
		}
	}
	if p != nil && (!p.holds(c.server.users.Load()) || waits && c.server.MayUse(c.user.Load(), c.db) != nil) {
		c.reject(cmd, resp.ErrNoAuth)
		c.enter(closing)
		return false
	}
	if waits && reads == batch.ReadsLinearizable {
		c.confirmation.provisional.Store(nil)
	}
	return !waits || cmd.spec.Class != command.Session || c.mayRun(cmd, args)
}

// mayTryLogin replies LOADING until the node knows the user. After WRONGPASS a client would give up.
func (c *conn) mayTryLogin(cmd *servedCommand, args [][]byte) bool {
	var name []byte
	if cmd.name == "auth" && len(args) == 3 {
		name = args[1]
	} else if cmd.name == "auth" {
		name = []byte(acl.DefaultUser)
	} else if cmd.name == "hello" {
		h, _ := parseHello(args, c.proto)
		name = h.user
	}
	if name == nil || !c.loading || c.server.knowsLogin(string(name)) {
		return true
	}
	c.reject(cmd, resp.ErrLoading)
	return false
}

// knowsLogin is for a node that loads. An operator needs requirepass most while the cluster has no leader.
func (s *Server) knowsLogin(name string) bool {
	v, users := s.settings.load(), s.users.Load()
	isDefault := name == acl.DefaultUser
	switch {
	case isDefault && v.RequirePass == "" && !v.HasFirstUsers():
		return true
	case isDefault && v.acceptsRequirePass(s.first) && v.acceptsRequirePass(users):
		return true
	}
	return users != s.starting && !s.isHeld.Load()
}

// confirmationFor returns how new the users must be for a command.
func (c *conn) confirmationFor(
	cmd *servedCommand, args [][]byte, isProvisional bool,
) (reads batch.Consistency, waits bool) {
	all := []queued{{cmd, args}}
	switch {
	case cmd.spec.KillsScript && c.multi == nil && !c.server.IsCurrent() && c.server.node.Recent().Role == raft.Leader:
		// The confirmation would wait behind the script. A leader with old users is deposed, so its script is lost anyway.
		return reads, false
	case c.multi != nil && cmd.name == "exec":
		all = c.multi.queue
	case c.multi != nil:
		return 0, false
	}
	for _, q := range all {
		class := q.cmd.spec.Class
		if c.server.needsLeader(q.cmd, q.args) ||
			isProvisional && (class == command.Write || class == command.Read && c.server.IsCurrent()) {
			return batch.ReadsLinearizable, true
		}
		waits = waits || isProvisional && class == command.Read
	}
	return c.consistency(), waits
}

func (c *conn) confirmUsers(reads batch.Consistency) error {
	f := &c.confirmation
	if f.failure == nil || f.failedReads != reads || !f.failedSince.Equal(c.since) {
		c.socket.Detach()
		began := time.Now()
		f.failure, f.failedReads, f.failedSince = c.server.Confirm(reads), reads, c.since
		if f.failure == nil && c.hasGivenUp(began) {
			f.failure = resp.ErrorReply(resp.ErrClosedInQueue) // all new connections of a late node wait here
		}
		c.readClock()
	}
	return f.failure
}
