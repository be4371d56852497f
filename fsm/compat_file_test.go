package fsm

import (
	"bytes"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"redoubt/fsm/command"
	"redoubt/fsm/rdb"
	"redoubt/resp/redistest"
)

// TestRDBFiles: Redis saves random data. A Store loads this file and writes a new one. Redis
// loads the new file and must have the original data.
func TestRDBFiles(t *testing.T) {
	for _, v := range []redistest.Version{redistest.Redis70, redistest.Redis72} {
		t.Run(string(v), func(t *testing.T) { checkRDBFiles(t, startRedisVersion(t, v)(2)) })
	}
}

func checkRDBFiles(t *testing.T, redis *redisConn) {
	do := func(args ...string) string { return string(redis.pipeline(t, [][][]byte{words(args...)})[0]) }
	do("DEBUG", "SET-ACTIVE-EXPIRE", "0")
	dir := strings.Split(do("CONFIG", "GET", "dir"), "\r\n")[4]
	path := filepath.Join(dir, "dump.rdb")
	for range 5 {
		seed := rand.Uint64()
		do("FLUSHALL")
		for _, pipeline := range randomPipelines(seed, isUnsent) {
			redis.pipeline(t, pipeline)
		}
		do("DISCARD")
		do("RESET")
		do("FUNCTION", "FLUSH")
		do("FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function() return 1 end)")
		if reply := do("SAVE"); reply != "+OK\r\n" {
			t.Fatalf("SAVE: %s", reply)
		}
		keys, digest := do("INFO", "keyspace"), do("DEBUG", "DIGEST")
		file, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		s := load(t, file)
		var out bytes.Buffer
		if err := s.WriteRDB(false, func(piece []byte) error { out.Write(piece); return nil }); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, out.Bytes(), 0o600); err != nil {
			t.Fatal(err)
		}
		if reply := do("DEBUG", "RELOAD", "NOSAVE"); reply != "+OK\r\n" {
			t.Fatalf("seed %d: Redis does not load the file: %s", seed, reply)
		}
		if got := do("DEBUG", "DIGEST"); got != digest {
			t.Errorf("seed %d: the digest was %s and is %s; %s\n%s", seed, digest, got, keys, do("INFO", "keyspace"))
		}
		if got := do("FCALL", "f", "0"); got != ":1\r\n" {
			t.Errorf("seed %d: the function returns %s", seed, got)
		}
	}
}

// load makes a Store load all data of a file, like an import.
func load(t *testing.T, file []byte) *Store {
	t.Helper()
	f, err := rdb.OpenFile(bytes.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}
	s, index := newest(Config{}), uint64(0)
	for {
		e, err := f.Next()
		if err == io.EOF {
			return s
		}
		if err != nil {
			t.Fatal(err)
		}
		args := words("FUNCTION", "LOAD", string(e.Library))
		if e.Library == nil {
			args = words("RESTORE", string(e.Key), strconv.FormatInt(e.ExpireAt, 10), string(e.Payload), "ABSTTL")
		}
		spec, _ := command.Resolve(args)
		index++
		entry := AppendEntry(nil, []Command{{DB: e.DB, Proto: 2, Spec: spec, Args: args}})
		if reply := s.Apply(index, entry, nil); reply[0] == '-' {
			t.Fatalf("%s of %q: %s", args[0], e.Key, reply)
		}
	}
}
