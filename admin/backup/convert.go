package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"redoubt/admin/convert"
	"redoubt/fsm"
	"redoubt/internal/heap"
	"redoubt/internal/progress"
	"redoubt/raft"
	"redoubt/replica/applier"
	"redoubt/replica/valuefile"
	"redoubt/wal"
)

// A replay cannot execute entries of commands. So the state and these entries are laid out as the data directory of a
// node, which redoubt-convert converts. The replay then reads the place as always, and takes the data of these entries
// from the new log.

// convertedLog is the log in such a directory. A nil log has no entries.
type convertedLog struct {
	dir  wal.Dir
	id   wal.Identity
	log  *wal.Log     // nil while it is closed
	read []raft.Entry // the next ones
}

// convert converts the entries after a state, up to an index or to the first effects. It returns nil if they need no
// conversion.
func (b *Backup) convert(ctx context.Context, s State, upTo uint64) (*convertedLog, error) {
	if isNeeded, err := b.needsConverter(ctx, s, upTo); !isNeeded {
		return nil, err
	}
	converter, err := convert.Find()
	if err != nil {
		return nil, err
	}
	// The replay finds a wrong hash in the new log too. No node will hold these entries.
	converter.IgnoresHashes, converter.AllowsLongEntries, converter.HeapBytes = true, true, heap.LimitBytes()
	path, err := os.MkdirTemp(cmp.Or(b.ScratchDir, os.Getenv("TMPDIR"), "/var/tmp"), wal.TemporaryPrefix)
	if err != nil {
		return nil, err
	}
	c := &convertedLog{dir: wal.Dir{Path: path, FS: wal.OS()}, id: wal.NewIdentity("backup", b.heads[s].Databases)}
	if err := c.fill(ctx, b, s, upTo, converter); err != nil {
		c.remove()
		return nil, err
	}
	return c, nil
}

// needsConverter also counts a checkpoint after an old state, because that may have the hash of an old level.
func (b *Backup) needsConverter(ctx context.Context, s State, upTo uint64) (does bool, err error) {
	if b.heads[s].Level >= fsm.LevelEffects {
		return false, nil
	}
	err = b.readBeforeEffects(ctx, s, upTo, func(entries []raft.Entry) error {
		if slices.ContainsFunc(entries, applier.IsCommands) || slices.ContainsFunc(entries, applier.IsCheckpoint) {
			does = true
			return errEnough
		}
		return nil
	})
	return does, err
}

var errEnough = errors.New("no more entries are needed")

// endsCommands reports whether no commands can follow an entry. The converter would refuse a higher level than its own.
func endsCommands(e raft.Entry) bool {
	level, isRise := fsm.EntryLevel(e.Data)
	return applier.IsEffects(e) || e.Type == raft.EntryCommand && isRise && level > fsm.LevelEffects
}

// readBeforeEffects also ends at a damaged file. The replay reports that, with the moment before it.
func (b *Backup) readBeforeEffects(ctx context.Context, s State, upTo uint64, visit func([]raft.Entry) error) error {
	term := b.heads[s].meta.Term
	err := b.read(ctx, s.Index, upTo, func(int) {}, func(entries []raft.Entry) error {
		if entries[0].Term < term {
			return errMixedTerms
		}
		term = entries[len(entries)-1].Term
		switch i := slices.IndexFunc(entries, endsCommands); {
		case i < 0:
			return visit(entries)
		case i > 0:
			return cmp.Or(visit(entries[:i]), errEnough)
		}
		return errEnough
	})
	if errors.Is(err, errEnough) || isDamage(err) {
		return nil
	}
	return err
}

func (c *convertedLog) fill(ctx context.Context, b *Backup, s State, upTo uint64, converter *convert.Converter) error {
	if err := c.dir.CreateIdentity(c.id); err != nil {
		return err
	}
	if err := b.fetchValues(ctx, s, c.writeValues); err != nil {
		return err
	}
	task := b.Tasks.Begin(progress.Report{Task: "convert"})
	defer task.End()
	if err := c.writeSnapshot(ctx, b.place, s); err != nil {
		return err
	}
	if err := c.open(); err != nil {
		return err
	}
	err := b.readBeforeEffects(ctx, s, upTo, func(entries []raft.Entry) error {
		last := entries[len(entries)-1]
		state := raft.HardState{Term: last.Term, Commit: last.Index} // a log keeps uncommitted entries in memory
		_, err := c.log.Append([]raft.Write{{HardState: state, Entries: entries}})
		return cmp.Or(err, ctx.Err())
	})
	if err := errors.Join(err, c.close()); err != nil {
		return err
	}
	if err := converter.Run(ctx, c.dir.Path); err != nil {
		return fmt.Errorf("the log after %s: %w", s.name(), err)
	}
	if err := os.RemoveAll(filepath.Join(c.dir.Path, wal.ValuesName)); err != nil { // the replay needs their room
		return err
	}
	return c.open()
}

func (c *convertedLog) writeValues(id valuefile.FileID, content io.Reader) error {
	folder := filepath.Join(c.dir.Path, wal.ValuesName)
	if err := wal.MakeDir(c.dir.FS, folder); err != nil {
		return err
	}
	file, err := os.Create(filepath.Join(folder, id.Name))
	if err != nil {
		return err
	}
	_, err = io.Copy(file, content)
	return errors.Join(err, file.Close())
}

func (c *convertedLog) writeSnapshot(ctx context.Context, p Place, s State) error {
	file, err := p.Get(ctx, s.name())
	if err != nil {
		return err
	}
	defer file.Close()
	_, payload, err := readState(file, s)
	if err != nil {
		return err
	}
	create := c.dir.CreateSnapshot
	if s.IsThin {
		create = c.dir.CreateThinSnapshot
	}
	snapshot, err := create(payload.Meta(), c.id.Incarnation)
	if err != nil {
		return err
	}
	if _, err := io.Copy(snapshot, payload); err != nil {
		snapshot.Abort()
		return err
	}
	_, err = snapshot.Commit()
	return err
}

func (c *convertedLog) open() (err error) {
	c.log, _, err = wal.Open(c.dir, c.id, wal.Options{NoSync: true, BallastBytes: -1, CacheBytes: 1})
	return err
}

func (c *convertedLog) close() (err error) {
	if c.log != nil {
		err = c.log.Close()
	}
	c.log, c.read = nil, nil
	return err
}

// formOf returns the first of some entries of the place, at least one, as a replay can apply them. The calls must
// follow the order of the log.
func (c *convertedLog) formOf(entries []raft.Entry) (_ []raft.Entry, err error) {
	if c == nil || c.log == nil {
		return entries, nil
	}
	if len(c.read) == 0 {
		c.read, err = c.log.Entries(entries[0].Index - 1)
		if len(c.read) == 0 {
			return entries, err
		}
	}
	count := min(len(entries), len(c.read))
	entries, c.read = c.read[:count], c.read[count:]
	return entries, nil
}

// remove may be called again. Errors do not matter, because the files are temporary.
func (c *convertedLog) remove() {
	if c != nil {
		_ = c.close()
		_ = os.RemoveAll(c.dir.Path)
	}
}
