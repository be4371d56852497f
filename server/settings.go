package server

import (
	"crypto/sha256"
	"sync"
	"sync/atomic"

	"redoubt/config"
	"redoubt/resp"
)

// Values are the settings of the node at one moment.
type Values = config.Settings

// limits returns the limits for requests after authentication.
func (v *values) limits() resp.Limits {
	l := resp.DefaultLimits()
	l.MaxBulkBytes = v.MaxBulkBytes
	l.MaxCommandBytes = v.MaxQueryBytes
	return l
}

// Settings has Values that may change while the server runs. Each reader gets a copy that never
// changes.
type Settings struct {
	current atomic.Pointer[values]
	mu      sync.Mutex // held by writers
}

type values struct {
	Values
	passDigests [][sha256.Size]byte // of the default user's passwords, without empty ones
}

// NewSettings returns Settings with the values v.
func NewSettings(v Values) *Settings {
	s := &Settings{}
	s.store(v)
	return s
}

// Values returns the current settings.
func (s *Settings) Values() Values { return s.current.Load().Values }

func (s *Settings) load() *values { return s.current.Load() }

func (s *Settings) store(v Values) {
	stored := &values{Values: v}
	for _, password := range []string{v.RequirePass, v.RequirePassSecond} {
		if password != "" {
			stored.passDigests = append(stored.passDigests, sha256.Sum256([]byte(password)))
		}
	}
	s.current.Store(stored)
}

// update calls change with a copy. If change returns true, the copy becomes current.
func (s *Settings) update(change func(v *Values) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if v := s.Values(); change(&v) {
		s.store(v)
	}
}
