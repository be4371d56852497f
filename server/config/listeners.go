package config

import (
	"cmp"
	"net"
	"path/filepath"
	"strconv"
	"strings"

	"redoubt/internal/tlsconf"
)

// ClientPort is a place at which a node accepts clients.
type ClientPort struct {
	Network string // as for net.Listen
	Addr    string
	TLS     string // a value of the setting tls
	// IsOptional: the node also starts if the machine does not have the address.
	IsOptional bool
}

// ClientPorts returns the ports of addr, bind, port, tls-port and unixsocket. The first one is Addr, unless the
// node has no TCP.
func (s *Settings) ClientPorts() (ports []ClientPort) {
	if s.hasTCP() {
		ports = s.boundPorts(boundPort(s), s.TLS)
	}
	if s.hasHost() && s.hasSecondPort() {
		ports = append(ports, s.boundPorts(s.ofRedis["tls-port"], tlsconf.Yes)...)
	}
	if path := s.ofRedis["unixsocket"]; path != "" {
		ports = append(ports, ClientPort{Network: "unix", Addr: path, TLS: tlsconf.No})
	}
	return ports
}

// hasTCP is false for port 0 without TLS, and for a bind without a host.
func (s *Settings) hasTCP() bool {
	return s.hasHost() && (s.ofRedis["port"] != "0" || s.TLS == tlsconf.Yes)
}

func (s *Settings) hasHost() bool { return !s.Given("bind") || mainHost(s.ofRedis["bind"]) != "" }

// hasSecondPort reports whether clients have a port with TLS beside one without.
func (s *Settings) hasSecondPort() bool { return s.TLS == tlsconf.No && givenTLSPort(s) != "0" }

func givenTLSPort(s *Settings) string { return cmp.Or(s.ofRedis["tls-port"], "0") }

// boundPorts returns a port on the host of Addr, and on the other hosts of bind.
func (s *Settings) boundPorts(port, tls string) []ClientPort {
	ports := []ClientPort{{Network: "tcp", Addr: net.JoinHostPort(boundHost(s), port), TLS: tls}}
	for _, word := range strings.Fields(s.ofRedis["bind"]) {
		host, isOptional := hostOfBind(word)
		p := ClientPort{"tcp4", net.JoinHostPort(host, port), tls, isOptional} // "tcp" would open IPv6 for 0.0.0.0
		if strings.Contains(host, ":") {
			p.Network = "tcp6"
		}
		if host == boundHost(s) {
			ports[0].Network, ports[0].IsOptional = p.Network, isOptional && s.HasNoPeers // peers know this address
		} else if mainHost(s.ofRedis["bind"]) == boundHost(s) { // otherwise a later addr has replaced bind
			ports = append(ports, p)
		}
	}
	return ports
}

func hostOfBind(word string) (host string, isOptional bool) {
	host, isOptional = strings.CutPrefix(word, "-")
	return strings.NewReplacer("::*", "::", "*", "0.0.0.0").Replace(host), isOptional
}

// mainHost returns the first host of bind that is not optional, or else the first one.
func mainHost(bind string) (main string) {
	for _, word := range strings.Fields(bind) {
		host, isOptional := hostOfBind(word)
		if !isOptional {
			return host
		}
		main = cmp.Or(main, host)
	}
	return main
}

// SocketRights returns the mode and the group of the Unix socket. The zero values keep those of the process.
func (s *Settings) SocketRights() (mode uint32, group string) {
	n, _ := strconv.ParseUint(s.ofRedis["unixsocketperm"], 8, 32) // it is checked, or missing
	return uint32(n), s.ofRedis["unixsocketgroup"]
}

// isAlone reports whether no setting speaks of other nodes.
func (s *Settings) isAlone() bool {
	return s.Cluster == "" && s.Join == "" && !s.Given("announce") && !s.Given("peer-addr")
}

// derivePortsOfRedis comes before the other addresses are derived.
//
// Redis has no port for peers or HTTP. Even on loopback, these would let in the users of the machine whom bind, a
// certificate or the rights of a socket keep out. So a node that stands in for Redis opens them only on request.
func (s *Settings) derivePortsOfRedis() {
	if s.ofRedis["port"] == "0" && givenTLSPort(s) != "0" && s.Derives("tls") {
		s.TLS = tlsconf.Yes
		setPort(s, givenTLSPort(s))
	}
	s.HasNoPeers = s.isAlone() && (s.AsRedis || !s.hasTCP())
	if s.AsRedis && s.Cluster == "" && !s.Given("bind") && s.Derives("addr") {
		s.Addr = net.JoinHostPort("", boundPort(s))
	}
}

// absoluteDataDir is for clients, which have another working directory than the node.
func absoluteDataDir(s *Settings) string {
	if dir, err := filepath.Abs(s.DataDir); err == nil {
		return dir
	}
	return s.DataDir
}

// inDir makes a path relative to dir. Redis changes into this directory.
func (s *Settings) inDir(path string) string {
	if dir := s.ofRedis["dir"]; dir != "" && path != "" && !filepath.IsAbs(path) {
		return filepath.Join(dir, path)
	}
	return path
}

func (s *Settings) derivePaths() {
	for _, path := range []*string{&s.ACLFile, &s.TLSCertFile, &s.TLSKeyFile, &s.TLSCAFile, &s.TLSCADir} {
		*path = s.inDir(*path)
	}
	for _, name := range []string{"unixsocket", "logfile", "pidfile"} {
		if path := s.ofRedis[name]; path != "" {
			s.store(parameters()[name], s.inDir(path))
		}
	}
}

// Process has the parameters of Redis that concern the process, and not the node.
type Process struct {
	Daemonize        bool
	NotifiesSystemd  bool
	LogFile, PIDFile string // "": none
}

// Process returns these parameters.
func (s *Settings) Process() Process {
	supervised := s.ofRedis["supervised"]
	return Process{
		Daemonize:       s.ofRedis["daemonize"] == "yes",
		NotifiesSystemd: supervised == "systemd" || supervised == "auto",
		LogFile:         s.ofRedis["logfile"], PIDFile: s.ofRedis["pidfile"],
	}
}
