package config

import (
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// CheckOtherData refuses to create a node beside data of another server that it would not import. imported is the
// file in DataDir that it would import, or "".
func (s *Settings) CheckOtherData(imported string) error {
	for _, file := range dataFiles(s.DataDir) {
		// Beside the file that Redis loads, others are copies. But Dragonfly loads the newest of its files.
		isNewer := isOfDragonfly(file) && s.ofRedis["dbfilename"] != imported && s.isNewer(file, imported)
		if imported == "" || isNewer {
			return fmt.Errorf("%s has data of another server, which the node would not load. %s. "+
				"To start without it, move it away", filepath.Join(s.DataDir, file), howToImport(file))
		}
	}
	return nil
}

func (s *Settings) isNewer(name, other string) bool {
	a, errA := os.Stat(filepath.Join(s.DataDir, name))
	b, errB := os.Stat(filepath.Join(s.DataDir, other))
	return errA == nil && errB == nil && a.ModTime().After(b.ModTime())
}

func howToImport(file string) string {
	switch dir, name := filepath.Split(file); filepath.Ext(name) {
	case ".dfs":
		return "Only Dragonfly reads this format: start it once more, send SAVE RDB, and stop it. " +
			"Then move its .dfs files away, and rename the new .rdb file to dump.rdb"
	case ".manifest":
		return fmt.Sprintf("To import it, start with --appendonly yes --appenddirname %s --appendfilename %s",
			filepath.Clean(dir), strings.TrimSuffix(name, ".manifest"))
	case ".aof":
		return "To import it, start with --appendonly yes --appendfilename " + name
	}
	return "To import it, rename it to dump.rdb, or start with --dbfilename " + file
}

func isOfDragonfly(name string) bool {
	return slices.ContainsFunc(dragonflyFiles, func(pattern string) bool {
		matches, _ := filepath.Match(pattern, name) // the patterns are valid
		return matches
	})
}

// dataFiles returns the files in dir that hold the data of Redis or of a similar server, whatever their names are.
// Those with the latest time in their name come first.
func dataFiles(dir string) []string {
	names, _ := fs.Glob(os.DirFS(dir), "*/*.aof.manifest") // the pattern is valid
	entries, _ := os.ReadDir(dir)                          // the node reports the error when it opens the directory
	for _, entry := range slices.Backward(entries) {
		name := entry.Name()
		isUnfinished := strings.HasPrefix(name, "temp-") || strings.HasSuffix(name, ".tmp")
		if !isUnfinished && entry.Type().IsRegular() && holdsData(filepath.Join(dir, name)) {
			names = append(names, name)
		}
	}
	return names
}

// beginningOfData matches an RDB file, and the first command of an AOF.
var beginningOfData = regexp.MustCompile(`^(REDIS\d{4}|VALKEY\d{3}|\*2\r\n\$6\r\nSELECT\r\n)`)

func holdsData(path string) bool {
	file, err := os.Open(path)
	if err != nil {
		return slices.Contains([]string{".rdb", ".aof", ".dfs"}, filepath.Ext(path))
	}
	defer file.Close()
	beginning, _ := io.ReadAll(io.LimitReader(file, 16)) // what cannot be read is no data
	return beginningOfData.Match(beginning) || filepath.Ext(path) == ".dfs"
}
