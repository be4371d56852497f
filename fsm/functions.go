package fsm

import (
	"bytes"
	"slices"

	"redoubt/fsm/command"
	"redoubt/fsm/keyspace"
	"redoubt/fsm/rdb"
	"redoubt/fsm/script"
	"redoubt/resp"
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
	r, ok := c.store.codeNamed(functionNames, command.LowerASCII(nil, c.args[1]))
	c.refuseIf(!ok, resp.ErrNoSuchFunction)
	keys, args := c.scriptArguments(resp.ErrFunctionNumKeys)
	c.needSteps()
	l, err := c.store.library(r.Bytes())
	c.refuseOn(err)
	i := slices.IndexFunc(l.Functions, func(f script.Function) bool { return optionIs(c.args[1], f.Name) })
	f := &l.Functions[i]
	c.count(i / 8)
	c.countPreparation(int(l.LoadInstructions / stepInstructions))
	c.store.budget.uses(r.Bytes(), l.LoadInstructions/stepInstructions, l.MemoryBytes)
	c.runIn(f.Flags, func(m *script.Machine, h script.Host) ([]byte, error) {
		return m.CallFunction(l, f.Name, keys, args, h, c.proto, c.out)
	})
}

// addLibraries adds either all libraries or none. With flush they replace all others.
func (c *call) addLibraries(libraries []*script.Library, replace, flush bool) {
	s := c.store
	var before keyspace.Savepoint
	s.code.Savepoint(&before)
	if flush {
		s.flushLibraries()
	}
	if errText := s.tryLibraries(libraries, replace); errText != "" {
		s.code.RollBack(&before)
		c.refuse(errText)
	}
	s.code.Keep(&before)
}

func (s *executor) tryLibraries(libraries []*script.Library, replace bool) (errText string) {
	for _, l := range libraries {
		if s.deleteLibrary([]byte(l.Name)) && !replace {
			return resp.LibraryExists(l.Name)
		}
	}
	for _, l := range libraries {
		name := []byte(l.Name)
		if _, twice := s.codeNamed(libraryCode, name); twice {
			return resp.LibraryExists(l.Name)
		}
		s.putCode(libraryCode, name, l.Code, 0)
		for _, f := range l.Functions {
			function := command.LowerASCII(nil, []byte(f.Name)) // FCALL ignores the case of the name
			if _, taken := s.codeNamed(functionNames, function); taken {
				return resp.FunctionExists(f.Name)
			}
			s.putCode(functionNames, function, name, 0)
		}
	}
	if !s.limitCode() || s.code.Len(libraryCode) > maxLibraries {
		return resp.ErrTooMuchCode
	}
	return ""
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
			c.refuse(resp.UnknownOption("Unknown option given:", option))
		}
	}
	name, err := script.LibraryName(code)
	c.refuseOn(err)
	replace := len(options) > 0
	if _, known := c.store.codeNamed(libraryCode, []byte(name)); known && !replace {
		c.refuse(resp.LibraryExists("'" + name + "'"))
	}
	c.needSteps()
	l := c.load(code)
	c.addLibraries([]*script.Library{l}, replace, false)
	c.functionsChanged()
	c.bulkString(l.Name)
}

// functionsChanged reports what was done to the libraries.
func (c *call) functionsChanged() {
	c.store.dataChanged()
	c.changed(c.db, FunctionEvent, nil)
}

func functionDelete(c *call) {
	c.refuseIf(!c.store.deleteLibrary(c.args[2]), resp.ErrNoSuchLibrary)
	c.functionsChanged()
	c.ok()
}

func functionFlush(c *call) {
	if len(c.args) > 3 {
		c.refuse(resp.SubcommandSyntax("function", c.args[1]))
	}
	c.flushOption(c.from(2), resp.ErrFunctionFlush)
	c.store.flushLibraries()
	c.functionsChanged()
	c.ok()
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
	if len(c.args) > 4 {
		c.refuse(resp.SubcommandSyntax("function", c.args[1]))
	}
	const add, replace, flush = 0, 1, 2
	policy := add
	if len(c.args) == 4 {
		policy = c.oneOf(c.args[3], resp.ErrFunctionPolicy, "append", "replace", "flush")
	}
	payload, ok := rdb.OpenLibraries(c.args[2], maxCodeBytes)
	c.refuseIf(!ok, resp.ErrDumpPayload)
	c.addLibraries(c.loadAll(payload), policy == replace, policy == flush)
	c.countMemory(int(c.store.code.Bytes())) // for the report
	c.countOutcome(c.store.code.Bytes())
	// The payload itself may be of a version that others do not read.
	c.store.observer.computeOutcome(func(c *call) {
		c.outcome("FUNCTION", "RESTORE", c.store.dumpLibraries(), "FLUSH")
	})
	c.functionsChanged()
	c.ok()
}

// load loads a library for the first time. This counts like a script, because it runs one.
func (c *call) load(code []byte) *script.Library {
	c.count(loadSteps + c.store.code.Len(functionNames)) // it may replace a library
	m := c.store.compiler.machine()
	l, err := m.LoadNew(bytes.Clone(code))
	c.store.budget.stepsTaken += m.LoadInstructions() / stepInstructions
	c.refuseOn(err)
	return l
}

// loadAll loads the libraries of a payload.
func (c *call) loadAll(payload *rdb.Libraries) (all []*script.Library) {
	for {
		c.needSteps()
		code, err := payload.Next()
		c.refuseIf(err != nil, resp.ErrFunctionPayload)
		if code == nil {
			return all
		}
		c.refuseIf(len(all) == maxLibraries, resp.ErrTooMuchCode)
		all = append(all, c.load(code))
	}
}

// functionList implements FUNCTION LIST [LIBRARYNAME pattern] [WITHCODE].
func functionList(c *call) {
	var pattern []byte
	hasPattern, withCode := false, false
	for args := c.from(2); len(args) > 0; {
		switch {
		case !withCode && args.option("WITHCODE", 0):
			withCode = true
		case !hasPattern && args.option("LIBRARYNAME", 0):
			c.refuseIf(len(args) == 0, resp.ErrLibraryNameGiven)
			pattern, hasPattern = args.next(), true
		default:
			c.refuse(resp.UnknownOption("Unknown argument", args[0]))
		}
	}
	s := c.store
	var names [][]byte
	s.eachCode(libraryCode, func(r *keyspace.Record) {
		if !hasPattern || c.match(command.LowerASCII(nil, pattern), command.LowerASCII(nil, r.Key)) {
			names = append(names, bytes.Clone(r.Key))
		}
	})
	c.array(len(names))
	for _, name := range names {
		c.count(loadSteps)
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
	c.mapHeader(3 + countPresent(withCode))
	c.named("library_name").bulkString(l.Name)
	c.named("engine").bulkString(l.Engine)
	c.named("functions").array(len(l.Functions))
	for _, f := range l.Functions {
		c.mapHeader(3)
		c.named("name").bulkString(f.Name)
		if f.HasDescription {
			c.named("description").bulkString(f.Description)
		} else {
			c.named("description").null()
		}
		c.named("flags").flags("", f.Flags.Names())
	}
	if withCode {
		c.named("library_code").bulk(l.Code)
	}
}

func functionStats(c *call) {
	c.mapHeader(2)
	c.named("running_script").null() // no script is running: this command runs between two scripts
	c.named("engines").mapHeader(1)
	c.named("LUA").mapHeader(2)
	c.named("libraries_count").int(int64(c.store.code.Len(libraryCode)))
	c.named("functions_count").int(int64(c.store.code.Len(functionNames)))
}
