package bench

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"time"
)

// Machine describes the machine in a report. Unknown values are empty.
type Machine struct {
	CPU        string  `json:"cpu"`
	Cores      int     `json:"cores"`
	Memory     string  `json:"memory"`
	Kernel     string  `json:"kernel"`
	OS         string  `json:"os"`
	FileSystem string  `json:"file_system"` // file system of the data
	SyncUs     float64 `json:"sync_us"`     // median time to write and fsync 256 bytes on it
	Load       string  `json:"load"`        // load averages before the first run
}

// inspect describes the machine and the disk of dir.
func inspect(dir string) (m Machine, err error) {
	m = Machine{
		CPU: find("/proc/cpuinfo", `model name\s*: (.*)`), Cores: runtime.NumCPU(),
		Kernel: find("/proc/sys/kernel/osrelease", `(.*)`), OS: find("/etc/os-release", `PRETTY_NAME="?([^"\n]*)`),
		FileSystem: fileSystem(dir), Load: find("/proc/loadavg", `(\S+ \S+ \S+)`),
	}
	if size := memoryBytes("/proc/meminfo", "MemTotal"); size > 0 {
		m.Memory = fmt.Sprintf("%.0f GiB", size/(1<<30))
	}
	m.SyncUs, err = syncTime(dir)
	return m, err
}

// find returns the group of the pattern's first match in a file, or "".
func find(path, pattern string) string {
	text, _ := os.ReadFile(path) // "" = unknown
	if match := regexp.MustCompile(pattern).FindSubmatch(text); match != nil {
		return string(match[1])
	}
	return ""
}

// memoryBytes returns a size from a file in /proc; 0 = unknown.
func memoryBytes(path, name string) float64 {
	kib, _ := strconv.ParseFloat(find(path, name+`:\s*(\d+) kB`), 64)
	return kib * 1024
}

// fileSystem returns the type of the file system of dir. That is the longest mount point that
// contains dir.
func fileSystem(dir string) string {
	text, _ := os.ReadFile("/proc/mounts") // "" = unknown
	dir, _ = filepath.Abs(dir)             // if it fails, no mount point contains dir
	best, kind := "", ""
	for line := range strings.Lines(string(text)) {
		words := strings.Fields(line)
		if len(words) < 3 {
			continue
		}
		rel, err := filepath.Rel(words[1], dir)
		if err == nil && rel != ".." && !strings.HasPrefix(rel, "../") && len(words[1]) >= len(best) {
			best, kind = words[1], words[2]
		}
	}
	return kind
}

// syncTime returns the median time for a small write with fsync, in microseconds.
func syncTime(dir string) (float64, error) {
	const writes = 100
	f, err := os.CreateTemp(dir, "sync-")
	if err != nil {
		return 0, err
	}
	defer os.Remove(f.Name())
	defer f.Close()
	if _, err := f.Write(make([]byte, 256*writes)); err != nil {
		return 0, err
	}
	var times []float64
	for i := range writes {
		began := time.Now()
		if _, err := f.WriteAt(make([]byte, 256), int64(256*i)); err != nil {
			return 0, err
		}
		if err := f.Sync(); err != nil {
			return 0, err
		}
		times = append(times, float64(time.Since(began))/nsPerUs)
	}
	return median(times), nil
}
