package acl

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"slices"
	"strings"

	"redoubt/resp"
)

// Users contains all users of a cluster. It never changes: Set, Delete and Load return new
// Users.
type Users struct {
	catalog *Catalog
	sorted  []*User // by name
	byID    map[uint64]*User
	main    *User // the default user

	changes uint64 // number of changes
	lastID  uint64 // the highest assigned ID
	digest  uint64
	bytes   uint64

	memoryBytes int64
}

// These limits bound the memory for users on every node, and the time of a change.
const (
	maxUsers    = 10_000
	maxAllBytes = 16 << 20
)

func (u *Users) areTooMany() bool { return len(u.sorted) > maxUsers || u.bytes > maxAllBytes }

// New returns the users of a new cluster: only the default user, with all rights and without a
// password.
func New(c *Catalog) *Users {
	e := &editor{catalog: c}
	main, errText := e.modify(e.newUser(DefaultUser, 0), strings.Fields("on nopass ~* &* +@all"))
	if errText != "" {
		panic("acl: the default user: " + errText)
	}
	return (&Users{catalog: c, byID: map[uint64]*User{}}).with(main)
}

// with returns a copy of u in which the given users replace those of the same names.
func (u *Users) with(changed ...*User) *Users {
	all := *u
	all.sorted, all.byID = slices.Clone(u.sorted), maps.Clone(u.byID)
	for _, user := range changed {
		at, known := slices.BinarySearchFunc(all.sorted, user.Name, byName)
		if known {
			all.forget(all.sorted[at])
			all.sorted[at] = user
		} else {
			all.sorted = slices.Insert(all.sorted, at, user)
		}
		all.byID[user.ID] = user
		all.digest += user.digest
		all.bytes += user.bytes
		all.memoryBytes += user.memoryBytes()
	}
	all.main = all.byID[0]
	return &all
}

func byName(u *User, name string) int { return cmp.Compare(u.Name, name) }

func (u *Users) forget(user *User) {
	delete(u.byID, user.ID)
	u.digest -= user.digest
	u.bytes -= user.bytes
	u.memoryBytes -= user.memoryBytes()
}

// Named returns the user with a name; nil: there is none.
func (u *Users) Named(name string) *User {
	if at, ok := slices.BinarySearchFunc(u.sorted, name, byName); ok {
		return u.sorted[at]
	}
	return nil
}

// ByID returns the user with an ID; nil: the user was deleted.
func (u *Users) ByID(id uint64) *User {
	if id == 0 {
		return u.main
	}
	return u.byID[id]
}

// Default returns the user of new connections.
func (u *Users) Default() *User { return u.main }

// Restrict reports whether a client without a password may not do everything.
func (u *Users) Restrict() bool {
	return !u.main.IsOn() || !u.main.NeedsNoPassword() || !u.main.MayAll()
}

// All returns all users, sorted by name. The slice is read-only.
func (u *Users) All() []*User { return u.sorted }

// Bytes returns the total size of all users.
func (u *Users) Bytes() int { return int(u.bytes) }

// MemoryBytes estimates the memory of all users. It is the same on all nodes.
func (u *Users) MemoryBytes() int64 { return u.memoryBytes }

// memoryBytes does not depend on flags, so a user can always be switched off.
func (u *User) memoryBytes() int64 {
	const userBytes, selectorBytes, ruleBytes = 192, 224, 64
	n := userBytes + len(u.Name) + ruleBytes*len(u.passwords)
	for _, s := range u.selectors {
		n += selectorBytes
		for _, k := range s.keys {
			n += ruleBytes + len(k.text)
		}
		for _, c := range s.channels {
			n += ruleBytes + len(c.text)
		}
		for _, rule := range s.rules {
			n += ruleBytes + 2*len(rule) // it may be a firstArg, too
		}
	}
	return int64(n)
}

// AreNew reports whether the users have never been changed.
func (u *Users) AreNew() bool { return u.changes == 0 }

// Digest returns a hash of all users.
func (u *Users) Digest() uint64 { return u.digest + u.changes<<32 + u.lastID }

// Options contains the settings that affect changes of users.
type Options struct {
	AllChannels bool // new selectors allow all channels (acl-pubsub-default)
	// MaxMemoryBytes limits Users.MemoryBytes. 0: there is no limit.
	MaxMemoryBytes int64
	// Count is called before each modifier, with the most rules that it may compare. It may be nil, and it may panic.
	Count func(comparisons int)
}

func (o Options) hasRoomFor(bytes int64) bool {
	return o.MaxMemoryBytes == 0 || bytes <= o.MaxMemoryBytes
}

func (u *Users) editor(o Options) *editor {
	return &editor{catalog: u.catalog, allChannels: o.AllChannels, count: o.Count}
}

// Set creates or changes a user by modifiers, like ACL SETUSER. The error is a reply; after an
// error nothing has changed.
func (u *Users) Set(name string, modifiers []string, o Options) (changed *Users, errText string) {
	if HasSpace(name) {
		return u, resp.ErrUserName
	}
	e, user := u.editor(o), u.Named(name)
	id := u.lastID
	if user == nil {
		id++
		user = e.newUser(name, id)
	}
	user, errText = e.modify(user, modifiers)
	if errText != "" {
		return u, errText
	}
	changed = u.with(user)
	if changed.areTooMany() {
		return u, resp.ErrUsersTooLong
	}
	if !o.hasRoomFor(changed.memoryBytes) {
		return u, resp.ErrTooMuchMemory
	}
	changed.changes++
	changed.lastID = id
	return changed, ""
}

// Delete returns Users without the named ones, and the number of deleted users. The default
// user cannot be deleted.
func (u *Users) Delete(names []string) (changed *Users, deleted int) {
	all := *u
	all.sorted, all.byID = slices.Clone(u.sorted), maps.Clone(u.byID)
	for _, name := range names {
		at, ok := slices.BinarySearchFunc(all.sorted, name, byName)
		if !ok || name == DefaultUser {
			continue
		}
		all.forget(all.sorted[at])
		all.sorted = slices.Delete(all.sorted, at, at+1)
		deleted++
	}
	if deleted == 0 {
		return u, 0
	}
	all.changes++
	return &all, deleted
}

// summarize updates digest and size. It must be called after every change of a user.
func (u *User) summarize() {
	text := appendModifiers(nil, u, (*selector).listed)
	hash := sha256.Sum256(text)
	u.digest, u.bytes = binary.LittleEndian.Uint64(hash[:]), uint64(len(text))
}
