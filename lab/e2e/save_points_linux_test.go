package e2e

import (
	"crypto/rand"
	"errors"
	"strconv"
	"strings"
	"syscall"
	"testing"
)

// A full cache has no room for a second RDB file. The save point fails then, and not the writes.
func TestSavePointsTakeNoRoomFromWrites(t *testing.T) {
	nightly(t)
	s := newStandIn(t)
	volume := t.TempDir()
	err := syscall.Mount("tmpfs", volume, "tmpfs", 0, "size=400m")
	if errors.Is(err, syscall.EPERM) {
		t.Skip("mounting a file system needs root")
	}
	check(t, err)
	t.Cleanup(func() { check(t, syscall.Unmount(volume, syscall.MNT_DETACH)) })

	u := s.takeTurn(s.redoubt(), "--dir", volume, "--save", "1", "1", "--maxmemory-policy", "allkeys-lru")
	value := strings.Repeat(rand.Text(), 200)
	const wantedFailures = 3
	for i := 0; strings.Count(readFile(t, u.output), "saving in the background failed") < wantedFailures; i++ {
		if i == 10_000 {
			t.Fatal("the volume has room for all saves")
		}
		for j := range 100 {
			must(t, u.Client, "SET", strconv.Itoa(100*i+j), value)
		}
	}
	u.stop()
}
