package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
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
	node       *Node
	wereBehind bool // at the start, see redisdir.Dir.IsBehind
}

func newRedisFiles(n *Node) redisFiles {
	c := redisdir.Config{
		Own: n.dir(), Files: transfer.VolumeOptions(n.config.RedisFiles()),
		IsOfRedis: n.config.AsRedis, Log: n.program.Log,
	}
	if n.config.ReplacesValkey {
		// Nothing tells its version. These files have the backlens of 9.1, and a header that all versions accept.
		c.Dialect = rdb.Redis88
	}
	dir := redisdir.New(c)
	return redisFiles{Dir: dir, node: n, wereBehind: n.config.AsRedis && dir.IsBehind()}
}

// WereBehind implements server.RedisFiles.
func (f redisFiles) WereBehind() bool { return f.wereBehind }

// Has implements server.RedisFiles. A member of a larger cluster is in the place of no Redis.
func (f redisFiles) Has(file server.RedisFile) bool {
	c := f.node.settings.Current()
	return c.AsRedis && f.node.isSingle() && (file == server.RDBFile || c.WritesAOF())
}

// Write implements server.RedisFiles. A stop has no later chance. So if it lacks room beside the old file, a snapshot
// frees that of the log.
func (f redisFiles) Write(ctx context.Context, file server.RedisFile) error {
	write := f.WriteRDB
	if file == server.AOFFile {
		write = f.WriteAOF
	}
	err := write(ctx, stateSource{f.node})
	if errors.Is(err, redisdir.ErrNoRoom) && f.node.isHandingOver.Load() && f.node.handle.TakeSnapshot(ctx) == nil {
		return write(ctx, stateSource{f.node})
	}
	return err
}

// WriteInSpareRoom implements server.RedisFiles.
func (f redisFiles) WriteInSpareRoom(ctx context.Context) error {
	return f.WriteRDB(ctx, spareRoomSource{stateSource{f.node}})
}

// dumps is replica.Config.Dumps. Its first call may come before the members are known.
func (f redisFiles) dumps() (d machine.Dumps) {
	c := f.node.settings.Current()
	if !c.AsRedis || len(f.node.handle.Recent().Config.Members) > 1 {
		return d
	}
	if c.SavesAtStop() {
		d.Count++
	}
	if c.WritesAOF() {
		d.Count++
	}
	d.Bytes, d.WritingBytes = f.WrittenBytes()
	return d
}

// stateSource is the redisdir.Source of an open node.
type stateSource struct{ node *Node }

func (s stateSource) History() string               { return s.node.handle.History() }
func (s stateSource) MakeDiskRoom(bytes int64) bool { return s.node.handle.MakeDiskRoom(bytes) }
func (s stateSource) DataBytes() int64              { return s.node.handle.Recent().Disk.DataBytes }

// SnapshotReserveBytes is 0 during a stop, because the way back to Redis then matters more.
func (s stateSource) SnapshotReserveBytes() int64 {
	if s.node.isHandingOver.Load() {
		return 0
	}
	status := s.node.handle.Status()
	return status.SnapshotReserveBytes()
}

func (s stateSource) WriteRDB(ctx context.Context, d rdb.Dialect, w io.Writer) (uint64, error) {
	return s.node.server.WriteRDB(ctx, d, w)
}

// spareRoomSource never lends the room of the next snapshot, not even until the old file is deleted. The node would
// refuse writes meanwhile, although nobody has asked for this file.
type spareRoomSource struct{ stateSource }

func (s spareRoomSource) SnapshotReserveBytes() int64 { return 0 } // MakeDiskRoom has it

func (s spareRoomSource) MakeDiskRoom(bytes int64) bool {
	return s.stateSource.MakeDiskRoom(max(bytes, 0) + s.node.handle.Recent().SnapshotReserveBytes())
}

// stopAndHandOver is a clean stop, after which a Redis can continue with all data.
func (n *Node) stopAndHandOver() error {
	n.server.Stopping()
	if n.replica.Recent().Loading != nil {
		return cmp.Or(n.shutdown(), n.errOfEarlyStop())
	}
	n.isHandingOver.Store(true)
	complete, saveErr := n.server.SaveAtStop()
	if err := n.shutdown(); err != nil {
		return err
	}
	if n.redis.Has(server.RDBFile) {
		n.noteStop(complete)
	}
	if saveErr != nil {
		return fmt.Errorf("the node has all its data, but a Redis in this directory may get older ones: %w", saveErr)
	}
	return nil
}

func (n *Node) noteStop(complete []server.RedisFile) {
	log := n.program.Log.With("event", "stop")
	stop := redisdir.Stop{
		HasRDB: slices.Contains(complete, server.RDBFile), HasAOF: slices.Contains(complete, server.AOFFile),
		Users: n.server.UsersImage(),
	}
	if err := n.redis.NoteStop(stop, n.handle.History()); err != nil { // it is like a kill then, which loses nothing
		log.Warn("the next start will not know that this stop was clean", "err", err)
	}
	if len(complete) == 0 && n.redis.Volume() != nil {
		log.Warn("the node stops without saving, so a Redis in this directory may get older data")
	}
}

// errOfEarlyStop returns the result of a stop while the node loads. Exit code 0 would promise that Redis has all data.
func (n *Node) errOfEarlyStop() error {
	c := n.config
	if !n.redis.wereBehind || !c.HasNoPeers || !c.SavesAtStop() && !c.WritesAOF() {
		return nil
	}
	return errors.New("the node has all its data, but a Redis in this directory would get older ones, " +
		"because the node was still loading. To change back, start the node, wait until it answers PING, and stop it")
}

// showFileProblems shows a problem while somebody else has written a file of Redis, or while the node cannot write one.
// It returns when ctx ends.
func (n *Node) showFileProblems(ctx context.Context) {
	show := func(name string, err error) {
		if err != nil {
			n.replica.Raise(machine.Problem{Name: name, Text: err.Error()})
		} else if n.replica.Recent().Problems.Has(name) {
			n.replica.Resolve(name)
		}
	}
	warnOfOldFiles := sync.OnceFunc(func() {
		n.program.Log.Warn("the files of Redis in the data directory get old, because only a single node writes them: "+
			"remove them, and use redoubt backup or redoubt export", "event", "save")
	})
	for await.Time(ctx, 5*time.Second) == nil {
		if n.replica.Recent().Loading != nil {
			continue
		}
		if !n.isSingle() && n.redis.Volume() != nil {
			warnOfOldFiles()
		}
		show("redis_files_changed", n.redis.Check(n.handle.History()))
		show("save_failed", n.server.SaveError())
	}
}
