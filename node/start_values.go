package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"redoubt/fsm"
	"redoubt/internal/await"
	"redoubt/resp"
	"redoubt/wal"
)

// The settings of the cluster and its users are in the log. Redis takes them from its command line at each start.
// So a node does this with the values that it is given:
//
//   - A node that has always been alone puts them into force at each start.
//   - A single node whose state comes from a larger cluster or a backup takes only values that differ from those of
//     its last start. The others may be out of date for years.
//   - A founding member of a larger cluster proposes them once. They replace only defaults.
//   - Any other member takes none. A restart of one node must not change all.
//
// Each node then warns about the values that are not in force. start_users.go has the rules for users.

// lastStart is in a file of the data directory.
type lastStart struct {
	// Given has the settings by their names, and the values of start_users.go. A value is "" while a start
	// changes it.
	Given map[string]string `json:",omitempty"`
	// KeepsUsers: version 0.2.0 has kept users in place of those of the aclfile. An upgrade must not change that.
	KeepsUsers bool `json:",omitempty"`
	// IsFounder: the node has not proposed its values to its new cluster yet.
	IsFounder bool `json:",omitempty"`
}

const (
	maxMemory      = "maxmemory"
	evictionPolicy = "maxmemory-policy"
	automatic      = "auto"
)

// startRetry is the time between two attempts, for example while the disk is full.
const startRetry = 500 * time.Millisecond

// startValues are the values of this start.
type startValues struct {
	settings   map[string]string
	users      [][]byte
	now, saved lastStart
}

// areNone reports whether neither this start nor the last one was given a value.
func (v *startValues) areNone() bool {
	all := slices.AppendSeq(slices.Collect(maps.Values(v.now.Given)), maps.Values(v.saved.Given))
	return !slices.ContainsFunc(all, func(value string) bool { return value != notGiven })
}

// isEdited reports whether the last start had another value.
func (v *startValues) isEdited(name string) bool {
	before, was := v.saved.Given[name]
	now, is := v.now.Given[name]
	return was && (!is || before != now)
}

func (n *Node) dir() wal.Dir {
	return wal.Dir{Path: n.config.DataDir, FS: n.program.Disk, VolumeBytes: n.config.VolumeBytes}
}

func (n *Node) readStartValues() (v *startValues, err error) {
	v = &startValues{settings: n.config.ClusterSettings(), now: lastStart{Given: map[string]string{}}}
	for name, value := range v.settings {
		v.now.Given[name] = fmt.Sprintf("%q", value)
	}
	if n.config.Given(maxMemory) {
		v.now.Given[maxMemory] = fmt.Sprint(n.config.MaxMemoryBytes)
	}
	if v.users, err = n.config.FirstUsers(); err != nil {
		return v, err
	}
	n.noteUsers(v)
	if err := n.dir().LoadLastStart(&v.saved); errors.As(err, new(*wal.CorruptError)) {
		return v, err // load reports other errors of the directory
	}
	return v, nil
}

// takeStartValues is called when the node is open. Clients wait until it has succeeded, because an old password or
// an old policy must not stay in force. It repeats a command that is refused for now. Other errors stop the node.
func (n *Node) takeStartValues(ctx context.Context, v *startValues) error {
	if v.areNone() {
		return n.saveLastStart(v, v.now)
	}
	take := n.proposeToCluster
	if n.isSingle() {
		take = n.putIntoForce
	}
	err := take(ctx, v)
	for logged := ""; mayEnd(err) && await.Time(ctx, startRetry) == nil; err = take(ctx, v) {
		if err.Error() != logged {
			logged = err.Error()
			n.program.Log.Error("the settings and users of this start are not in force yet", "event", "config", "err", err)
		}
	}
	if err != nil {
		return err
	}
	return n.saveLastStart(v, v.now)
}

// admitClients takes the values of this start, and then lets clients in.
func (n *Node) admitClients(ctx context.Context, v *startValues, failed chan<- error) {
	if err := n.takeStartValues(ctx, v); err != nil {
		if ctx.Err() == nil {
			failed <- fmt.Errorf("the settings and users of this start: %w", err)
		}
		return
	}
	n.server.HoldClients(false)
	if await.Done(ctx, "the state", func() (bool, error) { return n.server.IsCurrent(), nil }) == nil {
		n.warnOfOtherValues(v)
		n.checkUsers(v)
	}
}

// mayEnd includes a command level that is too low, because the leader raises it soon after its election.
func mayEnd(err error) bool {
	return resp.IsUnavailable(err) || resp.ErrorCode(err) == "MISCONF" || errors.Is(err, resp.ErrorReply(resp.ErrLevel))
}

func (n *Node) isSingle() bool {
	s := n.handle.Recent()
	return len(s.Config.Members) == 1 && s.Config.Members[0].ID == s.ID
}

// hasAlwaysBeenAlone reports whether a single node never had other members, and was not restored.
func (n *Node) hasAlwaysBeenAlone() bool {
	return !n.isRestored && len(n.handle.Recent().Config.Removed) == 0
}

