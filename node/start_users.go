package node

import (
	"bytes"
	"crypto/sha256"
	"fmt"

	"redoubt/server/config"
)

// The names in lastStart.Given for what a start says about users. Their values are hashes.
const (
	allUsers    = "users" // only if config.Settings.UsersFollowTheStart
	usersFile   = "aclfile"
	requirePass = "requirepass"
	// livePass is the requirepass from the newest CONFIG SET. Only the saved values have it.
	livePass = "requirepass of CONFIG SET"
	// notGiven is the value of usersFile and requirePass if the start lacks them. Version 0.2.0 has noted neither,
	// so a missing name means "unknown". Therefore an upgrade replaces no users.
	notGiven = "none"
)

func hashOf(text []byte) string { return fmt.Sprintf("%x", sha256.Sum256(text)) }

// noteUsers adds what the start says about users to v.now.
func (n *Node) noteUsers(v *startValues) {
	users, given := hashOf(bytes.Join(v.users, []byte("\n"))), v.now.Given
	given[usersFile], given[requirePass] = notGiven, notGiven
	if n.config.UsersFollowTheStart() {
		given[allUsers] = users
	}
	if n.config.ACLFile != "" {
		given[usersFile] = users
	}
	if n.config.RequirePass != "" {
		given[requirePass] = hashOf([]byte(n.config.RequirePass))
	}
}

// noteRequirePass is called by CONFIG SET. The user will write that password into the settings of the next start.
func (n *Node) noteRequirePass(password string) {
	n.notingRequirePass.Lock()
	defer n.notingRequirePass.Unlock()
	var saved lastStart
	err := n.dir().LoadLastStart(&saved)
	if err == nil && saved.Given != nil {
		saved.Given[livePass] = hashOf([]byte(password))
		err = n.dir().SaveLastStart(saved)
	}
	if err != nil {
		n.program.Log.Warn("a start with the new requirepass may remove the stored users",
			"event", "config", "err", err)
	}
}

// takeUsers puts the users and the password of this start into force on a single node.
func (n *Node) takeUsers(v *startValues) error {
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
	if err := n.beginChange(v, allUsers); err != nil {
		return err
	}
	if !n.server.AwaitsUsers() {
		n.program.Log.Warn("the users of this start replace those of the data directory", "event", "config",
			"before", n.server.UserNames())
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
// node had none. As redis-server, each new password does so, because Redis keeps no users. The password that was in
// force before the start is not new.
func (n *Node) locksOutOldUsers(v *startValues) bool {
	if n.config.RequirePass == "" || !v.isEdited(requirePass) {
		return false
	}
	isNew := v.saved.Given[livePass] != v.now.Given[requirePass]
	return v.saved.Given[requirePass] == notGiven || isNew && n.config.AsRedis && n.hasAlwaysBeenAlone()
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
