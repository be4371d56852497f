package config

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"redoubt/internal/typed"
)

// container is the file system of the container in which a node runs.
type container struct {
	root    string // of all paths; only tests have one
	workDir string
}

func (c container) absolute(path string) string {
	if filepath.IsAbs(path) {
		return filepath.Clean(path)
	}
	return filepath.Join(c.workDir, path)
}

func (c container) onHost(path string) string { return filepath.Join(c.root, c.absolute(path)) }

// has is also true if the node may not look at the path. It then reports that error when it needs the file.
func (c container) has(path string) bool {
	_, err := os.Stat(c.onHost(path))
	return !os.IsNotExist(err)
}

func (c container) readFile(path string) (string, error) {
	text, err := typed.ReadFile(c.onHost(path))
	return string(text), err
}

type mount struct {
	path       string
	isWritable bool
}

// mounts returns all but that of the root directory, whose files end with the container.
func (c container) mounts() (all []mount) {
	text, _ := c.readFile("/proc/self/mountinfo") // without it, only data shows where a volume is
	for line := range strings.Lines(text) {
		if fields := strings.Fields(line); len(fields) > 5 && fields[4] != "/" {
			path := strings.ReplaceAll(fields[4], `\040`, " ")
			all = append(all, mount{path, slices.Contains(strings.Split(fields[5], ","), "rw")})
		}
	}
	return all
}

// mountOf returns the mount that holds a path, or the zero value.
func (c container) mountOf(path string) (found mount) {
	for _, m := range c.mounts() {
		if isWithin(path, m.path) && len(m.path) >= len(found.path) {
			found = m
		}
	}
	return found
}

func isWithin(path, dir string) bool { return dir != "" && strings.HasPrefix(path+"/", dir+"/") }

// hasVolumeOf reports whether a volume holds the data directory of an image.
func (c container) hasVolumeOf(i image) bool { return isWithin(c.mountOf(i.dataDir).path, i.volume) }
