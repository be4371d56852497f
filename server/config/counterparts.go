package config

import (
	"cmp"
	"log/slog"
	"net"
	"slices"
	"strings"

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
	if s.TLS == tlsconf.Yes {
		return "0"
	}
	return boundPort(s)
}

func tlsPort(s *Settings) string {
	if s.TLS == tlsconf.No {
		return "0"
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

// requiredHosts returns the hosts in a value of bind, without the optional ones.
func requiredHosts(bind string) []string {
	return slices.DeleteFunc(strings.Fields(bind), func(host string) bool { return host[0] == '-' })
}

func setHost(s *Settings, bind string) {
	if hosts := requiredHosts(bind); len(hosts) == 1 {
		s.Addr = net.JoinHostPort(strings.NewReplacer("::*", "::", "*", "0.0.0.0").Replace(hosts[0]), boundPort(s))
	}
}

func appendFsync(s *Settings) string {
	if !s.Fsync {
		return "no"
	}
	return cmp.Or(s.ofRedis["appendfsync"], "always")
}
