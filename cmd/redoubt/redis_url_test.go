package main

import (
	"strings"
	"testing"
)

func TestRedisURL(t *testing.T) {
	for text, want := range map[string]redisURL{
		"redis://h":                       {addr: "h:6379"},
		"redis://h:7000/":                 {addr: "h:7000"},
		"redis://h:7000/3":                {addr: "h:7000", db: 3},
		"redis://secret@h":                {addr: "h:6379", password: "secret"},
		"redis://:secret@h":               {addr: "h:6379", password: "secret"},
		"redis://eve:s%40c%2Fr%3Aet@h:1/": {addr: "h:1", user: "eve", password: "s@c/r:et"},
	} {
		if got, err := parseRedisURL(text); err != nil || got != want {
			t.Errorf("%s: got %+v, %v, want %+v", text, got, err, want)
		}
	}
	if got, err := parseRedisURL("rediss://[::1]:7000?insecure"); err != nil || got.addr != "[::1]:7000" || got.tls == nil || !got.tls.TrustsAll {
		t.Errorf("with TLS: got %+v, %v", got, err)
	}
	for _, text := range []string{
		"rediss://h?cert=secret.crt", "rediss://h?secret=1",
		"", "h:6379", "http://h", "redis://", "redis://:secret@", "redis://h:port", "redis://h/x", "redis://h/-1",
		"redis://h/0?secret=1", "redis://:sec/secret@h", "redis://:secret%zz@h",
	} {
		if got, err := parseRedisURL(text); err == nil {
			t.Errorf("%q was accepted as %+v", text, got)
		} else if strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: the error shows the password: %v", text, err)
		}
	}
}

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
		if err != nil || got.addr != c.addr || got.user != c.user || got.password != c.password {
			t.Errorf("%s: got %+v, %v", c.url, got, err)
		}
	}
}
