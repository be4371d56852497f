package wal

import (
	"cmp"
	"crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"slices"

	"redoubt/raft"
)

// FormatVersion is the version of the data directory's format. This package reads and writes
// only this version.
const FormatVersion = 1

const (
	identityName  = "IDENTITY"
	pendingName   = "NEW-IDENTITY" + tempSuffix // the identity while the first snapshot is written
	restoringName = "RESTORING"                 // marks a restore that has not ended
	highWaterName = "HIGHWATER"
	lockName      = "LOCK"
	ballastName   = "BALLAST"
	reserveName   = "RESERVE"
	inodesName    = "inodes"
	segmentsName  = "wal"
	snapshotsName = "snap"
	tornName      = "torn"
)

// ResetUserName is a file in the data directory. It has the name of a user and the hash of a password.
// The node turns it into an ordinary log entry. A change of the log or of a snapshot would make the
// state of this node differ from the others.
const ResetUserName = "RESET-USER"

// ChangesName is the directory of the feed of changes.
const ChangesName = "changes"

const (
	lastStartName   = "LAST-START"
	accessesName    = "ACCESSES"
	redisRecordName = "REDIS-FILES"
)

// Identity says which node and cluster a data directory belongs to. It is written when the
// directory is created, and by every Recover.
type Identity struct {
	ClusterID     string // 32 hexadecimal digits
	NodeID        raft.NodeID
	Incarnation   uint64 // random, never 0; identifies this directory, see package raft
	FormatVersion int    // filled in by CreateIdentity
	// Databases is the number of databases. Replies of commands depend on it, so it is the same
	// on all nodes and never changes.
	Databases int
	// Bootstrap is the configuration before the first entry of the log. It is empty if the node
	// joined an existing cluster.
	Bootstrap raft.Configuration
	// Recovery is nil unless Recover created the cluster.
	Recovery *Recovery `json:",omitempty"`
	// IsRestored: the first state came from a backup.
	IsRestored bool `json:",omitempty"`
}

// NewIdentity returns the identity for a new data directory, with a random incarnation and a random
// id of the cluster.
func NewIdentity(node raft.NodeID, databases int) Identity {
	var incarnation [8]byte
	rand.Read(incarnation[:])
	return Identity{
		ClusterID:   NewClusterID(),
		NodeID:      node,
		Incarnation: binary.LittleEndian.Uint64(incarnation[:]) | 1,
		Databases:   databases,
	}
}

// NewClusterID returns a random id.
func NewClusterID() string {
	var id [16]byte
	rand.Read(id[:])
	return hex.EncodeToString(id[:])
}

func (id Identity) validate() error {
	if _, err := hex.DecodeString(id.ClusterID); err != nil || len(id.ClusterID) != 32 {
		return fmt.Errorf("%w: cluster id %q is not 32 hexadecimal digits", ErrIdentity, id.ClusterID)
	}
	if id.NodeID == "" || len(id.NodeID) > maxNodeIDBytes {
		return fmt.Errorf("%w: node id %q is empty or too long", ErrIdentity, id.NodeID)
	}
	if id.Incarnation == 0 {
		return fmt.Errorf("%w: incarnation is 0", ErrIdentity)
	}
	if r := id.Recovery; r != nil {
		if _, err := raft.DecodeConfiguration(r.Config.Append(nil)); err != nil {
			return fmt.Errorf("%w: recovery: %w", ErrIdentity, err)
		}
	}
	return nil
}

// LoadIdentity returns the identity of a data directory. It returns false if the directory is
// new and has none.
func (d Dir) LoadIdentity() (Identity, bool, error) {
	var id Identity
	exists, err := d.load(identityName, &id)
	if err != nil {
		return Identity{}, false, err
	}
	if !exists {
		_, err := d.checkNew()
		return Identity{}, false, cmp.Or(err, d.checkNoRestore())
	}
	if id.FormatVersion != FormatVersion {
		return Identity{}, false, newer(d.path(identityName), "format version %d, this program reads %d",
			id.FormatVersion, FormatVersion)
	}
	return id, true, id.validate()
}

