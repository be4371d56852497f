package transfer

import (
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"

	"redoubt/resp"
)

// Since Redis 7 an AOF has several files: a base, and increments with the later commands. A manifest in their
// directory names them, each in a line:
//
//	file appendonly.aof.2.base.rdb seq 2 type b

const (
	manifestSuffix   = ".manifest"
	maxManifestBytes = 1 << 20
)

// readManifest returns the paths of the files in the order in which Redis loads them.
func readManifest(dir fs.FS, name string) ([]string, error) {
	file, err := dir.Open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	text, err := io.ReadAll(io.LimitReader(file, maxManifestBytes+1))
	if err != nil {
		return nil, err
	}
	if len(text) > maxManifestBytes {
		return nil, fmt.Errorf("%s is too long for a manifest", name)
	}
	paths, err := parseManifest(string(text))
	if err != nil {
		return nil, fmt.Errorf("%s is damaged: %w", name, err)
	}
	for i := range paths {
		paths[i] = path.Join(path.Dir(name), paths[i])
	}
	return paths, nil
}

func parseManifest(text string) ([]string, error) {
	var base, increments []string
	var lastSeq int64
	for line := range strings.Lines(text) {
		if line[0] == '#' {
			continue
		}
		fields := manifestFields(line)
		name, seq, kind := fields["file"], number(fields["seq"]), fields["type"]
		switch {
		case name == "" || name != path.Base(name) || seq <= 0:
			return nil, fmt.Errorf("the line %.100q does not name a file", line)
		case kind == "h": // a rewrite has replaced it
		case kind == "b" && base == nil:
			base = []string{name}
		case kind == "i" && seq > lastSeq:
			increments, lastSeq = append(increments, name), seq
		default:
			return nil, fmt.Errorf("the line %.100q is neither the only base nor the next increment", line)
		}
	}
	if base == nil && increments == nil {
		return nil, fmt.Errorf("%.100q names no file", text)
	}
	return slices.Concat(base, increments), nil
}

// manifestFields returns nil for a line that is not complete. Newer servers write more fields.
func manifestFields(line string) map[string]string {
	words, ok := resp.SplitWords([]byte(line))
	if !ok || len(words)%2 != 0 || !strings.HasSuffix(line, "\n") {
		return nil
	}
	fields := map[string]string{}
	for pair := range slices.Chunk(words, 2) {
		fields[strings.ToLower(string(pair[0]))] = string(pair[1])
	}
	return fields
}
