package server

import (
	"context"
	"encoding/binary"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"redoubt/raft"
)

// PUBLISH and PUBSUB count the subscribers of all nodes. So each node reports to all others how many
// subscribers it has for each name, and the commands only read memory. This file sends the reports, and
// census_others.go receives them. The log knows nothing about them.
//
// A report is a question with topicSubscribers:
//
//	series  uvarint  random; a new series replaces everything that the node has reported
//	number  uvarint  of the report in its series, from 0
//	node    text     the sender; a text is a uvarint length and the bytes
//	names            to the end: kind uvarint, subscribers uvarint, name text
//
// The answer is empty, or unknownSeries.

const unknownSeries = "unknown series"

const (
	// reportEvery is the time between two reports while nothing changes, or after a failure.
	reportEvery = 250 * time.Millisecond
	// maxReportBytes is the size at which a report gets no more names. Longer names are not reported.
	maxReportBytes = 64 << 10
	// forgetAfterTimeouts: the subscribers of a silent node count for this many times ReportTimeout.
	forgetAfterTimeouts = 6
)

// subject is what a client subscribes to.
type subject struct {
	kind kind
	name string
}

// recipient is a member that gets the reports of this node. The lock of subscribers guards it.
type recipient struct {
	id       raft.NodeID
	changed  map[subject]struct{} // not reported yet; nil while there is no series
	isSilent bool                 // the last report timed out, so clients do not wait for the next one
	next     chan struct{}        // closed at the end of the next round; nil if nobody wants one
	running  bool                 // a goroutine does the rounds

	// Used only by that goroutine:
	series, number uint64
	answeredAt     time.Time
}

// noteChange records that the number of subscribers of a name has changed. The caller holds s.mu.
func (s *subscribers) noteChange(k kind, name string) {
	for _, r := range s.recipients {
		if r.changed != nil && k != ofMonitor {
			r.changed[subject{k, name}] = struct{}{}
		}
	}
}

// awaitReports returns when the other members know the present subscriptions. It does not wait for
// members that are down or silent, and not longer than ReportTimeout.
func (s *Server) awaitReports() {
	rounds := s.startReports()
	if len(rounds) == 0 {
		return
	}
	timeout := time.NewTimer(s.settings.load().ReportTimeout)
	defer timeout.Stop()
	for _, ended := range rounds {
		select {
		case <-ended:
		case <-timeout.C:
			return
		case <-s.closing:
			return
		}
	}
}

// startReports asks for a round with each member. It returns those for which a client should wait.
func (s *Server) startReports() (rounds []chan struct{}) {
	subs, st := &s.subscribers, s.node.Recent()
	subs.mu.Lock()
	defer subs.mu.Unlock()
	subs.recipients = slices.DeleteFunc(subs.recipients, func(r *recipient) bool { return !isOtherMember(st, r.id) })
	for _, m := range st.Config.Members {
		if m.ID != st.ID && !slices.ContainsFunc(subs.recipients, func(r *recipient) bool { return r.id == m.ID }) {
			subs.recipients = append(subs.recipients, &recipient{id: m.ID})
		}
	}
	for _, r := range subs.recipients {
		if r.next == nil {
			r.next = make(chan struct{})
		}
		if !r.isSilent {
			rounds = append(rounds, r.next)
		}
		if !r.running {
			r.running = true
			go s.reportTo(r)
		}
	}
	if !subs.repeats {
		subs.repeats = true
		time.AfterFunc(reportEvery, s.repeatReports)
	}
	return rounds
}

// repeatReports goes on as long as there is something to report, or a member is silent.
func (s *Server) repeatReports() {
	subs := &s.subscribers
	subs.mu.Lock()
	subs.repeats = false
	again := len(subs.audiences[ofChannel])+len(subs.audiences[ofPattern])+len(subs.audiences[ofShardChannel]) > 0 ||
		slices.ContainsFunc(subs.recipients, func(r *recipient) bool { return r.running || r.isSilent || len(r.changed) > 0 })
	subs.mu.Unlock()
	if again && !s.isClosing() {
		s.startReports()
	}
}

// reportTo does rounds while somebody wants one. A round reports all changes since the last one, so
// many clients share it.
func (s *Server) reportTo(r *recipient) {
	subs := &s.subscribers
	for {
		subs.mu.Lock()
		ended, hasSeries := r.next, r.changed != nil
		r.next, r.running = nil, ended != nil
		subs.mu.Unlock()
		if ended == nil {
			return
		}
		if (!hasSeries || s.reportChanges(r) == unknown) && s.beginSeries(r) {
			s.reportChanges(r)
		}
		close(ended)
	}
}

// beginSeries reports whether the member has accepted a new series. Then all names count as changed.
func (s *Server) beginSeries(r *recipient) bool {
	r.series, r.number = rand.Uint64(), 0
	if s.report(r, nil) != accepted {
		return false
	}
	subs := &s.subscribers
	subs.mu.Lock()
	defer subs.mu.Unlock()
	r.changed = map[subject]struct{}{}
	for k, all := range subs.audiences[:ofMonitor] {
		for name := range all {
			r.changed[subject{kind(k), name}] = struct{}{}
		}
	}
	return true
}

// reportChanges sends at least one report. Without a change, that shows that this node is alive.
func (s *Server) reportChanges(r *recipient) outcome {
	subs := &s.subscribers
	subs.mu.Lock()
	changed := r.changed
	r.changed = map[subject]struct{}{}
	subs.mu.Unlock()
	for rest := slices.Collect(maps.Keys(changed)); ; {
		names, n := subs.describe(rest)
		result := s.report(r, names)
		if result == accepted {
			if rest = rest[n:]; len(rest) == 0 {
				return accepted
			}
			continue
		}
		subs.mu.Lock()
		if result == unknown || time.Since(r.answeredAt) > s.forgetAfter() {
			r.changed = nil // the member has forgotten the series, and the list must not grow for ever
		} else {
			for _, to := range rest {
				r.changed[to] = struct{}{}
			}
		}
		subs.mu.Unlock()
		return result
	}
}

// describe encodes the first n subjects, as many as one report takes.
func (s *subscribers) describe(list []subject) (names []byte, n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for ; n < len(list) && len(names) < maxReportBytes; n++ {
		if to := list[n]; len(to.name) <= maxReportBytes {
			names = binary.AppendUvarint(names, uint64(to.kind))
			names = appendText(binary.AppendUvarint(names, uint64(s.countOwn(to.kind, to.name))), to.name)
		}
	}
	return names, n
}

func appendText(dst []byte, text string) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(text))), text...)
}

// outcome is what has happened to a report.
type outcome uint8

const (
	accepted outcome = iota
	unknown          // the member does not know the series
	lost
)

func (s *Server) report(r *recipient, names []byte) outcome {
	body := binary.AppendUvarint(binary.AppendUvarint(nil, r.series), r.number)
	body = append(appendText(body, string(s.node.Recent().ID)), names...)
	r.number++
	ctx, cancel := context.WithTimeout(context.Background(), s.settings.load().ReportTimeout)
	defer cancel()
	answer, err := s.node.Ask(ctx, r.id, topicSubscribers, body)
	s.subscribers.mu.Lock()
	r.isSilent = err != nil && ctx.Err() != nil
	s.subscribers.mu.Unlock()
	switch {
	case err != nil:
		return lost
	case len(answer) > 0:
		return unknown
	}
	r.answeredAt = time.Now()
	return accepted
}

func (s *Server) forgetAfter() time.Duration {
	return forgetAfterTimeouts * s.settings.load().ReportTimeout
}