// checkNew returns an error if a directory without an identity has data, so that it must have lost its
// identity. It accepts the snapshot of an unfinished CreateWithFiles, and reports it.
func (d Dir) checkNew() (isUnfinished bool, err error) {
	for _, name := range []string{segmentsName, highWaterName, snapshotsName} {
		if isOwn, err := d.isOwn(name); err != nil {
			return false, wrap(err)
		} else if !isOwn {
			continue
		}
		if _, _, err := d.FS.Stat(d.path(pendingName)); err != nil || name != snapshotsName {
			return false, corrupt(d.path(identityName), 0,
				"the file is missing, but %s exists (if that is not from redoubt, choose another data directory)", name)
		}
		isUnfinished = true
	}
	return isUnfinished, nil
}

// isOwn reports whether a file or directory exists and comes from a node. The data directory may be the working
// directory of a user, with other directories of these names. An empty directory of the log has lost its files.
func (d Dir) isOwn(name string) (bool, error) {
	_, isDir, err := d.FS.Stat(d.path(name))
	if err != nil || !isDir {
		return err == nil, ignoreMissing(err)
	}
	files, err := d.FS.ReadDir(d.path(name))
	return slices.ContainsFunc(files, holdsState) || len(files) == 0 && name == segmentsName, err
}

// identity is LoadIdentity for a directory that must have one.
func (d Dir) identity() (Identity, error) {
	id, exists, err := d.LoadIdentity()
	if err == nil && !exists {
		err = fmt.Errorf("%w: %s has none", ErrIdentity, d.Path)
	}
	return id, err
}

// CreateIdentity writes id to a new data directory and makes it durable. If the directory has
// an identity already, the error is ErrIdentity.
func (d Dir) CreateIdentity(id Identity) error {
	return d.create(id, func(id Identity) error { return wrap(d.store(identityName, id)) })
}

// create makes a data directory, which is locked while fill runs. fill must write the identity last:
// no node starts from a directory without one.
func (d Dir) create(id Identity, fill func(Identity) error) error {
	id.FormatVersion = FormatVersion
	if err := id.validate(); err != nil {
		return err
	}
	if err := MakeDir(d.FS, d.Path); err != nil {
		return wrap(err)
	}
	if err := syncParents(d.FS, d.Path); err != nil {
		return wrap(err)
	}
	return d.inNewDir(func() error { return fill(id) })
}

// inNewDir takes the lock, and calls change after makeNew.
func (d Dir) inNewDir(change func() error) error {
	held, err := d.lock(d.path(lockName))
	if err != nil {
		return err
	}
	defer held.Close()
	if err := d.makeNew(); err != nil {
		return err
	}
	return change()
}

// makeNew removes the snapshot of an unfinished CreateWithFiles. It refuses a directory with other data.
func (d Dir) makeNew() error {
	if exists, err := d.load(identityName, new(Identity)); err != nil {
		return err
	} else if exists {
		return fmt.Errorf("%w: %s already has an identity", ErrIdentity, d.Path)
	}
	if isUnfinished, err := d.checkNew(); !isUnfinished {
		return err
	}
	return wrap(removeState(d.FS, d.path(snapshotsName)))
}

// check returns an error if id is not the identity that the caller expects.
func (id Identity) check(dir string, want Identity) error {
	if id.ClusterID != want.ClusterID || id.NodeID != want.NodeID || id.Incarnation != want.Incarnation {
		return fmt.Errorf(
			"%w: %s belongs to node %s (incarnation %x) of cluster %s, not to node %s (incarnation %x) of cluster %s",
			ErrIdentity, dir, id.NodeID, id.Incarnation, id.ClusterID, want.NodeID, want.Incarnation, want.ClusterID)
	}
	return nil
}
