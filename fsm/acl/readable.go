package acl

import (
	"slices"
)

// ReadableKeys returns a function that reports whether the user may read a key: one selector must give read access to
// it, and allow a command of @read. nil is a deleted user, which may read nothing.
func (u *Users) ReadableKeys(user *User) func(key []byte) bool {
	var reading []*selector
	if user != nil {
		reading = slices.DeleteFunc(slices.Clone(user.selectors), func(s *selector) bool { return !s.reads(u.catalog) })
	}
	return func(key []byte) bool {
		steps := maxSteps
		return slices.ContainsFunc(reading, func(s *selector) bool {
			return s.readsAll() || s.allowsKey(key, Read, &steps)
		})
	}
}

// reads reports whether the selector allows a command of @read.
func (s *selector) reads(c *Catalog) bool {
	read := c.category("read")
	for number, command := range c.commands {
		if command.Categories&read != 0 && s.commands.has(number) {
			return true
		}
	}
	return false
}
