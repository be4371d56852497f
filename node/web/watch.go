package web

import (
	"context"
	"fmt"
	"sync"
	"time"

	"redoubt/admin/monitor"
	"redoubt/raft"
	"redoubt/replica"
	"redoubt/server/config"
	"redoubt/server/status"
)

const (
	// eventInterval is how often this node is checked for events.
	eventInterval = 100 * time.Millisecond
	// stateInterval is how often readers of /events get the state of the cluster.
	stateInterval = time.Second
)

// event is something that happened, as this node saw it.
type event struct {
	monitor.Event
	Node   raft.NodeID `json:"node"` // the node that saw it
	Term   uint64      `json:"term"`
	Leader raft.NodeID `json:"leader"` // after the event; "" = none known
}

// Run sends events and states to the readers of /events until ctx ends.
func (s *Server) Run(ctx context.Context) {
	var states sync.WaitGroup
	states.Go(func() { s.sendStates(ctx) }) // a slow member must not delay events
	s.sendEvents(ctx)
	states.Wait()
}

func (s *Server) sendStates(ctx context.Context) {
	links, raised := map[raft.NodeID]bool{}, raisedAlarms{}
	every(ctx, stateInterval, func() {
		page := s.clusterState(s.hub.watched(), nil)
		s.send(s.config.Node.Recent(), append(linkEvents(links, page), raised.update(page)...))
		s.hub.addState(page, sampleOf(page))
	})
}

func (s *Server) sendEvents(ctx context.Context) {
	old := s.config.Node.Recent()
	s.sendStart(old)
	for _, text := range s.config.Warnings {
		s.send(old, []monitor.Event{{Kind: "start", Level: monitor.LevelWarn, Text: text}})
	}
	elections := elections{isStarting: old.Leader == ""}
	wasOpen := false
	every(ctx, eventInterval, func() {
		now := s.config.Node.Recent()
		if !wasOpen && s.config.Server.IsOpenToAll() {
			wasOpen = true
			s.send(now, []monitor.Event{{Kind: "start", Level: monitor.LevelWarn, Text: config.OpenToAllWarning}})
		}
		if !old.Opened() && now.Opened() {
			s.sendStart(now)
			old = now
		}
		s.send(now, elections.filter(differences(old, now), now.Leader != "", time.Now()))
		old = now
	})
}

// every calls f after each interval until ctx ends.
func every(ctx context.Context, interval time.Duration, f func()) {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			f()
		}
	}
}

// sendStart describes a node that was started, or that has loaded its data.
func (s *Server) sendStart(now *replica.Status) {
	start := monitor.Event{Kind: "start", Level: monitor.LevelInfo, Text: fmt.Sprintf("%s is up", now.ID)}
	if !now.Opened() {
		start.Text = fmt.Sprintf("%s is loading: it %s", now.ID, now.Loading.Task)
	}
	before := *now
	before.Leader = "" // so that the leader is an event, too
	s.send(now, append([]monitor.Event{start}, differences(&before, now)...))
}

func (s *Server) send(now *replica.Status, events []monitor.Event) {
	for _, e := range events {
		e.At = time.Now().UTC()
		s.hub.addEvent(event{e, now.ID, now.Term, now.Leader})
	}
}

// elections shortens the events of a time without a leader. Repeated events are reported once. The
// new leader is reported with the length of that time.
type elections struct {
	since    time.Time // zero: there is a leader
	reported map[string]bool
	// isStarting: the node has seen neither a leader nor an election. The others may have a leader.
	isStarting bool
}

