package fsm

import (
	"bytes"

	"redoubt/fsm/keyspace"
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
	programBytes int                                   // length of their text
	libraries    map[string]*compiled[*script.Library] // by their name
	libraryBytes int64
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
	stored *keyspace.Text // equals text; stored code never changes in place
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
		c.lua = script.New(script.Limits{})
		c.programs, c.libraries = map[string]*compiled[*script.Program]{}, map[string]*compiled[*script.Library]{}
	}
	return c.lua
}

// reset forgets everything. After a panic, the state of the machine is unknown.
func (c *compiler) reset() { *c = compiler{} }

// program returns a compiled script. The text of the error is a reply.
func (c *compiler) program(id []byte, text *keyspace.Record) (*script.Program, error) {
	if kept := c.programs[string(id)]; kept.isOf(text) {
		return kept.result, nil
	}
	body := bytes.Clone(text.Bytes())
	p, err := c.machine().Compile(string(id), body)
	if err != nil {
		return nil, err
	}
	size := max(len(body), minProgramBytes)
	c.programBytes += size
	if c.programBytes > maxProgramBytes {
		clear(c.programs)
		c.programBytes = size
	}
	c.programs[string(id)] = &compiled[*script.Program]{result: p, text: body}
	return p, nil
}

// library returns a loaded library. The text of the error is a reply.
func (c *compiler) library(code *keyspace.Record) (*script.Library, error) {
	if kept := c.libraries[string(code.Key)]; kept.isOf(code) {
		return kept.result, nil
	}
	l, err := c.machine().Load(bytes.Clone(code.Bytes()))
	if err != nil {
		return nil, err
	}
	c.libraryBytes += l.MemoryBytes
	if len(c.libraries) == maxLoaded || c.libraryBytes > maxLibraryBytes {
		clear(c.libraries)
		c.libraryBytes = l.MemoryBytes
	}
	c.libraries[string(code.Key)] = &compiled[*script.Library]{result: l, text: l.Code}
	return l, nil
}
