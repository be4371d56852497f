package node

import (
	"context"
	"fmt"
	"io"
	"time"

	"redoubt/admin/transfer"
	"redoubt/fsm/rdb"
	"redoubt/internal/await"
	"redoubt/node/redisdir"
	"redoubt/replica/machine"
	"redoubt/server"
)

// redisFiles joins the server, which decides when to write a file of Redis, and the directory, which writes it.
type redisFiles struct {
	*redisdir.Dir
	node *Node
}

func newRedisFiles(n *Node) redisFiles {
	return redisFiles{node: n, Dir: redisdir.New(redisdir.Config{
		Own: n.dir(), Files: transfer.VolumeOptions(n.config.RedisFiles()),
		IsOfRedis: n.config.AsRedis, Log: n.program.Log,
	})}
}

// Has implements server.RedisFiles. A member of a larger cluster is in the place of no Redis.
func (f redisFiles) Has(file server.RedisFile) bool {
	c := f.node.config
	return c.AsRedis && f.node.isSingle() && (file == server.RDBFile || c.RedisFiles().AppendOnly == "yes")
}

// Write implements server.RedisFiles.
func (f redisFiles) Write(ctx context.Context, file server.RedisFile) error {
	if file == server.AOFFile {
		return f.WriteAOF(ctx, stateSource{f.node})
	}
	return f.WriteRDB(ctx, stateSource{f.node})
}

// stateSource is the redisdir.Source of an open node.
type stateSource struct{ node *Node }

func (s stateSource) History() string               { return s.node.handle.History() }
func (s stateSource) MakeDiskRoom(bytes int64) bool { return s.node.handle.MakeDiskRoom(bytes) }

func (s stateSource) SnapshotReserveBytes() int64 {
	status := s.node.handle.Status()
	return status.SnapshotReserveBytes()
}

func (s stateSource) WriteRDB(ctx context.Context, d rdb.Dialect, w io.Writer) (uint64, error) {
	return s.node.server.WriteRDB(ctx, d, w)
}

// stopAndHandOver is a clean stop, after which a Redis can continue with all data.
func (n *Node) stopAndHandOver() error {
	n.server.Stopping()
	hasAll, saveErr := false, error(nil)
	if n.replica.Recent().Loading == nil {
		hasAll, saveErr = n.server.SaveAtStop()
	}
	if err := n.shutdown(); err != nil {
		return err
	}
	if hasAll {
		if err := n.redis.HandOver(); err != nil {
			return err
		}
	}
	if saveErr != nil {
		return fmt.Errorf("the node has all its data, but a Redis in this directory may get older ones: %w", saveErr)
	}
	if n.redis.Has(server.RDBFile) && !hasAll && n.redis.Volume() != nil {
		n.program.Log.Warn("the node stops without saving, so a Redis in this directory may get older data",
			"event", "stop")
	}
	return nil
}

// showChangedFiles shows a problem while somebody else has written a file of Redis. It returns when ctx ends.
func (n *Node) showChangedFiles(ctx context.Context) {
	const name = "redis_files_changed"
	for await.Time(ctx, 5*time.Second) == nil {
		if n.replica.Recent().Loading != nil {
			continue
		}
		if err := n.redis.Check(n.handle.History()); err != nil {
			n.replica.Raise(machine.Problem{Name: name, Text: err.Error()})
		} else if n.replica.Recent().Problems.Has(name) {
			n.replica.Resolve(name)
		}
	}
}
