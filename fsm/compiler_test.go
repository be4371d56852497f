package fsm

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"redoubt/fsm/rdb"
	"redoubt/fsm/script/lua"
	"redoubt/resp"
)

// heavyLibrary is a short library that keeps 4 MB while it is loaded.
func heavyLibrary(n int) string {
	return fmt.Sprintf("#!lua name=l%d\nlocal s = ('x'):rep(4e6) redis.register_function('f%[1]d', function() return #s end)", n)
}

func heapBytes() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// Short code can take much memory when it is compiled or loaded. All nodes keep it, and maxmemory
// does not count it. So it has bounds of its own.
func TestMemoryOfCompiledCode(t *testing.T) {
	const libraries = 40
	for name, tc := range map[string]struct {
		maxBytes int64
		use      func(s *Store) (kept any)
	}{
		"EVAL": {16 << 20, func(s *Store) any {
			for i := range 5 * maxScripts {
				s.Apply(s.index+1, entryOf(1, 1, commandIn(0, "EVAL", fmt.Sprint("return ", i), "0")), nil)
			}
			return s
		}},
		"FCALL": {72 << 20, func(s *Store) any {
			for i := range libraries {
				s.Apply(s.index+1, entryOf(1, 1, commandIn(0, "FUNCTION", "LOAD", heavyLibrary(i)), commandIn(0, "FCALL", fmt.Sprint("f", i), "0")), nil)
			}
			return s
		}},
		"FUNCTION RESTORE": {8 << 20, func(s *Store) any {
			var w rdb.Writer
			for i := range libraries {
				w.Library([]byte(heavyLibrary(i)))
			}
			payload, _ := rdb.OpenLibraries(w.Payload(), maxCodeBytes)
			all := (&call{store: &s.executor}).loadAll(payload)
			if len(all) != libraries {
				t.Errorf("%d libraries are loaded", len(all))
			}
			return all
		}},
	} {
		before := heapBytes()
		kept := tc.use(newest(Config{}))
		if bytes := heapBytes() - before; bytes > tc.maxBytes {
			t.Errorf("%s keeps %d MB, want at most %d", name, bytes>>20, tc.maxBytes>>20)
		}
		runtime.KeepAlive(kept)
	}
}

// A transaction pays for each load of libraries that do not stay loaded together.
func TestLibrariesThatDisplaceEachOtherCount(t *testing.T) {
	for libraries, wantEnd := range map[int]bool{10: false, 20: true} {
		s, calls := newest(Config{}), &Exec{}
		for i := range libraries {
			s.Apply(s.index+1, entryOf(1, 1, commandIn(0, "FUNCTION", "LOAD", heavyLibrary(i))), nil)
		}
		for i := range 10 * libraries {
			calls.Commands = append(calls.Commands, commandIn(0, "FCALL", fmt.Sprint("f", i%libraries), "0"))
		}
		reply := s.Apply(s.index+1, entryOf(1, 1, commandIn(0, "REDOUBT", "SET", "script-max-steps", "600000"), Command{Proto: 2, Exec: calls}), nil)
		if ended := strings.Contains(string(reply), resp.ScriptEnded(lua.ErrInstructions)); ended != wantEnd {
			t.Errorf("%d libraries: the transaction passes the limit: %v, want %v", libraries, ended, wantEnd)
		}
	}
}
