package resp

import (
	"strings"
	"testing"
)

func TestRedisURL(t *testing.T) {
	for text, want := range map[string]URL{
		"redis://h":                       {Addr: "h:6379"},
		"redis://h:7000/":                 {Addr: "h:7000"},
		"redis://h:7000/3":                {Addr: "h:7000", DB: 3},
		"redis://secret@h":                {Addr: "h:6379", Credential: Credential{Password: "secret"}},
		"redis://:secret@h":               {Addr: "h:6379", Credential: Credential{Password: "secret"}},
		"redis://eve:s%40c%2Fr%3Aet@h:1/": {Addr: "h:1", Credential: Credential{User: "eve", Password: "s@c/r:et"}},
	} {
		if got, err := ParseURL(text); err != nil || got != want {
			t.Errorf("%s: got %+v, %v, want %+v", text, got, err, want)
		}
	}
	if got, err := ParseURL("rediss://[::1]:7000?insecure"); err != nil || got.Addr != "[::1]:7000" || got.TLS == nil || !got.TLS.Insecure {
		t.Errorf("with TLS: got %+v, %v", got, err)
	}
	for _, text := range []string{
		"rediss://h?cert=secret.crt", "rediss://h?secret=1",
		"", "h:6379", "http://h", "redis://", "redis://:secret@", "redis://h:port", "redis://h/x", "redis://h/-1",
		"redis://h/0?secret=1", "redis://:sec/secret@h", "redis://:secret%zz@h",
	} {
		if got, err := ParseURL(text); err == nil {
			t.Errorf("%q was accepted as %+v", text, got)
		} else if strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: the error shows the password: %v", text, err)
		}
	}
}
