package config

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// ApplyFile sets the settings of a file in the format of redis.conf: one "name value" per line. A
// line that begins with # is a comment. Values with spaces need quotes, except for lists.
func (s *Settings) ApplyFile(path, text string) error {
	seen := map[string]int{}
	for i, line := range strings.Split(text, "\n") {
		where := fmt.Sprintf("%s:%d", path, i+1)
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		words, err := splitWords(line)
		if err != nil {
			return fmt.Errorf("%s: %w", where, err)
		}
		name := strings.ToLower(words[0])
		switch {
		case strings.ContainsAny(name, "=:"): // the value may be a secret
			return fmt.Errorf("%s: %s: write a space between name and value",
				where, name[:strings.IndexAny(name, "=:")])
		case !exists(name):
			return noSuchSetting(where+": "+words[0], name)
		case name == "config":
			return fmt.Errorf("%s: a file cannot refer to another file", where)
		case takesList(name) && len(words) > 1:
			words[1] = strings.Join(words[1:], " ")
		case len(words) != 2:
			return fmt.Errorf(
				"%s: %s takes one value, not %d (values with spaces need quotes, comments need a separate line)",
				where, name, len(words)-1)
		case seen[name] != 0:
			return fmt.Errorf("%s: %s is already set in line %d", where, name, seen[name])
		}
		seen[name] = i + 1
		line := assignment{name: name, value: words[1], origin: "file " + where, label: where + ": " + name}
		if err := s.assign(line); err != nil {
			return err
		}
	}
	return nil
}

// splitWords splits a line at white space. "…" supports \n, \r, \t, \\, \" and \xHH. '…' supports
// only \'.
func splitWords(line string) ([]string, error) {
	var words []string
	for {
		line = strings.TrimLeft(line, " \t\r")
		if line == "" {
			return words, nil
		}
		if line[0] != '"' && line[0] != '\'' {
			end := strings.IndexAny(line, " \t\r")
			if end < 0 {
				end = len(line)
			}
			words = append(words, line[:end])
			line = line[end:]
			continue
		}
		word, rest, err := quoted(line)
		if err != nil {
			return nil, err
		}
		words = append(words, word)
		line = rest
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
