package peer

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"redoubt/internal/tlsconf"
	"redoubt/raft"
)

// staleName is the address of n with a name that does not lead to it. No resolver is asked for such a name.
func staleName(addr string) string {
	_, port, _ := net.SplitHostPort(addr)
	return net.JoinHostPort("stale..name", port)
}

func announcesStaleName(c *Config) { c.Self.Addr = staleName(c.Listener.Addr().String()) }

func TestRoutes(t *testing.T) {
	t.Parallel()
	source := &net.TCPAddr{IP: net.ParseIP("10.0.0.7"), Port: 40000}
	for name, tt := range map[string]struct {
		announced, service string
		want               []route
	}{
		"it has not called":     {"", "", []route{{"a:1", "a:1"}}},
		"its name":              {"a:1", "", []route{{"a:1", "a:1"}, {"a:1", "10.0.0.7:1"}}},
		"another name":          {"b:2", "", []route{{"a:1", "a:1"}, {"b:2", "b:2"}, {"b:2", "10.0.0.7:2"}}},
		"an IP is never stale":  {"10.0.0.9:2", "", []route{{"a:1", "a:1"}, {"10.0.0.9:2", "10.0.0.9:2"}}},
		"the service goes last": {"a:1", "all:3", []route{{"a:1", "a:1"}, {"a:1", "10.0.0.7:1"}, {"a:1", "all:3"}}},
	} {
		transport := &Transport{
			config:    Config{Service: tt.service},
			elsewhere: map[raft.NodeID]route{"n2": routeBack(tt.announced, source)},
		}
		if got := (&peer{t: transport, id: "n2", addr: "a:1"}).routes(); !slices.Equal(got, tt.want) {
			t.Errorf("%s: %v, want %v", name, got, tt.want)
		}
	}
}

// A pod has a new IP address, and DNS does not know it yet.
func TestAMemberIsFoundWhereItCallsFrom(t *testing.T) {
	t.Parallel()
	n1, n2 := start(t, "n1", "", nil), start(t, "n2", "", announcesStaleName)
	n1.SetMembers([]raft.Member{{ID: "n2", PeerAddr: staleName(n2.addr)}})
	n2.dials(t, n1)
	n1.awaitUp(t)
	if got := n1.Peers()[0].Addr; got != staleName(n2.addr) {
		t.Errorf("the member seems to have moved to %s", got)
	}
}

// The certificate of a pod has its name, but not its IP address. With the authorities of the system, names are checked.
func TestEveryRouteNeedsTheCertificateOfTheName(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	authority, err := tlsconf.NewAuthority(dir)
	if err != nil {
		t.Fatal(err)
	}
	system := x509.NewCertPool()
	if pem, err := os.ReadFile(filepath.Join(dir, tlsconf.AuthorityFile)); !system.AppendCertsFromPEM(pem) {
		t.Fatalf("the authority cannot be read (%v)", err)
	}
	for host, isValid := range map[string]bool{"stale..name": true, "127.0.0.1": false} {
		files, err := authority.Issue("n2", time.Hour, host)
		if err != nil {
			t.Fatal(err)
		}
		certificates, err := tlsconf.Load(files)
		if err != nil {
			t.Fatal(err)
		}
		n1 := start(t, "n1", "", func(c *Config) { c.TLS = tlsconf.NewDialer(&tls.Config{RootCAs: system}) })
		n2 := start(t, "n2", "", func(c *Config) {
			c.Listener = certificates.Listen(c.Listener, tlsconf.Protocols{}, "no", false)
		})
		p := &peer{t: n1.Transport, id: "n2"}
		k, _, err := p.dialAt(t.Context(), route{staleName(n2.addr), n2.addr}, laneSnap)
		if err == nil {
			k.Close()
		}
		if isValid && err != nil || !isValid && !errors.As(err, new(x509.HostnameError)) {
			t.Errorf("with a certificate for %s: %v", host, err)
		}
	}
}

// All pods have new IP addresses. Only the address of their service has stayed, and it leads to any of them.
func TestMembersFindEachOtherThroughTheirService(t *testing.T) {
	t.Parallel()
	service := listen(t, "127.0.0.1:0")
	var nodes []*node
	var members []raft.Member
	for _, id := range []raft.NodeID{"n1", "n2", "n3"} {
		n := start(t, id, "", func(c *Config) {
			announcesStaleName(c)
			c.Service = service.Addr().String()
		})
		nodes, members = append(nodes, n), append(members, raft.Member{ID: id, PeerAddr: staleName(n.addr)})
	}
	var wg sync.WaitGroup
	wg.Go(func() { balance(service, nodes, &wg) })
	for _, n := range nodes {
		n.SetMembers(members)
	}
	for _, n := range nodes {
		n.awaitUp(t)
	}
	service.Close()
	for _, n := range nodes {
		n.Close()
		if len(n.refused)+len(n.otherCluster) > 0 {
			t.Errorf("%s takes the answer of a wrong node for a refusal", n.id())
		}
	}
	wg.Wait()
}

// balance gives the connections of l to the nodes in turn, until l is closed.
func balance(l net.Listener, nodes []*node, wg *sync.WaitGroup) {
	for i := 0; ; i++ {
		in, err := l.Accept()
		if err != nil {
			return
		}
		out, err := net.Dial("tcp", nodes[i%len(nodes)].addr)
		if err != nil {
			in.Close()
			continue
		}
		for _, ends := range [][2]net.Conn{{in, out}, {out, in}} {
			wg.Go(func() {
				io.Copy(ends[0], ends[1])
				ends[0].Close()
			})
		}
	}
}
