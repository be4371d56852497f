package main

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"syscall"

	"redoubt/config"
	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica"
	"redoubt/wal"
)

// ownIdentity returns the identity in the data directory, if there is one.
func ownIdentity(c *config.Settings, dir wal.Dir) (id wal.Identity, found bool, err error) {
	if id, found, err = dir.LoadIdentity(); found && err == nil {
		if !isNameOf(id.NodeID, c.ID) {
			return id, false, fmt.Errorf("%w: %s belongs to node %s, not to %s", wal.ErrIdentity, c.DataDir, id.NodeID, c.ID)
		}
		if id.Databases != c.Databases {
			return id, false, fmt.Errorf("%w: %s was created with --databases %d, which cannot be changed to %d", wal.ErrIdentity, c.DataDir, id.Databases, c.Databases)
		}
	}
	return id, found, err
}

// newIdentity creates the identity of a node without data. The node starts a new cluster or joins a
// running one.
func newIdentity(ctx context.Context, c *config.Settings, log *slog.Logger) (id wal.Identity, err error) {
	id = wal.NewIdentity(raft.NodeID(c.ID), c.Databases)
	id.Bootstrap = c.Bootstrap
	own := *c
	j := &joiner{config: &own, id: id, log: log}
	isNew := !c.Joins()
	if isNew && c.LostData == config.ReplaceLost && len(c.Bootstrap.Members) > 1 {
		if isNew, err = j.isNewCluster(ctx); err != nil {
			return id, err
		}
	}
	if isNew {
		id.ClusterID = clusterID(c)
		return id, nil
	}
	id.ClusterID, err = j.join(ctx, joinPatience)
	id.NodeID, id.Bootstrap = own.Self.ID, raft.Configuration{}
	c.JoinedLevel = own.JoinedLevel
	return id, err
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

// exitCode returns separate codes for a failed disk, a full disk, a refused node and a version that
// is too old.
func exitCode(err error) int {
	var damaged *wal.CorruptError
	if errors.As(err, &damaged) {
		return exitDisk
	}
	if errors.Is(err, fsm.ErrLevel) || errors.Is(err, wal.ErrNewer) {
		return exitLevel
	}
	if wal.IsFull(err) {
		return exitFull
	}
	for _, disk := range []error{wal.ErrPoisoned, syscall.EIO, syscall.EROFS} {
		if errors.Is(err, disk) {
			return exitDisk
		}
	}
	for _, refused := range []error{wal.ErrIdentity, replica.ErrRefused, replica.ErrDiverged} {
		if errors.Is(err, refused) {
			return exitRefused
		}
	}
	return exitError
}
