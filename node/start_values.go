package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"time"

	"redoubt/fsm"
	"redoubt/internal/await"
	"redoubt/resp"
	"redoubt/wal"
)

// The settings of the cluster and its users are in the log. Redis takes them from its command line at each start.
// So a node does this with the values that it is given:
//
//   - A single node puts them into force at each start. A setting that is no longer given gets its default.
//   - A founding member of a larger cluster proposes them once. They replace only defaults.
//   - Any other member warns about values that are not in force. A restart of one node must not change all.
//     A node that is left alone keeps this rule, because its values may be out of date for years.

// lastStart is in a file of the data directory. A node that was never given such values has none.
type lastStart struct {
	Settings []string `json:",omitempty"` // the names that were given
	HasUsers bool     `json:",omitempty"`
	// IsFounder: the node has not proposed its values to its new cluster yet.
	IsFounder bool `json:",omitempty"`
	// WasMember: the node has started in a larger cluster.
	WasMember bool `json:",omitempty"`
}

const (
	// maxFounderWait is how long clients wait for the first values when the cluster has a leader. These need
	// command level 4, which a cluster reaches only when all members run.
	maxFounderWait = 5 * time.Second
	// startRetry is the time between two attempts, for example while the disk is full.
	startRetry = 500 * time.Millisecond
)

// startValues are the values of this start.
type startValues struct {
	settings   map[string]string
	now, saved lastStart
}

func (n *Node) dir() wal.Dir { return wal.Dir{Path: n.config.DataDir, FS: n.program.Disk} }

// readStartValues returns nil if there is nothing to do.
func (n *Node) readStartValues() (*startValues, error) {
	v := &startValues{settings: n.config.ClusterSettings()}
	v.now = lastStart{Settings: slices.Sorted(maps.Keys(v.settings)), HasUsers: n.config.UsersFollowTheStart()}
	if err := n.dir().LoadLastStart(&v.saved); errors.As(err, new(*wal.CorruptError)) {
		return nil, err // load reports other errors of the directory
	}
	if len(v.now.Settings)+len(v.saved.Settings) == 0 && !v.now.HasUsers && !v.saved.HasUsers {
		return nil, nil
	}
	return v, nil
}

// takeStartValues is called when the node is open. Clients wait until it has succeeded, because an old password or
// an old policy must not stay in force. It repeats a command that is refused for now. Other errors stop the node.
func (n *Node) takeStartValues(ctx context.Context, v *startValues, failed chan<- error) {
	if v == nil {
		return
	}
	take := n.putIntoForce
	if v.saved.WasMember || n.isRecovered || !n.isSingle() {
		take, v.now.WasMember = n.proposeToCluster, true
	}
	err := take(ctx, v)
	for logged := ""; mayEnd(err) && await.Time(ctx, startRetry) == nil; err = take(ctx, v) {
		if err.Error() != logged {
			logged = err.Error()
			n.program.Log.Error("the settings and users of this start are not in force yet", "event", "config", "err", err)
		}
	}
	if err == nil {
		err = n.saveLastStart(v, v.now)
	}
	if err == nil {
		n.server.HoldClients(false)
	} else if ctx.Err() == nil {
		failed <- fmt.Errorf("the settings and users of this start: %w", err)
	}
}

func mayEnd(err error) bool { return resp.IsUnavailable(err) || resp.ErrorCode(err) == "MISCONF" }

func (n *Node) isSingle() bool {
	s := n.handle.Recent()
	return len(s.Config.Members) == 1 && s.Config.Members[0].ID == s.ID
}

// putIntoForce writes only what differs, so most starts need no room on the disk.
func (n *Node) putIntoForce(ctx context.Context, v *startValues) error {
	if err := n.awaitLevel(ctx, fsm.Level4); err != nil {
		return err
	}
	if n.keepsOwnUsers(v) {
		v.now.HasUsers = false
		n.program.Log.Warn("the users of aclfile are not in force, because the data directory has others: "+
			"run ACL LOAD to take those of the file, or ACL SAVE to keep these", "event", "config")
	}
	wanted := maps.Clone(v.settings)
	for _, name := range v.saved.Settings {
		if text, ok := fsm.DefaultSetting(name); ok && !slices.Contains(v.now.Settings, name) {
			wanted[name] = text
		}
	}
	// After a crash, the next start must know of all that this one may have changed.
	both := lastStart{Settings: slices.Sorted(maps.Keys(wanted)), HasUsers: v.now.HasUsers || v.saved.HasUsers}
	if err := n.saveLastStart(v, both); err != nil {
		return err
	}
	if changed := n.notInForce(wanted); len(changed) > 0 {
		if err := n.raiseMaxMemory(ctx, changed); err != nil {
			return err
		}
		if err := n.server.SetClusterSettings(changed, false); err != nil {
			return err
		}
	}
	if !both.HasUsers {
		return nil
	}
	users, err := n.config.FirstUsers()
	if err != nil || n.server.HasUsers(users) {
		return err
	}
	return n.server.ReplaceUsers(users)
}

