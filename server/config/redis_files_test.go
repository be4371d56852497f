package config

import (
	"fmt"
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

func TestSavePoints(t *testing.T) {
	const lines = "save 900 1\nsave 300 10\n"
	for _, test := range []struct{ line, file, want string }{
		{"", "", "[{3600 1} {300 100} {60 10000}]"},
		{"--save 5 0", "", "[{5 0}]"},
		{"--save ''", "", "[]"},
		{"--save 5 1 --save '9 2'", "", "[{5 1} {9 2}]"},
		{"", lines, "[{900 1} {300 10}]"},
		{"--save 5 1", lines, "[{900 1} {300 10} {5 1}]"},
		{"--save ''", lines, "[]"},
		{"", lines + "save \"\"\nsave 7 1", "[{7 1}]"},
		{noCommand + "'REDIS_RDB_POLICY=900#1 300#10'", "", "[{900 1} {300 10}]"},
		{noCommand + "REDIS_RDB_POLICY_DISABLED=yes", "", "[]"},
		{noCommand + "REDIS_RDB_POLICY_DISABLED=yes REDIS_RDB_POLICY=9#1", "", "[{9 1}]"},
	} {
		if test.file != "" {
			dir := t.TempDir()
			files{"redis.conf": test.file}.writeTo(t, dir)
			test.line = dir + "/redis.conf " + test.line
		}
		s, err := shape{line: test.line}.load(t)
		check(t, err)
		if got := fmt.Sprint(s.SavePoints()); got != test.want {
			t.Errorf("%s with %q: got %s, want %s", test.line, test.file, got, test.want)
		}
	}
	if s := Default(); s.SavePoints() != nil {
		t.Errorf("a node in the place of no Redis has the save points %v", s.SavePoints())
	}
}

func TestImagesOfValkeyAreKnown(t *testing.T) {
	for _, test := range []struct {
		shape
		want bool
	}{
		{shape{}, false},
		{shape{line: "'VALKEY_EXTRA_FLAGS=--port 1'"}, true},
		{shape{line: noCommand + "VALKEY_PASSWORD=p"}, true},
		{shape{mounts: "/bitnami/valkey/data"}, true},
		{shape{mounts: "/bitnami/redis/data"}, false},
	} {
		s, err := test.load(t)
		check(t, err)
		if s.ReplacesValkey != test.want {
			t.Errorf("%+v: got %v", test.shape, s.ReplacesValkey)
		}
	}
}
