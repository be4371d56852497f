package server

import (
	"sync"
	"sync/atomic"

	"redoubt/fsm"
	"redoubt/fsm/acl"
	"redoubt/resp"
	"redoubt/server/config"
	"redoubt/server/stats"
)

// limits returns the limits for requests after authentication.
func (v *values) limits() resp.Limits {
	l := resp.DefaultLimits()
	l.MaxBulkBytes = v.MaxBulkBytes
	if l.MaxBulkBytes == fsm.DefaultMaxBulkBytes {
		l.MaxBulkBytes = fsm.MaxReplyBytes // for the dump of the longest string; see fsm.ForLog
	}
	l.MaxCommandBytes = v.MaxQueryBytes
	if v.HeapBytes > 0 { // the list of the arguments is allocated before maxmemory-clients counts it
		l.MaxArgs = int(min(int64(l.MaxArgs), fsm.PlanMemory(v.HeapBytes).MaxArguments()))
	}
	return l
}

// Settings has the settings of a running server, which CONFIG SET may change. Each reader gets a copy that never
// changes.
type Settings struct {
	current atomic.Pointer[values]
	mu      sync.Mutex // held by writers
}

// values are the settings at one moment, with what the server derives from them.
type values struct {
	config.Settings
	requirePass *acl.RequirePass
	// hotKeys is nil unless HOTKEYS counts. It is here because each batch reads the values anyway.
	hotKeys *stats.HotKeys
}

// NewSettings returns Settings with the values v.
func NewSettings(v config.Settings) *Settings {
	s := &Settings{}
	s.store(v)
	return s
}

// Current returns the current settings.
func (s *Settings) Current() config.Settings { return s.current.Load().Settings }

func (s *Settings) load() *values { return s.current.Load() }

func (s *Settings) store(v config.Settings) {
	stored := &values{Settings: v, requirePass: acl.NewRequirePass(v.RequirePass, v.RequirePassSecond)}
	if old := s.load(); old != nil {
		stored.hotKeys = old.hotKeys
	}
	v.PublishLogLevel()
	s.current.Store(stored)
}

// update calls change with a copy. If change returns true, the copy becomes current.
func (s *Settings) update(change func(v *config.Settings) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if v := s.Current(); change(&v) {
		s.store(v)
	}
}

// swapHotKeys sets values.hotKeys if it is still old.
func (s *Settings) swapHotKeys(old, next *stats.HotKeys) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if v := *s.load(); v.hotKeys == old {
		v.hotKeys = next
		s.current.Store(&v)
	}
}
