package fsm

import (
	"bytes"
	"errors"
	"slices"

	"redoubt/keyspace"
	"redoubt/rdb"
	"redoubt/resp"
	"redoubt/script"
)

// Functions belong to libraries. The replicated state contains the source code of the
// libraries. The compiler has the compiled code.

// maxLibraries bounds the number of libraries: each has its own globals.
const maxLibraries = 1000

// maxLoaded is the maximum number of libraries that stay loaded. loadSteps is the approximate
// cost of loading one, see spend.
const (
	maxLoaded = 100
	loadSteps = 1000
)

// library returns a library of the state in its loaded form.
func (s *executor) library(name []byte) (*script.Library, error) {
	code, _ := s.codeNamed(libraryCode, name)
	return s.compiler.library(&code)
}

// fcall implements FCALL and FCALL_RO function numkeys [key ...] [arg ...].
func fcall(c *call) {
	r, ok := c.store.codeNamed(functionNames, lowerASCII(nil, c.args[1]))
	if !ok {
		c.err(resp.ErrNoSuchFunction)
		return
	}
	keys, args, ok := c.scriptArguments(resp.ErrFunctionNumKeys)
	if !ok {
		return
	}
	if !c.hasSteps() {
		return
	}
	l, err := c.store.library(r.Bytes())
	if err != nil {
		c.err(err.Error())
		return
	}
	i := slices.IndexFunc(l.Functions, func(f script.Function) bool { return optionIs(c.args[1], f.Name) })
	f := &l.Functions[i]
	c.count(i / 8)
	c.countPreparation(int(l.LoadInstructions / stepInstructions))
	memory := int64(0)
	if c.level() >= Level2 {
		memory = l.MemoryBytes
	}
	c.store.budget.uses(r.Bytes(), l.LoadInstructions/stepInstructions, memory)
	c.runIn(f.Flags, func(m *script.Machine, h script.Host) ([]byte, error) {
		return m.CallFunction(l, f.Name, keys, args, h, c.proto, c.out)
	})
}

// addLibraries adds either all libraries or none. With flush they replace all others. The text of the
// error is a reply.
func (s *executor) addLibraries(libraries []*script.Library, replace, flush bool) error {
	before := s.code.Savepoint()
	if flush {
		s.flushLibraries()
	}
	if err := s.tryLibraries(libraries, replace); err != nil {
		s.code.RollBack(&before)
		return err
	}
	s.code.Keep(&before)
	return nil
}

func (s *executor) tryLibraries(libraries []*script.Library, replace bool) error {
	for _, l := range libraries {
		if !s.deleteLibrary([]byte(l.Name)) {
			continue
		}
		if !replace {
			return errors.New(resp.LibraryExists(l.Name))
		}
	}
	for _, l := range libraries {
		name := []byte(l.Name)
		if _, twice := s.codeNamed(libraryCode, name); twice {
			return errors.New(resp.LibraryExists(l.Name))
		}
		s.putCode(libraryCode, name, l.Code, 0)
		for _, f := range l.Functions {
			function := lowerASCII(nil, []byte(f.Name)) // FCALL ignores the case of the name
			if _, taken := s.codeNamed(functionNames, function); taken {
				return errors.New(resp.FunctionExists(f.Name))
			}
			s.putCode(functionNames, function, name, 0)
		}
	}
	if !s.limitCode() || s.code.Len(libraryCode) > maxLibraries {
		return errors.New(resp.ErrTooMuchCode)
	}
	return nil
}

// deleteLibrary deletes a library with its functions, and reports whether it existed.
func (s *executor) deleteLibrary(name []byte) bool {
	if _, ok := s.codeNamed(libraryCode, name); !ok {
		return false
	}
	var functions [][]byte
	s.eachCode(functionNames, func(r *keyspace.Record) {
		if string(r.Bytes()) == string(name) {
			functions = append(functions, bytes.Clone(r.Key))
		}
	})
	for _, f := range functions {
		s.removeCode(functionNames, f)
	}
	s.removeCode(libraryCode, name)
	return true
}

func functionLoad(c *call) {
	options, code := c.args[2:len(c.args)-1], c.args[len(c.args)-1]
	for _, option := range options {
		if !optionIs(option, "REPLACE") {
			c.err(resp.UnknownOption("Unknown option given:", option))
			return
		}
	}
	name, err := script.LibraryName(code)
	if err != nil {
		c.err(err.Error())
		return
	}
	s, replace := c.store, len(options) > 0
	if _, known := s.codeNamed(libraryCode, []byte(name)); known && !replace {
		c.err(resp.LibraryExists("'" + name + "'"))
		return
	}
	if !c.hasSteps() {
		return
	}
	l, err := c.load(code)
	if err == nil {
		err = s.addLibraries([]*script.Library{l}, replace, false)
	}
	if err != nil {
		c.err(err.Error())
		return
	}
	c.functionsChanged()
	c.bulkString(l.Name)
}

// functionsChanged reports what was done to the libraries.
func (c *call) functionsChanged() {
	c.store.dataChanged()
	c.store.observer.changed(c.db, FunctionEvent, nil, true)
}

func functionDelete(c *call) {
	if !c.store.deleteLibrary(c.args[2]) {
		c.err(resp.ErrNoSuchLibrary)
		return
	}
	c.functionsChanged()
	c.ok()
}

func functionFlush(c *call) {
	switch {
	case len(c.args) > 3:
		c.err(resp.SubcommandSyntax("function", c.args[1]))
	case len(c.args) == 3 && !optionIs(c.args[2], "sync") && !optionIs(c.args[2], "async"):
		c.err(resp.ErrFunctionFlush)
	default:
		c.store.flushLibraries()
		c.functionsChanged()
		c.ok()
	}
}

