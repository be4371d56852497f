package config

import (
	"strings"
	"testing"
)

func TestRedisFiles(t *testing.T) {
	for flags, want := range map[string]RedisFiles{
		"":                 {"", "dump.rdb", "appendonly.aof", "appendonlydir", true},
		"--appendonly YES": {"yes", "dump.rdb", "appendonly.aof", "appendonlydir", true},
		"--appendonly no":  {"no", "dump.rdb", "appendonly.aof", "appendonlydir", true},
		"--dbfilename a --appendfilename b --appenddirname c --aof-load-truncated no": {"", "a", "b", "c", false},
	} {
		s, err := Read(strings.Fields(flags), nil)
		if err != nil {
			t.Fatal(err)
		}
		if got := s.RedisFiles(); got != want {
			t.Errorf("%q gives %+v, want %+v", flags, got, want)
		}
	}
}
