package main

import (
	"testing"
)

func TestParseSource(t *testing.T) {
	t.Setenv(envFromPassword, "of the environment")
	for _, c := range []struct{ url, addr, user, password string }{
		{"redis://old", "old:6379", "", "of the environment"},
		{"redis://old:7000/0", "old:7000", "", "of the environment"},
		{"redis://:secret@old:7000", "old:7000", "", "secret"},
		{"redis://ann:a%40b@[::1]:7000", "[::1]:7000", "ann", "a@b"},
		{"redis://[::1]", "[::1]:6379", "", "of the environment"},
		{url: "old:6379"}, {url: "http://old"}, {url: "redis://"}, {url: "redis://old/3"}, {url: "redis://old?db=1"}, {url: "redis://%zz"},
	} {
		got, err := parseSource(c.url)
		if c.addr == "" {
			if err == nil {
				t.Errorf("%s: no error", c.url)
			}
			continue
		}
		if err != nil || got.Addr != c.addr || got.User != c.user || got.Password != c.password {
			t.Errorf("%s: got %+v, %v", c.url, got, err)
		}
	}
}
