package script

import (
	"bytes"
	"errors"
	"strings"

	"redoubt/fsm/script/lua"
	"redoubt/resp"
)

// Library is a loaded library of functions. It belongs to the Machine that loaded it.
type Library struct {
	Name      string
	Engine    string
	Code      []byte // the source text that Load received
	Functions []Function
	// AllocatedBytes is the most that the library keeps while it is loaded. It depends only on Code.
	AllocatedBytes int64

	loadInstructions, waivedInstructions int64

	registered map[string]bool // the names of Functions, only while it loads
	loaded     *environment    // nil if the library must be loaded again before the next call
}

// Function describes one function of a library.
type Function struct {
	Name           string
	Description    string
	HasDescription bool
	Flags          Flags
	callback       lua.Value
}

// LoadInstructions returns the price of loading the library again. That load has no surcharges, because it must not
// fail, but the price includes them. See Limits.
func (l *Library) LoadInstructions() int64 { return l.loadInstructions + l.waivedInstructions }

// function returns the function with a name, or nil.
func (l *Library) function(name string) *Function {
	for i := range l.Functions {
		if l.Functions[i].Name == name {
			return &l.Functions[i]
		}
	}
	return nil
}

// Load runs the code of a library, which registers its functions. The text of the error is
// meant for the client. The library keeps code, so the caller must not change it.
func (m *Machine) Load(code []byte) (*Library, error) { return m.newLibrary(code, loadLimits) }

// LoadNew is Load for a library that may still be refused. It has surcharges, see Limits. The result does
// not stay loaded and has no descriptions, so the caller may keep many. maxBytes is Limits.AllocatedBytes.
func (m *Machine) LoadNew(code []byte, maxBytes int64) (*Library, error) {
	limits := loadLimits
	limits.Surcharges, limits.AllocatedBytes = true, maxBytes
	l, err := m.newLibrary(code, limits)
	if err != nil {
		return nil, err
	}
	l.loaded = nil
	for i, f := range l.Functions {
		l.Functions[i] = Function{Name: f.Name, Flags: f.Flags}
	}
	return l, nil
}

func (m *Machine) newLibrary(code []byte, limits lua.Limits) (*Library, error) {
	m.loading = 0
	l, source, errText := libraryHead(code)
	if errText != "" {
		return nil, errors.New(errText)
	}
	if err := m.load(l, source, limits); err != nil {
		return nil, err
	}
	if len(l.Functions) == 0 {
		return nil, errors.New(resp.ErrLibraryWithoutFunction)
	}
	return l, nil
}

// LibraryName returns the name that the first line of a library declares. The text of the error
// is meant for the client.
func LibraryName(code []byte) (string, error) {
	l, _, errText := libraryHead(code)
	if errText != "" {
		return "", errors.New(errText)
	}
	return l.Name, nil
}

// libraryHead reads the line #!lua name=…, and returns the text after it.
func libraryHead(code []byte) (l *Library, source []byte, errText string) {
	line, source, found, ok := splitShebang(code)
	engine := line.engine()
	switch {
	case !found:
		return nil, nil, resp.ErrLibraryNoMetadata
	case !ok || engine == nil:
		return nil, nil, resp.ErrLibraryMetadata
	}
	l = &Library{Engine: "LUA", Code: code}
	hasName := false
	for word := range line.options {
		const option = "name="
		if len(word) < len(option) || !strings.EqualFold(string(word[:len(option)]), option) {
			return nil, nil, resp.LibraryOption(word)
		}
		if hasName {
			return nil, nil, resp.ErrLibraryNameTwice
		}
		l.Name, hasName = string(word[len(option):]), true
	}
	engine = bytes.TrimPrefix(engine, []byte("#!"))
	switch {
	case !hasName:
		return nil, nil, resp.ErrLibraryNoName
	case !isFunctionName(l.Name):
		return nil, nil, resp.ErrLibraryName
	case !strings.EqualFold(string(engine), l.Engine):
		return nil, nil, resp.LibraryEngine(engine)
	}
	return l, source, ""
}

// isFunctionName reports whether name is valid for a function or a library.
func isFunctionName(name string) bool {
	for _, c := range []byte(name) {
		if isLetterOrDigit := '0' <= c && c <= '9' || 'a' <= c|0x20 && c|0x20 <= 'z'; !isLetterOrDigit && c != '_' {
			return false
		}
	}
	return name != ""
}

// load runs the source in a new environment and sets the functions of the library.
func (m *Machine) load(l *Library, source []byte, limits lua.Limits) error {
	e := newEnvironment()
	limits.MakeRoom = func(bytes int) {
		l.AllocatedBytes += int64(bytes)
		if m.limits.MakeRoom != nil {
			m.limits.MakeRoom(bytes)
		}
	}
	l.registered = map[string]bool{}
	e.openToLoading(l)
	e.lua.Start(lua.Load, limits)
	defer func() { m.loading = loadLimits.Instructions - e.lua.InstructionsLeft() }()
	code, err := e.lua.Compile("@user_function", string(source))
	if err != nil {
		return errors.New(resp.LibrarySyntax(err.Error()))
	}
	if _, err := e.lua.Call(e.lua.Load(code)); err != nil {
		text := "ERR " + lua.ErrInstructions.Error()
		_ = e.lua.Protect(func() { text = plainErrorText(err) }) // a lookup in a table may pass the limit
		return errors.New(resp.LibraryFailed(text))
	}
	l.loadInstructions = loadLimits.Instructions - e.lua.InstructionsLeft()
	l.waivedInstructions = e.lua.WaivedInstructions()
	if err := e.lua.Protect(e.openToFunctions); err != nil {
		return errors.New(resp.LibraryFailed(plainErrorText(err)))
	}
	callbacks := make([]lua.Value, len(l.Functions))
	for i, f := range l.Functions {
		callbacks[i] = f.callback
	}
	e.lua.Watch(callbacks...)
	l.registered, l.loaded = nil, e
	return nil
}

// CallFunction calls a function of a library. It works like Run. The function must exist.
func (m *Machine) CallFunction(
	l *Library, name string, keys, args [][]byte, host Host, proto int, dst []byte,
) ([]byte, error) {
	if l.loaded == nil {
		again, err := m.Load(l.Code) // Limits.MakeRoom may panic, and l must stay complete then
		if err != nil {
			panic("script: a library does not load again: " + err.Error())
		}
		*l = *again
	}
	e := l.loaded
	e.start(m.limits, &m.spares, host, proto)
	dst, err := e.reply(name, dst, func() (lua.Value, []lua.Value) {
		return l.function(name).callback, []lua.Value{e.list(keys), e.list(args)}
	})
	m.left = e.lua.InstructionsLeft()
	if e.lua.Touched() { // the call changed a variable of the library; it pays for loading the library again
		m.left = max(0, m.left-l.LoadInstructions())
		m.payForEnvironment()
	}
	if e.lua.Touched() || e.lua.NeedsReplacement() {
		l.loaded = nil
		for i := range l.Functions { // they would keep its variables
			l.Functions[i].callback = lua.Nil
		}
	}
	return dst, err
}
