package acl

import (
	"slices"
	"strings"
)

// One small object can keep a whole span of Go's heap in memory. ACL SETUSER leaves garbage between the rules that it
// stores. So all texts of a user share two allocations.

// compacted returns the same user in new memory.
func (u *User) compacted() *User {
	u = u.clone()
	texts, patterns := []*string{&u.Name, &u.sanitize}, []*pattern(nil)
	for _, s := range u.selectors {
		for i := range s.rules {
			texts = append(texts, &s.rules[i])
		}
		for i := range s.firstArgs {
			texts = append(texts, &s.firstArgs[i].text)
		}
		for i := range s.keys {
			patterns = append(patterns, &s.keys[i].pattern)
		}
		for i := range s.channels {
			patterns = append(patterns, &s.channels[i])
		}
	}
	joinTexts(texts)
	joinPatterns(patterns)
	return u
}

func joinTexts(texts []*string) {
	parts := make([]string, len(texts))
	for i, text := range texts {
		parts[i] = *text
	}
	rest := strings.Clone(strings.Join(parts, "")) // Join does not copy a single part
	for _, text := range texts {
		*text, rest = rest[:len(*text)], rest[len(*text):]
	}
}

func joinPatterns(patterns []*pattern) {
	parts := make([][]byte, len(patterns))
	for i, p := range patterns {
		parts[i] = p.text
	}
	rest := slices.Concat(parts...)
	for _, p := range patterns {
		n := len(p.text)
		p.text, rest = rest[:n:n], rest[n:]
	}
}

// Defragmented returns the same users in new memory.
func (u *Users) Defragmented() *Users {
	copies := make([]*User, len(u.sorted))
	for i, user := range u.sorted {
		copies[i] = user.compacted()
	}
	return u.with(copies...)
}
