package tuning

import (
	"cmp"
	"log/slog"

	"redoubt/internal/humanize"
	"redoubt/server/config"
)

// The files on tmpfs count as memory of the container, and the kernel kills a node that writes too many. So the
// process and the files share that memory.
const (
	processFifths  = 2
	copiesOfData   = 4        // two snapshots, the one that is being written, and the log
	otherFileBytes = 32 << 20 // the ballast, and two segments of the log
	minDataBytes   = 1 << 20
)

// memoryWithFiles returns the memory of a container that also holds the data directory, or 0.
func memoryWithFiles(c *config.Settings) int64 {
	volume, ok := c.StatVolume()
	if !ok || volume.Type != config.TmpfsMagic {
		return 0
	}
	limit := uint64(findContainer(0).account().LimitBytes)
	// Outside the image, the operator has chosen the size of a small tmpfs.
	if c.Defaults != config.InContainer && volume.TotalBytes < limit/2 {
		return 0
	}
	return int64(limit)
}

// shareWithFiles lowers the memory of the process, and returns the size of the data whose files fit into the rest.
func shareWithFiles(c *config.Settings, memoryBytes int64) (dataBytes int64) {
	processBytes := memoryBytes / 5 * processFifths
	c.ProcessBytes = min(cmp.Or(c.ProcessBytes, processBytes), processBytes)
	return max((memoryBytes-c.ProcessBytes-otherFileBytes)/copiesOfData, minDataBytes)
}

// fitData lowers the limits of the data and of the log. It keeps a maxmemory of 0, which means no limit.
func fitData(c *config.Settings, dataBytes int64, log *slog.Logger) {
	c.SnapshotBytes = min(c.SnapshotBytes, dataBytes)
	c.MaxMemoryBytes = min(c.MaxMemoryBytes, dataBytes)
	c.FollowsDisk = false // the room that tmpfs shows is not there
	log.Warn("the data directory is on tmpfs, so its files count as memory. The container holds at most "+
		humanize.Bytes(dataBytes)+" of data, and a higher maxmemory is lowered: "+
		"give it a volume on a disk, or more memory", "event", "config", "maxmemory", c.MaxMemoryBytes)
}
