package config

import (
	"fmt"
	"path/filepath"

	"golang.org/x/sys/unix"

	"redoubt/wal"
)

// minFreeFraction: if min-free-bytes is not set, at most a tenth of the volume has to be free. The
// default could be more than the whole volume, and the node would never accept a write.
const minFreeFraction = 10

// FitVolume lowers the default of min-free-bytes on a small volume. If the size is unknown, the
// default stays, and opening the directory will report the error.
func (s *Settings) FitVolume() {
	if s.Given("min-free-bytes") {
		return
	}
	var st unix.Statfs_t
	path := s.DataDir
	for unix.Statfs(path, &st) != nil {
		parent := filepath.Dir(path)
		if parent == path {
			return
		}
		path = parent // the directory does not exist yet
	}
	if fitting := int64(st.Blocks) * int64(st.Bsize) / minFreeFraction; fitting < s.MinFreeBytes {
		s.MinFreeBytes, s.origins["min-free-bytes"] = fitting, originDerived
	}
}

// DiskWarning returns why writes may be refused, or "" if there is enough space.
func (s *Settings) DiskWarning(disk wal.FS) string {
	free, err := disk.FreeBytes(s.DataDir)
	if err != nil || free >= uint64(s.MinFreeBytes) {
		return "" // the node reports the error when it opens the disk
	}
	return fmt.Sprintf("the disk has %d MB free, less than min-free-bytes, %d MB: writes may be refused",
		free>>20, s.MinFreeBytes>>20)
}
