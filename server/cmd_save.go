package server

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"redoubt/fsm"
	"redoubt/fsm/rdb"
	"redoubt/internal/await"
	"redoubt/replica"
	"redoubt/replica/batch"
	"redoubt/replica/memory"
	"redoubt/resp"
	"redoubt/server/stats"
)

// Every confirmed write is in the log, so a node needs no command to save its data. These commands take a snapshot.
// But whoever sends them to a single Redis means its files. So a node in that place writes these files too.

func saveHandlers() []row {
	return []row{
		{name: "bgrewriteaof", handle: bgRewriteAOF, barrier: true},
		{name: "bgsave", handle: bgSave, barrier: true},
		{name: "save", handle: save, barrier: true},
		{name: "shutdown", handle: shutdown, barrier: true},
	}
}

// RedisFile is a file that Redis loads at its start.
type RedisFile int

// The RDB file and the append-only file.
const (
	RDBFile RedisFile = iota
	AOFFile
)

// RedisFiles writes the files of Redis.
type RedisFiles interface {
	// Has reports whether the node writes this file.
	Has(RedisFile) bool
	Write(context.Context, RedisFile) error
	// WriteInSpareRoom writes the RDB file, but fails before it takes room on the disk that writes need.
	WriteInSpareRoom(context.Context) error
	// WereBehind reports whether the files may have lacked data when the node started.
	WereBehind() bool
	// Dialect returns that of the server that the node has replaced.
	Dialect() rdb.Dialect
}

func (s *Server) writes(file RedisFile) bool { return s.redisFiles != nil && s.redisFiles.Has(file) }

// saves is the state of these commands.
type saves struct {
	mu   sync.Mutex
	jobs [2]stats.Save // by RedisFile

	background    context.Context
	endBackground context.CancelFunc

	shutdownOption string // "save", "nosave" or ""
	stopErr        error  // of SaveAtStop
}

func save(c *conn, _ [][]byte, dst []byte) []byte {
	var err error
	c.workOn(func(ctx context.Context) { err = c.server.save(ctx, RDBFile) })
	if err != nil {
		return resp.AppendError(dst, "ERR saving failed: "+err.Error())
	}
	return resp.AppendOK(dst)
}

// save counts as a save even if nothing has changed. Jobs for backups wait until LASTSAVE grows.
func (s *Server) save(ctx context.Context, file RedisFile) error {
	return s.noteSave(file, func() error {
		if s.writes(file) {
			if err := s.redisFiles.Write(ctx, file); err != nil {
				return err
			}
		}
		return s.node.TakeSnapshot(ctx)
	})
}

// noteSave calls save, and keeps its outcome.
func (s *Server) noteSave(file RedisFile, save func() error) error {
	changes := s.node.Status().Store.Changes
	err := save()
	s.saves.mu.Lock()
	defer s.saves.mu.Unlock()
	switch job := &s.saves.jobs[file]; {
	case err == nil:
		job.Last, job.Changes, job.HasFailed, job.Err = time.Now(), changes, false, nil
	case s.writes(file): // the node knows itself whether its last snapshot has failed
		job.HasFailed, job.Err = true, err
	}
	return err
}

// SaveError returns why the newest save of the RDB file has failed, or nil.
func (s *Server) SaveError() error {
	if !s.writes(RDBFile) {
		return nil
	}
	return s.saves.state(RDBFile).Err
}

func bgRewriteAOF(c *conn, _ [][]byte, dst []byte) []byte {
	if wasRunning := c.server.saveInBackground(AOFFile, true); wasRunning {
		return resp.AppendSimple(dst, "Background append only file rewriting scheduled")
	}
	return resp.AppendSimple(dst, "Background append only file rewriting started")
}

