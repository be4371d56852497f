package monitor

import (
	"fmt"
	"strings"
	"time"

	"redoubt/internal/humanize"
)

// Event describes something that happened in the cluster.
type Event struct {
	At    time.Time `json:"at"`
	Kind  string    `json:"kind"` // start, leader, election, member, snapshot, health; package web adds disk and link
	Level Level     `json:"level"`
	Text  string    `json:"text"`
}

// differ collects the differences between two snapshots.
type differ struct {
	prev, next *Snapshot
	events     []Event
}

func (d *differ) emit(kind string, level Level, format string, args ...any) {
	d.events = append(d.events, Event{At: d.next.At, Kind: kind, Level: level, Text: fmt.Sprintf(format, args...)})
}

// Diff describes what happened between two snapshots. prev is nil for the first one. A member that
// is unreachable in prev and answers in next must have Since, which History.Add sets.
func Diff(prev, next *Snapshot) []Event {
	d := differ{prev: prev, next: next}
	if prev == nil || prev.ClusterID == "" { // nothing was known before
		if prev == nil || next.ClusterID != "" {
			d.first()
		}
		return d.events
	}
	d.membership()
	for _, m := range next.Members {
		if before := prev.Member(m.ID); before != nil {
			d.member(before, &m)
		}
	}
	d.leadership()
	d.quorum()
	if text := differing(next); text != "" && differing(prev) == "" {
		d.emit("health", LevelError, "%s", text)
	}
	return d.events
}

func (d *differ) first() {
	s := d.next
	if s.MembersUp == 0 {
		for _, m := range s.Members {
			d.emit("health", LevelError, "no answer from %s: %s", m.Addr, m.Error)
		}
		return
	}
	leads := ""
	if s.Leader != "" {
		leads = s.Leader + " leads, "
	}
	level, verdict := s.Verdict()
	d.emit("start", level, "watching %s: %sterm %d, %s", humanize.Count(len(s.Members), "member"), leads, s.Term, verdict)
}

func (d *differ) membership() {
	for _, m := range d.next.Members {
		before := d.prev.Member(m.ID)
		switch {
		case before == nil && m.Replaces != "":
			d.emit("member", LevelInfo, "%s joins and will replace %s", m.Name(), m.Replaces)
		case before == nil && (m.Kind == "voter" || m.Kind == "learner"):
			d.emit("member", LevelInfo, "%s joins as a %s", m.Name(), m.Kind)
		case before == nil:
			d.emit("member", LevelInfo, "%s joins", m.Name())
		case before.Kind == m.Kind || before.Kind == "":
		case m.Kind == "joining":
			d.emit("member", LevelInfo, "%s will become a voter", m.ID)
		case m.Kind == "leaving":
			d.emit("member", LevelInfo, "%s is leaving", m.ID)
		default:
			d.emit("member", LevelInfo, "%s is now a %s", m.ID, m.Kind)
		}
	}
	for _, m := range d.prev.Members {
		if m.ID != "" && d.next.Member(m.ID) == nil {
			d.emit("member", LevelWarn, "%s is no longer a member", m.ID)
		}
	}
}

func (d *differ) member(before, m *Member) {
	switch {
	case before.Figures != nil && m.Figures != nil:
		d.node(before.Figures, m.Figures)
	case before.Figures != nil:
		d.emit("health", LevelError, "%s does not answer: %s", m.ID, m.Error)
	case m.Figures != nil:
		gap, restarted := d.next.At.Sub(*before.Since), ""
		if m.Uptime() < gap {
			restarted = ", restarted"
		}
		d.emit("health", LevelInfo, "%s answers again after %s%s, as %s",
			m.ID, humanize.Duration(gap), restarted, m.Role)
	}
}

// node compares two reports of one node about itself.
func (d *differ) node(before, m *Figures) {
	id := m.Node
	switch {
	case before.RunID != m.RunID && before.Version != m.Version:
		d.emit("start", LevelInfo, "%s was restarted with version %s, before it was %s", id, m.Version, before.Version)
	case before.RunID != m.RunID:
		d.emit("start", LevelWarn, "%s was restarted", id)
	}
	if before.Snapshot < m.Snapshot { // made by the node or received from the leader: the page does not say which
		d.emit("snapshot", LevelInfo, "%s has a snapshot up to index %s, %s",
			id, humanize.Comma(m.Snapshot), humanize.Bytes(m.SnapshotBytes))
	}
	if m.Page.Role == RoleCandidate && before.Page.Role != RoleCandidate {
		d.emit("election", LevelWarn, "%s does not hear from a leader and is now a candidate", id)
	}
	for _, p := range m.Problems {
		if !before.Problems.Has(p.Name) {
			d.emit("health", LevelWarn, "%s has the problem %s: %s", id, p.Name, p.Text)
		}
	}
	for _, p := range before.Problems {
		if !m.Problems.Has(p.Name) {
			d.emit("health", LevelInfo, "%s no longer has the problem %s", id, p.Name)
		}
	}
	// Without a leader no node is ready. The events about the election say enough.
	if before.Ready != m.Ready && d.next.Leader != "" && d.prev.Leader != "" {
		if m.Ready {
			d.emit("health", LevelInfo, "%s is ready", id)
		} else {
			d.emit("health", LevelWarn, "%s is not ready: %s", id, strings.Join(m.NotReady, ", "))
		}
	}
}

func (d *differ) leadership() {
	was, is := d.prev.Leader, d.next.Leader
	switch {
	case d.next.MembersUp == 0: // quorum reports this
	case is == "" && was != "":
		d.emit("leader", LevelWarn, "%s is no longer the leader", was)
	case is == "" && d.next.Term > d.prev.Term:
		d.emit("election", LevelWarn, "the election continues in term %d", d.next.Term)
	case is == "":
	case was == "":
		d.emit("leader", LevelInfo, "%s leads, elected in term %d", is, d.next.Term)
	case is != was:
		d.emit("leader", LevelInfo, "%s leads instead of %s, elected in term %d", is, was, d.next.Term)
	case d.next.Term > d.prev.Term:
		d.emit("leader", LevelInfo, "%s leads again, elected in term %d", is, d.next.Term)
	}
}

func (d *differ) quorum() {
	all, up := d.next.voters()
	switch {
	case d.next.MembersUp == 0 && d.prev.MembersUp > 0:
		d.emit("health", LevelError, "no member answers any longer")
	case d.prev.Quorum && !d.next.Quorum && d.next.MembersUp > 0:
		d.emit("health", LevelError, "quorum lost: %d of %d voters answer", up, all)
	case !d.prev.Quorum && d.next.Quorum:
		d.emit("health", LevelInfo, "quorum restored: %d of %d voters answer", up, all)
	}
}

// differing compares the hashes of members that have applied the same entries.
func differing(s *Snapshot) string {
	members := s.Answering()
	for i, a := range members {
		for _, b := range members[i+1:] {
			if a.StateHashAt == b.StateHashAt && a.StateHash != b.StateHash {
				return fmt.Sprintf("the states of %s and %s differ at index %d", a.ID, b.ID, a.StateHashAt)
			}
		}
	}
	return ""
}
