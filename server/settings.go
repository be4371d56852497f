package server

import (
	"cmp"
	"crypto/sha256"
	"sync"
	"sync/atomic"
	"time"

	"redoubt/resp"
	"redoubt/setting"
)

// Values are the settings for clients. The names follow Redis's parameters.
type Values struct {
	// RequirePass is the password of the default user, or "".
	RequirePass string
	// RequirePassSecond is a second password, accepted while the password is being changed, or "".
	RequirePassSecond string
	// ProtectedMode refuses clients of other hosts while there is no password.
	ProtectedMode bool
	// MaxClients limits the connections that have logged in, without those of operators.
	MaxClients int
	// MaxUnauthenticated is how many more connections than MaxClients may be open. They have not
	// logged in, or have no place yet. They may also use the places that no client has.
	MaxUnauthenticated int
	// MaxConnections is how many connections the limit of open files allows; 0 = no limit.
	MaxConnections int
	// PlaceTimeout is how long a connection above MaxClients may wait before its first command.
	PlaceTimeout time.Duration
	// AuthTimeout limits the time until a connection must have authenticated.
	AuthTimeout time.Duration
	// MaxMemoryBytes is the memory for data in this node's settings; 0 = no limit. Clients may use
	// a part of it, see ClientMemory. The limit for data itself is a setting of the cluster.
	MaxMemoryBytes int64
	// DefaultMemoryBytes is the default of MaxMemoryBytes. It depends on the machine's memory.
	DefaultMemoryBytes int64
	// ClientMemory limits the buffers of all clients together. Above it, the clients with the
	// largest buffers are closed (maxmemory-clients).
	ClientMemory ClientMemory
	// TimeoutSeconds: idle connections are closed after this time; 0 = never.
	TimeoutSeconds int
	// WriteTimeout: connections that read nothing for this time are closed.
	WriteTimeout time.Duration
	// ReportTimeout limits how long SUBSCRIBE waits until another node counts the subscriber.
	ReportTimeout time.Duration
	// KeepAliveSeconds is the time between TCP keep-alive probes; 0 = none.
	KeepAliveSeconds int
	// MaxBulkBytes limits one argument (proto-max-bulk-len).
	MaxBulkBytes int
	// MaxQueryBytes limits one command, and also the commands and watched keys of one transaction
	// (client-query-buffer-limit).
	MaxQueryBytes int
	// Output limits the replies and messages that wait for a client (client-output-buffer-limit).
	Output OutputLimits

	// TrackingMaxKeys limits the number of keys for which client-side caching remembers the
	// readers; 0 = no limit (tracking-table-max-keys). There is also a limit for their memory.
	TrackingMaxKeys int

	// SlowerThanMicros: the slow log has commands that took at least this time; negative = none
	// (slowlog-log-slower-than).
	SlowerThanMicros int
	// SlowlogMaxLen is the length of the slow log.
	SlowlogMaxLen int
	// ACLLogMaxLen is the length of ACL LOG.
	ACLLogMaxLen int
	// Peer is the user with which a node logs in to join (masteruser). The zero value is the
	// default user.
	Peer resp.Credential
	// ACLFile has the users of a new cluster. ACL LOAD and ACL SAVE use it too. It may be "".
	ACLFile string
	// LatencyThresholdMs: the latency monitor has events that took at least this time; 0 = none
	// (latency-monitor-threshold).
	LatencyThresholdMs int

	// SentinelNames are the names of the cluster for SENTINEL. They cannot be changed.
	SentinelNames []string
	// Databases is the number of databases. It cannot be changed.
	Databases int
	// Shown are parameters of the process. CONFIG GET shows them, and CONFIG SET cannot change
	// them.
	Shown []Parameter

	// CertificateUsers: a client gets the user that its certificate names (tls-auth-clients-user).
	CertificateUsers bool
}

// Parameter is a name with its value, for CONFIG GET.
type Parameter struct{ Name, Value string }

// DefaultValues returns the defaults.
func DefaultValues() Values {
	v := Values{MaxUnauthenticated: 1024, AuthTimeout: 10 * time.Second, PlaceTimeout: time.Second, WriteTimeout: 30 * time.Second, ReportTimeout: 500 * time.Millisecond}
	setting.SetDefaults(v.Rows())
	return v
}

// PeerCredentials returns the passwords with which this node logs in to others. All nodes have the
// same.
func (s *Settings) PeerCredentials() []resp.Credential {
	v := s.Values()
	return []resp.Credential{v.Peer, {Password: v.RequirePass}, {Password: v.RequirePassSecond}}
}

// NodePasswords returns the passwords with which nodes prove themselves if they have no cluster secret.
func (s *Settings) NodePasswords() []string {
	v := s.Values()
	first := cmp.Or(v.RequirePass, v.Peer.Password)
	if v.RequirePassSecond == "" {
		return []string{first}
	}
	return []string{first, v.RequirePassSecond}
}

// limits returns the limits for requests after authentication.
func (v *Values) limits() resp.Limits {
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
