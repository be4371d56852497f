package config

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"redoubt/wal"
)

// containerDataDir is the volume of redoubt's image, and of most others.
const containerDataDir = "/data"

// chooseDataDir finds the directory that the replaced image has used, unless the user names one. Data has priority
// over an empty volume: redoubt 0.2.0 has always used /data.
func (r *imageReader) chooseDataDir(s *Settings) error {
	if s.Origin("data-dir") != originContainer || s.ofRedis["dir"] != "" {
		return nil
	}
	wanted := r.wantedDataDir()
	switch used := r.dirsWithData(s); len(used) {
	case 0:
		s.DataDir = wanted
		return r.checkVolumes(wanted)
	case 1:
		s.DataDir = used[0]
	default:
		return fmt.Errorf("there is data in %s: choose one of them with %s, or move the other data away",
			strings.Join(used, " and in "), EnvName("data-dir"))
	}
	if wanted != containerDataDir && r.mountOf(wanted) != r.mountOf(s.DataDir) {
		s.notes = append(s.notes, fmt.Sprintf("the node does not use the volume at %s, because its data is in %s: "+
			"if that is no volume of yours, stop the node and move the files", wanted, s.DataDir))
	}
	return nil
}

// wantedDataDir returns the directory for a node without data. It is on a volume.
func (r *imageReader) wantedDataDir() string {
	for _, dir := range r.namedDirs {
		if r.mountOf(dir).isWritable {
			return dir
		}
	}
	for _, i := range slices.Concat(r.inUse, images()) { // several images may have the same volume
		if r.hasVolumeOf(i) {
			return i.dataDir
		}
	}
	if r.mountOf(r.workDir).isWritable {
		return r.workDir
	}
	return containerDataDir
}

func (r *imageReader) dirsWithData(s *Settings) []string {
	dirs := append([]string{containerDataDir, r.workDir}, r.namedDirs...)
	for _, i := range images() {
		dirs = append(dirs, i.dataDir)
	}
	dirs = slices.DeleteFunc(dirs, func(dir string) bool { return !filepath.IsAbs(dir) || !r.hasData(dir, s) })
	for i := range dirs {
		dirs[i] = filepath.Clean(dirs[i])
	}
	slices.Sort(dirs)
	return slices.Compact(dirs)
}

// hasData is also true for a directory of redoubt that is damaged.
func (c container) hasData(dir string, s *Settings) bool {
	_, isOfRedoubt, err := wal.Dir{Path: c.onHost(dir), FS: wal.OS()}.LoadIdentity()
	isOfRedis := c.hasAny(dir, s.RedisFiles().DBFilename) || c.hasAOF(dir, s)
	return isOfRedoubt || err != nil || isOfRedis || dataFiles(c.onHost(dir)) != nil
}

func (c container) hasAny(dir string, names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return name != "" && c.has(filepath.Join(dir, name)) })
}

func (c container) hasAOF(dir string, s *Settings) bool {
	return c.hasAny(dir, s.RedisFiles().AppendDirname, s.RedisFiles().AppendFilename)
}

// checkVolumes refuses to begin in /data beside a volume that was mounted for another image.
func (r *imageReader) checkVolumes(dataDir string) error {
	for _, m := range r.mounts() {
		isOfImage := slices.ContainsFunc(images(), func(i image) bool { return isWithin(m.path, i.volume) })
		if isOfImage && dataDir == containerDataDir {
			return fmt.Errorf("%s is mounted, but the node would keep its data in %s: "+
				"name the directory for the data in %s", m.path, dataDir, EnvName("data-dir"))
		}
	}
	return nil
}

// chooseAppendOnly takes the default of the image whose directory the node uses. A directory that has only an RDB
// file was not written with that default.
func (r *imageReader) chooseAppendOnly(s *Settings) {
	isDefault := slices.ContainsFunc(images(), func(i image) bool { return i.hasAOF && i.dataDir == s.DataDir })
	hasOnlyRDB := r.hasAny(s.DataDir, s.RedisFiles().DBFilename) && !r.hasAOF(s.DataDir, s)
	if isDefault && !hasOnlyRDB && s.ofRedis["appendonly"] == "" {
		s.store(parameters()["appendonly"], "yes")
	}
}