// raiseMaxMemory makes sure that a new policy does not evict under an old limit that is lower than this start's.
// It may add maxmemory to the changed settings.
func (n *Node) raiseMaxMemory(ctx context.Context, changed map[string]string) error {
	own := n.config.MaxMemoryBytes
	isHighEnough := func() (bool, error) {
		settings := n.handle.Status().Store.Settings
		limit := settings.MaxMemoryBytes()
		return limit == 0 || own != 0 && limit >= own, nil
	}
	if ok, _ := isHighEnough(); ok || changed["maxmemory-policy"] == "" {
		return nil
	}
	if settings := n.handle.Status().Store.Settings; settings.Has("maxmemory", "auto") {
		return await.Done(ctx, "the limit of this start", isHighEnough) // the leader writes it at its next tick
	}
	changed["maxmemory"] = strconv.FormatInt(own, 10)
	return nil
}

// keepsOwnUsers reports whether the state has users that have never followed the aclfile. Version 0.1.0 promised
// to keep them, and the image passes the same flags to redis-server now. But a file that asks for a login always
// wins over an open node.
func (n *Node) keepsOwnUsers(v *startValues) bool {
	if !v.now.HasUsers || v.saved.HasUsers || n.config.ACLFile == "" || n.server.AwaitsUsers() {
		return false
	}
	users, err := n.config.FirstUsers()
	return err == nil && !n.server.HasUsers(users) && !n.server.IsMoreOpenThan(users)
}

func (n *Node) proposeToCluster(ctx context.Context, v *startValues) error {
	if (n.isFounder || v.saved.IsFounder) && len(v.settings) > 0 {
		if err := n.found(ctx, v); err != nil {
			return err
		}
	}
	n.server.HoldClients(false)
	if err := await.Done(ctx, "the state", func() (bool, error) { return n.server.IsCurrent(), nil }); err != nil {
		return err
	}
	other := n.notInForce(v.settings)
	for _, name := range slices.Sorted(maps.Keys(other)) {
		n.program.Log.Warn("a value of this start is not in force, because the cluster has another: "+
			"to change that, run CONFIG SET on any node", "event", "config", "setting", name, "given", other[name])
	}
	if users, err := n.config.FirstUsers(); err == nil && v.now.HasUsers && !n.server.HasUsers(users) {
		n.program.Log.Warn("the users of this start are not in force, because the cluster has its own: "+
			"to change them, run ACL SETUSER or ACL LOAD on any node", "event", "config")
	}
	return nil
}

// found gives a new cluster its first values.
func (n *Node) found(ctx context.Context, v *startValues) error {
	if err := cmp.Or(n.saveLastStart(v, lastStart{IsFounder: true, WasMember: true}), n.awaitLevel(ctx, fsm.LowestLevel)); err != nil {
		return err
	}
	release := time.AfterFunc(maxFounderWait, func() {
		n.server.HoldClients(false)
		n.program.Log.Warn("the settings of this start wait until all members run", "event", "config")
	})
	defer release.Stop()
	if err := n.awaitLevel(ctx, fsm.Level4); err != nil {
		return err
	}
	return n.server.SetClusterSettings(v.settings, true)
}

// awaitLevel returns when the node has the current state, and that has a command level.
func (n *Node) awaitLevel(ctx context.Context, level uint64) error {
	return await.Done(ctx, "the command level", func() (bool, error) {
		s := n.handle.Recent()
		return s.CaughtUp && s.Level >= level, nil
	})
}

// notInForce returns those values that the cluster does not have.
func (n *Node) notInForce(values map[string]string) map[string]string {
	inForce, other := n.handle.Status().Store.Settings, maps.Clone(values)
	maps.DeleteFunc(other, inForce.Has)
	return other
}

func (n *Node) saveLastStart(v *startValues, content lastStart) error {
	if reflect.DeepEqual(content, v.saved) {
		return nil
	}
	if err := n.dir().SaveLastStart(content); err != nil {
		return err
	}
	v.saved = content
	return nil
}
