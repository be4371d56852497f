package replica

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"redoubt/internal/await"
	"redoubt/wal"
)

// gatedValues is a file system whose reads of values wait while its gate is locked.
type gatedValues struct {
	wal.FS
	gate    sync.RWMutex
	waiting atomic.Int64
}

type gatedFile struct {
	wal.File
	values *gatedValues
}

func (g *gatedValues) OpenFile(path string, flag int, perm fs.FileMode) (wal.File, error) {
	f, err := g.FS.OpenFile(path, flag, perm)
	if err != nil || filepath.Base(filepath.Dir(path)) != "values" {
		return f, err
	}
	return gatedFile{f, g}, nil
}

func (f gatedFile) ReadAt(p []byte, offset int64) (int, error) {
	f.values.waiting.Add(1)
	f.values.gate.RLock()
	defer f.values.gate.RUnlock()
	f.values.waiting.Add(-1)
	return f.File.ReadAt(p, offset)
}

func TestNobodyWaitsForTheColdValuesOfAnother(t *testing.T) {
	t.Parallel()
	value := strings.Repeat("v", 500)
	bulk := "$500\r\n" + value + "\r\n"
	for _, test := range []struct {
		lines []string
		reply string
	}{
		{[]string{"GET cold"}, bulk},
		{[]string{"MGET none cold"}, "*2\r\n$-1\r\n" + bulk},
		{[]string{"APPEND cold v"}, ":501\r\n"},
		{[]string{"SET a 1", "GET cold", "SET b 1"}, "+OK\r\n" + bulk + "+OK\r\n"},
		{[]string{"SET cold new GET"}, bulk},
		{[]string{"EVAL return(redis.call('strlen',KEYS[1])) 1 cold"}, ":500\r\n"},
	} {
		t.Run(strings.Join(test.lines, ", "), func(t *testing.T) {
			t.Parallel()
			disk := &gatedValues{FS: wal.OS()}
			g := newGroup(t, 1, func(c *Config) { c.DataDir.FS, c.SpillsAll = disk, true })
			g.want(0, "+OK\r\n", "SET cold "+value)
			for i := range 100 { // they push it out of the cache
				g.want(0, "+OK\r\n", fmt.Sprint("SET other", i, " ", value))
			}
			if err := g.nodes[0].storage.values.Files.Sync(); err != nil {
				t.Fatal(err)
			}
			disk.gate.Lock()
			open := sync.OnceFunc(disk.gate.Unlock)
			defer open()
			reply, others := make(chan string, 1), make(chan string, 1)
			go func() { reply <- g.do(0, test.lines...) }()
			await.Until(t, "a read of the disk", func() bool { return disk.waiting.Load() > 0 })
			go func() { others <- g.do(0, "SET other0 blind", "DEL other1", "EXISTS cold", "INCR n") }()
			await.Until(t, "the replies of another client", func() bool { return len(others) > 0 })
			open()
			if got, other := <-reply, <-others; got != test.reply || other != "+OK\r\n:1\r\n:1\r\n:1\r\n" {
				t.Errorf("replies %.100q, and those of the other client %q", got, other)
			}
		})
	}
}
