package config

import (
	"fmt"
	"path/filepath"

	"redoubt/fsm"
	"redoubt/wal"
)

// minFreeFraction: if min-free-bytes is not set, at most a tenth of the volume has to be free. The
// default could be more than the whole volume, and the node would never accept a write.
const minFreeFraction = 10

// dataFraction: by default, the data may take a third of the volume. Its files take up to twice as much.
const dataFraction = 3

// FitVolume derives the defaults of maxmemory and snapshot-bytes, and lowers that of min-free-bytes on a small volume.
// If the size is unknown, the defaults stay, and opening the directory will report the error.
func (s *Settings) FitVolume() {
	volume, ok := s.StatVolume()
	if !ok {
		return
	}
	volumeBytes := int64(volume.TotalBytes)
	s.VolumeBytes = volumeBytes
	s.StretchesLog = !s.Given("snapshot-bytes") && volume.Type != TmpfsMagic // there the log takes memory
	if fitting := volumeBytes / minFreeFraction; fitting < s.MinFreeBytes && !s.Given("min-free-bytes") {
		s.MinFreeBytes, s.origins["min-free-bytes"] = fitting, originDerived
	}
	if s.HeapBytes > 0 && volumeBytes > 0 && s.Derives("maxmemory") {
		s.MaxMemoryBytes, s.FollowsDisk = volumeBytes/dataFraction, true
	}
}

// StatVolume describes the file system of the data directory, which need not exist yet.
func (s *Settings) StatVolume() (_ wal.Volume, ok bool) {
	for path := s.DataDir; ; path = filepath.Dir(path) {
		if volume, err := wal.StatVolume(path); err == nil || filepath.Dir(path) == path {
			return volume, err == nil
		}
	}
}

// The types of file systems in statfs(2) of Linux.
const (
	ext4Magic  = 0xef53
	xfsMagic   = 0x58465342
	TmpfsMagic = 0x01021994
)

// CanReserveSpace reports whether a wal.Reserve works on the volume. ZFS only pretends to allocate blocks, snapshots
// of Btrfs keep them, and on tmpfs they are memory.
func (s *Settings) CanReserveSpace() bool {
	volume, ok := s.StatVolume()
	return ok && (volume.Type == ext4Magic || volume.Type == xfsMagic)
}

// FitHeap derives the defaults that follow from the memory of the node; 0: it has no limit. FitVolume comes after it.
func (s *Settings) FitHeap(heapBytes int64) {
	s.HeapBytes, s.DefaultMemoryBytes = heapBytes, fsm.PlanMemory(heapBytes).MaxClientBytes()
	if s.Derives("maxmemory") {
		s.MaxMemoryBytes = s.DefaultMemoryBytes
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
