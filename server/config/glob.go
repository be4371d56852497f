package config

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
)

// glob returns the paths below dir that match a pattern, in order. It follows glob(3), as Redis does. But a directory
// that cannot be read is an error, because its files may have the password.
func glob(dir, pattern string) ([]string, error) {
	paths := []string{dir}
	for part := range strings.SplitSeq(pattern, "/") {
		var next []string
		for _, path := range paths {
			names, err := matchingNames(path, part)
			if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.ENOTDIR) {
				return nil, err
			}
			for _, name := range names {
				next = append(next, filepath.Join(path, name))
			}
		}
		paths = next
	}
	slices.Sort(paths)
	return paths, nil
}

func matchingNames(dir, pattern string) (names []string, err error) {
	if !strings.ContainsAny(pattern, `*?[\`) { // this needs no right to list the directory
		if _, err := os.Lstat(filepath.Join(dir, pattern)); err != nil {
			return nil, err
		}
		return []string{pattern}, nil
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	for _, entry := range entries {
		matches, err := filepath.Match(patternOfGo(pattern), entry.Name())
		if err != nil {
			return nil, err
		}
		if isHidden := entry.Name()[0] == '.' && pattern[0] != '.'; matches && !isHidden {
			names = append(names, entry.Name())
		}
	}
	return names, nil
}

var (
	// escapeOrSet also matches a [ that begins no set. The first character of a set may be ].
	escapeOrSet = regexp.MustCompile(`\\.|\[([!^]?)((?:\\.|.)(?:\\.|[^]])*)\]|\[`)
	memberOfSet = regexp.MustCompile(`\\?(.)(?:-\\?(.))?`)
)

// patternOfGo rewrites the sets for filepath.Match, which knows no ! and refuses a - or a ] without a backslash.
func patternOfGo(pattern string) string {
	return escapeOrSet.ReplaceAllStringFunc(pattern, func(text string) string {
		parts := escapeOrSet.FindStringSubmatch(text)
		negation, members := strings.ReplaceAll(parts[1], "!", "^"), parts[2]
		if members == "" {
			return `\` + strings.TrimPrefix(text, `\`)
		}
		set := "[" + negation
		for _, m := range memberOfSet.FindAllStringSubmatch(members, -1) {
			set += `\` + m[1]
			if m[2] != "" {
				set += `-\` + m[2]
			}
		}
		return set + "]"
	})
}
