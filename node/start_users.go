package node

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"

	"redoubt/fsm"
	"redoubt/server/config"
)

// The names in lastStart.Given for what a start says about users. Their values are hashes.
const (
	allUsers    = "users" // only if config.Settings.UsersFollowTheStart
	usersFile   = "aclfile"
	requirePass = "requirepass"
	// notGiven is the value of the last two if the start lacks them. Version 0.2.0 has noted neither, so a
	// missing name means "unknown". Therefore an upgrade replaces no users.
	notGiven = "none"
)

// noteUsers adds what the start says about users to v.now.
func (n *Node) noteUsers(v *startValues) {
	hash := func(text []byte) string { return fmt.Sprintf("%x", sha256.Sum256(text)) }
	users, given := hash(bytes.Join(v.users, []byte("\n"))), v.now.Given
	given[usersFile], given[requirePass] = notGiven, notGiven
	if n.config.UsersFollowTheStart() {
		given[allUsers] = users
	}
	if n.config.ACLFile != "" {
		given[usersFile] = users
	}
	if n.config.RequirePass != "" {
		given[requirePass] = hash([]byte(n.config.RequirePass))
	}
}

// takeUsers puts the users and the password of this start into force on a single node.
func (n *Node) takeUsers(ctx context.Context, v *startValues) error {
	if !n.replacesUsers(v) {
		v.now.KeepsUsers = v.saved.KeepsUsers && n.config.HasFirstUsers()
		isCurrent := n.hasAlwaysBeenAlone() || v.isEdited(requirePass)
		if n.server.IgnoresRequirePass() && (isCurrent || n.server.HasOpenUsers()) {
			return n.server.TakeRequirePass()
		}
		return nil
	}
	if n.server.HasUsers(v.users) {
		return nil
	}
	if err := n.awaitLevel(ctx, fsm.HighestLevel); err != nil { // an older one would read the users differently
		return err
	}
	if err := n.beginChange(v, allUsers); err != nil {
		return err
	}
	if !n.server.AwaitsUsers() {
		n.program.Log.Warn("the users of this start replace those of the data directory", "event", "config")
	}
	return n.server.ReplaceUsers(v.users)
}

// replacesUsers reports whether the users of this start replace those of a single node. A start that names no users
// has only the default user.
func (n *Node) replacesUsers(v *startValues) bool {
	isAlone := n.hasAlwaysBeenAlone() && !v.saved.KeepsUsers
	if !n.config.HasFirstUsers() {
		return n.locksOutOldUsers(v) || isAlone && v.isEdited(allUsers)
	}
	wasOpen, wouldBeOpen := n.server.HasOpenUsers(), n.server.HasOpenFirstUsers()
	switch {
	case wasOpen && !wouldBeOpen, isAlone && n.config.UsersFollowTheStart():
		return true
	case wouldBeOpen && !wasOpen && !isAlone: // the users of this start may be out of date
		return false
	}
	return n.locksOutOldUsers(v) || v.isEdited(allUsers) || v.isEdited(usersFile)
}

// locksOutOldUsers reports whether a new requirepass ends the stored users. Anybody may have made them while the
// node had none. As redis-server, each new password does so, because Redis keeps no users.
func (n *Node) locksOutOldUsers(v *startValues) bool {
	return n.config.RequirePass != "" && v.isEdited(requirePass) &&
		(v.saved.Given[requirePass] == notGiven || n.config.AsRedis && n.hasAlwaysBeenAlone())
}

// checkUsers is called when the node has the current users. A start with requirepass never leaves its node open,
// not even in a cluster.
func (n *Node) checkUsers(v *startValues) {
	log := n.program.Log
	if n.settings.Current().RequirePass != "" && n.server.HasOpenUsers() {
		if err := n.server.TakeRequirePass(); err != nil {
			log.Error("requirepass is not in force, and clients need no password", "event", "config", "err", err)
		}
	}
	if n.server.RefusesRequirePass() {
		log.Warn("requirepass is not in force, because the default user has passwords of its own: "+
			"to change them, run CONFIG SET requirepass or ACL SETUSER default on any node", "event", "config")
	}
	if n.server.IsOpenToAll() {
		log.Warn(config.OpenToAllWarning+config.OpenToAllAdvice, "event", "config")
	}
	if n.config.UsersFollowTheStart() && !n.server.HasUsers(v.users) {
		log.Warn("the users of this start are not in force, because the cluster has its own: "+
			"to change them, run ACL SETUSER or ACL LOAD on any node", "event", "config")
	}
}
