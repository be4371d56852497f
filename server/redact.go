package server

import (
	"slices"
	"strings"

	"redoubt/fsm"
	"redoubt/server/config"
)

// redacted returns the arguments of a command without passwords, for MONITOR, SLOWLOG and the log. The
// command may be malformed, or the argument of another one. It does not change args.
func redacted(spec *fsm.Spec, args [][]byte) [][]byte {
	start := 0
	for spec != nil && commandAt(spec) > 0 && start+commandAt(spec) < len(args) {
		start += commandAt(spec)
		spec, _ = fsm.Resolve(args[start:])
	}
	var shown [][]byte // nil while nothing is hidden
	eachSecret(spec, args[start:], func(from, n int) {
		if shown == nil {
			shown = slices.Clone(args)
		}
		for i := start + from; i < min(start+from+n, len(args)); i++ {
			shown[i] = []byte("(redacted)")
		}
	})
	if shown == nil {
		return args
	}
	return shown
}

// eachSecret calls hide for each n arguments that may contain passwords. Some may be missing. spec is
// nil for a malformed command.
func eachSecret(spec *fsm.Spec, args [][]byte, hide func(from, n int)) {
	if spec == nil {
		top := fsm.Lookup(args[0])
		if top != nil && top.Container() {
			hide(2, len(args))
		} else {
			hide(1, len(args))
		}
		return
	}
	switch spec.Name {
	case "auth":
		hide(1, len(args))
	case "acl|setuser", "redoubt|users":
		hide(2, len(args))
	case "hello":
		for i := 1; i < len(args); i++ {
			if isWord(args[i], "auth") {
				hide(i+1, 2)
			} else if isWord(args[i], "setname") {
				i++
			}
		}
	case "migrate":
		for i, arg := range args {
			if isWord(arg, "auth") {
				hide(i+1, 1)
			} else if isWord(arg, "auth2") {
				hide(i+1, 2)
			}
		}
	case "config|set", "redoubt|set":
		if len(args)%2 != 0 { // nobody knows which arguments are names
			hide(3, len(args))
		}
		for i := 2; i < len(args); i += 2 {
			if !isPublic(args[i]) {
				hide(i+1, 1)
			}
		}
	}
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

// isPublic reports whether a setting exists and is no secret. An unknown name may be a misspelled
// secret. As in Redis, masteruser is a secret, too.
func isPublic(name []byte) bool {
	lower := strings.ToLower(string(name))
	return config.IsPublic(lower) && lower != "masteruser"
}
