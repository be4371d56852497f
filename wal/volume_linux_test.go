package wal

import (
	"testing"

	"golang.org/x/sys/unix"
)

// virtiofs, which Docker Desktop uses for bind mounts, prefers transfers of 1 MB and counts blocks of 4 KB.
func TestVolumeCountsInFragments(t *testing.T) {
	v := volumeOf(&unix.Statfs_t{Bsize: 1 << 20, Frsize: 4096, Blocks: 1000, Bavail: 10})
	if v.TotalBytes != 1000*4096 || v.FreeBytes != 10*4096 {
		t.Errorf("1000 blocks of 4096 bytes, of which 10 are free: %+v", v)
	}
}
