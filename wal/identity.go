package wal

import (
	"crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"strings"

	"redoubt/raft"
)

// FormatVersion is the version of the data directory's format. This package reads and writes
// only this version.
const FormatVersion = 1

const (
	identityName  = "IDENTITY"
	highWaterName = "HIGHWATER"
	lockName      = "LOCK"
	ballastName   = "BALLAST"
	segmentsName  = "wal"
	snapshotsName = "snap"
	tornName      = "torn"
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
}

// NewIdentity returns the identity for a new data directory, with a random incarnation and a random
// id of the cluster.
func NewIdentity(node raft.NodeID, databases int) Identity {
	var incarnation [8]byte
	rand.Read(incarnation[:])
	return Identity{ClusterID: NewClusterID(), NodeID: node, Incarnation: binary.LittleEndian.Uint64(incarnation[:]) | 1, Databases: databases}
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
	path := d.path(identityName)
	data, err := readFile(d.FS, path)
	if errors.Is(err, fs.ErrNotExist) {
		for _, name := range []string{segmentsName, highWaterName, snapshotsName} {
			if _, _, err := d.FS.Stat(d.path(name)); err == nil {
				return Identity{}, false, corrupt(path, 0, "the file is missing, but %s exists", name)
			} else if !errors.Is(err, fs.ErrNotExist) {
				return Identity{}, false, fmt.Errorf("wal: %w", err)
			}
		}
		return Identity{}, false, nil
	}
	if err != nil {
		return Identity{}, false, fmt.Errorf("wal: %w", err)
	}
	var id Identity
	if err := Unseal(path, data, &id); err != nil {
		return Identity{}, false, err
	}
	if id.FormatVersion != FormatVersion {
		return Identity{}, false, newer(path, "format version %d, this program reads %d", id.FormatVersion, FormatVersion)
	}
	return id, true, id.validate()
}

// CreateIdentity writes id to a new data directory and makes it durable. If the directory has
// an identity already, the error is ErrIdentity.
func (d Dir) CreateIdentity(id Identity) error {
	return d.create(id, func() error {
		if _, exists, err := d.LoadIdentity(); err != nil {
			return err
		} else if exists {
			return fmt.Errorf("%w: %s already has an identity", ErrIdentity, d.Path)
		}
		return nil
	})
}

// create makes a data directory, which is locked while prepare runs. Its identity is written last:
// no node starts from a directory without one.
func (d Dir) create(id Identity, prepare func() error) error {
	id.FormatVersion = FormatVersion
	if err := id.validate(); err != nil {
		return err
	}
	if err := makeDir(d.FS, d.Path); err != nil {
		return fmt.Errorf("wal: %w", err)
	}
	if err := syncParents(d.FS, d.Path); err != nil {
		return fmt.Errorf("wal: %w", err)
	}
	held, err := d.lock(d.path(lockName))
	if err != nil {
		return err
	}
	defer held.Close()
	if err := prepare(); err != nil {
		return err
	}
	data, err := Seal(id)
	if err != nil {
		return err
	}
	if err := writeFile(d.FS, d.path(identityName), data); err != nil {
		return fmt.Errorf("wal: %w", err)
	}
	return nil
}

// check returns an error if id is not the identity that the caller expects.
func (id Identity) check(dir string, want Identity) error {
	if id.ClusterID != want.ClusterID || id.NodeID != want.NodeID || id.Incarnation != want.Incarnation {
		return fmt.Errorf("%w: %s belongs to node %s (incarnation %x) of cluster %s, not to node %s (incarnation %x) of cluster %s",
			ErrIdentity, dir, id.NodeID, id.Incarnation, id.ClusterID, want.NodeID, want.Incarnation, want.ClusterID)
	}
	return nil
}

const sealPrefix = "redoubt crc32c="

// Seal returns the content of a small file that is readable for humans and has a checksum: the first
// line contains the checksum of the rest, which is JSON.
func Seal(v any) ([]byte, error) {
	body, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return nil, fmt.Errorf("wal: %w", err)
	}
	body = append(body, '\n')
	return append(fmt.Appendf(nil, "%s%08x\n", sealPrefix, crc32.Checksum(body, castagnoli)), body...), nil
}

// Unseal reads what Seal has made. Path names it in errors, which are *CorruptError.
func Unseal(path string, data []byte, v any) error {
	head, body, _ := strings.Cut(string(data), "\n")
	if !strings.HasPrefix(head, sealPrefix) {
		return corrupt(path, 0, "the first line is not %q and a checksum", sealPrefix)
	}
	if sum := fmt.Sprintf("%08x", crc32.Checksum([]byte(body), castagnoli)); head[len(sealPrefix):] != sum {
		return corrupt(path, int64(len(sealPrefix)), "checksum failed")
	}
	if err := json.Unmarshal([]byte(body), v); err != nil {
		return corrupt(path, int64(len(head)+1), "%v", err)
	}
	return nil
}
