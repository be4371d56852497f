package config

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"redoubt/raft"
)

// check returns errors for settings that contradict each other. It reports all of them together.
func (s *Settings) check() error {
	var errs []error
	refuse := func(text string, args ...any) { errs = append(errs, fmt.Errorf(text, args...)) }

	s.checkExposure(refuse)
	s.checkPorts(refuse)
	s.checkTLS(refuse)
	s.checkParameters(refuse)
	if s.ElectionTimeout < 3*s.Heartbeat {
		refuse(
			"--election-timeout %s is less than three times --heartbeat %s: one late heartbeat would depose the leader",
			formatDuration(s.ElectionTimeout), formatDuration(s.Heartbeat))
	}
	if s.CommandTimeout < 2*s.ElectionTimeout {
		refuse("--command-timeout %s is less than twice --election-timeout %s: no command could survive a change of the leader",
			formatDuration(s.CommandTimeout), formatDuration(s.ElectionTimeout))
	}
	if s.MaxBulkBytes > s.MaxQueryBytes {
		refuse(
			"--proto-max-bulk-len %s is more than --client-query-buffer-limit %s: such an argument could never arrive",
			formatBytes(int64(s.MaxBulkBytes)), formatBytes(int64(s.MaxQueryBytes)))
	}
	if !s.hasTCP() && !s.HasNoPeers {
		refuse("--port 0 or an empty --bind: the other nodes and the tools of a cluster need a port for clients")
	}
	if s.pipe != "" && s.Process().Daemonize {
		refuse(`daemonize yes reads the settings again, so %s must be a regular file: for a pipe, write "-"`, s.pipe)
	}
	if _, port, err := SplitAddr(s.PeerService); s.PeerService != "" && (err != nil || port == 0) {
		refuse("--peer-service %q is not HOST:PORT", s.PeerService)
	}
	if _, port, err := SplitAddr(s.InitAddr); s.InitAddr != "" && (err != nil || port == 0) {
		refuse("--init-addr %q is not HOST:PORT", s.InitAddr)
	}
	if s.DataDir == "" {
		refuse("--data-dir must not be empty")
	}
	if _, err := os.Stat(s.DataDir); s.AsRedis && s.DataDir == s.ofRedis["dir"] && os.IsNotExist(err) {
		refuse("dir (%s): %s does not exist: mount its disk, or create it for a new node", s.Origin("dir"), s.DataDir)
	}
	if s.Pprof && s.HTTPAddr == "" {
		refuse("--pprof needs --http-addr")
	}
	return errors.Join(errs...)
}

// checkExposure refuses addresses that other machines can reach if there is no password.
func (s *Settings) checkExposure(refuse func(string, ...any)) {
	if !s.ProtectedMode {
		return
	}
	clients := s.exposedAddr()
	if s.AsRedis {
		clients = "" // as in Redis, the server refuses each client of another machine
	}
	for _, port := range []struct{ flag, addr string }{
		{"--addr", clients}, {"--http-addr", s.HTTPAddr}, {"--cluster-addr", s.ClusterAddr},
	} {
		if port.addr != "" && !IsLoopback(port.addr) && !s.needsLogin() {
			refuse("%s %s can be reached from other machines and there is no password: "+
				"set --requirepass or --aclfile, or --protected-mode no if the network itself is protected",
				port.flag, port.addr)
		}
	}
	if err := s.checkPeerExposure(); err != nil && !s.HidesPeerPort {
		refuse("%w", err)
	}
	if s.Pprof && !IsLoopback(s.HTTPAddr) && s.HTTPAddr != "" {
		refuse("--pprof on --http-addr %s would show memory contents to other machines: "+
			"use a loopback address, or --protected-mode no", s.HTTPAddr)
	}
}

// CheckPeerPort returns an error if the node cannot have other members, because it may not listen on PeerAddr.
func (s *Settings) CheckPeerPort() error {
	if s.HasNoPeers {
		return errors.New("this node has no port for other nodes: start it with --peer-addr")
	}
	if s.HidesPeerPort {
		return s.checkPeerExposure()
	}
	return nil
}

func (s *Settings) checkPeerExposure() error {
	if !s.ProtectedMode || IsLoopback(s.PeerAddr) || s.ClusterSecret != "" {
		return nil
	}
	return fmt.Errorf("--peer-addr %s can be reached from other machines and there is no secret: "+
		"set --cluster-secret-file, --peer-addr on 127.0.0.1, or --protected-mode no "+
		"if the network itself is protected", s.PeerAddr)
}

