package config

import (
	"bytes"
	"errors"
	"fmt"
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
	return checkUsers(lines)
}

// HasFirstUsers reports whether the start names users, with aclfile or with lines that begin with user.
func (s *Settings) HasFirstUsers() bool { return s.ACLFile != "" || s.userLines != nil }

// FirstUsers returns these users as ReadUsers does.
func (s *Settings) FirstUsers() (lines [][]byte, err error) {
	if s.ACLFile != "" {
		return ReadUsers(s.ACLFile)
	}
	return s.userLines, nil
}

// UsersFollowTheStart reports whether a single node replaces its users when FirstUsers changes, as Redis does.
func (s *Settings) UsersFollowTheStart() bool { return s.AsRedis || s.userLines != nil }

func (s *Settings) checkFirstUsers() error {
	if s.ACLFile == "" {
		if err := checkUsers(s.userLines); err != nil {
			return fmt.Errorf("the settings that begin with user: %w", err)
		}
		return nil
	}
	if s.userLines != nil {
		return errors.New("--aclfile and settings that begin with user exclude each other: move these into the file")
	}
	if err := CheckUsers(s.ACLFile); err != nil {
		return fmt.Errorf("--aclfile: %w", err)
	}
	return nil
}

func checkUsers(lines [][]byte) error {
	var texts []string
	for _, line := range lines {
		texts = append(texts, string(line))
	}
	if _, errText := fsm.NewUsers().Load(texts, acl.Options{Level: fsm.HighestLevel}); errText != "" {
		return errors.New(strings.TrimPrefix(errText, "ERR "))
	}
	return nil
}

// ReadUsers returns the lines of a file of users. Passwords are replaced by their hashes, and comments by
// empty lines.
func ReadUsers(file string) (lines [][]byte, err error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	for line := range bytes.Lines(text) {
		if bytes.HasPrefix(bytes.TrimSpace(line), []byte("#")) {
			line = nil
		}
		lines = append(lines, acl.HashPasswordsOfLine(line))
	}
	return lines, nil
}