func bgSave(c *conn, args [][]byte, dst []byte) []byte {
	schedules := len(args) == 2 && isWord(args[1], "schedule")
	if len(args) > 1 && !schedules {
		return resp.AppendError(dst, resp.ErrSyntax)
	}
	switch wasRunning := c.server.saveInBackground(RDBFile, schedules); {
	case !wasRunning:
		return resp.AppendSimple(dst, "Background saving started")
	case schedules:
		return resp.AppendSimple(dst, "Background saving scheduled")
	}
	return resp.AppendError(dst, "ERR Background save already in progress")
}

// saveInBackground begins a save. If one is running, it may schedule another after it. The caller is a connection,
// so Shutdown waits for the save.
func (s *Server) saveInBackground(file RedisFile, schedules bool) (wasRunning bool) {
	if s.saves.begin(file, schedules) {
		return true
	}
	s.work.Go(func() {
		s.logSave(s.save(s.saves.background, file))
		s.runScheduled(file)
	})
	return false
}

// runScheduled follows each save in the background. Afterwards none is running.
func (s *Server) runScheduled(file RedisFile) {
	for s.saves.takeScheduled(file) {
		s.logSave(s.save(s.saves.background, file))
	}
}

func (s *Server) logSave(err error) {
	if err != nil && s.saves.background.Err() == nil {
		s.log.Error("saving in the background failed", "event", "save", "err", err)
	}
}

func (v *saves) begin(file RedisFile, schedules bool) (wasRunning bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	job := &v.jobs[file]
	wasRunning = job.IsRunning
	job.IsRunning, job.IsScheduled = true, job.IsScheduled || wasRunning && schedules
	return wasRunning
}

func (v *saves) state(file RedisFile) stats.Save {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.jobs[file]
}

func (v *saves) takeScheduled(file RedisFile) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	job := &v.jobs[file]
	job.IsRunning, job.IsScheduled = job.IsScheduled, false
	return job.IsRunning
}

// saveFigures describes the saves. If the node writes no such file, its own snapshots count too.
func (s *Server) saveFigures(node *replica.Status) stats.Saves {
	figures := stats.Saves{RDB: s.saves.state(RDBFile), AOF: s.saves.state(AOFFile)}
	if !s.writes(AOFFile) {
		figures.AOF.HasFailed = node.SnapshotFailed
	}
	if s.writes(RDBFile) {
		figures.Changes = s.unsavedChanges(figures.RDB, node.Store.Changes)
		return figures
	}
	figures.Changes = node.UnsavedWrites
	figures.RDB.IsRunning = figures.RDB.IsRunning || node.SnapshotRunning
	figures.RDB.HasFailed = node.SnapshotFailed
	if node.LastSnapshot.After(figures.RDB.Last) {
		figures.RDB.Last = node.LastSnapshot
	}
	return figures
}

// unsavedChanges may return too many, but 0 only if the RDB file has all data. The counter of the node begins with the
// entries that its start has replayed.
func (s *Server) unsavedChanges(last stats.Save, counter uint64) int {
	if counter < last.Changes || last.Last.IsZero() && s.redisFiles.WereBehind() { // the counter misses earlier ones
		return int(counter) + 1
	}
	return int(counter - last.Changes)
}

var errShortOfRoom = errors.New("writes need the room of the old values that it holds, in memory or on the disk")

// leaseExport is Node.LeaseView for a view that is read in its own goroutine. So the applier can wait for its end.
func (s *Server) leaseExport(stop func()) (release func()) {
	releaseView, endRead := s.node.LeaseView(stop), s.heap.Views.BeginLongRead()
	return func() {
		releaseView()
		endRead()
	}
}

// awaitRoom implements fsm.RDBOptions.MakeRoom.
func (s *Server) awaitRoom(bytes int) (fits bool) {
	return s.heap.HasRoom(bytes) || s.heap.AwaitRoom(max(bytes, memory.LongBytes), nil)
}

