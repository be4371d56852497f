package fsm

import (
	"cmp"
	"slices"
	"strings"

	"redoubt/fsm/acl"
	"redoubt/resp"
)

// Below Level3, commands behave as in Redis 7.0. This file has the old rules. The callers of
// isRedis70 are all places where the two versions differ.

func (s *state) isRedis70() bool { return s.level < Level3 }

// appendDouble appends a reply with a double.
func (s *state) appendDouble(dst []byte, f float64, proto int) []byte {
	if s.isRedis70() {
		return resp.AppendDouble17(dst, f, proto)
	}
	return resp.AppendDouble(dst, f, proto)
}

// textOr70 chooses between the text of an error and its text in Redis 7.0.
func (s *state) textOr70(text, old string) string {
	if s.isRedis70() {
		return old
	}
	return text
}

// waitingIn70 lists the commands that scripts of Redis 7.0 must not call, because they may wait.
var waitingIn70 = []string{"blmove", "blpop", "brpop", "brpoplpush", "bzpopmax", "bzpopmin", "wait"}

// isNoScript reports whether a command has FlagNoScript at this level.
func (s *state) isNoScript(spec *Spec) bool {
	return spec.Flags&FlagNoScript != 0 || s.isRedis70() && slices.Contains(waitingIn70, spec.Name)
}

// arityFits reports whether a command takes n arguments at this level.
func (s *state) arityFits(spec *Spec, n int) bool {
	return spec.arityFits(n) && !(n == 3 && s.isRedis70() && strings.HasPrefix(spec.Name, "command|getkeys"))
}

// shownUser returns a user as ACL LIST and ACL GETUSER show it.
func (s *state) shownUser(u *acl.User) *acl.User {
	if s.isRedis70() {
		return u
	}
	return u.WithDefaultFlags()
}

// noPermission is NoPermission at this level.
func (s *state) noPermission(d acl.Denial, spec *Spec) string {
	switch {
	case !s.isRedis70():
	case d.Reason == acl.NoCommand:
		return resp.NoPermCommand70(cmp.Or(d.Needed, spec.Name))
	case d.Reason == acl.NoKey:
		return resp.ErrNoPermKey70
	case d.Reason == acl.NoChannel:
		return resp.ErrNoPermChannel70
	}
	return NoPermission(d, spec)
}

// noPermissionInScript is noPermission for a command that a script calls.
func (s *state) noPermissionInScript(d acl.Denial, spec *Spec) string {
	switch {
	case !s.isRedis70():
		return resp.NoPermInScript(NoPermission(d, spec))
	case d.Reason == acl.NoCommand:
		return resp.NoPermInScript70("can't run this command or subcommand")
	case d.Reason == acl.NoKey:
		return resp.NoPermInScript70("can't access at least one of the keys mentioned in the command arguments")
	case d.Reason == acl.NoChannel:
		return resp.NoPermInScript70("can't publish to the channel mentioned in the command")
	}
	return resp.NoPermInScript70("lacks the permissions")
}
