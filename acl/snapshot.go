package acl

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"strings"
)

// AppendTo appends the encoding for Restore. Numbers are unsigned varints; a text is its length
// and its bytes. The encoding is: changes, last ID, number of users, and for each user the
// output of appendModifiers.
func (u *Users) AppendTo(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, u.changes)
	dst = binary.AppendUvarint(dst, u.lastID)
	dst = binary.AppendUvarint(dst, uint64(len(u.sorted)))
	for _, user := range u.sorted {
		dst = appendModifiers(dst, user, (*selector).exact)
	}
	return dst
}

// appendModifiers appends the ID and the name of a user, the number of modifiers, and the
// modifiers.
func appendModifiers(dst []byte, u *User, rules func(*selector) []string) []byte {
	modifiers := u.describe(rules)
	dst = binary.AppendUvarint(dst, u.ID)
	dst = appendText(dst, u.Name)
	dst = binary.AppendUvarint(dst, uint64(len(modifiers)))
	for _, m := range modifiers {
		dst = appendText(dst, m)
	}
	return dst
}

func appendText(dst []byte, text string) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(text))), text...)
}

// Restore is the inverse of AppendTo.
func Restore(b []byte, c *Catalog) (*Users, error) {
	r, u := reader{b}, New(c)
	changes, lastID, count := r.number(), r.number(), r.number()
	e, users, seen := u.editor(Options{Level: math.MaxUint64}), []*User(nil), map[uint64]bool{}
	for range min(count, uint64(len(b))) {
		id, name := r.number(), r.text()
		modifiers := make([]string, min(r.number(), uint64(len(r.rest))))
		for i := range modifiers {
			modifiers[i] = r.text()
		}
		if id > lastID || (id == 0) != (name == DefaultUser) || seen[id] {
			return nil, errRead
		}
		user, errText := e.modify(e.newUser(name, id), repaired(modifiers))
		if errText != "" {
			return nil, fmt.Errorf("acl: user %q: %s", name, errText)
		}
		seen[id] = true
		users = append(users, user)
	}
	u = u.with(users...)
	if r.rest == nil || len(r.rest) > 0 || uint64(len(u.sorted)) != count {
		return nil, errRead
	}
	u.changes, u.lastID = changes, lastID
	return u, nil
}

// repaired corrects the rules that version 0.1.0 has written: a ~* beside other patterns was readWriteAll.
func repaired(rules []string) []string {
	all, patterns := -1, 0
	for i, rule := range rules {
		switch {
		case strings.HasPrefix(rule, "(") && strings.HasSuffix(rule, ")"):
			rules[i] = "(" + strings.Join(repaired(words(strings.TrimLeft(rule[:len(rule)-1], "("))), " ") + ")"
		case rule == "~*":
			all = i
		case strings.HasPrefix(rule, "~"), strings.HasPrefix(rule, "%"):
			patterns++
		}
	}
	if all >= 0 && patterns > 0 {
		rules[all] = readWriteAll
	}
	return rules
}

var errRead = errors.New("acl: invalid encoding of the users")

// reader decodes numbers and texts. After an error, rest is nil and all results are zero.
type reader struct{ rest []byte }

func (r *reader) number() uint64 {
	n, size := binary.Uvarint(r.rest)
	if size <= 0 {
		r.rest = nil
		return 0
	}
	r.rest = r.rest[size:]
	return n
}

func (r *reader) text() string {
	n := r.number()
	if n > uint64(len(r.rest)) {
		r.rest = nil
		return ""
	}
	text := string(r.rest[:n])
	r.rest = r.rest[n:]
	return text
}