// exposedAddr returns an address for clients that other machines can reach, or "".
func (s *Settings) exposedAddr() string {
	for _, port := range s.ClientPorts() {
		if port.Network != "unix" && !IsLoopback(port.Addr) {
			return port.Addr
		}
	}
	return ""
}

func (s *Settings) checkPorts(refuse func(string, ...any)) {
	used := map[int]string{}
	for _, l := range []struct{ flag, addr string }{
		{"--addr", s.Addr}, {"--peer-addr", s.PeerAddr}, {"--http-addr", s.HTTPAddr}, {"--cluster-addr", s.ClusterAddr},
	} {
		_, port, err := SplitAddr(l.addr)
		if err != nil || port == 0 {
			continue
		}
		if used[port] != "" {
			refuse("%s and %s use the same port %d", used[port], l.flag, port)
		}
		used[port] = l.flag
	}
}

// Warnings lists settings that are allowed but weaken a guarantee or do nothing. serve logs them. Only a running node
// knows whether it needs OpenToAllWarning.
func (s *Settings) Warnings() []string {
	out := slices.Clone(s.notes)
	if !s.Fsync {
		out = append(out, "fsync is off: a power failure may lose confirmed writes")
	}
	if s.Reads == "local" {
		out = append(out, "reads are local: they may return old values")
	}
	if s.Reads == "lease" {
		out = append(out,
			"reads rely on leases: they may return old values if a clock stops, or is more than 10 % fast or slow")
	}
	isExposed := !IsLoopback(s.PeerAddr) && !s.HidesPeerPort
	switch hasPassword := s.RequirePass != "" || s.MasterAuth != ""; {
	case s.ClusterSecret != "", s.HasNoPeers:
	case hasPassword && isExposed:
		out = append(out,
			"no cluster secret: anyone who knows the password can act as a node; set --cluster-secret-file")
	case !hasPassword && s.HasFirstUsers():
		out = append(out, "no cluster secret: any program of this machine can act as a node, "+
			"and nodes of other machines are refused; set --cluster-secret-file")
	case !hasPassword && isExposed:
		out = append(out, "no cluster secret: anyone who can connect to "+s.PeerAddr+
			" can act as a node; set --cluster-secret-file unless the network is protected")
	}
	if s.allUsersCanWriteData() {
		out = append(out,
			"all users can write the data directory, so they can replace the data; run: chmod o-w "+s.DataDir)
	}
	if s.RequirePassSecond != "" {
		out = append(out,
			"two passwords are accepted: remove --requirepass-second when all clients use the new password")
	}
	if s.ClusterSecretSecond != "" {
		out = append(out,
			"two cluster secrets are accepted: remove --cluster-secret-second when all nodes use the new secret")
	}
	if n := s.Bootstrap.Count(raft.Voter); n > 0 && n%2 == 0 {
		out = append(out, fmt.Sprintf("%d voters tolerate no more failures than %d", n, n-1))
	}
	if s.Fsync && s.ElectionTimeout < 50*time.Millisecond {
		out = append(out, "the election timeout is short: one slow fsync or a busy host may cause an election")
	}
	out = append(out, s.exceededWarning(), s.ignoredWarning())
	return slices.DeleteFunc(out, func(text string) bool { return text == "" })
}

// allUsersCanWriteData is false for a new volume of the image, which is like /tmp. A container has one user.
func (s *Settings) allUsersCanWriteData() bool {
	info, err := os.Stat(s.DataDir)
	return err == nil && info.Mode()&0o002 != 0 && (s.Defaults != InContainer || info.Mode()&os.ModeSticky == 0)
}

// OpenToAllWarning describes a node for which IsExposed is true, and whose clients need no login.
const OpenToAllWarning = "no password: anyone who can connect to this node can read and change all data"

// OpenToAllAdvice follows it.
const OpenToAllAdvice = "; set --requirepass unless the network is protected"

// needsLogin reports whether clients need a password. This is also so if the cluster has its own
// users.
func (s *Settings) needsLogin() bool { return s.RequirePass != "" || s.HasFirstUsers() }

// IsOpenToAll reports whether other machines can use the keys of a new node without a password.
func (s *Settings) IsOpenToAll() bool { return s.IsExposed() && !s.needsLogin() }

// IsExposed reports whether only a login keeps other machines from the keys.
func (s *Settings) IsExposed() bool {
	isExposed := s.exposedAddr() != "" ||
		s.HTTPAddr != "" && !IsLoopback(s.HTTPAddr) ||
		s.ClusterAddr != "" && !IsLoopback(s.ClusterAddr)
	return isExposed && !s.ProtectedMode
}
