package acl

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strings"

	"redoubt/internal/wire"
)

// AppendTo appends the encoding for Restore. Numbers are unsigned varints; a text is its length
// and its bytes. The encoding is: changes, last ID, number of users, and for each user the
// output of appendModifiers.
func (u *Users) AppendTo(dst []byte) []byte {
	for part := range u.Parts() {
		dst = u.AppendPart(dst, part)
	}
	return dst
}

// Parts returns the number of short parts that the encoding has.
func (u *Users) Parts() int { return 1 + len(u.sorted) }

// AppendPart appends one of them.
func (u *Users) AppendPart(dst []byte, part int) []byte {
	if part > 0 {
		return appendModifiers(dst, u.sorted[part-1], (*selector).exact)
	}
	dst = binary.AppendUvarint(dst, u.changes)
	dst = binary.AppendUvarint(dst, u.lastID)
	return binary.AppendUvarint(dst, uint64(len(u.sorted)))
}

// appendModifiers appends the ID and the name of a user, the number of modifiers, and the
// modifiers.
func appendModifiers(dst []byte, u *User, rules func(*selector) []string) []byte {
	modifiers := u.describe(rules)
	if u.endsRequirePass {
		modifiers = append(modifiers, EndRequirePass)
	}
	dst = binary.AppendUvarint(dst, u.ID)
	dst = wire.AppendSized(dst, u.Name)
	dst = binary.AppendUvarint(dst, uint64(len(modifiers)))
	for _, m := range modifiers {
		dst = wire.AppendSized(dst, m)
	}
	return dst
}

// Restore is the inverse of AppendTo.
func Restore(b []byte, c *Catalog) (*Users, error) {
	r, u := wire.Decoder{Rest: b}, New(c)
	changes, lastID, count := r.Uvarint(), r.Uvarint(), r.Uvarint()
	users, seen := []*User(nil), map[uint64]bool{}
	for range min(count, uint64(len(b))) {
		user, err := u.readUser(&r, lastID, seen)
		if err != nil {
			return nil, err
		}
		users = append(users, user)
	}
	u = u.with(users...)
	if r.Failed || len(r.Rest) > 0 || uint64(len(u.sorted)) != count {
		return nil, errRead
	}
	u.changes, u.lastID = changes, lastID
	return u, nil
}

// readUser reads the output of appendModifiers, and adds its ID to seen.
func (u *Users) readUser(r *wire.Decoder, lastID uint64, seen map[uint64]bool) (*User, error) {
	id, name, modifiers := r.Uvarint(), string(r.Sized()), readTexts(r)
	if id > lastID || (id == 0) != (name == DefaultUser) || seen[id] {
		return nil, errRead
	}
	seen[id] = true
	e := u.editor(Options{})
	e.isRestoring = true
	user, errText := e.modify(e.newUser(name, id), repaired(modifiers))
	if errText != "" {
		return nil, fmt.Errorf("acl: user %q: %s", name, errText)
	}
	return user, nil
}

// readTexts reads a number, and so many texts.
func readTexts(r *wire.Decoder) []string {
	texts := make([]string, min(r.Uvarint(), uint64(len(r.Rest))))
	for i := range texts {
		texts[i] = string(r.Sized())
	}
	return texts
}

// repaired corrects the rules that the preview has written: a ~* beside other patterns was readWriteAll.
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