// WriteRDB writes one state that has all confirmed writes as an RDB file, and returns its index.
func (s *Server) WriteRDB(ctx context.Context, dialect rdb.Dialect, w io.Writer) (index uint64, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var writeErr error
	_, err = s.view(batch.ReadsLinearizable, nil, func(_ *batch.Batch, state *fsm.Store) {
		options := fsm.RDBOptions{Dialect: dialect, Check: func() error { return context.Cause(ctx) }}
		if !s.stopping.Load() { // the last save matters more than writes
			options.MakeRoom = s.awaitRoom
			release := s.leaseExport(func() { cancel(errShortOfRoom) })
			defer release()
		}
		index = state.Index()
		writeErr = state.WriteRDB(options, func(piece []byte) error {
			if err := context.Cause(ctx); err != nil {
				return err
			}
			_, err := w.Write(piece)
			return err
		})
	})
	if writeErr != nil {
		s.node.StopIfDamaged(writeErr)
	}
	return index, errors.Join(err, writeErr)
}

// shutdown is SHUTDOWN. On success the connection closes without a reply, as in Redis.
func shutdown(c *conn, args [][]byte, dst []byte) []byte {
	seen := map[string]bool{}
	option := ""
	for _, arg := range args[1:] {
		word := strings.ToLower(string(arg))
		if !slices.Contains([]string{"save", "nosave", "now", "force", "abort"}, word) {
			return resp.AppendError(dst, resp.ErrSyntax)
		}
		if word == "save" || word == "nosave" {
			option = word
		}
		seen[word] = true
	}
	s := c.server
	switch {
	case seen["save"] && seen["nosave"], seen["abort"] && len(args) > 2:
		return resp.AppendError(dst, resp.ErrSyntax)
	case seen["abort"]:
		return resp.AppendError(dst, resp.ErrNoShutdown)
	case s.stop == nil:
		return resp.AppendError(dst, "ERR SHUTDOWN is not available here")
	}
	s.log.Info("shutdown requested", "event", "shutdown", "client", c.addr())
	s.saves.mu.Lock()
	s.saves.shutdownOption = option
	s.saves.mu.Unlock()
	s.stop()
	if s.writes(RDBFile) { // the client may use the files as soon as its connection closes
		c.workOn(func(context.Context) { <-s.closing })
	}
	c.enter(closing)
	s.saves.mu.Lock()
	defer s.saves.mu.Unlock()
	if err := s.saves.stopErr; err != nil {
		return resp.AppendError(dst, "ERR The node stops, but "+strings.ReplaceAll(err.Error(), "\n", "; "))
	}
	return dst
}

// SaveAtStop writes the files that Redis would have after a clean stop. It is called before Shutdown, so that no Redis
// can take the port and load older files meanwhile. No write of a client is executed afterwards. It returns the
// files that have all data.
func (s *Server) SaveAtStop() (complete []RedisFile, err error) {
	files := s.filesAtStop()
	if len(files) == 0 {
		return nil, nil
	}
	s.saves.endBackground()
	ctx, cancel := context.WithTimeout(context.Background(), s.settings.load().ShutdownTimeout)
	defer cancel()
	s.pauseWritesForGood()
	waitErr := await.Done(ctx, "the last writes", func() (bool, error) { return s.writesInProgress() == 0, nil })
	var errs []error
	for _, file := range files {
		err := s.redisFiles.Write(context.Background(), file)
		errs = append(errs, err)
		if err == nil && waitErr == nil {
			complete = append(complete, file)
		}
	}
	s.saves.mu.Lock()
	defer s.saves.mu.Unlock()
	s.saves.stopErr = errors.Join(append(errs, waitErr)...)
	return complete, s.saves.stopErr
}

// filesAtStop returns the files that a clean stop writes. It begins with the one that Redis would load.
func (s *Server) filesAtStop() (files []RedisFile) {
	if s.writes(AOFFile) {
		files = append(files, AOFFile)
	}
	s.saves.mu.Lock()
	option := s.saves.shutdownOption
	s.saves.mu.Unlock()
	if s.writes(RDBFile) && (option == "save" || option == "" && s.settings.load().SavesAtStop()) {
		files = append(files, RDBFile)
	}
	return files
}
