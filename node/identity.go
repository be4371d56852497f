package node

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"slices"

	"redoubt/server/config"
	"redoubt/wal"
)

// errDatabases is a wal.ErrIdentity: the directory has another number of databases than the settings.
var errDatabases = fmt.Errorf("%w", wal.ErrIdentity)

// ownIdentity returns the identity in the data directory, if there is one.
func ownIdentity(c *config.Settings, dir wal.Dir) (id wal.Identity, found bool, err error) {
	if id, found, err = dir.LoadIdentity(); found && err == nil {
		if !config.IsNameOf(id.NodeID, c.ID) {
			return id, false, fmt.Errorf("%w: %s belongs to node %s, not to %s",
				wal.ErrIdentity, c.DataDir, id.NodeID, c.ID)
		}
		if id.Databases != c.Databases {
			return id, false, fmt.Errorf("%w: %s was created with --databases %d, which cannot be changed to %d",
				errDatabases, c.DataDir, id.Databases, c.Databases)
		}
	}
	return id, found, err
}

// identity returns the identity for a node without data. The node starts a new cluster or joins a
// running one.
func (j *joiner) identity(ctx context.Context) (id wal.Identity, err error) {
	c := j.config
	id = j.id
	isNew := !c.Joins()
	if isNew && (c.InitAddr != "" || c.LostData == config.ReplaceLost && len(c.Bootstrap.Members) > 1) {
		if isNew, err = j.isNewCluster(ctx); err != nil {
			return id, err
		}
	} else if isNew && c.Join != "" {
		isNew = !slices.ContainsFunc(c.JoinAddrs(), j.knowsLeader)
		if isNew {
			j.log.Warn("no address of --join knows a leader, so this node starts the cluster of --cluster. "+
				"To join a running one instead, empty the data directory and start again", "event", "join")
		}
	}
	if isNew {
		id.ClusterID, id.Bootstrap = clusterID(c), c.Bootstrap
		return id, nil
	}
	id.ClusterID, err = j.join(ctx, joinTimeout)
	id.NodeID = j.self.ID
	return id, err
}

// Other nodes recognise a node without data by these texts, so they never change.
const (
	taskJoin = "joins the cluster"
	taskAsk  = "asks whether its cluster exists"
)

// task describes what a node without data does first.
func (j *joiner) task() string {
	if j.config.Joins() {
		return taskJoin
	}
	return taskAsk
}

// clusterID is a hash of the settings that must be the same on all members, so that nodes with
// other settings refuse each other. A single node gets a random id.
func clusterID(c *config.Settings) string {
	if len(c.Bootstrap.Members) == 1 {
		return wal.NewClusterID()
	}
	h := sha256.New()
	fmt.Fprintf(h, "databases=%d\n", c.Databases)
	for _, m := range c.Bootstrap.Members {
		fmt.Fprintf(h, "%s=%s@%s\n", m.ID, m.Addr, m.PeerAddr)
	}
	return hex.EncodeToString(h.Sum(nil)[:16])
}

func randomUint64() uint64 {
	var b [8]byte
	rand.Read(b[:])
	return binary.LittleEndian.Uint64(b[:])
}