func (q *elections) filter(events []monitor.Event, hasLeader bool, now time.Time) []monitor.Event {
	kept := events[:0]
	for _, e := range events {
		q.isStarting = q.isStarting && e.Kind != "election"
		if e.Kind == "election" && q.reported[e.Text] {
			continue
		}
		if e.Kind == "election" && !q.since.IsZero() {
			q.reported[e.Text] = true
		}
		if e.Kind == "leader" && hasLeader && !q.since.IsZero() {
			e.Text += fmt.Sprintf(", after %.1f s without a leader", now.Sub(q.since).Seconds())
		}
		kept = append(kept, e)
	}
	switch {
	case hasLeader:
		*q = elections{}
	case q.since.IsZero() && !q.isStarting:
		*q = elections{since: now, reported: map[string]bool{}}
	}
	return kept
}

// differences describes what happened between two states of this node. To the events of package
// monitor it adds those that only the node itself can see.
func differences(old, now *replica.Status) []monitor.Event {
	events := monitor.Diff(snapshotOf(old), snapshotOf(now))
	add := func(happened bool, kind string, level monitor.Level, format string, args ...any) {
		if happened {
			events = append(events, monitor.Event{Kind: kind, Level: level, Text: fmt.Sprintf(format, args...)})
		}
	}
	add(now.Elections.Lost > old.Elections.Lost, "election", monitor.LevelWarn, "%s lost an election", now.ID)
	add(now.Elections.PreVoteLost > old.Elections.PreVoteLost,
		"election", monitor.LevelInfo, "%s finds no majority for an election yet", now.ID)
	add(now.Transferee != "" && now.Transferee != old.Transferee,
		"leader", monitor.LevelInfo, "%s transfers leadership to %s", now.ID, now.Transferee)
	add(now.SnapshotRunning && !old.SnapshotRunning, "snapshot", monitor.LevelInfo, "%s starts a snapshot", now.ID)
	add(now.DiskFull && !old.DiskFull, "disk", monitor.LevelWarn, "the disk of %s is almost full", now.ID)
	add(!now.DiskFull && old.DiskFull, "disk", monitor.LevelInfo, "the disk of %s has free space again", now.ID)
	return events
}

// snapshotOf returns what this node knows. In the snapshot no other member answers.
func snapshotOf(st *replica.Status) *monitor.Snapshot {
	s := &monitor.Snapshot{ClusterID: st.ClusterID, Leader: string(st.Leader), MembersUp: 1}
	if st.Leader != "" { // without a majority there are several terms a second
		s.Term = st.Term
	}
	self := status.Page{
		Node: st.ID, Role: st.Role.String(),
		Snapshot: st.SnapshotIndex, SnapshotBytes: st.SnapshotBytes, Problems: st.Problems,
		Ready:    st.Ready,
		NotReady: []string{fmt.Sprintf("%d of %d entries applied", st.Applied, max(st.Commit, st.Wanted))},
	}
	if st.CaughtUp { // the disk and the problems have their own events
		self.NotReady = []string{"it has a problem or a full disk"}
	}
	if st.Role == raft.PreCandidate {
		self.Role = monitor.RoleCandidate
	}
	for _, m := range st.Config.Members {
		row := monitor.Member{ID: string(m.ID), Kind: m.Role.String(), Replaces: string(m.Replaces)}
		if m.ID == st.ID {
			row.Figures = &monitor.Figures{Page: &self}
		}
		s.Members = append(s.Members, row)
	}
	return s
}

// linkEvents compares the connections of this node with the previous ones, and updates those. The
// first connection to a member is not an event.
func linkEvents(links map[raft.NodeID]bool, page *clusterPage) (events []monitor.Event) {
	for _, m := range page.Members {
		was, known := links[m.ID]
		links[m.ID] = m.Link
		switch {
		case m.ID == page.Node || !known || was == m.Link:
		case m.Link:
			text := fmt.Sprintf("%s is connected to %s", page.Node, m.ID)
			events = append(events, monitor.Event{Kind: "link", Level: monitor.LevelInfo, Text: text})
		default:
			text := fmt.Sprintf("%s has lost its connection to %s", page.Node, m.ID)
			events = append(events, monitor.Event{Kind: "link", Level: monitor.LevelWarn, Text: text})
		}
	}
	return events
}
