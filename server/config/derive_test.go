package config

import (
	"slices"
	"strings"
	"testing"
)

// TestClusterAddr checks that clients of Redis Cluster get an address that they can reach.
func TestClusterAddr(t *testing.T) {
	for _, tt := range []struct{ args, addr, announced, refusal string }{
		{"", "", "", ""},
		{"--cluster-addr auto", "127.0.0.1:6479", "127.0.0.1:6479", ""},
		{"--cluster-addr 127.0.0.1:7", "127.0.0.1:7", "127.0.0.1:7", ""},
		{"--id n2 --cluster-addr auto --cluster " + threeNodes, "127.0.0.1:7102", "127.0.0.1:7102", ""},
		{"--addr :7001 --protected-mode no --announce db1:1@2 --cluster-addr auto", ":7101", "db1:7101", ""},
		{"--announce db1:1@2 --cluster-addr auto --cluster-announce db1:3", "127.0.0.1:6479", "db1:3", ""},
		{"--cluster-announce db1:3", "", "", "needs --cluster-addr"},
		{"--cluster-addr 127.0.0.1:0", "", "", "need the port itself"},
		{"--cluster-addr auto --cluster-announce 0.0.0.0:3", "", "", "need a host"},
		{"--cluster-addr 7101", "", "", "not of the form HOST:PORT"},
		{"--cluster-addr 127.0.0.1:6379", "", "", "use the same port 6379"},
		{"--cluster-addr 0.0.0.0:7101", "", "", "set --requirepass"},
		{"--cluster-addr auto --addr 127.0.0.1:65500 --peer-addr 127.0.0.1:1 --http-addr=", "", "", "--cluster-addr needs an address"},
	} {
		c, err := Load(strings.Fields(tt.args), nil)
		switch {
		case tt.refusal != "" && (err == nil || !strings.Contains(err.Error(), tt.refusal)):
			t.Errorf("%s: %v, want %q", tt.args, err, tt.refusal)
		case tt.refusal == "" && err != nil:
			t.Errorf("%s: %v", tt.args, err)
		case err == nil && (c.ClusterAddr != tt.addr || c.ClusterAnnounce != tt.announced):
			t.Errorf("%s: %q announced as %q, want %q and %q", tt.args, c.ClusterAddr, c.ClusterAnnounce, tt.addr, tt.announced)
		}
	}
}

func TestSentinelNames(t *testing.T) {
	if got := load(t).SentinelNames; !slices.Equal(got, []string{"redoubt", "mymaster"}) {
		t.Errorf("the default is %q", got)
	}
	if got := load(t, "--sentinel-names", "orders, a.b").SentinelNames; !slices.Equal(got, []string{"orders", "a.b"}) {
		t.Errorf("got %q", got)
	}
	for _, bad := range []string{"", "a,", "a b"} {
		if _, err := Load([]string{"--sentinel-names=" + bad}, nil); err == nil {
			t.Errorf("%q is accepted", bad)
		}
	}
}
