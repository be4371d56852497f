package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
)

// Cgroup is the directory of a control group that limits memory. Unlike the limit of a heap, it also counts the page
// cache. The kernel kills a process that needs more.
type Cgroup string

const cgroupRoot = "/sys/fs/cgroup"

// NewCgroup creates one. It needs Linux, and usually root.
func NewCgroup(memoryBytes int64) (Cgroup, error) {
	parent, limit, swap := cgroupRoot, "memory.max", "memory.swap.max"
	own, _ := os.ReadFile("/proc/self/cgroup") // without it, the next step fails
	if v1 := regexp.MustCompile(`:memory:(.*)`).FindSubmatch(own); v1 != nil {
		parent, limit, swap = filepath.Join(cgroupRoot, "memory", string(v1[1])), "memory.limit_in_bytes", "memory.swappiness"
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

func (g Cgroup) set(name string, value int64) error {
	f, err := os.OpenFile(filepath.Join(string(g), name), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = f.WriteString(strconv.FormatInt(value, 10))
	return err
}

// Remove fails while the group has a process.
func (g Cgroup) Remove() error { return os.Remove(string(g)) }

// command returns a command line that runs a program in the group. The shell replaces itself with the program, so the
// process ID is that of the program.
func (g Cgroup) command(program string, args []string) (string, []string) {
	return "/bin/sh", append([]string{"-c", `echo $$ >"$0"/cgroup.procs && exec "$@"`, string(g), program}, args...)
}
