package main

import (
	"slices"
	"testing"

	"redoubt/config"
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
