package config

import (
	"cmp"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"redoubt/raft"
)

// The default ports are this far above the port for clients.
const (
	PeerPortOffset    = 10000 // for nodes, as in Redis Cluster
	HTTPPortOffset    = 1000
	ClusterPortOffset = 100 // for clients of Redis Cluster
)

var validID = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$`)

// ValidID reports whether id can be the name of a node: 1 to 64 letters, digits, '-', '_' and '.'.
func ValidID(id string) bool { return validID.MatchString(id) }

// ParseAnnounced reads HOST:PORT[@[PEERHOST:]PEERPORT]: the address for clients, then the address
// for nodes. The hosts may differ, for example with containers.
func ParseAnnounced(s string) (addr, peerAddr string, err error) {
	const maxBytes = 2*(len("[]:65535")+255) + len("@") // with the longest names of DNS
	if len(s) > maxBytes {
		return "", "", fmt.Errorf("%.40q...: an address has at most %d bytes", s, maxBytes)
	}
	addr, bus, hasBus := strings.Cut(s, "@")
	host, port, err := SplitAddr(addr)
	if err != nil {
		return "", "", err
	}
	if isAnyHost(host) {
		return "", "", fmt.Errorf("%q: other nodes need a host they can reach", s)
	}
	if port == 0 {
		return "", "", fmt.Errorf("%q: other nodes need the port itself, not 0", s)
	}
	if !hasBus {
		if peerAddr, err = OffsetPort(addr, PeerPortOffset); err != nil {
			return "", "", fmt.Errorf("%w: write %s@BUSPORT", err, addr)
		}
		return addr, peerAddr, nil
	}
	busHost := host
	if strings.Contains(bus, ":") {
		if busHost, bus, err = net.SplitHostPort(bus); err != nil || isAnyHost(busHost) {
			return "", "", fmt.Errorf("%q: other nodes need a host they can reach behind the @", s)
		}
	}
	busPort, err := strconv.ParseUint(bus, 10, 16)
	if err != nil || busPort == 0 {
		return "", "", fmt.Errorf("%q: %q is not a port", s, bus)
	}
	if int(busPort) == port && busHost == host {
		return "", "", fmt.Errorf("%q: clients and nodes need two ports", s)
	}
	return addr, net.JoinHostPort(busHost, bus), nil
}

// AnnouncedForm is the inverse of ParseAnnounced.
func AnnouncedForm(m raft.Member) string {
	host, _, _ := net.SplitHostPort(m.Addr)
	busHost, bus, _ := net.SplitHostPort(m.PeerAddr)
	if busHost != host {
		return m.Addr + "@" + m.PeerAddr
	}
	return m.Addr + "@" + bus
}

// SplitAddr reads HOST:PORT. The port may be 0.
func SplitAddr(addr string) (host string, port int, err error) {
	host, portText, err := net.SplitHostPort(addr)
	if err != nil {
		return "", 0, fmt.Errorf("%q is not of the form HOST:PORT", addr)
	}
	n, err := strconv.ParseUint(portText, 10, 16)
	if err != nil {
		return "", 0, fmt.Errorf("%q: %q is not a port", addr, portText)
	}
	return host, int(n), nil
}

// OffsetPort adds offset to the port of addr. Port 0 (any free port) stays 0.
func OffsetPort(addr string, offset int) (string, error) {
	host, port, err := SplitAddr(addr)
	if err != nil {
		return "", err
	}
	if port == 0 {
		return addr, nil
	}
	if port+offset > 65535 {
		return "", fmt.Errorf("%s + %d: the port leaves no room for another one above it", addr, offset)
	}
	return net.JoinHostPort(host, strconv.Itoa(port+offset)), nil
}

// ParseCluster reads ID=HOST:PORT[@[BUSHOST:]BUSPORT],… into a configuration of voters.
func ParseCluster(list string) (raft.Configuration, error) {
	var conf raft.Configuration
	ids, addrs := map[raft.NodeID]bool{}, map[string]bool{}
	for _, item := range strings.Split(list, ",") {
		m, err := parseMember(strings.TrimSpace(item))
		if err != nil {
			return conf, err
		}
		if ids[m.ID] {
			return conf, fmt.Errorf("%s is in the list twice", m.ID)
		}
		ids[m.ID] = true
		for _, a := range []string{m.Addr, m.PeerAddr} {
			if addrs[a] {
				return conf, fmt.Errorf("%s is in the list twice", a)
			}
			addrs[a] = true
		}
		conf.Members = append(conf.Members, m)
	}
	slices.SortFunc(conf.Members, func(a, b raft.Member) int { return cmp.Compare(a.ID, b.ID) })
	return conf, nil
}

func parseMember(item string) (raft.Member, error) {
	id, announced, ok := strings.Cut(item, "=")
	if !ok {
		return raft.Member{}, fmt.Errorf("%q is not of the form ID=HOST:PORT[@BUSPORT]", item)
	}
	if !ValidID(id) {
		return raft.Member{}, fmt.Errorf("%q is not a valid name for a node", id)
	}
	addr, peerAddr, err := ParseAnnounced(announced)
	if err != nil {
		return raft.Member{}, fmt.Errorf("%s: %w", id, err)
	}
	return raft.Member{ID: raft.NodeID(id), Role: raft.Voter, Addr: addr, PeerAddr: peerAddr}, nil
}

// IsLoopback reports whether only this machine can reach addr.
func IsLoopback(addr string) bool {
	host, _, err := net.SplitHostPort(addr)
	return err == nil && (host == "localhost" || net.ParseIP(host).IsLoopback())
}

// Reachable replaces the "any" address by loopback, which can be dialled from this machine.
func Reachable(addr string) string {
	host, port, err := SplitAddr(addr)
	if err == nil && isAnyHost(host) {
		return net.JoinHostPort("127.0.0.1", strconv.Itoa(port))
	}
	return addr
}

// isAnyHost reports whether a listener on host uses all addresses of the machine.
func isAnyHost(host string) bool { return host == "" || net.ParseIP(host).IsUnspecified() }
