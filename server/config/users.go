package config

import (
	"errors"
	"fmt"
	"strings"
	"unicode"

	"redoubt/fsm"
	"redoubt/fsm/acl"
	"redoubt/internal/typed"
)

// CheckUsers returns the errors in a file of users, and the doubts of ReadUsers.
func CheckUsers(file string) (doubts []string, err error) {
	lines, doubts, err := ReadUsers(file)
	if err != nil {
		return nil, err
	}
	return doubts, checkUsers(lines)
}

// HasFirstUsers reports whether the start names users, with aclfile or with lines that begin with user.
func (s *Settings) HasFirstUsers() bool { return s.ACLFile != "" || s.userLines != nil }

// FirstUsers returns these users as ReadUsers does.
func (s *Settings) FirstUsers() (lines [][]byte, err error) {
	if s.ACLFile != "" {
		lines, _, err = ReadUsers(s.ACLFile)
		return lines, err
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
	doubts, err := CheckUsers(s.ACLFile)
	if err != nil {
		return fmt.Errorf("--aclfile: %s", strings.Join(append(doubts, err.Error()), "; "))
	}
	s.notes = append(s.notes, doubts...)
	return nil
}

func checkUsers(lines [][]byte) error {
	_, err := ParseUsers(lines, acl.Options{})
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
// empty lines. doubts name the lines that may not mean what their author sees.
func ReadUsers(file string) (lines [][]byte, doubts []string, err error) {
	text, err := typed.ReadFile(file)
	if err != nil {
		return nil, nil, err
	}
	for i, line := range typed.Lines(string(text)) {
		if isComment(line) {
			line = ""
		}
		doubt := doubtOfLine(line, fmt.Sprintf("%s:%d", file, i+1))
		words := strings.FieldsFunc(line, func(r rune) bool { return r < unicode.MaxASCII && unicode.IsSpace(r) })
		if len(words) > 1 && strings.ContainsFunc(words[1], unicode.IsSpace) {
			// The line would make another user, and leave the one that it means as it is: default is open.
			return nil, nil, errors.New(doubt + " in the name of the user")
		}
		if len(words) > 0 && strings.EqualFold(words[0], "user") {
			words[0] = "user"
		}
		if doubt != "" {
			doubts = append(doubts, doubt)
		}
		lines = append(lines, acl.HashPasswordsOfLine([]byte(strings.Join(words, " "))))
	}
	return lines, doubts, nil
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
