package fsm

import (
	"bytes"
	"cmp"

	"redoubt/fsm/keyspace"
	"redoubt/fsm/murmur"
	"redoubt/fsm/script"
)

// compiler compiles scripts and loads libraries. It keeps the results to save time.
//
// Invariant: a result depends only on the text, not on what this node has kept. So the compiler
// compares the text on each use. A name is not enough: a library can be replaced, and two scripts
// can have the same SHA1.
type compiler struct {
	lua          *script.Machine
	programs     map[string]*compiled[*script.Program] // by their SHA1 in hex
	ids          map[uint64][]byte                     // of the programs, by textHash
	programBytes int                                   // length of their text
	memoryBytes  int64                                 // of the programs
	libraries    map[string]*compiled[*script.Library] // by their name
	libraryBytes int64
	borrowed     map[string]*compiled[*script.Program] // the programs of another compiler, for a dry run
	// ofDryRuns is a second compiler, because a dry run may begin in the middle of a script. It is reset with this one.
	ofDryRuns *compiler
}

const (
	// maxProgramBytes bounds the total text length of the scripts that stay compiled.
	maxProgramBytes = 8 << 20
	// minProgramBytes is the least that a script counts. A short one takes far more memory than its text.
	minProgramBytes = maxProgramBytes / maxScripts
	// maxLibraryBytes bounds the memory of the libraries that stay loaded.
	maxLibraryBytes = 64 << 20
)

type compiled[T any] struct {
	result T
	text   []byte
	stored *keyspace.Blob // equals text; stored code never changes in place
}

// isOf reports whether c was made from a text.
func (c *compiled[T]) isOf(text *keyspace.Record) bool {
	if c == nil || (text.Long == nil || text.Long != c.stored) && !text.Equals(c.text) {
		return false
	}
	c.stored = text.Long
	return true
}

// machine returns the machine that runs scripts. A script leaves nothing in it.
func (c *compiler) machine() *script.Machine {
	if c.lua == nil {
		c.lua, c.ids = script.New(script.Limits{}), map[uint64][]byte{}
		c.programs, c.libraries = map[string]*compiled[*script.Program]{}, map[string]*compiled[*script.Library]{}
	}
	return c.lua
}

// idOf is scriptID. It saves the SHA1 if the script is compiled: many clients send the text with each call.
func (c *compiler) idOf(text []byte) []byte {
	id := c.ids[textHash(text)]
	if kept := c.programs[string(id)]; kept != nil && bytes.Equal(kept.text, text) {
		return id
	}
	return scriptID(text)
}

// textHash reads only the beginning of a very long text. A collision costs only the SHA1.
func textHash(text []byte) uint64 { return murmur.Sum64(text[:min(len(text), longBytes)], 0) }

// reset forgets everything. After a panic, the state of the machine is unknown.
func (c *compiler) reset() { *c = compiler{} }

// quickCompileSteps are counted only when the cache has the result. So a quick read that they end finds it next time.
const quickCompileSteps = maxProgramBytes / maxLoaded

// textCopies is how often the compiler copies a stored text before it counts anything.
const textCopies = 3

// program returns a compiled script. The text of the error is a reply.
func (c *compiler) program(user *call, id []byte, text *keyspace.Record) (*script.Program, error) {
	if kept := cmp.Or(c.programs[string(id)], c.borrowed[string(id)]); kept.isOf(text) {
		return kept.result, nil
	}
	user.count(max(0, text.Len()-quickCompileSteps))
	user.allocate(textCopies * text.Len())
	body := bytes.Clone(text.Bytes())
	p, err := c.machine().CompileWithin(string(id), body, user.allocate)
	if err != nil {
		user.count(min(len(body), quickCompileSteps))
		return nil, err
	}
	size := max(len(body), minProgramBytes)
	memoryBytes := int64(2*size + p.MemoryBytes)
	if c.programBytes+size > maxProgramBytes || c.memoryBytes+memoryBytes > user.store.compiledBound() {
		c.forgetPrograms()
	}
	c.programBytes += size
	c.memoryBytes += memoryBytes
	c.programs[string(id)] = &compiled[*script.Program]{result: p, text: body}
	c.ids[textHash(body)] = bytes.Clone(id)
	user.count(min(len(body), quickCompileSteps))
	return p, nil
}

func (c *compiler) forgetPrograms() {
	clear(c.programs)
	clear(c.ids)
	c.programBytes, c.memoryBytes = 0, 0
}

func (c *compiler) limitLibraries(maxBytes int64) {
	if c.libraryBytes > maxBytes {
		clear(c.libraries)
		c.libraryBytes = 0
	}
}

// library returns a loaded library. The text of the error is a reply.
func (c *compiler) library(user *call, code *keyspace.Record) (*script.Library, error) {
	if kept := c.libraries[string(code.Key)]; kept.isOf(code) {
		return kept.result, nil
	}
	maxBytes, room := user.store.librariesBound(), user.store.room
	c.limitLibraries(maxBytes) // it may have one long library
	room.take(textCopies * code.Len())
	c.machine().OnLoad(room.takeFunc)
	l, err := c.machine().Load(bytes.Clone(code.Bytes()))
	if err != nil {
		return nil, err
	}
	memoryBytes := cachedBytes(l)
	c.libraryBytes += memoryBytes
	if len(c.libraries) == maxLoaded || c.libraryBytes > maxBytes {
		clear(c.libraries)
		c.libraryBytes = memoryBytes
	}
	c.libraries[string(code.Key)] = &compiled[*script.Library]{result: l, text: l.Code}
	user.count(stepsToLoad(l) + loadSteps)
	return l, nil
}

// cachedBytes returns the memory of a library in the cache, which has a copy of its code and its name. Its globals
// do not count, because maxLoaded bounds them. Otherwise a small node could keep only ten short libraries.
func cachedBytes(l *script.Library) int64 { return l.AllocatedBytes + 2*int64(len(l.Code)+len(l.Name)) }

// forgetRemovedLibraries frees the libraries that were deleted.
func (c *compiler) forgetRemovedLibraries(s *executor) {
	if c.ofDryRuns != nil {
		c.ofDryRuns.forgetRemovedLibraries(s)
	}
	for name, kept := range c.libraries { // the order does not matter
		if code, ok := s.codeNamed(libraryCode, []byte(name)); !ok || !kept.isOf(&code) {
			delete(c.libraries, name)
			c.libraryBytes -= cachedBytes(kept.result)
		}
	}
}
