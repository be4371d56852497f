package config

import (
	"cmp"
	"log/slog"
	"net"

	"redoubt/internal/tlsconf"
)

// logLevels has the log-level for each loglevel of Redis.
var logLevels = map[string]string{
	"debug":   "debug",
	"verbose": "info",
	"notice":  "info",
	"warning": "warn",
	"nothing": "error",
}

func redisLogLevel(s *Settings) string {
	for _, level := range []string{s.ofRedis["loglevel"], "debug", "notice", "warning"} {
		if logLevels[level] == s.LogLevel {
			return level
		}
	}
	return "nothing"
}

// PublishLogLevel gives log-level to all logs that were made with Leveler, also by another copy of s.
func (s *Settings) PublishLogLevel() {
	if s.leveler != nil {
		_ = s.leveler.UnmarshalText([]byte(s.LogLevel)) // already checked
	}
}

// Leveler returns the level for the log of the node.
func (s *Settings) Leveler() slog.Leveler {
	s.PublishLogLevel()
	return s.leveler
}

func boundHost(s *Settings) string {
	host, _, _ := net.SplitHostPort(s.Addr)
	return host
}

func boundPort(s *Settings) string {
	_, port, _ := net.SplitHostPort(s.Addr)
	return port
}

func plainPort(s *Settings) string {
	if s.TLS == tlsconf.Yes || !s.hasTCP() {
		return "0"
	}
	return boundPort(s)
}

func tlsPort(s *Settings) string {
	if s.TLS == tlsconf.No {
		return givenTLSPort(s)
	}
	return boundPort(s)
}

func tlsCluster(s *Settings) string {
	if s.TLSReplication == tlsconf.Yes {
		return "yes"
	}
	return "no"
}

func setPort(s *Settings, port string) {
	if port != "0" {
		s.Addr = net.JoinHostPort(boundHost(s), port)
	}
}

func setHost(s *Settings, bind string) {
	if host := mainHost(bind); host != "" {
		s.Addr = net.JoinHostPort(host, boundPort(s))
	}
}

func boundHosts(s *Settings) string {
	if bind := s.ofRedis["bind"]; bind != "" && mainHost(bind) == boundHost(s) {
		return bind
	}
	return cmp.Or(boundHost(s), "* -::*")
}

func setDataDir(s *Settings, dir string) { s.DataDir = dir }

func appendFsync(s *Settings) string {
	if !s.Fsync {
		return "no"
	}
	return cmp.Or(s.ofRedis["appendfsync"], "always")
}
