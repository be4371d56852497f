package stats

import (
	"maps"
	"slices"
	"sync"
	"time"
)

// Events of the server itself; the replica reports others. A fast command should never take long.
// If it does, the machine was busy.
const (
	EventCommand     = "command"
	EventFastCommand = "fast-command"
)

// LatencyMonitor has the events that took longer than latency-monitor-threshold.
type LatencyMonitor struct {
	mu     sync.Mutex
	events map[string]*latencySeries // by name
}

// latencySeries has the newest samples of an event, oldest first.
type latencySeries struct {
	samples []latencySample
	maxMs   int64 // the maximum since the first sample
}

// latencySample is the longest duration within one second.
type latencySample struct{ at, ms int64 } // at in Unix seconds

// maxLatencySamples is how many samples Redis keeps for an event.
const maxLatencySamples = 160

// Add records an event.
func (m *LatencyMonitor) Add(event string, at time.Time, took time.Duration) {
	sample := latencySample{at.Unix(), took.Milliseconds()}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.events == nil {
		m.events = map[string]*latencySeries{}
	}
	s := m.events[event]
	if s == nil {
		s = &latencySeries{}
		m.events[event] = s
	}
	s.maxMs = max(s.maxMs, sample.ms)
	if last := len(s.samples) - 1; last >= 0 && s.samples[last].at == sample.at {
		s.samples[last].ms = max(s.samples[last].ms, sample.ms)
		return
	}
	if len(s.samples) == maxLatencySamples {
		s.samples = slices.Delete(s.samples, 0, 1)
	}
	s.samples = append(s.samples, sample)
}

// Reset deletes the named series, or all, and returns their number.
func (m *LatencyMonitor) Reset(names [][]byte) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	before := len(m.events)
	for event := range m.events {
		if len(names) == 0 || isAmong(names, event) {
			delete(m.events, event)
		}
	}
	return before - len(m.events)
}

// Latest is LATENCY LATEST.
func (m *LatencyMonitor) Latest() (reply []any) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, event := range slices.Sorted(maps.Keys(m.events)) {
		s := m.events[event]
		latest := s.samples[len(s.samples)-1]
		reply = append(reply, []any{event, latest.at, latest.ms, s.maxMs})
	}
	return reply
}

// History is LATENCY HISTORY.
func (m *LatencyMonitor) History(event string) (reply [][]int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if s := m.events[event]; s != nil {
		for _, sample := range s.samples {
			reply = append(reply, []int64{sample.at, sample.ms})
		}
	}
	return reply
}
