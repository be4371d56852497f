package config

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"

	"redoubt/raft"
)

// derive sets the values that follow from others.
func (s *Settings) derive() error {
	if !ValidID(s.ID) {
		return fmt.Errorf("--id: %q is not a valid name for a node: use letters, digits, '-', '_' and '.', at most 64",
			s.ID)
	}
	if err := s.readSecret("cluster-secret", &s.ClusterSecret, s.ClusterSecretFile); err != nil {
		return err
	}
	s.derivePaths()
	if err := s.checkFirstUsers(); err != nil {
		return err
	}
	if err := s.readSecret("cluster-secret-second", &s.ClusterSecretSecond, s.ClusterSecretSecondFile); err != nil {
		return err
	}
	if limit := queryBytesFor(s.MaxBulkBytes); limit > s.MaxQueryBytes && s.Derives("client-query-buffer-limit") {
		s.MaxQueryBytes = limit
	}
	s.derivePortsOfRedis()
	if s.MaxBulkBytes > s.MaxQueryBytes && s.AsRedis && s.Derives("proto-max-bulk-len") {
		s.MaxBulkBytes = s.MaxQueryBytes
	}
	if err := s.deriveTLS(); err != nil {
		return err
	}
	own, err := s.deriveCluster()
	if err != nil {
		return err
	}
	if err := s.deriveListeners(own); err != nil {
		return err
	}
	if err := s.deriveAnnounce(own); err != nil {
		return err
	}
	if err := s.deriveDiscovery(); err != nil {
		return err
	}
	s.Voters = s.Bootstrap.Count(raft.Voter)
	if s.Join != "" && own == nil {
		s.Voters = max(s.Listed.Count(raft.Voter), 1) + 1 // at least one other node, and this one
		return s.deriveJoin()
	}
	return nil
}

// deriveJoin checks that the members of the running cluster can identify and reach this node. The
// node starts without members.
func (s *Settings) deriveJoin() error {
	s.Bootstrap = raft.Configuration{}
	if !s.Given("id") {
		return errors.New("--join needs --id: a name that no other node has or ever had")
	}
	if _, _, err := ParseAnnounced(s.Announce); err != nil {
		return fmt.Errorf("--join needs --announce, the address at which others reach this node: %w", err)
	}
	for _, addr := range s.Seeds() {
		switch _, port, err := SplitAddr(addr); {
		case err != nil:
			return fmt.Errorf("--join: %w", err)
		case port == 0:
			return fmt.Errorf("--join: %s has no port", addr)
		case IsLoopback(s.Self.PeerAddr) && !IsLoopback(addr):
			return fmt.Errorf("--join %s: the nodes there cannot reach this one at %s: set --announce and --peer-addr",
				addr, s.Self.PeerAddr)
		}
	}
	return nil
}

// deriveCluster reads --cluster and returns the entry of this node, or nil.
func (s *Settings) deriveCluster() (*raft.Member, error) {
	if s.Cluster == "" {
		return nil, nil
	}
	conf, err := ParseCluster(s.Cluster)
	if err != nil {
		return nil, fmt.Errorf("--cluster: %w", err)
	}
	s.Bootstrap, s.Listed = conf, conf
	var ids []string
	var own *raft.Member
	for i, m := range conf.Members {
		ids = append(ids, string(m.ID))
		if string(m.ID) == s.ID {
			own = &conf.Members[i]
		}
	}
	if !s.Given("id") && len(ids) > 1 {
		// With the default, all members would be the same node.
		return nil, fmt.Errorf("--cluster needs --id, to say which of the members this node is: %s",
			strings.Join(ids, ", "))
	}
	if own != nil {
		return own, nil
	}
	if s.Join != "" {
		return nil, nil
	}
	return nil, fmt.Errorf("--id %s is not in --cluster, which has %s; --join adds it to a running cluster",
		s.ID, strings.Join(ids, ", "))
}

// useListedAddr sets addr to the address of this node in --cluster. --bind and --port still change it.
func (s *Settings) useListedAddr(addr string) {
	s.Addr = addr
	setHost(s, s.ofRedis["bind"])
	setPort(s, cmp.Or(s.ofRedis["port"], "0"))
}

// queryBytesFor returns the default of client-query-buffer-limit. It follows proto-max-bulk-len, so that
// one setting is enough for a long value.
func queryBytesFor(bulkBytes int) int { return max(48<<20, bulkBytes+16<<20) }

