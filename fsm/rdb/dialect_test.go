package rdb

import (
	"strings"
	"testing"
)

func TestDialectOfAServer(t *testing.T) {
	for server, want := range map[string]Dialect{
		"redis-5.0": Redis6, "redis-6.2.14": Redis6, "redis-7.0": Redis7, "redis-8.4": Redis7, "Redis-8.6.2": Redis86,
		"redis-8.8": Redis88IDMP, "redis-8.10": Redis88IDMP, "redis-9.0": Redis88IDMP,
		"valkey-7.2": Redis7, "valkey-8.1": Redis7, "valkey-9.0.3": Valkey90, "valkey-9.1": Valkey91, "valkey-10.0": Valkey91,
	} {
		if got, err := DialectFor(server); got != want || err != nil {
			t.Errorf("%s: got %q, %v, want %q", server, got, err, want)
		}
	}
	for _, server := range []string{"", "redis", "redis-8", "valkey-9", "8.8", "redis-4.0", "valkey-6.0", "other-8.0"} {
		if got, err := DialectFor(server); err == nil {
			t.Errorf("%q is taken for %q", server, got)
		}
	}
}

func TestDialectOfAFile(t *testing.T) {
	for head, want := range map[string]Dialect{
		"REDIS0009": Redis6, "REDIS0010": Redis7, "REDIS0012": Redis7, "REDIS0013": Redis86, "REDIS0014": Redis88IDMP, "REDIS0015": Redis88IDMP,
		"REDIS0011\xfa\x0avalkey-ver\x058.1.0": Redis7,
		"REDIS0011\xfa\x0avalkey-ver\x059.0.3": Redis7,
		"REDIS0011\xfa\x0avalkey-ver\x059.1.0": Redis88,
		"VALKEY080\xfa\x0avalkey-ver\x059.0.3": Valkey90,
		"VALKEY080\xfa\x0avalkey-ver\x059.1.0": Valkey91,
		"VALKEY080":                            Valkey91,
	} {
		f, _ := OpenFile(strings.NewReader(head + "\x00\x01a\x01b"))
		if _, err := f.Next(); err != nil || f.Dialect() != want {
			t.Errorf("%q: got %q, %v, want %q", head, f.Dialect(), err, want)
		}
	}
}