func (s *executor) flushLibraries() {
	s.code.Flush(libraryCode)
	s.code.Flush(functionNames)
}

func functionDump(c *call) { c.bulk(c.store.dumpLibraries()) }

func (s *executor) dumpLibraries() []byte {
	var w rdb.Writer
	s.eachCode(libraryCode, func(r *keyspace.Record) { w.Library(r.Bytes()) })
	return w.Payload()
}

// functionRestore implements FUNCTION RESTORE payload [FLUSH | APPEND | REPLACE].
func functionRestore(c *call) {
	s, policy := c.store, []byte("append")
	switch {
	case len(c.args) > 4:
		c.err(resp.SubcommandSyntax("function", c.args[1]))
		return
	case len(c.args) == 4:
		policy = c.args[3]
	}
	if !optionIs(policy, "append") && !optionIs(policy, "replace") && !optionIs(policy, "flush") {
		c.err(resp.ErrFunctionPolicy)
		return
	}
	payload, ok := rdb.OpenLibraries(c.args[2], maxCodeBytes)
	if !ok {
		c.err(resp.ErrDumpPayload)
		return
	}
	libraries, ok := c.loadAll(payload)
	if !ok {
		return
	}
	if err := s.addLibraries(libraries, optionIs(policy, "replace"), optionIs(policy, "flush")); err != nil {
		c.err(err.Error())
		return
	}
	c.countMemory(int(s.code.Bytes())) // for the report
	// The payload itself may be of a version that others do not read.
	s.observer.computeOutcome(func(c *call) { c.outcome("FUNCTION", "RESTORE", c.store.dumpLibraries(), "FLUSH") })
	c.functionsChanged()
	c.ok()
}

// load loads a library for the first time. This counts like a script, because it runs one.
func (c *call) load(code []byte) (*script.Library, error) {
	c.count(loadSteps + c.store.code.Len(functionNames)) // it may replace a library
	m := c.store.compiler.machine()
	l, err := m.LoadNew(bytes.Clone(code), c.store.meter.isOn)
	c.store.budget.stepsTaken += m.LoadInstructions() / stepInstructions
	return l, err
}

// loadAll loads the libraries of a payload. When ok is false it has replied an error.
func (c *call) loadAll(payload *rdb.Libraries) (all []*script.Library, ok bool) {
	for c.hasSteps() {
		code, err := payload.Next()
		switch {
		case err != nil:
			c.err(resp.ErrFunctionPayload)
			return nil, false
		case code == nil:
			return all, true
		case len(all) == maxLibraries:
			c.err(resp.ErrTooMuchCode)
			return nil, false
		}
		l, err := c.load(code)
		if err != nil {
			c.err(err.Error())
			return nil, false
		}
		all = append(all, l)
	}
	return nil, false
}

// functionList implements FUNCTION LIST [LIBRARYNAME pattern] [WITHCODE].
func functionList(c *call) {
	var pattern []byte
	hasPattern, withCode := false, false
	for rest := c.args[2:]; len(rest) > 0; rest = rest[1:] {
		switch {
		case !withCode && optionIs(rest[0], "WITHCODE"):
			withCode = true
		case hasPattern || !optionIs(rest[0], "LIBRARYNAME"):
			c.err(resp.UnknownOption("Unknown argument", rest[0]))
			return
		case len(rest) == 1:
			c.err(resp.ErrLibraryNameGiven)
			return
		default:
			pattern, hasPattern, rest = rest[1], true, rest[1:]
		}
	}
	s := c.store
	var names [][]byte
	s.eachCode(libraryCode, func(r *keyspace.Record) {
		if !hasPattern || c.match(lowerASCII(nil, pattern), lowerASCII(nil, r.Key)) {
			names = append(names, bytes.Clone(r.Key))
		}
	})
	c.array(len(names))
	for _, name := range names {
		if !c.spend(loadSteps) {
			return
		}
		l, err := s.library(name)
		if err != nil {
			c.err(err.Error()) // the error is an element of the reply
			continue
		}
		c.count(int(l.LoadInstructions / stepInstructions))
		c.describe(l, withCode)
	}
}

func (c *call) describe(l *script.Library, withCode bool) {
	pairs := 3
	if withCode {
		pairs++
	}
	c.mapHeader(pairs)
	c.bulkString("library_name")
	c.bulkString(l.Name)
	c.bulkString("engine")
	c.bulkString(l.Engine)
	c.bulkString("functions")
	c.array(len(l.Functions))
	for _, f := range l.Functions {
		c.mapHeader(3)
		c.bulkString("name")
		c.bulkString(f.Name)
		c.bulkString("description")
		if f.HasDescription {
			c.bulkString(f.Description)
		} else {
			c.null()
		}
		c.bulkString("flags")
		c.out = appendWords(c.out, c.proto, "", f.Flags.Names())
	}
	if withCode {
		c.bulkString("library_code")
		c.bulk(l.Code)
	}
}

func functionStats(c *call) {
	c.mapHeader(2)
	c.bulkString("running_script")
	c.null() // no script is running: this command runs between two scripts
	c.bulkString("engines")
	c.mapHeader(1)
	c.bulkString("LUA")
	c.mapHeader(2)
	c.bulkString("libraries_count")
	c.int(int64(c.store.code.Len(libraryCode)))
	c.bulkString("functions_count")
	c.int(int64(c.store.code.Len(functionNames)))
}
