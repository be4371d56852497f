package cluster

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"golang.org/x/sys/unix"
)

// Cgroup is the directory of a control group that limits memory. Unlike the limit of a heap, it also counts the page
// cache. The kernel kills a process that needs more.
type Cgroup string

const cgroupRoot = "/sys/fs/cgroup"

// NewCgroup creates one. It needs Linux, and usually root.
func NewCgroup(memoryBytes int64) (Cgroup, error) {
	parent, limit, swap := cgroupRoot, "memory.max", "memory.swap.max"
	if own := ownGroupV1("memory"); own != "" {
		parent, limit, swap = own, "memory.limit_in_bytes", "memory.swappiness"
	}
	dir, err := os.MkdirTemp(parent, "redoubt-")
	if err != nil {
		return "", fmt.Errorf("cgroup: %w", err)
	}
	g := Cgroup(dir)
	if err := g.set(limit, memoryBytes); err != nil {
		_ = g.Remove() // report the first error
		return "", fmt.Errorf("cgroup: %w", err)
	}
	_ = g.set(swap, 0) // a kernel without swap has no such file
	return g, nil
}

// SetLimit changes the limit, as docker update does. With cgroup v1 it fails if the processes need more.
func (g Cgroup) SetLimit(memoryBytes int64) error {
	if ownGroupV1("memory") != "" {
		return g.set("memory.limit_in_bytes", memoryBytes)
	}
	return g.set("memory.max", memoryBytes)
}

// ownGroupV1 returns the directory of this process for a controller of cgroup v1, or "".
func ownGroupV1(controller string) string {
	own, _ := os.ReadFile("/proc/self/cgroup") // without it, the next step fails
	if v1 := regexp.MustCompile(":" + controller + ":(.*)").FindSubmatch(own); v1 != nil {
		return filepath.Join(cgroupRoot, controller, string(v1[1]))
	}
	return ""
}

// forDisk returns the group that limits the disk. With cgroup v1 that is a second one, which may not exist.
func (g Cgroup) forDisk() Cgroup {
	if own := ownGroupV1("blkio"); own != "" {
		return Cgroup(filepath.Join(own, filepath.Base(string(g))))
	}
	return g
}

// LimitReads limits the reads from the disk of a directory, for the processes that start afterwards.
func (g Cgroup) LimitReads(dir string, iops, bytesPerSecond int64) error {
	return g.limitDisk("read", dir, iops, bytesPerSecond)
}

// LimitWrites does the same for writes.
func (g Cgroup) LimitWrites(dir string, iops, bytesPerSecond int64) error {
	return g.limitDisk("write", dir, iops, bytesPerSecond)
}

func (g Cgroup) limitDisk(direction, dir string, iops, bytesPerSecond int64) error {
	var stat unix.Stat_t
	if err := unix.Stat(dir, &stat); err != nil {
		return err
	}
	device := fmt.Sprintf("%d:%d", unix.Major(uint64(stat.Dev)), unix.Minor(uint64(stat.Dev)))
	if whole, err := os.ReadFile("/sys/dev/block/" + device + "/../dev"); err == nil { // it is a partition
		device = strings.TrimSpace(string(whole))
	}
	disk := g.forDisk()
	if disk == g {
		return g.set("io.max", fmt.Sprintf("%s %ciops=%d %[2]cbps=%[4]d", device, direction[0], iops, bytesPerSecond))
	}
	return cmp.Or(os.MkdirAll(string(disk), 0o700),
		disk.set("blkio.throttle."+direction+"_iops_device", fmt.Sprint(device, " ", iops)),
		disk.set("blkio.throttle."+direction+"_bps_device", fmt.Sprint(device, " ", bytesPerSecond)))
}

// HasKilled reports whether the kernel has killed a process of the group, because it needed too much memory.
func (g Cgroup) HasKilled() bool {
	for _, name := range []string{"memory.events", "memory.oom_control"} { // v2 and v1
		text, _ := os.ReadFile(filepath.Join(string(g), name)) // only one of them exists
		if regexp.MustCompile(`(?m)^oom_kill [1-9]`).Match(text) {
			return true
		}
	}
	return false
}

func (g Cgroup) set(name string, value any) error {
	f, err := os.OpenFile(filepath.Join(string(g), name), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = fmt.Fprint(f, value)
	return err
}

// Remove fails while the group has a process.
func (g Cgroup) Remove() error {
	err := os.Remove(string(g))
	_ = os.Remove(string(g.forDisk())) // it may not exist
	return err
}

// Command returns a command line that runs a program in the group. The shell replaces itself with the program, so the
// process ID is that of the program.
func (g Cgroup) Command(program string, args []string) (string, []string) {
	const script = `set -e; echo $$ >"$0"/cgroup.procs; [ ! -d "$1" ] || echo $$ >"$1"/cgroup.procs; shift; exec "$@"`
	return "/bin/sh", append([]string{"-c", script, string(g), string(g.forDisk()), program}, args...)
}
