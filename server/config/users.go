package config

import (
	"bytes"
	"errors"
	"os"
	"strings"

	"redoubt/fsm"
	"redoubt/fsm/acl"
)

// CheckUsers returns the errors in a file of users.
func CheckUsers(file string) error {
	lines, err := ReadUsers(file)
	if err != nil {
		return err
	}
	var texts []string
	for _, line := range lines {
		texts = append(texts, string(line))
	}
	if _, errText := fsm.NewUsers().Load(texts, acl.Options{Level: fsm.HighestLevel}); errText != "" {
		return errors.New(strings.TrimPrefix(errText, "ERR "))
	}
	return nil
}

// ReadUsers returns the lines of a file of users. Passwords are replaced by their hashes.
func ReadUsers(file string) (lines [][]byte, err error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	for line := range bytes.Lines(text) {
		lines = append(lines, acl.HashPasswordsOfLine(line))
	}
	return lines, nil
}
