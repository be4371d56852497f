package cgroup

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/procfs"
)

// Account is the memory of a container at one moment.
type Account struct {
	LimitBytes  int64 // 0: there is no limit, and the other fields are 0
	OthersBytes int64 // all but the pages of this process: other programs, the kernel and sockets
	SocketBytes int64 // the part of OthersBytes in the buffers of sockets
}

// Group is the memory cgroup of this process. The zero value has no limit.
type Group struct {
	process procfs.Proc
	dirs    []string // its own directory, and those above it
	isV1    bool
}

// Find returns the Group. proc is where the proc file system is mounted.
func Find(proc string) Group {
	fs, err := procfs.NewFS(proc)
	if err != nil {
		return Group{} // only Linux has cgroups
	}
	process, err := fs.Self()
	if err != nil {
		return Group{}
	}
	memberships, _ := process.Cgroups() // none after an error
	mounts, _ := process.MountInfo()
	// A machine may have both versions. Then v2 has only the controllers that v1 leaves.
	isV1 := slices.ContainsFunc(memberships, hasMemoryV1)
	for _, membership := range memberships {
		if hasMemoryV1(membership) || !isV1 && membership.HierarchyID == 0 {
			return Group{process, directories(membership.Path, mounts, isV1), isV1}
		}
	}
	return Group{}
}

func hasMemoryV1(c procfs.Cgroup) bool { return slices.Contains(c.Controllers, "memory") }

// directories returns those of a cgroup and of its visible ancestors. A container often has only its own mounted.
func directories(path string, mounts []*procfs.MountInfo, isV1 bool) (dirs []string) {
	for _, mount := range slices.Backward(mounts) { // a later mount may hide an earlier one
		_, hasMemory := mount.SuperOptions["memory"]
		isOfVersion := isV1 && mount.FSType == "cgroup" && hasMemory || !isV1 && mount.FSType == "cgroup2"
		below, err := filepath.Rel(mount.Root, path)
		isOutside := err != nil || !filepath.IsLocal(below) || strings.HasPrefix(path, "/..") // of its namespace
		if !isOfVersion || isOutside {
			continue
		}
		for ; below != "."; below = filepath.Dir(below) {
			dirs = append(dirs, filepath.Join(mount.MountPoint, below))
		}
		return append(dirs, mount.MountPoint)
	}
	return nil
}

// Read returns the account of the cgroup with the lowest limit. It believes none from machineBytes on. A file that
// cannot be read counts as empty, because the root and cgroups without the controller lack these files.
func (g Group) Read(machineBytes int64) (a Account) {
	var tightest string
	for _, dir := range g.dirs {
		for _, limit := range g.limits(dir) {
			// Of equal limits the outer one binds, because it also counts the siblings.
			if limit > 0 && limit < machineBytes && (a.LimitBytes == 0 || limit <= a.LimitBytes) {
				a.LimitBytes, tightest = limit, dir
			}
		}
	}
	if a.LimitBytes == 0 {
		return a
	}
	stat := readStat(tightest)
	var usedBytes int64
	if g.isV1 {
		// v1 does not tell the caches of the kernel from what it needs. Caches take all that the heap gives up.
		const mostKernelPart = 8
		kernelBytes := min(readNumber(tightest, "memory.kmem.usage_in_bytes"), a.LimitBytes/mostKernelPart)
		usedBytes = stat["total_rss"] + stat["total_shmem"] + kernelBytes
		a.SocketBytes = readNumber(tightest, "memory.kmem.tcp.usage_in_bytes")
	} else {
		kernelBytes := stat["kernel_stack"] + stat["pagetables"] + stat["percpu"] + stat["slab_unreclaimable"]
		usedBytes, a.SocketBytes = stat["anon"]+stat["shmem"]+kernelBytes, stat["sock"]
	}
	a.OthersBytes = a.SocketBytes
	if own, err := g.process.Statm(); err == nil { // or the heap would give way to itself
		a.OthersBytes += max(0, usedBytes-int64(own.ResidentBytes()-own.SHRBytes()))
	}
	return a
}

// limits returns 0 for a limit that is not set. Above memory.high, the kernel slows the container down to a halt.
func (g Group) limits(dir string) []int64 {
	if !g.isV1 {
		return []int64{readNumber(dir, "memory.max"), readNumber(dir, "memory.high")}
	}
	if dir == g.dirs[0] { // this one also has the limits of ancestors that are not mounted
		return []int64{readStat(dir)["hierarchical_memory_limit"]}
	}
	return []int64{readNumber(dir, "memory.limit_in_bytes")}
}

// readNumber returns 0 for "max".
func readNumber(dir, name string) int64 {
	text, _ := os.ReadFile(filepath.Join(dir, name))
	n, _ := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
	return n
}

func readStat(dir string) map[string]int64 {
	text, _ := os.ReadFile(filepath.Join(dir, "memory.stat"))
	stat := map[string]int64{}
	for line := range strings.Lines(string(text)) {
		name, number, _ := strings.Cut(strings.TrimSpace(line), " ")
		stat[name], _ = strconv.ParseInt(number, 10, 64)
	}
	return stat
}
