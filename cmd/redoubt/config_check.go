package main

import (
	"errors"
	"fmt"
	"os"
	"time"

	"redoubt/raft"
	"redoubt/server"
	"redoubt/setting"
)

// check returns errors for settings that contradict each other. It reports all of them together.
func (c *Config) check() error {
	var errs []error
	refuse := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }

	c.checkExposure(refuse)
	c.checkPorts(refuse)
	c.checkTLS(refuse)
	if c.ElectionTimeout < 3*c.Heartbeat {
		refuse("--election-timeout %s is less than three times --heartbeat %s: one late heartbeat would depose the leader",
			setting.FormatDuration(c.ElectionTimeout), setting.FormatDuration(c.Heartbeat))
	}
	if c.CommandTimeout < 2*c.ElectionTimeout {
		refuse("--command-timeout %s is less than twice --election-timeout %s: no command could survive a change of the leader",
			setting.FormatDuration(c.CommandTimeout), setting.FormatDuration(c.ElectionTimeout))
	}
	if c.MaxBulkBytes > c.MaxQueryBytes {
		refuse("--proto-max-bulk-len %s is more than --client-query-buffer-limit %s: such an argument could never arrive",
			setting.FormatBytes(int64(c.MaxBulkBytes)), setting.FormatBytes(int64(c.MaxQueryBytes)))
	}
	if c.DataDir == "" {
		refuse("--data-dir must not be empty")
	}
	if c.Pprof && c.HTTPAddr == "" {
		refuse("--pprof needs --http-addr")
	}
	return errors.Join(errs...)
}

// checkExposure refuses addresses that other machines can reach if there is no password.
func (c *Config) checkExposure(refuse func(string, ...any)) {
	if !c.ProtectedMode {
		return
	}
	for _, port := range []struct{ flag, addr string }{
		{"--addr", c.Addr}, {"--http-addr", c.HTTPAddr}, {"--cluster-addr", c.ClusterAddr},
	} {
		if port.addr != "" && !isLoopback(port.addr) && !c.needsLogin() {
			refuse("%s %s can be reached from other machines and there is no password: set --requirepass or --aclfile, or --protected-mode no if the network itself is protected", port.flag, port.addr)
		}
	}
	if !isLoopback(c.PeerAddr) && c.ClusterSecret == "" {
		refuse("--peer-addr %s can be reached from other machines and there is no secret: set --cluster-secret-file, --peer-addr on 127.0.0.1, or --protected-mode no if the network itself is protected", c.PeerAddr)
	}
	if c.Pprof && !isLoopback(c.HTTPAddr) && c.HTTPAddr != "" {
		refuse("--pprof on --http-addr %s would show memory contents to other machines: use a loopback address, or --protected-mode no", c.HTTPAddr)
	}
}

func (c *Config) checkPorts(refuse func(string, ...any)) {
	used := map[int]string{}
	for _, l := range []struct{ flag, addr string }{
		{"--addr", c.Addr}, {"--peer-addr", c.PeerAddr}, {"--http-addr", c.HTTPAddr}, {"--cluster-addr", c.ClusterAddr},
	} {
		_, port, err := server.SplitAddr(l.addr)
		if err != nil || port == 0 {
			continue
		}
		if used[port] != "" {
			refuse("%s and %s use the same port %d", used[port], l.flag, port)
		}
		used[port] = l.flag
	}
}

// warnings lists settings that are allowed but weaken a guarantee. serve logs them.
func (c *Config) warnings() []string {
	var out []string
	if !c.Fsync {
		out = append(out, "fsync is off: a power failure may lose acknowledged writes")
	}
	if c.Reads == "local" {
		out = append(out, "reads are local: they may return old values")
	}
	if c.isOpenToAll() {
		out = append(out, openToAllWarning+"; set --requirepass unless the network is protected")
	}
	switch hasPassword := c.RequirePass != "" || c.Peer.Password != ""; {
	case c.ClusterSecret != "":
	case hasPassword && !isLoopback(c.PeerAddr):
		out = append(out, "no cluster secret: anyone who knows the password can act as a node; set --cluster-secret-file")
	case !hasPassword && (c.ACLFile != "" || !isLoopback(c.PeerAddr)):
		out = append(out, "no cluster secret: anyone who can connect to "+c.PeerAddr+" can act as a node; set --cluster-secret-file unless the network is protected")
	}
	if info, err := os.Stat(c.DataDir); err == nil && info.Mode()&0o002 != 0 {
		out = append(out, "all users can write the data directory, so they can replace the data; run: chmod o-w "+c.DataDir)
	}
	if c.RequirePassSecond != "" {
		out = append(out, "two passwords are accepted: remove --requirepass-second when all clients use the new password")
	}
	if c.ClusterSecretSecond != "" {
		out = append(out, "two cluster secrets are accepted: remove --cluster-secret-second when all nodes use the new secret")
	}
	if n := voters(c.Bootstrap); n > 0 && n%2 == 0 {
		out = append(out, fmt.Sprintf("%d voters tolerate no more failures than %d", n, n-1))
	}
	if c.Fsync && c.ElectionTimeout < 50*time.Millisecond {
		out = append(out, "the election timeout is short: one slow fsync or a busy host may cause an election")
	}
	return out
}

const openToAllWarning = "no password: anyone who can connect to this node can read and change all data"

// needsLogin reports whether clients need a password. This is also so if the cluster has its own
// users.
func (c *Config) needsLogin() bool { return c.RequirePass != "" || c.ACLFile != "" }

// isOpenToAll reports whether other machines can use the keys without a password.
func (c *Config) isOpenToAll() bool {
	return !c.ProtectedMode && !c.needsLogin() && (!isLoopback(c.Addr) || c.HTTPAddr != "" && !isLoopback(c.HTTPAddr) || c.ClusterAddr != "" && !isLoopback(c.ClusterAddr))
}

func voters(conf raft.Configuration) int {
	n := 0
	for _, m := range conf.Members {
		if m.Role == raft.Voter {
			n++
		}
	}
	return n
}
