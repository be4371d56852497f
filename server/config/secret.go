package config

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"redoubt/internal/typed"
)

// readSecret reads a secret from its file, if the setting name-file has one.
func (s *Settings) readSecret(name string, secret *string, file string) error {
	if file == "" {
		return nil
	}
	if *secret != "" {
		return fmt.Errorf("--%s and --%s-file cannot both be set", name, name)
	}
	text, err := typed.ReadFile(file)
	if err != nil {
		return fmt.Errorf("--%s-file: %w", name, err)
	}
	value, doubt := valueOfFile(file, string(text))
	if value == "" {
		return fmt.Errorf("--%s-file: %s contains no secret", name, file)
	}
	*secret, s.origins[name], s.notes = value, "file "+file, append(s.notes, doubt)
	return nil
}

// valueOfFile returns the one value of a file, such as a password. Only its last line ends are no part of it. If the
// rest may not be what its author sees, doubt says why. It is no error: clients may read the file in the same way.
func valueOfFile(path, text string) (value, doubt string) {
	value = strings.TrimRight(text, "\r\n")
	var cause string
	switch line := strings.NewReplacer("\r", "", "\n", "").Replace(value); {
	case !utf8.ValidString(value): // random bytes, which nobody types
	case typed.Hidden(line) != "":
		cause = typed.Hidden(line)
	case strings.TrimSpace(value) != value:
		cause = "white space at its beginning or end"
	case line != value:
		cause = "several lines"
	}
	if cause == "" {
		return value, ""
	}
	return value, path + " has " + cause + ", and all of it counts as the value"
}
