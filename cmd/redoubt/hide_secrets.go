package main

import (
	"regexp"
	"strings"
	"unsafe"

	"redoubt/server/config"
)

// urlPassword matches a URL with a password. As in redis-cli, the user and the colon may be missing.
var urlPassword = regexp.MustCompile(`://(?:[^:/@]*:)?(.*)@`)

// hideSecrets returns a copy of the arguments of the process, and overwrites the secrets in the
// original. That is the memory that ps and /debug/pprof/cmdline show. args must be a part of os.Args.
func hideSecrets(args []string) (clone []string) {
	for _, arg := range args {
		clone = append(clone, strings.Clone(arg))
	}
	for i, arg := range clone {
		name, value, hasValue := strings.Cut(arg, "=")
		if flag, rest, ok := strings.Cut(arg, " "); ok && len(flag) < len(name) { // as redis-server takes it
			name, value, hasValue = flag, rest, true
		}
		switch at := urlPassword.FindStringSubmatchIndex(arg); {
		case i > 0 && isSecretFlag(clone[i-1]):
			overwrite(args[i])
		case hasValue && isSecretFlag(name):
			overwrite(args[i][len(arg)-len(value):])
		case strings.HasPrefix(arg, ">"): // the password in a rule of --user
			overwrite(args[i][1:])
		case at != nil:
			overwrite(args[i][at[2]:at[3]])
		}
	}
	return clone
}

func isSecretFlag(arg string) bool {
	name := strings.TrimLeft(arg, "-")
	row, _ := config.Find(name)
	return name != arg && (row.Secret || name == "password" || name == "pass" || name == "primaryauth" || arg == "-a")
}

func overwrite(text string) {
	memory := unsafe.Slice(unsafe.StringData(text), len(text))
	for i := range memory {
		memory[i] = '*'
	}
}
