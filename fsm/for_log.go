package fsm

import (
	"slices"

	"redoubt/fsm/acl"
	"redoubt/fsm/command"
	"redoubt/resp"
)

// ForLog returns a command in the form that the log must contain. Most commands stay unchanged.
// A CONFIG SET that contains only settings of the cluster becomes a REDOUBT SET.
//
// No password may enter the log. So the rules of users get hashes instead. A command that is sure to
// fail, and that may contain a password, is refused here with errText.
func ForLog(s *command.Spec, args [][]byte) (_ *command.Spec, _ [][]byte, errText string) {
	if bytesOf(args) > DefaultMaxBulkBytes && hasTooLongValue(s, args) {
		return s, args, resp.ErrStringTooLong
	}
	switch s.Name {
	case "acl|setuser":
		return s, append(args[:3:3], acl.HashPasswords(args[3:])...), ""
	case "redoubt|users":
		args = slices.Clone(args)
		for i := 2; i < len(args); i++ {
			args[i] = acl.HashPasswordsOfLine(args[i])
		}
	case "config|set":
		if _, found := unknownSetting(args); !found && len(args)%2 == 0 {
			args = append([][]byte{[]byte("REDOUBT"), []byte("SET")}, args[2:]...)
			return command.LookupArgs(args), args, ""
		}
	case "redoubt|set":
		if len(args)%2 != 0 {
			return s, args, resp.ErrSyntax
		}
		if name, found := unknownSetting(args); found {
			return s, args, resp.ConfigUnknown(name)
		}
	case "redoubt|once":
		if len(args) > s.InnerAt {
			inner, errText := innerForLog(args[s.InnerAt:])
			if errText == "" {
				args = append(args[:s.InnerAt:s.InnerAt], inner...)
			}
			return s, args, errText
		}
	}
	return s, args, ""
}

// hasTooLongValue reports whether a command could store a value that no reply has room for. A dump may be
// a little longer than its value. All fields of a stream entry are replied together, and the feed
// replies with a whole command.
func hasTooLongValue(s *command.Spec, args [][]byte) bool {
	if s.Name == "restore" || s.InnerAt > 0 {
		return false
	}
	return s.Name == "xadd" || bytesOf(args) > MaxReplyBytes ||
		slices.ContainsFunc(args, func(arg []byte) bool { return len(arg) > DefaultMaxBulkBytes })
}

// innerForLog is ForLog for the command within REDOUBT ONCE.
func innerForLog(args [][]byte) (_ [][]byte, errText string) {
	s, errText := command.Resolve(args)
	switch {
	case s == nil:
		return nil, errText
	case s.Class == command.Session || s.InnerAt > 0:
		return nil, resp.ErrOnceCommand
	}
	_, args, errText = ForLog(s, args)
	return args, errText
}

// unknownSetting returns the first name in a CONFIG SET that is no setting of the cluster.
func unknownSetting(args [][]byte) (name []byte, found bool) {
	for i := 2; i < len(args); i += 2 {
		if !IsSetting(args[i]) {
			return args[i], true
		}
	}
	return nil, false
}
