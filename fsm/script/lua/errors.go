package lua

import (
	"strconv"
	"strings"
)

// Error is an error that a script can catch. Its value can have any type and is usually a
// string. Source and Line are the position of the script at the error. Line is -1 if no Lua
// code was running.
type Error struct {
	Value  Value
	Source string // the name that Compile received
	Line   int
}

// Error returns the value as text, without metamethods.
func (e *Error) Error() string { return e.Value.text() }

// OverLimit ends a run that passed one of its limits. A script cannot catch it.
type OverLimit struct{ what string }

// Error names the limit.
func (e *OverLimit) Error() string { return e.what }

var (
	ErrInstructions = &OverLimit{"the script executed too many instructions"}
	errMemory       = &OverLimit{"the script used too much memory"}
)

// throw fails with a value.
func (m *Machine) throw(v Value) {
	if v.isString() {
		m.Charge(len(v.str()) / bytesPerInstruction)
		m.Alloc(len(v.str()))
	}
	source, line := m.where()
	panic(&Error{Value: v, Source: source, Line: line})
}

// fail fails with a message. If Lua code is running, and not a function written in Go, the
// message begins with the position.
func (m *Machine) fail(format string, args ...any) {
	m.throw(String(m.place(0) + m.Sprintf(format, args...)))
}

// frameAt returns the frame of the running function at a level: 0 is the current function, 1 is
// its caller. It returns nil for a function written in Go, for one that a tail call has
// replaced, and outside of all functions.
func (m *Machine) frameAt(level int) *frame {
	if m.inGo {
		if level == 0 {
			return nil
		}
		level--
	}
	frames := m.running.frames
	for i := len(frames) - 1; i >= 0; i-- {
		fr := &frames[i]
		if level == 0 {
			if fr.f.proto == nil {
				return nil
			}
			return fr
		}
		level--
		if level < int(fr.replaced) {
			return nil
		}
		level -= int(fr.replaced)
	}
	return nil
}

// place returns "source:line: " for the running function at a level, or an empty string.
func (m *Machine) place(level int) string {
	fr := m.frameAt(level)
	if fr == nil {
		return ""
	}
	return shortSource(fr.f.proto.source) + ":" + strconv.Itoa(fr.line()) + ": "
}

// where returns the source and line of the running function, or of its caller.
func (m *Machine) where() (string, int) {
	fr := m.frameAt(0)
	if fr == nil {
		fr = m.frameAt(1)
	}
	if fr == nil {
		return "=[C]", -1
	}
	return fr.f.proto.source, fr.line()
}

// shortSource returns the name of a source in messages: the text after @ or =, or the beginning
// of the source text.
func shortSource(source string) string {
	const maxEqual, maxFile, maxText = 59, 52, 43
	switch {
	case strings.HasPrefix(source, "="):
		return source[1:min(len(source), maxEqual+1)]
	case strings.HasPrefix(source, "@"):
		source = source[1:]
		if len(source) > maxFile {
			return "..." + source[len(source)-maxFile:]
		}
		return source
	}
	line := source[:min(len(source), maxText)]
	if end := strings.IndexAny(line, "\r\n"); end >= 0 {
		line = source[:end]
	}
	if len(line) < len(source) {
		line += "..."
	}
	return `[string "` + line + `"]`
}
