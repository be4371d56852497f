package script

import (
	"bytes"
	"strings"

	"redoubt/resp"
)

// Flags are the flags that a script or function declares.
type Flags uint8

// The flags, in the order in which FUNCTION LIST shows them.
const (
	NoWrites Flags = 1 << iota
	AllowOOM
	AllowStale
	NoCluster
	AllowCrossSlotKeys

	// Unflagged marks a script without the line #!lua. Such a script has the permissions that
	// all scripts had before Redis introduced flags.
	Unflagged
)

var flagNames = [...]string{"no-writes", "allow-oom", "allow-stale", "no-cluster", "allow-cross-slot-keys"}

// Names returns the names of the flags.
func (f Flags) Names() []string {
	var names []string
	for i, name := range flagNames {
		if f&(1<<i) != 0 {
			names = append(names, name)
		}
	}
	return names
}

// parseFlag returns 0 for an unknown name.
func parseFlag(name string) Flags {
	for i := range flagNames {
		if flagNames[i] == name {
			return 1 << i
		}
	}
	return 0
}

// SaysNoWrites reports whether the text of a script declares the flag no-writes.
func SaysNoWrites(body []byte) bool {
	flags, _, errText := scriptFlags(body)
	return errText == "" && flags&NoWrites != 0
}

// shebang is the first line of a script or a library. It may have millions of words, so nobody makes a list of them.
type shebang []byte

// engine returns the first word. It returns nil if the quotes of any word are wrong.
func (s shebang) engine() (first []byte) {
	isValid := resp.EachWord(s, func(word []byte) bool {
		if first == nil {
			first = word
		}
		return true
	})
	if !isValid {
		return nil
	}
	return first
}

// options yields the other words.
func (s shebang) options(yield func([]byte) bool) {
	words := 0
	resp.EachWord(s, func(word []byte) bool {
		words++
		return words == 1 || yield(word)
	})
}

// splitShebang separates the line that begins with #! from the rest. The rest keeps the line
// end, so line numbers stay the same. found is false if there is no such line.
func splitShebang(body []byte) (line shebang, rest []byte, found, ok bool) {
	if !bytes.HasPrefix(body, []byte("#!")) {
		return nil, body, false, true
	}
	end := bytes.IndexByte(body, '\n')
	if end < 0 {
		return nil, nil, true, false
	}
	return body[:end], body[end:], true, true
}

// scriptFlags reads the line #!lua flags=… of a script, and returns the text after it.
func scriptFlags(body []byte) (flags Flags, rest []byte, errText string) {
	line, rest, found, ok := splitShebang(body)
	switch engine := line.engine(); {
	case !found:
		return Unflagged, rest, ""
	case !ok:
		return 0, nil, resp.ErrScriptShebang
	case engine == nil:
		return 0, nil, resp.ErrScriptShebangEngine
	case string(engine) != "#!lua":
		return 0, nil, resp.ScriptEngine(engine)
	}
	for word := range line.options {
		names, isFlags := strings.CutPrefix(string(word), "flags=")
		if !isFlags {
			return 0, nil, resp.ScriptOption(word)
		}
		if names == "" {
			continue
		}
		for name := range strings.SplitSeq(names, ",") {
			flag := parseFlag(name)
			if flag == 0 {
				return 0, nil, resp.ScriptFlag([]byte(name))
			}
			flags |= flag
		}
	}
	return flags, rest, ""
}
