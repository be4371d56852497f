package fsm

import (
	"math"

	"redoubt/fsm/acl"
	"redoubt/fsm/keyspace"
	"redoubt/fsm/registry"
	"redoubt/fsm/search"
	"redoubt/fsm/search/index"
	"redoubt/resp"
)

// The node asks these questions about indexes outside of any command. The answers never wait for the disk.

// RefusalOfIndex returns the error that a query gets for a name or an alias, or "". args is a command of the user that
// gives out documents of this index.
func (s *Store) RefusalOfIndex(user uint64, name string, args [][]byte) (errText string) {
	d := s.indexes.Named(name)
	if d == nil {
		return search.NoSuchIndex([]byte(name))
	}
	request := aclRequest(registry.Commands.LookupArgs(args), args)
	isAllowed, _ := s.users.HasPrefixes(s.users.ByID(user), request, d.Prefixes, acl.Read)
	if !isAllowed {
		return resp.ErrNoPermKey
	}
	return ""
}

// IndexStats contains the numbers of one index, or of several.
type IndexStats struct {
	Name               string // "": all indexes that Stats does not name
	Indexes, Backfills int    // how many the numbers cover, and how many of these have a backfill

	Documents, Failures, Unindexed int // see index.Stats and index.Index.Unindexed
	PinnedBytes, RowBytes          int64
	ShareLeft                      float64 // of the keys, for the backfill that is most behind
}

// Add makes the numbers cover other indexes too.
func (x *IndexStats) Add(other IndexStats) {
	x.Indexes += other.Indexes
	x.Backfills += other.Backfills
	x.Documents += other.Documents
	x.Failures += other.Failures
	x.Unindexed += other.Unindexed
	x.PinnedBytes += other.PinnedBytes
	x.RowBytes += other.RowBytes
	x.ShareLeft = max(x.ShareLeft, other.ShareLeft)
}

// Each name in Stats becomes several series of metrics. So their number and their length have limits.
const maxNamedIndexes, maxIndexNameBytes = 100, 256

// indexStats returns the first indexes by name, and then the sum of the others.
func (s *Store) indexStats() (all []IndexStats) {
	cursors := map[string]keyspace.Place{}
	for _, b := range s.indexes.Backfills() {
		cursors[b.Name] = b.Cursor
	}
	var others IndexStats
	for _, d := range s.indexes.Definitions() {
		head, unindexed := index.StatsOf(s.space, s.indexDB(), d)
		size := index.SizeOf(s.space, s.indexDB(), d)
		x := IndexStats{
			Name: d.Name, Indexes: 1, Documents: head.Documents, Failures: head.Failures, Unindexed: unindexed,
			PinnedBytes: size.PinnedBytes, RowBytes: size.RowBytes,
		}
		if cursor, isRunning := cursors[d.Name]; isRunning {
			x.Backfills, x.ShareLeft = 1, float64(math.MaxUint32-cursor)/math.MaxUint32
		}
		if len(all) < maxNamedIndexes && 0 < len(d.Name) && len(d.Name) <= maxIndexNameBytes {
			all = append(all, x)
		} else {
			others.Add(x)
		}
	}
	if others.Indexes > 0 {
		all = append(all, others)
	}
	return all
}
