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
	wanted, dir := r.wantedDataDir(), s.ofRedis["dir"]
	switch {
	case s.Origin("data-dir") != originContainer:
		return nil
	case dir == "":
	case r.isOfImage(s.Origin("dir")) && r.hasNode(containerDataDir): // 0.2.0 has ignored this dir
		wanted = r.absolute(dir)
	default:
		return nil
	}
	switch used := r.dirsWithData(s, wanted); len(used) {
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

// isOfImage reports whether a setting comes from a variable or a file of another image.
func (r *imageReader) isOfImage(origin string) bool {
	isOfFile := func(a assignment) bool { return strings.HasPrefix(origin, "file "+a.value+":") }
	return strings.HasPrefix(origin, "environment ") || slices.ContainsFunc(r.files, isOfFile)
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

func (r *imageReader) dirsWithData(s *Settings, wanted string) []string {
	dirs := append([]string{wanted, containerDataDir, r.workDir}, r.namedDirs...)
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

func (c container) hasData(dir string, s *Settings) bool {
	isOfRedis := c.hasAny(dir, s.RedisFiles().DBFilename) || c.hasAOF(dir, s)
	return c.hasNode(dir) || isOfRedis || dataFiles(c.onHost(dir)) != nil
}

// hasNode reports whether a directory has data of redoubt, which may be damaged.
func (c container) hasNode(dir string) bool {
	_, found, err := wal.Dir{Path: c.onHost(dir), FS: wal.OS()}.LoadIdentity()
	return found || err != nil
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

// replacesValkey reports whether the node has the variables or the directory of an image of Valkey.
func (r *imageReader) replacesValkey(s *Settings) bool {
	return slices.ContainsFunc(r.inUse, func(i image) bool { return i.isValkey }) ||
		slices.ContainsFunc(images(), func(i image) bool { return i.isValkey && i.dataDir == s.DataDir })
}

// chooseAppendOnly takes the default of the image whose directory the node uses. A directory that has only an RDB
// file was not written with that default.
func (r *imageReader) chooseAppendOnly(s *Settings) {
	s.imageHasAOF = slices.ContainsFunc(images(), func(i image) bool { return i.hasAOF && i.dataDir == s.DataDir }) ||
		slices.ContainsFunc(r.inUse, func(i image) bool { return i.hasAOF && slices.Contains(r.namedDirs, s.DataDir) })
	hasOnlyRDB := r.hasAny(s.DataDir, s.RedisFiles().DBFilename) && !r.hasAOF(s.DataDir, s)
	if s.imageHasAOF && !hasOnlyRDB && s.ofRedis["appendonly"] == "" {
		s.store(parameters()["appendonly"], "yes")
	}
}
