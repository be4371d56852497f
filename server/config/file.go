package config

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"redoubt/internal/typed"
)

// ApplyFile sets the settings of a file in the format of redis.conf: one "name value" per line. A
// line that begins with # is a comment. Values with spaces need quotes, except for lists.
// It reports all wrong lines together.
func (s *Settings) ApplyFile(path, text string) error {
	var errs []error
	seen := map[string]int{}
	for i, line := range typed.Lines(text) {
		where := fmt.Sprintf("%s:%d", path, i+1)
		a, err := parseLine(line, where)
		_, isRow := Find(a.name)
		switch {
		case err != nil, a.name == "":
		case a.name == "config":
			err = fmt.Errorf("%s: a file cannot set config: write include", where)
		case isRow && !takesList(a.name) && seen[a.name] != 0 && !s.AsRedis: // Redis takes the last line
			err = fmt.Errorf("%s: %s is already set in line %d", where, a.name, seen[a.name])
		default:
			seen[a.name], err = i+1, s.assign(a)
		}
		if doubt := doubtOfLine(line, where); doubt != "" && err != nil {
			err = errors.New(doubt) // the other error would take a password for a part of the name, and show it
		} else if doubt != "" {
			s.notes = append(s.notes, doubt)
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

func isComment(line string) bool { return strings.HasPrefix(strings.TrimSpace(line), "#") }

// doubtOfLine says why a line may not mean what its author sees, or is "".
func doubtOfLine(line, where string) string {
	hidden := typed.Hidden(line)
	if hidden == "" || isComment(line) {
		return ""
	}
	return where + ": the line has " + hidden
}

// parseLine returns an assignment without a name for an empty line or a comment.
func parseLine(line, where string) (assignment, error) {
	line = strings.TrimSpace(line)
	if line == "" || isComment(line) {
		return assignment{}, nil
	}
	words, err := splitWords(line)
	if err != nil {
		return assignment{}, fmt.Errorf("%s: %w", where, err)
	}
	if strings.ContainsFunc(words[0], func(r rune) bool { return r > unicode.MaxASCII }) { // it may hide a secret
		const cause = "the name of the setting is not ASCII, as in a file with two encodings"
		return assignment{}, fmt.Errorf("%s: %s", where, cause)
	}
	if at := strings.IndexAny(words[0], "=:"); at >= 0 { // the value may be a secret
		return assignment{}, fmt.Errorf("%s: %s: write a space between name and value", where, words[0][:at])
	}
	return assignmentOf(words, "file "+where, where+": "+words[0])
}

// assignmentOf takes a name and its values.
func assignmentOf(words []string, origin, label string) (assignment, error) {
	name, values := strings.ToLower(words[0]), words[1:]
	switch {
	case !exists(name):
		return assignment{}, noSuchSetting(label, name)
	case len(values) == 0 || len(values) > 1 && !takesList(name):
		return assignment{}, fmt.Errorf(
			"%s takes one value, not %d (values with spaces need quotes, comments need a separate line)",
			label, len(values))
	}
	if name == "user" { // a password may have spaces
		values = slices.Concat(values[:1], hashPasswords(values[1:]))
	}
	if name == "loadmodule" { // the name of its file may have spaces
		return assignment{name: name, value: values[0], arguments: values[1:], origin: origin, label: label}, nil
	}
	return assignment{name: name, value: strings.Join(values, " "), origin: origin, label: label}, nil
}

// readFile notes a file that cannot be read twice.
func (s *Settings) readFile(path string) ([]byte, error) {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() || strings.HasPrefix(path, "/dev/") {
		s.pipe = path
	}
	return typed.ReadFile(path)
}

// maxIncludeDepth ends a circle of files.
const maxIncludeDepth = 16

// include applies the files that match a pattern.
func (s *Settings) include(a assignment) error {
	if s.includeDepth >= maxIncludeDepth {
		return fmt.Errorf("%s: the files include each other", a.label)
	}
	paths, err := s.filesToInclude(a.value)
	if err != nil {
		return fmt.Errorf("%s: %w", a.label, err)
	}
	if len(paths) == 0 {
		s.notes = append(s.notes, fmt.Sprintf("%s: no file matches %s", a.label, a.value))
	}
	s.includeDepth++
	defer func() { s.includeDepth-- }()
	for _, path := range paths {
		text, err := s.readFile(path)
		if err == nil {
			err = s.ApplyFile(path, string(text))
		}
		if err != nil {
			return fmt.Errorf("%s: %w", a.label, err)
		}
	}
	return nil
}

func (s *Settings) filesToInclude(pattern string) ([]string, error) {
	switch {
	case !strings.ContainsAny(pattern, "*?["):
		return []string{s.inDir(pattern)}, nil
	case strings.Contains(pattern, "[:"):
		return nil, errors.New("a pattern cannot have a class such as [:alpha:]: write a range")
	case filepath.IsAbs(pattern):
		return glob("/", pattern)
	}
	return glob(s.inDir("."), pattern)
}

// splitWords splits a line at white space. "…" supports \a, \b, \n, \r, \t, \\, \" and \xHH. '…' supports
// only \'. As in Redis, the quotes may begin within a word: >"a b".
// If they do not end it, they are ordinary characters.
func splitWords(line string) ([]string, error) {
	var words []string
	for {
		line = strings.TrimLeft(line, " \t\r")
		if line == "" {
			return words, nil
		}
		end := strings.IndexAny(line+" ", " \t\r")
		word, rest := line[:end], line[end:]
		if at := strings.IndexAny(word, `"'`); at >= 0 {
			text, after, err := quoted(line[at:])
			if err == nil {
				word, rest = word[:at]+text, after
			} else if at == 0 {
				return nil, err
			}
		}
		words, line = append(words, word), rest
	}
}

// quoted reads the quoted word at the start of s. Its errors do not contain the word, because it
// may be a password.
func quoted(s string) (word, rest string, err error) {
	quote := s[0]
	var b strings.Builder
	for i := 1; i < len(s); i++ {
		switch {
		case s[i] == quote:
			rest = s[i+1:]
			if rest != "" && !strings.ContainsRune(" \t\r", rune(rest[0])) {
				return "", "", errors.New("there is text after the closing quote")
			}
			return b.String(), rest, nil
		case s[i] == '\\' && i+1 < len(s) && quote == '\'' && s[i+1] == '\'':
			i++
			b.WriteByte('\'')
		case s[i] == '\\' && i+1 < len(s) && quote == '"':
			c, used := escaped(s[i+1:])
			i += used
			b.WriteByte(c)
		default:
			b.WriteByte(s[i])
		}
	}
	return "", "", errors.New("no closing quote")
}

// escaped returns the character for the text after a backslash, and the length of that text.
func escaped(s string) (c byte, used int) {
	switch s[0] {
	case 'a':
		return '\a', 1
	case 'b':
		return '\b', 1
	case 'n':
		return '\n', 1
	case 'r':
		return '\r', 1
	case 't':
		return '\t', 1
	case 'x':
		if len(s) >= 3 {
			if n, err := strconv.ParseUint(s[1:3], 16, 8); err == nil {
				return byte(n), 3
			}
		}
	}
	return s[0], 1
}