// putIntoForce writes only what differs, so most starts need no room on the disk.
func (n *Node) putIntoForce(ctx context.Context, v *startValues) error {
	if err := n.awaitState(ctx); err != nil {
		return err
	}
	settings := n.settingsToTake(v)
	if err := n.fitMaxMemory(ctx, settings); err != nil {
		return err
	}
	settings = n.notInForce(settings)
	if len(settings) > 0 {
		if err := n.beginChange(v, slices.Collect(maps.Keys(settings))...); err != nil {
			return err
		}
		if err := n.server.SetClusterSettings(settings, false); err != nil {
			return err
		}
	}
	return n.takeUsers(v)
}

// beginChange marks values as unknown before they change. After a crash, the next start sets them again.
func (n *Node) beginChange(v *startValues, names ...string) error {
	content := lastStart{Given: map[string]string{}, KeepsUsers: v.saved.KeepsUsers}
	maps.Copy(content.Given, v.saved.Given)
	for _, name := range names {
		content.Given[name] = ""
	}
	return n.saveLastStart(v, content)
}

// settingsToTake returns the settings to put into force. A setting that is no longer given gets its default.
func (n *Node) settingsToTake(v *startValues) map[string]string {
	wanted := map[string]string{}
	for name := range v.saved.Given {
		if text, ok := fsm.DefaultSetting(name); ok {
			wanted[name] = text
		}
	}
	maps.Copy(wanted, v.settings)
	if n.config.Given(maxMemory) {
		wanted[maxMemory] = automatic // the limit of this node
	}
	if !n.hasAlwaysBeenAlone() {
		maps.DeleteFunc(wanted, func(name, _ string) bool { return !v.isEdited(name) })
	}
	return wanted
}

// fitMaxMemory changes the settings to take, so that keys are evicted only as this start asks: not under an old
// limit, and not by an old policy under a lower limit.
func (n *Node) fitMaxMemory(ctx context.Context, wanted map[string]string) error {
	own, store := n.config.MaxMemoryBytes, n.handle.Status().Store
	isHighEnough := func(limit int64) bool {
		now := min(own, n.handle.Status().MaxDataBytes) // less if the disk is short
		return limit == 0 || now != 0 && limit >= now
	}
	limit := store.Settings.MaxMemoryBytes()
	policy, hasPolicy := wanted[evictionPolicy]
	if hasPolicy && !store.Settings.Has(evictionPolicy, policy) && !isHighEnough(limit) {
		wanted[maxMemory] = automatic
	}
	if wanted[maxMemory] == "" {
		return nil
	}
	if n.config.Given(maxMemory) && own != 0 && n.handle.Fullness().UsedBytes > own {
		wanted[maxMemory] = fmt.Sprint(own) // the limit of the nodes never drops below the data
		if !hasPolicy && limit != own {
			wanted[evictionPolicy], _ = fsm.DefaultSetting(evictionPolicy)
		}
	}
	if len(n.notInForce(wanted)) == 0 {
		return nil
	}
	return await.Done(ctx, "the limit of this start", func() (bool, error) { // the leader writes it at its next tick
		store := n.handle.Status().Store
		ofNodes := store.Settings.MaxMemoryOfNodes()
		mustFall := n.config.Given(maxMemory) && store.MemoryBytes <= own && (ofNodes == 0 || ofNodes > own)
		return isHighEnough(ofNodes) && !mustFall, nil
	})
}

func (n *Node) proposeToCluster(ctx context.Context, v *startValues) error {
	if (n.isFounder || v.saved.IsFounder) && len(v.settings) > 0 {
		return n.found(ctx, v)
	}
	return nil
}

func (n *Node) warnOfOtherValues(v *startValues) {
	other := n.notInForce(v.settings)
	settings := n.handle.Status().Store.Settings
	if own := n.config.MaxMemoryBytes; n.config.Given(maxMemory) && !settings.Has(maxMemory, automatic) {
		maps.Copy(other, n.notInForce(map[string]string{maxMemory: fmt.Sprint(own)}))
	}
	for _, name := range slices.Sorted(maps.Keys(other)) {
		n.program.Log.Warn("a value of this start is not in force, because the cluster has another: "+
			"to change that, run CONFIG SET on any node", "event", "config", "setting", name, "given", other[name])
	}
}

// found gives a new cluster its first values.
func (n *Node) found(ctx context.Context, v *startValues) error {
	if err := cmp.Or(n.saveLastStart(v, lastStart{IsFounder: true}), n.awaitState(ctx)); err != nil {
		return err
	}
	return n.server.SetClusterSettings(v.settings, true)
}

// awaitState returns when the node has the current state.
func (n *Node) awaitState(ctx context.Context) error {
	return await.Done(ctx, "the state", func() (bool, error) { return n.handle.Recent().CaughtUp, nil })
}

// notInForce returns those values that the cluster does not have.
func (n *Node) notInForce(values map[string]string) map[string]string {
	inForce, other := n.handle.Status().Store.Settings, maps.Clone(values)
	maps.DeleteFunc(other, inForce.Has)
	return other
}

func (n *Node) saveLastStart(v *startValues, content lastStart) error {
	if maps.Equal(content.Given, v.saved.Given) && content.KeepsUsers == v.saved.KeepsUsers &&
		content.IsFounder == v.saved.IsFounder {
		return nil
	}
	if err := n.dir().SaveLastStart(content); err != nil {
		return err
	}
	v.saved = content
	return nil
}
