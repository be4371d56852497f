package server

import (
	"context"
	"slices"
	"time"

	"redoubt/internal/await"
	"redoubt/server/config"
)

// A node in the place of a single Redis writes the RDB file at Redis's save points. It does not need the file, but a
// job may copy it. So unlike in Redis, a failure refuses no write, and a save does not get all the time that it wants.

const (
	// retryDelay is the least time after a failure, as in Redis.
	retryDelay = 5 * time.Second
	// restFactor is how many times longer than a save the pause after it is, at least. A save shares the process with
	// the clients, and reads all values that are on the disk. A failure may come only at its end.
	restFactor = 4
)

// StartSavePoints is called once, when the node is open and before Shutdown.
func (s *Server) StartSavePoints() {
	if s.settings.load().AsRedis {
		s.work.Go(func() { s.saveAtPoints(s.saves.background) })
	}
}

func (s *Server) saveAtPoints(ctx context.Context) {
	for pause := time.Second; await.Time(ctx, pause) == nil; {
		pause = time.Second
		if !s.isAtSavePoint() || s.saves.begin(RDBFile, false) {
			continue
		}
		began := time.Now()
		err := s.noteSave(RDBFile, func() error { return s.redisFiles.WriteInSpareRoom(ctx) })
		pause = pauseAfterSave(time.Since(began), err)
		s.logSave(err)
		s.runScheduled(RDBFile)
	}
}

func pauseAfterSave(took time.Duration, err error) time.Duration {
	if err != nil {
		return max(retryDelay, restFactor*took)
	}
	return max(time.Second, restFactor*took)
}

func (s *Server) isAtSavePoint() bool {
	if !s.writes(RDBFile) || s.node.Recent().Loading != nil {
		return false
	}
	last := s.saves.state(RDBFile).Last
	if last.IsZero() {
		last = s.started
	}
	points := slices.DeleteFunc(s.settings.load().SavePoints(), func(p config.SavePoint) bool {
		return time.Since(last).Seconds() < float64(p.Seconds)
	})
	if len(points) == 0 { // the status takes a moment of the applier
		return false
	}
	status := s.node.Status()
	changes := int64(s.saveFigures(&status).Changes)
	return slices.ContainsFunc(points, func(p config.SavePoint) bool { return changes >= p.Changes })
}
