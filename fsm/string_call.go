package fsm

import (
	"redoubt/fsm/datatype"
	"redoubt/fsm/keyspace"
)

// stringCall implements datatype.StringCall.
type stringCall struct {
	typeContext
	edited stringEdit
}

// onStrings binds a command of the packages bitmap and hll.
func onStrings(run func(datatype.StringCall)) handler {
	return func(c *call) {
		s := &c.store.stringCall
		defer func() { *s = stringCall{} }() // it refers to values
		s.call = c
		run(s)
	}
}

func (c *stringCall) CountBytes(n int)    { c.countBytes(n) }
func (c *stringCall) MakeRoom(bytes int)  { c.allocate(bytes) }
func (c *stringCall) MaxStringBytes() int { return c.store.maxBulkBytes }
func (c *stringCall) MaxSparseBytes() int { return c.store.limit(hllMaxSparseBytes) }

func (c *stringCall) ReadString(key []byte) keyspace.Record { return c.lookupString(key) }

func (c *stringCall) ReadStrings(keys [][]byte) (list []keyspace.Record) {
	for _, key := range keys {
		r := c.lookupString(key)
		c.allocate(openedBytes)
		list = collect(c.call, list, r)
	}
	return list
}

func (c *stringCall) EditString(key []byte) datatype.StringEdit {
	c.edited.edit = c.editString(key)
	return &c.edited
}

func (c *stringCall) ReplaceKey(key []byte) datatype.StringEdit {
	old := c.edit(key)
	c.edited.edit = edit{Record: keyspace.Record{Key: old.Key}, call: c.call, db: old.db, place: old.place}
	c.edited.edit.existed = old.existed
	return &c.edited
}

// stringEdit implements datatype.StringEdit.
type stringEdit struct{ edit edit }

func (e *stringEdit) Record() *keyspace.Record           { return &e.edit.Record }
func (e *stringEdit) Write(at int, b []byte)             { e.edit.write(at, b) }
func (e *stringEdit) Set(b []byte)                       { e.edit.setString(b, keyspace.EncodingRaw) }
func (e *stringEdit) Done(hasChanged bool, event string) { e.edit.doneIf(hasChanged, event) }
func (e *stringEdit) DoneAsSet(event string)             { e.edit.doneSet(event) }
func (e *stringEdit) Remove()                            { e.edit.remove() }

// Propagate counts nothing, unlike call.propagate.
func (e *stringEdit) Propagate(name string, args ...any) {
	e.edit.call.store.observer.propagate(name, args...)
}
