package node

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"redoubt/fsm"
	"redoubt/internal/await"
)

// The settings of the cluster and its users are in the log. Redis takes them from its command line at each start.
// So a node does this with the values that it is given:
//
//   - A single node puts them into force at each start. A setting that is no longer given gets its default.
//   - A founding member of a larger cluster proposes them once. They replace only defaults.
//   - Any other member warns about values that are not in force. A restart of one node must not change all.

// lastStartName is a file in the data directory. A node that was never given such values has none.
const lastStartName = "LAST-START"

// lastStart is the content of that file.
type lastStart struct {
	Settings []string `json:",omitempty"` // the names that were given
	Users    string   `json:",omitempty"` // a hash of the users that were given
	// IsFounder: the node has not proposed its values to its new cluster yet.
	IsFounder bool `json:",omitempty"`
}

// maxFounderWait is how long clients wait for the first values when the cluster has a leader. These need command
// level 4, which a cluster reaches only when all members run.
const maxFounderWait = 5 * time.Second

// startValues are the values of this start.
type startValues struct {
	settings map[string]string
	users    [][]byte
	now      lastStart
	before   lastStart
}

// readStartValues returns nil if there is nothing to do.
func (n *Node) readStartValues() (*startValues, error) {
	c := n.config
	v := &startValues{settings: c.ClusterSettings()}
	v.now.Settings = slices.Sorted(maps.Keys(v.settings))
	text, err := os.ReadFile(filepath.Join(c.DataDir, lastStartName))
	if err == nil {
		_ = json.Unmarshal(text, &v.before) // a crash may leave a part, which is like a missing file
	} else if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.ENOTDIR) {
		return nil, err
	}
	switch {
	case !c.UsersFollowTheStart():
		v.before.Users = ""
	case c.HasFirstUsers():
		if v.users, err = c.FirstUsers(); err != nil {
			return nil, err
		}
		v.now.Users = fmt.Sprintf("%x", sha256.Sum256(bytes.Join(v.users, []byte("\n"))))
	}
	if len(v.settings)+len(v.before.Settings) == 0 && v.now.Users+v.before.Users == "" {
		return nil, nil
	}
	return v, nil
}

// takeStartValues is called when the node is open.
func (n *Node) takeStartValues(ctx context.Context, v *startValues) {
	defer n.server.HoldClients(false)
	if v == nil {
		return
	}
	var err error
	if n.isSingle() {
		err = n.putIntoForce(ctx, v)
	} else {
		v.before.IsFounder = v.before.IsFounder || n.isFounder
		err = n.proposeToCluster(ctx, v)
	}
	if err == nil {
		err = n.writeLastStart(v.now)
	}
	if err != nil && ctx.Err() == nil {
		n.program.Log.Error("the settings and users of this start may not be in force", "event", "config", "err", err)
	}
}

func (n *Node) isSingle() bool {
	s := n.handle.Recent()
	return len(s.Config.Members) == 1 && s.Config.Members[0].ID == s.ID
}

func (n *Node) putIntoForce(ctx context.Context, v *startValues) error {
	if err := n.awaitLevel(ctx, fsm.Level4); err != nil {
		return err
	}
	wanted := maps.Clone(v.settings)
	for _, name := range v.before.Settings {
		if text, ok := fsm.DefaultSetting(name); ok && !slices.Contains(v.now.Settings, name) {
			wanted[name] = text
		}
	}
	if changed := n.notInForce(wanted); len(changed) > 0 { // a start must not need room on the disk
		if err := n.server.SetClusterSettings(ctx, changed, false); err != nil {
			return err
		}
	}
	if v.now.Users == v.before.Users {
		return nil
	}
	return n.server.ReplaceUsers(ctx, v.users)
}

func (n *Node) proposeToCluster(ctx context.Context, v *startValues) error {
	if v.before.IsFounder && len(v.settings) > 0 {
		if err := n.found(ctx, v); err != nil {
			return err
		}
	}
	n.server.HoldClients(false)
	if err := n.awaitLevel(ctx, fsm.LowestLevel); err != nil {
		return err
	}
	other := n.notInForce(v.settings)
	for _, name := range slices.Sorted(maps.Keys(other)) {
		n.program.Log.Warn("a value of this start is not in force, because the cluster has another: "+
			"to change that, run CONFIG SET on any node", "event", "config", "setting", name, "given", other[name])
	}
	if v.before.Users != "" && v.now.Users != v.before.Users {
		n.program.Log.Warn("the users of this start are not in force, because the cluster has its own: "+
			"to change them, run ACL SETUSER or ACL LOAD on any node", "event", "config")
		v.now.Users = v.before.Users // so the next start warns again
	}
	return nil
}

// found gives a new cluster its first values.
func (n *Node) found(ctx context.Context, v *startValues) error {
	if err := n.writeLastStart(v.before); err != nil { // a restart before the end begins again
		return err
	}
	if err := n.awaitLevel(ctx, fsm.LowestLevel); err != nil {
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
	return n.server.SetClusterSettings(ctx, v.settings, true)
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

func (n *Node) writeLastStart(content lastStart) error {
	text, _ := json.Marshal(content) // it has only strings and a bool
	return writeIfChanged(filepath.Join(n.config.DataDir, lastStartName), string(text)+"\n")
}
