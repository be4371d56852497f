package node

import (
	"net"
	"slices"
	"strings"
	"testing"

	"redoubt/server/config"
)

// The HTTP port accepts the host name in --announce, in all its formats.
func TestHostsOfTheHTTPPort(t *testing.T) {
	for _, announce := range []string{"db1.example:6379", "db1.example:6379@16379", "db1.example:6379@10.0.0.1:16379"} {
		c, err := config.Load([]string{"--announce", announce, "--http-addr", "localhost:7379"}, nil)
		if err != nil {
			t.Fatal(err)
		}
		if got, want := hosts(c), []string{"localhost", "db1.example"}; !slices.Equal(got, want) {
			t.Errorf("--announce %s: known as %q, want %q", announce, got, want)
		}
	}
}

func TestPortInUseNamesItsSetting(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	for setting := range 4 {
		c := load(t)
		addrs := []*string{&c.Addr, &c.PeerAddr, &c.ClusterAddr, &c.HTTPAddr}
		for _, addr := range addrs {
			*addr = "127.0.0.1:0"
		}
		*addrs[setting] = taken.Addr().String()
		want := "choose another with --" + []string{"addr", "peer-addr", "cluster-addr", "http-addr"}[setting]
		if err := newNode(c, Program{}).listen(); err == nil || !strings.HasSuffix(err.Error(), want) {
			t.Errorf("%v, want %q at its end", err, want)
		}
	}
}

func TestOneOfTheOptionalAddressesIsEnough(t *testing.T) {
	for bind, starts := range map[string]bool{"-192.0.2.1 -127.0.0.1": true, "-192.0.2.1": false} {
		c, err := config.LoadAsRedis([]string{"--addr", ":0", "--bind " + bind}, nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		n := newNode(c, Program{})
		if err := n.listen(); (err == nil) != starts {
			t.Errorf("bind %s: %v", bind, err)
		}
		for _, l := range n.clients {
			l.Close()
		}
	}
}
