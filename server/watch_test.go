package server

import (
	"fmt"
	"strings"
	"testing"

	"redoubt/internal/await"
	"redoubt/replica"
	"redoubt/server/config"
)

// After an error a WATCH has no effect, so the next EXEC must fail. The client may have sent it without
// checking the reply to WATCH.
func TestExecAfterARefusedWatch(t *testing.T) {
	in := startNodes(t, 1, nil, func(c *replica.Config) { c.MinFreeBytes = 1 << 62 })[0] // more than any disk has
	w := dial(t, "tcp", in.addr)
	// WATCH and SET are in one batch. After the node has checked its disk, it refuses both.
	await.Until(t, "writes are refused", func() bool {
		w.want(t, "UNWATCH", "+OK\r\n")
		return strings.HasPrefix(w.do(t, "WATCH k", "SET k 1"), "-MISCONF")
	})
	if got := w.do(t, "MULTI", "DBSIZE", "EXEC"); got != "+OK\r\n+QUEUED\r\n*-1\r\n" {
		t.Errorf("EXEC after a refused WATCH: %q", got)
	}
	if got := w.do(t, "MULTI", "ECHO x", "EXEC"); got != "+OK\r\n+QUEUED\r\n*1\r\n$1\r\nx\r\n" {
		t.Errorf("the next EXEC: %q", got)
	}
}

// A refused WATCH stores none of its keys, even if the client repeats it many times.
func TestRefusedWatchesStoreNothing(t *testing.T) {
	in := start(t, func(v *config.Settings) { v.MaxQueryBytes = 16 << 10 })
	w := dial(t, "tcp", in.addr)
	w.want(t, "WATCH a", "+OK\r\n")
	before := heapBytes()
	for i := range 400 {
		line := "WATCH"
		for j := range 150 {
			line += fmt.Sprintf(" %050d:%d", i, j)
		}
		w.want(t, line, "-"+errWatchTooLong+"\r\n")
	}
	if grown := int64(heapBytes()) - int64(before); grown > 3<<20 {
		t.Errorf("60,000 keys that are not watched take %d bytes", grown)
	}
	if got := w.do(t, "MULTI", "SET a 1", "EXEC"); got != "+OK\r\n+QUEUED\r\n*-1\r\n" {
		t.Errorf("EXEC after a refused WATCH: %q", got)
	}
	if got := w.do(t, "WATCH a", "MULTI", "SET a 1", "EXEC"); got != "+OK\r\n+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n" {
		t.Errorf("the next transaction: %q", got)
	}
}
