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

// UsersFollowTheStart reports whether FirstUsers replace those of a single node at each start, as in Redis.
func (s *Settings) UsersFollowTheStart() bool {
	return s.AsRedis && s.ACLFile != "" || s.userLines != nil
}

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
	_, err := ParseUsers(lines, acl.Options{Level: fsm.HighestLevel})
	return err
}

// ParseUsers returns the users that a new cluster gets from these lines.
func ParseUsers(lines [][]byte, o acl.Options) (*acl.Users, error) {
	var texts []string
	for _, line := range lines {
		texts = append(texts, string(line))
	}
	users, errText := fsm.NewUsers().Load(texts, o)
	if errText != "" {
		return nil, errors.New(strings.TrimPrefix(errText, "ERR "))
	}
	return users, nil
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

func hashPasswords(rules []string) (hashed []string) {
	for _, rule := range rules {
		if strings.HasPrefix(rule, ">") || strings.HasPrefix(rule, "<") {
			rule = string(acl.HashPasswords([][]byte{[]byte(rule)})[0])
		}
		hashed = append(hashed, rule)
	}
	return hashed
}
