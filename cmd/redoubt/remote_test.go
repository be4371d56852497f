package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// The commands find the node of their environment, and its password.
func TestRemoteOfTheEnvironment(t *testing.T) {
	file := filepath.Join(t.TempDir(), "redoubt.conf")
	if err := os.WriteFile(file, []byte("addr :7009\nrequirepass f\nrequirepass-second g\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		name        string
		environment map[string]string
		given, want remote
	}{
		{name: "nothing", want: remote{Addr: "127.0.0.1:6379"}},
		{name: "port", environment: map[string]string{"REDOUBT_ADDR": ":7001"}, want: remote{Addr: "127.0.0.1:7001"}},
		{name: "port and bind of Redis", environment: map[string]string{"REDOUBT_PORT": "7001", "REDOUBT_BIND": "10.0.0.1"}, want: remote{Addr: "10.0.0.1:7001"}},
		{name: "port of a Service", environment: map[string]string{"REDOUBT_PORT": "tcp://10.0.0.1:7001"}, want: remote{Addr: "127.0.0.1:6379"}},
		{name: "all addresses", environment: map[string]string{"REDOUBT_ADDR": "0.0.0.0:7001"}, want: remote{Addr: "127.0.0.1:7001"}},
		{name: "all addresses, IPv6", environment: map[string]string{"REDOUBT_ADDR": "[::]:7001"}, want: remote{Addr: "127.0.0.1:7001"}},
		{name: "one address", environment: map[string]string{"REDOUBT_ADDR": "10.0.0.1:7001"}, want: remote{Addr: "10.0.0.1:7001"}},
		{name: "passwords", environment: map[string]string{"REDOUBT_REQUIREPASS": "p", "REDOUBT_REQUIREPASS_SECOND": "q"},
			want: remote{Addr: "127.0.0.1:6379", Password: "p", second: "q"}},
		{name: "password for tools", environment: map[string]string{"REDOUBT_REQUIREPASS": "p", "REDOUBT_PASSWORD": "t"},
			want: remote{Addr: "127.0.0.1:6379", Password: "t"}},
		{name: "file", environment: map[string]string{"REDOUBT_CONFIG": file},
			want: remote{Addr: "127.0.0.1:7009", Password: "f", second: "g"}},
		{name: "variables before the file", environment: map[string]string{"REDOUBT_CONFIG": file, "REDOUBT_ADDR": ":7001", "REDOUBT_REQUIREPASS": "p"},
			want: remote{Addr: "127.0.0.1:7001", Password: "p", second: "g"}},
		{name: "options before all", environment: map[string]string{"REDOUBT_CONFIG": file, "REDOUBT_ADDR": ":7001", "REDOUBT_PASSWORD": "t"},
			given: remote{Addr: "10.0.0.1:1,10.0.0.2:1", Password: "o"},
			want:  remote{Addr: "10.0.0.1:1,10.0.0.2:1", Password: "o", second: "g"}},
		{name: "a cluster", environment: map[string]string{"REDOUBT_CLUSTER": "a=10.0.0.1:1,b=10.0.0.2:1"}, want: remote{Addr: "10.0.0.1:1,10.0.0.2:1"}},
		{name: "a member", environment: map[string]string{"REDOUBT_CLUSTER": "a=10.0.0.1:1,b=10.0.0.2:1", "REDOUBT_ID": "b"}, want: remote{Addr: "10.0.0.2:1"}},
		{name: "a member with an address", environment: map[string]string{"REDOUBT_CLUSTER": "a=10.0.0.1:1", "REDOUBT_ADDR": ":7001"}, want: remote{Addr: "127.0.0.1:7001"}},
		{name: "a variable of something else", environment: map[string]string{"REDOUBT_NONSENSE": "1"}, want: remote{Addr: "127.0.0.1:6379"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			for name, value := range tt.environment {
				t.Setenv(name, value)
			}
			got := tt.given
			got.Timeout, tt.want.Timeout = time.Second, time.Second
			if err := got.resolve(); err != nil || got != tt.want {
				t.Errorf("got %+v, %v; want %+v", got, err, tt.want)
			}
		})
	}
}

func TestOnlyTheDefaultAddressGetsAHint(t *testing.T) {
	for addr, want := range map[string]bool{"127.0.0.1:6379": true, "10.0.0.1:6379": false} {
		var said strings.Builder
		(&remote{Addr: addr}).explainSilence(&said)
		if strings.Contains(said.String(), "--addr") != want {
			t.Errorf("for %s it says %q", addr, &said)
		}
	}
}
