package acl

import (
	"fmt"
	"strings"

	"redoubt/resp"
)

// maxWrongLines is the maximum number of lines in an error.
const maxWrongLines = 20

// Load returns the users of a file. Each line has the format of ACL LIST. A user that has not
// changed keeps the same ID. All others are new users, even if they have the name of an
// existing one. If the file does not contain the default user, that user gets all rights.
//
// The error is a reply. It contains the first wrong lines, and then nothing has changed.
func (u *Users) Load(lines []string, o Options) (changed *Users, errText string) {
	e, all := u.editor(o), New(u.catalog)
	all.lastID = u.lastID
	seen, users := map[string]bool{}, []*User(nil)
	var wrong []string
	var memoryBytes int64
	for i, line := range lines {
		words := words(line)
		if len(words) == 0 {
			continue
		}
		refuse := func(format string, args ...any) {
			if len(wrong) < maxWrongLines {
				wrong = append(wrong, fmt.Sprintf("line %d: ", i+1)+fmt.Sprintf(format, args...)+". ")
			}
		}
		if len(words) < 2 || words[0] != "user" {
			refuse("should start with user keyword followed by the username")
			continue
		}
		name := strings.Clone(words[1]) // so that the user does not keep the line
		if seen[name] {
			refuse("Duplicate user '%s' found", name)
			continue
		}
		seen[name] = true
		if len(seen) > maxUsers {
			return u, resp.ErrUsersTooLong
		}
		user, errText := e.load(name, words[2:])
		if errText != "" {
			refuse("%s", strings.TrimPrefix(errText, "ERR "))
			continue
		}
		memoryBytes += user.memoryBytes()
		if !o.hasRoomFor(memoryBytes) {
			return u, resp.ErrTooMuchMemory
		}
		users = append(users, all.identify(user, u.Named(name)))
	}
	if len(wrong) > 0 {
		return u, "ERR " + strings.Join(wrong, "") + resp.ACLNothingLoaded
	}
	all = all.with(users...)
	if all.areTooMany() {
		return u, resp.ErrUsersTooLong
	}
	all.changes = u.changes + 1
	return all, ""
}

// load returns the user of a line. As in Redis, passwords of the default user replace requirepass. But nopass does
// not, so that no file opens a node that was given a password.
func (e *editor) load(name string, modifiers []string) (user *User, errText string) {
	user = e.newUser(name, 0)
	user.endsRequirePass = name == DefaultUser
	user, errText = e.modify(user, modifiers)
	if errText == "" && user.noPass && user.endsRequirePass {
		return e.modify(user, []string{TakeRequirePass})
	}
	return user, errText
}

// identify gives a loaded user the ID of the existing one if both are equal, otherwise a new
// ID.
func (u *Users) identify(user, before *User) *User {
	if user.Name == DefaultUser {
		return user
	}
	if before != nil {
		user.ID = before.ID
		user.summarize()
		if user.digest == before.digest {
			return user
		}
	}
	u.lastID++
	user.ID = u.lastID
	user.summarize()
	return user
}

// File returns the users in the format of a file for Load, as they are in force on a node with r.
func (u *Users) File(r *RequirePass) string {
	var b strings.Builder
	for _, user := range u.sorted {
		fmt.Fprintln(&b, user.WithRequirePass(r).line((*selector).exact))
	}
	return b.String()
}
