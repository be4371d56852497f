package server

import (
	"slices"
	"strings"

	"redoubt/config"
	"redoubt/fsm"
)

// redacted returns the arguments of a command without passwords, for MONITOR, SLOWLOG and the log. The
// command may be malformed. It does not change args.
func (v *values) redacted(spec *fsm.Spec, args [][]byte) [][]byte {
	hidden := v.secrets(spec, args)
	if len(hidden) == 0 {
		return args
	}
	args = slices.Clone(args)
	for _, i := range hidden {
		if i < len(args) {
			args[i] = []byte("(redacted)")
		}
	}
	return args
}

// secrets returns the positions of the arguments that may contain passwords, also in a command that is
// the argument of another one.
func (v *values) secrets(spec *fsm.Spec, args [][]byte) (hidden []int) {
	start := 0
	for spec != nil && commandAt(spec) > 0 && start+commandAt(spec) < len(args) {
		start += commandAt(spec)
		spec, _ = fsm.Resolve(args[start:])
	}
	hidden = v.ownSecrets(spec, args[start:])
	for i := range hidden {
		hidden[i] += start
	}
	return hidden
}

// commandAt returns the position of the command among the arguments of a command; 0: there is none.
func commandAt(spec *fsm.Spec) int {
	switch spec.Name {
	case "redoubt|once", "acl|dryrun":
		return 3
	case "command|getkeys", "command|getkeysandflags":
		return 2
	}
	return 0
}

// ownSecrets is secrets for a command that contains no other one. spec is nil for a malformed command.
func (v *values) ownSecrets(spec *fsm.Spec, args [][]byte) (hidden []int) {
	if spec == nil {
		if top := fsm.Lookup(args[0]); top != nil && top.Container() {
			return positions(2, len(args))
		}
		return positions(1, len(args))
	}
	from := len(args)
	switch spec.Name {
	case "auth":
		from = 1
	case "acl|setuser", "redoubt|users":
		from = 2
	case "hello":
		return secretOptions(args, option{"auth", 2, true}, option{"setname", 1, false})
	case "migrate":
		return secretOptions(args, option{"auth", 1, true}, option{"auth2", 2, true})
	case "config|set", "redoubt|set":
		if len(args)%2 != 0 { // nobody knows which arguments are names
			from = 3
		}
		for i := 2; i < len(args); i += 2 {
			if !v.isPublic(args[i]) {
				hidden = append(hidden, i+1)
			}
		}
	}
	return append(hidden, positions(from, len(args))...)
}

func positions(from, end int) (all []int) {
	for i := from; i < end; i++ {
		all = append(all, i)
	}
	return all
}

// isPublic reports whether a setting exists and is no secret. An unknown name may be a misspelled
// secret. As in Redis, masteruser is a secret, too.
func (v *values) isPublic(name []byte) bool {
	lower := strings.ToLower(string(name))
	if row, ok := config.Find(lower); ok {
		return !row.Secret && row.Name != "masteruser"
	}
	_, isShown := v.Parameters()[lower]
	return isShown || fsm.IsSetting(name)
}

// option is an option of a command with its number of values.
type option struct {
	word   string
	values int
	secret bool
}

// secretOptions finds passwords after options. It looks at all arguments, because some may be missing.
func secretOptions(args [][]byte, options ...option) (hidden []int) {
	for i := 1; i < len(args); i++ {
		at := slices.IndexFunc(options, func(o option) bool { return isWord(args[i], o.word) })
		if at < 0 {
			continue
		}
		if !options[at].secret {
			i += options[at].values
			continue
		}
		for n := range options[at].values {
			hidden = append(hidden, i+1+n)
		}
	}
	return hidden
}
