package e2e

import (
	"errors"
	"os"
	"syscall"
	"testing"
	"time"
)

// A node works and stops normally if nobody reads its output. The pipe may be full from the
// beginning, or the reader may have ended.
func TestServeWithoutAReader(t *testing.T) {
	t.Parallel()
	for name, prepare := range map[string]func(t *testing.T, read, write *os.File){
		"full pipe": func(t *testing.T, _, write *os.File) {
			if err := write.SetWriteDeadline(time.Now().Add(100 * time.Millisecond)); err != nil {
				t.Fatal(err)
			}
			if _, err := write.Write(make([]byte, 1<<20)); !errors.Is(err, os.ErrDeadlineExceeded) {
				t.Fatalf("the pipe is not full: %v", err)
			}
		},
		"closed pipe": func(_ *testing.T, read, _ *os.File) { read.Close() },
	} {
		t.Run(name, func(t *testing.T) {
			read, write, err := os.Pipe()
			if err != nil {
				t.Fatal(err)
			}
			defer read.Close()
			defer write.Close()
			prepare(t, read, write)
			c := newCluster(t, 3)
			n := c.nodes[0]
			n.Output = write
			c.startAll()
			c.set("a", "1")
			c.wantGet(n, "a", "1")
			other := c.nodes[1]
			other.Kill() // streams to it break and are opened again
			c.start(other)
			c.awaitReady(c.nodes...)
			n.signal(syscall.SIGTERM)
			if code := c.awaitExit(n); code != exitOK {
				t.Errorf("exit code %d after SIGTERM", code)
			}
		})
	}
}