func (s *Settings) deriveListeners(own *raft.Member) error {
	if own != nil && s.Derives("addr") {
		s.useListedAddr(own.Addr)
	}
	host, _, err := SplitAddr(s.Addr)
	if err != nil {
		return fmt.Errorf("--addr: %w", err)
	}
	if s.Derives("peer-addr") {
		if s.HasNoPeers {
			addr, _ := OffsetPort(net.JoinHostPort("127.0.0.1", boundPort(s)), PeerPortOffset)
			s.PeerAddr = cmp.Or(addr, "127.0.0.1:0") // the log records it, for a later start with peers
		} else if own != nil {
			_, bus, _ := net.SplitHostPort(own.PeerAddr)
			s.PeerAddr = net.JoinHostPort(host, bus)
		} else if s.PeerAddr, err = OffsetPort(s.alone(s.Addr), PeerPortOffset); err != nil {
			return fmt.Errorf("--peer-addr must be set: %w", err)
		}
	}
	if s.Derives("http-addr") && !s.HasNoPeers {
		if s.HTTPAddr, err = OffsetPort(s.Addr, HTTPPortOffset); err != nil {
			return fmt.Errorf("--http-addr must be set: %w", err)
		}
		if !IsLoopback(s.HTTPAddr) {
			_, port, _ := net.SplitHostPort(s.HTTPAddr)
			s.HTTPAddr = net.JoinHostPort("127.0.0.1", port)
		}
	}
	if _, _, err := SplitAddr(s.PeerAddr); err != nil {
		return fmt.Errorf("--peer-addr: %w", err)
	}
	s.HidesPeerPort = !IsLoopback(s.PeerAddr) && s.Join == "" && len(s.Listed.Members) <= 1 &&
		!s.Given("peer-addr") && !s.Given("announce") && s.ClusterSecret == "" && s.ClusterSecretSecond == ""
	if s.HTTPAddr != "" {
		if _, _, err := SplitAddr(s.HTTPAddr); err != nil {
			return fmt.Errorf("--http-addr: %w", err)
		}
	}
	return nil
}

// alone replaces the "any" address by loopback, unless --announce is set. Without --announce, no
// other machine knows an address of this node. Neither does it if redis-server announces loopback.
func (s *Settings) alone(addr string) string {
	_, announced, _ := ParseAnnounced(s.Announce) // deriveAnnounce reports an error
	if s.Given("announce") && (s.Origin("addr") != originDerived || !IsLoopback(announced)) {
		return addr
	}
	return Reachable(addr)
}

// deriveAnnounce sets the address at which others reach this node, and the configuration of a node
// that starts alone.
func (s *Settings) deriveAnnounce(own *raft.Member) error {
	if own != nil {
		form := AnnouncedForm(*own)
		if !s.Derives("announce") && s.Announce != form && s.Announce != own.Addr {
			return fmt.Errorf("--announce %s differs from this node's own address in --cluster, %s", s.Announce, form)
		}
		s.Announce, s.Self = form, *own
		return nil
	}
	m := raft.Member{ID: raft.NodeID(s.ID), Role: raft.Voter, Addr: Reachable(s.Addr), PeerAddr: Reachable(s.PeerAddr)}
	if !s.Derives("announce") {
		var err error
		if m.Addr, m.PeerAddr, err = ParseAnnounced(s.Announce); err != nil {
			return fmt.Errorf("--announce: %w", err)
		}
	}
	s.Announce, s.Self = AnnouncedForm(m), m
	s.Bootstrap = raft.Configuration{Members: []raft.Member{m}}
	return nil
}

// UseListeners replaces port 0 by the ports on which the node listens, so that it tells clients and other nodes
// its real addresses.
func (s *Settings) UseListeners(clients, peers net.Addr) {
	if s.HasNoPeers {
		return
	}
	s.Addr, s.PeerAddr = boundAddr(s.Addr, clients), boundAddr(s.PeerAddr, peers)
	if s.Cluster == "" && s.Join == "" && !s.Given("announce") {
		_ = s.deriveAnnounce(nil) // only a given address can be wrong
	}
}

func boundAddr(addr string, listener net.Addr) string {
	host, port, _ := net.SplitHostPort(addr)
	if port == "0" {
		_, port, _ = net.SplitHostPort(listener.String())
	}
	return net.JoinHostPort(host, port)
}

// ClusterAddrAuto means the host of --addr and its port plus ClusterPortOffset.
const ClusterAddrAuto = "auto"

// deriveDiscovery sets the address for clients of Redis Cluster. The other addresses must be set
// already.
func (s *Settings) deriveDiscovery() (err error) {
	if s.ClusterAddr == "" {
		if s.ClusterAnnounce != "" {
			return errors.New("--cluster-announce needs --cluster-addr")
		}
		return nil
	}
	if strings.EqualFold(s.ClusterAddr, ClusterAddrAuto) {
		if s.ClusterAddr, err = OffsetPort(s.Addr, ClusterPortOffset); err != nil {
			return fmt.Errorf("--cluster-addr needs an address: %w", err)
		}
	}
	_, port, err := SplitAddr(s.ClusterAddr)
	if err != nil {
		return fmt.Errorf("--cluster-addr: %w", err)
	}
	if s.ClusterAnnounce == "" {
		host, _, _ := net.SplitHostPort(s.Self.Addr)
		s.ClusterAnnounce, s.origins["cluster-announce"] = net.JoinHostPort(host, strconv.Itoa(port)), originDerived
	}
	host, port, err := SplitAddr(s.ClusterAnnounce)
	switch {
	case err != nil:
		return fmt.Errorf("--cluster-announce: %w", err)
	case isAnyHost(host):
		return fmt.Errorf("--cluster-announce %s: clients need a host they can reach", s.ClusterAnnounce)
	case port == 0:
		return fmt.Errorf("--cluster-announce %s: clients need the port itself, not 0", s.ClusterAnnounce)
	}
	return nil
}
