package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"

	"redoubt/admin/backup"
	"redoubt/admin/convert"
	"redoubt/fsm"
	"redoubt/raft"
	"redoubt/replica/applier"
	"redoubt/wal"
)

// Restoration creates the data directory of the only member of a new cluster from a backup.
type Restoration struct {
	From           backup.Moment
	DataDir        string // must be empty or not exist
	ID             string
	Addr, PeerAddr string
}

// Run creates the directory, and lists the next steps on w.
func (r *Restoration) Run(ctx context.Context, w io.Writer) error {
	files, err := filesOf(r.DataDir)
	if errors.Is(err, fs.ErrNotExist) {
		files = wal.OS()
	} else if err != nil {
		return err
	}
	dir := wal.Dir{Path: r.DataDir, FS: files}
	if err := dir.BeginRestore(); err != nil {
		return err
	}
	replay, err := r.From.Load(ctx)
	switch refusal, _ := errors.AsType[*convert.Error](err); {
	case errors.Is(err, applier.ErrDiverged):
		return fmt.Errorf("%w; --ignore-hashes restores the result of the replay", err)
	case errors.Is(err, fsm.ErrOldLevel), refusal != nil && refusal.ExitCode == convert.ExitVersion:
		return errors.Join(err, dir.CancelRestore()) // 0.2.0 may have to restore them, and it needs an empty directory
	case err != nil:
		return err
	}
	for _, damage := range replay.Damage() {
		fmt.Fprintf(w, "WARNING: %v. This restore did without that file.\n", damage)
	}
	if err := replay.Contradiction(); err != nil {
		fmt.Fprintf(w, "WARNING: %v. Some keys may differ from what clients saw.\n", err)
	}
	id := wal.NewIdentity(raft.NodeID(r.ID), replay.Databases())
	id.Bootstrap, err = (&raft.Configuration{}).Alone(raft.Member{
		ID:          id.NodeID,
		Addr:        r.Addr,
		PeerAddr:    r.PeerAddr,
		Incarnation: id.Incarnation,
	})
	if err != nil {
		return err
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := replay.Write(dir, id); err != nil {
		return err
	}
	fmt.Fprintf(w, `Restored: %v, state hash %016x
Node %s is the only member of the new cluster %s. The backup was made from cluster %s.

`, replay.Now(), replay.Store().Hash(), r.ID, id.ClusterID, replay.Cluster())
	describeStart(w, 1, &id, id.Bootstrap.Members[0], r.DataDir, "its old name or a new one")
	return nil
}
