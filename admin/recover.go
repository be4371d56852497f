package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"redoubt/admin/convert"
	"redoubt/internal/heap"
	"redoubt/raft"
	"redoubt/replica"
	"redoubt/server/config"
	"redoubt/wal"
)

// Recovery makes one surviving node the only member of a new cluster.
type Recovery struct {
	DataDir        string
	ID             string   // name of the node, as a check
	Compare        []string // data directories of the other surviving nodes
	Addr, PeerAddr string   // "" = the address in the log
	DryRun         bool
	Force          bool        // recover even if there is a better way
	Confirm        func() bool // asks the user before the first change
}

// Run describes to w what may be lost, recovers the node, and lists the next steps.
func (r *Recovery) Run(ctx context.Context, w io.Writer) error {
	if err := refuseLink(r.DataDir); err != nil {
		return err
	}
	chosen, err := inspect(r.DataDir)
	if err != nil {
		return err
	}
	if !config.IsNameOf(chosen.id.NodeID, r.ID) {
		return fmt.Errorf("data directory %s belongs to node %s, not to %s", r.DataDir, chosen.id.NodeID, r.ID)
	}
	all := []*survivor{chosen}
	for _, path := range r.Compare {
		other, err := inspect(strings.TrimSpace(path))
		if err != nil {
			return fmt.Errorf("--compare: %w", err)
		}
		all = append(all, other)
	}
	if err := sameCluster(all); err != nil {
		return err
	}
	chosen.describe(w)
	if len(all) > 1 {
		describeLogs(w, all)
	}
	alone, err := r.newConfiguration(chosen)
	if err != nil {
		return err
	}
	if err := refuse(all); err != nil && !r.Force {
		return err
	}
	chosen.describeLoss(w)
	converter, err := chosen.findConverter()
	if err != nil {
		return err
	}
	if r.DryRun {
		fmt.Fprintf(w, "Nothing was changed: this was a dry run.\n")
		return nil
	}
	if !r.Confirm() {
		return errors.New("nothing was changed")
	}
	if converter != nil {
		fmt.Fprintf(w, "%s converts the log of commands first.\n", convert.Name)
		converter.HeapBytes = heap.LimitBytes()
		if err := converter.Run(ctx, r.DataDir); err != nil {
			return err
		}
	}
	id, err := replica.Recover(chosen.dir, chosen.id, chosen.found, wal.NewClusterID(), alone)
	if err != nil {
		return err
	}
	describeNext(w, &id, r.DataDir)
	return nil
}

// findConverter returns nil if the log needs none now. The converter refuses a log that has lost its end, so the start
// after the recovery converts that.
func (s *survivor) findConverter() (*convert.Converter, error) {
	if s.found.LostEnd != nil {
		return nil, nil
	}
	if isNeeded, err := convert.IsNeeded(s.dir, 0); !isNeeded {
		return nil, err
	}
	return convert.Find()
}

// refuseLink refuses a data directory that is a symbolic link. A user who has copied only the link
// may think that it is a copy, but recovering it would change the original.
func refuseLink(dataDir string) error {
	path := filepath.Clean(dataDir) // with "DIR/", Lstat would follow the link
	info, err := os.Lstat(path)
	if err != nil || info.Mode()&fs.ModeSymlink == 0 {
		return err
	}
	real, err := filepath.EvalSymlinks(path)
	if err != nil {
		return err
	}
	return fmt.Errorf("%s is a link to %s: to recover that directory, use --data-dir %s", path, real, shellWord(real))
}

func (r *Recovery) newConfiguration(s *survivor) (raft.Configuration, error) {
	m := s.member(s.id.NodeID)
	if r.Addr != "" {
		m.Addr, m.PeerAddr = r.Addr, r.PeerAddr
	}
	m.Incarnation = s.id.Incarnation
	config, err := s.config.Alone(m)
	if err != nil {
		return config, fmt.Errorf("%w: members that are added later would refuse it; recover another node", err)
	}
	if m.Addr == "" {
		return config, fmt.Errorf("%s is not a member in the log: set its address with --announce", m.ID)
	}
	return config, nil
}

// refuse returns an error if there is a better way than to recover this node.
func refuse(all []*survivor) error {
	chosen := all[0]
	for _, s := range all[1:] {
		if compareLogs(s, chosen) < 0 {
			return fmt.Errorf("%s in %s has a better log: recover that node, or use --force", s.id.NodeID, s.dir.Path)
		}
	}
	here := func(m raft.Member) bool {
		return slices.ContainsFunc(all, func(s *survivor) bool {
			isMember := s.id.NodeID == m.ID && (m.Incarnation == 0 || m.Incarnation == s.id.Incarnation)
			return isMember && s.found.LostEnd == nil && s.found.Runs.Stale == "" // others do not start
		})
	}
	if !chosen.config.HasQuorum(here) {
		return nil
	}
	if len(all) == 1 {
		return fmt.Errorf("%s alone is a majority of the voters: start it, there is nothing to recover",
			chosen.id.NodeID)
	}
	return errors.New("these nodes are a majority of the voters: start them, and no data is lost. " +
		"If they do not start, use --force")
}

// sameCluster checks that the directories belong to different nodes of one cluster.
func sameCluster(all []*survivor) error {
	for i, s := range all {
		if s.id.ClusterID != all[0].id.ClusterID {
			return fmt.Errorf("%s belongs to cluster %s, but %s to cluster %s",
				s.dir.Path, s.id.ClusterID, all[0].dir.Path, all[0].id.ClusterID)
		}
		for _, other := range all[:i] {
			if s.id.NodeID == other.id.NodeID {
				return fmt.Errorf("%s and %s both belong to node %s", other.dir.Path, s.dir.Path, s.id.NodeID)
			}
		}
	}
	return nil
}

// compareLogs compares logs as an election does (§5.4.1). The better log comes first.
func compareLogs(a, b *survivor) int {
	return cmp.Or(cmp.Compare(b.term, a.term), cmp.Compare(b.index, a.index))
}
