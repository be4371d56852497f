package acl

import (
	"encoding/binary"

	"redoubt/internal/wire"
)

// AppendChanges appends what WithChanges needs to make u from earlier users. The whole encoding would not do: ten
// thousand new users would then take gigabytes of the log. Numbers and texts are as for AppendTo. The encoding is:
// changes, last ID, the number of deleted users and their names, and until the end the new and changed users.
func (u *Users) AppendChanges(dst []byte, earlier *Users) []byte {
	var deleted []string
	for _, old := range earlier.sorted {
		if u.byID[old.ID] == nil {
			deleted = append(deleted, old.Name)
		}
	}
	dst = binary.AppendUvarint(binary.AppendUvarint(dst, u.changes), u.lastID)
	dst = binary.AppendUvarint(dst, uint64(len(deleted)))
	for _, name := range deleted {
		dst = wire.AppendSized(dst, name)
	}
	for _, user := range u.sorted {
		if earlier.byID[user.ID] != user {
			dst = appendModifiers(dst, user, (*selector).exact)
		}
	}
	return dst
}

// WithChanges is the inverse of AppendChanges. b is untrusted input.
func WithChanges(earlier *Users, b []byte) (*Users, error) {
	r := wire.Decoder{Rest: b}
	changes, lastID := r.Uvarint(), r.Uvarint()
	u, _ := earlier.Delete(readTexts(&r))
	var users []*User
	for seen := map[uint64]bool{}; len(r.Rest) > 0; {
		user, err := u.readUser(&r, lastID, seen)
		if err != nil {
			return nil, err
		}
		if old := u.byID[user.ID]; old != nil && old.Name != user.Name {
			return nil, errRead
		}
		users = append(users, user)
	}
	if r.Failed || lastID < earlier.lastID {
		return nil, errRead
	}
	u = u.with(users...)
	u.changes, u.lastID = changes, lastID
	return u, nil
}
