package fsm

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"iter"
	"math"

	"redoubt/fsm/datatype"
	"redoubt/fsm/keyspace"
	"redoubt/fsm/rdb"
	"redoubt/fsm/registry"
	"redoubt/resp"
)

// This file implements package datatype. It is all that the engine knows about the types of package registry.

// typeContext implements datatype.Context.
type typeContext struct{ *call }

func (c *typeContext) Args() [][]byte     { return c.args }
func (c *typeContext) Count(steps int)    { c.count(steps) }
func (c *typeContext) Allocate(bytes int) { c.countMemory(bytes) }

func (c *typeContext) Integer(arg []byte, errText string) int64 { return c.integerOr(arg, errText) }

func (c *typeContext) Float(arg []byte, errText string) float64 {
	c.countNumber(arg)
	return c.floatOr(arg, errText)
}

func (c *typeContext) Refuse(errText string)                 { c.refuse(errText) }
func (c *typeContext) RefuseIf(isWrong bool, errText string) { c.refuseIf(isWrong, errText) }

func (c *typeContext) IsRESP3() bool    { return c.proto == 3 }
func (c *typeContext) OK()              { c.ok() }
func (c *typeContext) Null()            { c.null() }
func (c *typeContext) Int(n int64)      { c.int(n) }
func (c *typeContext) Double(f float64) { c.double(f) }
func (c *typeContext) Bulk(b []byte)    { c.bulk(b) }
func (c *typeContext) Array(length int) { c.array(length) }
func (c *typeContext) Map(pairs int)    { c.mapHeader(pairs) }

func (c *typeContext) Bool(b bool) {
	c.countReply(0)
	c.out = resp.AppendBool(c.out, b, c.proto)
}

func (c *typeContext) Simple(text string) {
	c.countReply(len(text))
	c.simple(text)
}

func (c *typeContext) Error(text string) {
	c.countReply(len(text))
	c.err(text)
}

// registeredCall implements datatype.Call.
type registeredCall struct {
	typeContext
	dataType *datatype.Type
	edited   registeredValue
	// firstRead saves an allocation.
	firstRead registeredValue
}

func registeredHandler(t *datatype.Type, run func(datatype.Call)) handler {
	return func(c *call) {
		r := &c.store.registered
		defer r.end()
		r.call, r.dataType = c, t
		run(r)
		r.edited.finish()
	}
}

// end forgets the values of a command. It runs also if the command has refused, which undoes nothing.
func (c *registeredCall) end() {
	call, hasChanged := c.call, c.edited.hasChanged
	*c = registeredCall{}
	if call.isRefused && hasChanged {
		call.isRefused = false // or this panic would count as the refusal
		panic(fmt.Sprintf("fsm: %s refuses after a change", call.spec.Name))
	}
}

func (c *registeredCall) Read(key []byte) datatype.Value {
	r := c.lookup(key)
	c.refuseOtherType(&r)
	return c.valueOf(r)
}

func (c *registeredCall) TryRead(key []byte) datatype.Value {
	r := c.lookup(key)
	if r.Kind != c.dataType.Kind {
		r = keyspace.Record{}
	}
	return c.valueOf(r)
}

func (c *registeredCall) Random() uint64 { return c.random() }
func (c *registeredCall) NullArray()     { c.nullArray() }

func (c *registeredCall) refuseOtherType(r *keyspace.Record) {
	c.RefuseIf(r.Exists() && r.Kind != c.dataType.Kind, resp.ErrWrongType)
}

func (c *registeredCall) valueOf(r keyspace.Record) *registeredValue {
	v := &c.firstRead
	if v.call != nil {
		c.allocate(2 * openedBytes)
		v = new(registeredValue)
	}
	v.open(edit{Record: r, call: c.call}, c.dataType)
	return v
}

func (c *registeredCall) Edit(key []byte) datatype.Edit {
	c.edited.finish()
	return c.beginEdit(c.edit(key))
}

func (c *registeredCall) TryEdit(key []byte) (_ datatype.Edit, ok bool) {
	c.edited.finish()
	c.edited.open(c.edit(key), c.dataType)
	return &c.edited, !c.edited.Exists() || c.edited.Kind == c.dataType.Kind
}

func (c *registeredCall) Replace(key []byte) datatype.Edit {
	c.edited.finish()
	return c.beginEdit(c.editKey(key))
}

func (c *registeredCall) beginEdit(e edit) datatype.Edit {
	c.refuseOtherType(&e.Record)
	c.edited.open(e, c.dataType)
	return &c.edited
}

func (c *registeredCall) Propagate(args [][]byte) { c.propagate(c.spec.Name, args) }
func (c *registeredCall) DateMs() int64           { return c.store.Date() }
func (c *registeredCall) Set(length int)          { c.setHeader(length) }

// renamedRegistered is called after a key has got a new name.
func (c *call) renamedRegistered(kind keyspace.Kind, from, to []byte) {
	if !kind.IsRegistered() {
		return
	}
	if t := registry.OfKind(kind); t.Renamed != nil {
		registeredHandler(t, func(r datatype.Call) { t.Renamed(r, from, to) })(c)
	}
}

// registeredValue implements datatype.Edit. For a read, only Record and call of the edit are set.
type registeredValue struct {
	edit
	dataType   *datatype.Type
	hasChanged bool
	event      string   // empty: the usual one
	isRestored bool     // RESTORE builds it, so it has no key yet
	itemKey    []byte   // memory for keyOf
	shortKey   [16]byte // its first memory
}

func (v *registeredValue) open(e edit, t *datatype.Type) {
	*v = registeredValue{edit: e, dataType: t}
}

// finish stores an edit. As for modules in Redis, the event is the name of the command.
func (v *registeredValue) finish() {
	switch {
	case !v.hasChanged:
	case v.isEmpty():
		v.removeAs(cmp.Or(v.event, "del"))
	default:
		v.done(cmp.Or(v.event, v.call.spec.Name))
	}
}

func (v *registeredValue) isEmpty() bool {
	return len(v.Short) == 0 && v.Len() == 0 && (v.Record.Items == nil || v.Record.Items.Len() == 0)
}

// Exists saves the copy that the method of the record would make.
func (v *registeredValue) Exists() bool { return v.Kind != keyspace.Missing }

func (v *registeredValue) Clear() {
	v.ClearValue()
	v.hasChanged = true
}

func (v *registeredValue) RemoveExpiry()        { v.ExpireAt = 0 }
func (v *registeredValue) SetEvent(name string) { v.event = name }
func (v *registeredValue) MemoryBytes() int64   { return v.ValueBytes() }
func (v *registeredValue) Count(steps int)      { v.call.count(steps) }
func (v *registeredValue) Allocate(bytes int)   { v.call.countMemory(bytes) }

func (v *registeredValue) HasRoom(steps, bytes int) bool {
	const share = 4 // the undo and the rest of the command need room, too
	s := v.call.store
	if s.MemoryIsFull() {
		return false
	}
	roomBytes := min(v.call.growthBytes(), s.limits.partBytes, s.maxEffectsBytes(), int64(s.maxBulkBytes)-v.ValueBytes())
	if s.limitBytes() > 0 && !s.canFree() {
		roomBytes = min(roomBytes, -s.excessBytes())
	}
	return int64(bytes) <= roomBytes/share && int64(steps) <= s.meter.steps/share
}

func (v *registeredValue) CanAfford(steps, bytes int) bool {
	const writeShare, memoryShare = 40, 2 // all other writes wait for a write
	s, maxSteps := v.call.store, int64(math.MaxInt64)
	if s.guard.mayRefuse || v.call.isForFeed {
		maxSteps = s.maxSteps() / writeShare
	} else if s.meter.isOn { // not the steps that are left, because the first attempt of a read has few
		maxSteps = s.maxSteps()
	}
	if int64(steps) > maxSteps || int64(bytes) > s.maxEffectsBytes()/memoryShare {
		return false
	}
	return s.meter.isOn || bytes < askStepBytes || s.room == nil || s.room.fits(bytes) // a meter asks in Allocate
}

// beginChange gives a missing value its form. Each value begins here, also that of RESTORE.
func (v *registeredValue) beginChange(form keyspace.Encoding) {
	if !v.Exists() {
		v.call.refuseIf(v.call.store.level < v.dataType.Level, resp.ErrLevel)
		v.Kind, v.Encoding = v.dataType.Kind, form
	}
	if v.Encoding != form {
		panic(fmt.Sprintf("fsm: a value of %s gets both bytes and items", v.dataType.Name))
	}
	v.hasChanged = true
}

// Values of bytes.

func (v *registeredValue) Len() int {
	if !v.HasBytes() {
		return 0
	}
	return v.Record.Len()
}

// countAccess counts a read or a write of the bytes from ≤ i < to.
func (v *registeredValue) countAccess(from, to int) {
	if from < 0 || from > to || to > v.Len() {
		panic(fmt.Sprintf("fsm: the bytes from %d to %d of a %s with %d", from, to, v.dataType.Name, v.Len()))
	}
	v.call.count(1 + (to-from)/copiedBytes)
}

func (v *registeredValue) Uint(at, bytes int) uint64 {
	var b [8]byte
	v.ReadAt(b[:bytes], at)
	return binary.LittleEndian.Uint64(b[:])
}

func (v *registeredValue) ReadAt(b []byte, at int) {
	v.countAccess(at, at+len(b))
	v.Record.ReadAt(b, at)
}

func (v *registeredValue) Bytes(from, to int) []byte {
	v.countAccess(from, to)
	if v.Long == nil {
		return v.Short[from:to:to]
	}
	if to-from == v.Len() {
		return v.call.bytes(&v.Record)
	}
	v.call.countMemory(to - from)
	b := make([]byte, to-from)
	v.Record.ReadAt(b, from)
	return b
}

func (v *registeredValue) Chunks(from, to int) iter.Seq[[]byte] {
	v.countAccess(from, to)
	return v.Record.Chunks(from, to)
}

func (v *registeredValue) Set(b []byte) {
	v.checkLength(len(b))
	v.Clear()
	v.beginChange(keyspace.EncodingRaw)
	v.Short = b
}

func (v *registeredValue) SetUint(at, bytes int, n uint64) {
	var b [8]byte
	binary.LittleEndian.PutUint64(b[:], n)
	v.Write(at, b[:bytes])
}

func (v *registeredValue) Write(at int, b []byte) {
	v.beginChange(keyspace.EncodingRaw)
	v.checkLength(at + len(b))
	if v.Long == nil { // the keyspace copies a short value, and does not count that
		v.call.countBytes(2 * max(v.Len(), min(at+len(b), keyspace.MaxInlineBytes)))
	}
	v.call.store.space.Write(&v.Record, at, b)
	v.countAccess(at, at+len(b))
}

// checkLength ends a command whose value would be too long. Tests have a lower limit for strings.
func (v *registeredValue) checkLength(length int) {
	maxBytes := v.call.store.maxBulkBytes
	if v.dataType.LoadChunk != "" {
		maxBytes *= datatype.MaxBytes / datatype.MaxWholeBytes
	}
	if length > maxBytes {
		panic(overLimit(resp.ErrStringTooLong))
	}
}

func (v *registeredValue) Resize(length int) {
	v.beginChange(keyspace.EncodingRaw)
	switch {
	case length < v.Len():
		v.call.store.space.Truncate(&v.Record, length)
	case length-v.Len() > keyspace.MaxWholeBytes && v.dataType.LoadChunk != "" && !v.isRestored:
		v.extend(length)
	default:
		v.Write(length, nil)
	}
}

// extend makes a value longer than the memory of one command. That is for types whose values can move in chunks.
//
// The zeros take no memory yet. The key gets them at once, because the limits for the next writes follow from the size
// of the data.
func (v *registeredValue) extend(length int) {
	c := v.call
	v.checkLength(length)
	if c.store.meter.isOn && int64(length-v.Len()) > c.store.limits.dataBytes-c.store.space.Bytes() {
		panic(overLimit(resp.ErrTooMuchMemory))
	}
	c.store.space.Extend(&v.Record, length)
	v.put(true)
	c.store.checkWrite()
	v.notifyNew()
	v.open(c.editIn(v.db, v.Key), v.dataType)
	v.hasChanged = true
}

// Values of items.

// keyOf returns the key of an item. The items of a stream begin with a tag, and these all have 0.
func (v *registeredValue) keyOf(name []byte) []byte {
	if v.itemKey == nil {
		v.itemKey = v.shortKey[:]
	}
	if len(name) >= cap(v.itemKey) {
		v.call.countMemory(2 * len(name))
	}
	v.itemKey = append(append(v.itemKey[:0], 0), name...)
	return v.itemKey
}

func (v *registeredValue) items() keyspace.Items {
	r := &v.Record
	if r.HasBytes() || r.Kind == keyspace.Missing {
		r = &keyspace.Record{Kind: v.dataType.Kind}
	}
	return v.call.store.space.Items(r)
}

func (v *registeredValue) editItems() *keyspace.Items {
	v.beginChange(keyspace.EncodingItems)
	return v.call.store.space.EditItems(&v.Record, v.Kind)
}

func (v *registeredValue) Item(name []byte) (value []byte, found bool) {
	var item keyspace.Record
	items := v.items()
	found = items.Get(v.keyOf(name), &item)
	return v.call.bytes(&item), found
}

func (v *registeredValue) Rank(name []byte) int {
	items := v.items()
	return items.Rank(v.keyOf(name))
}

func (v *registeredValue) Items(from, to int) iter.Seq2[[]byte, []byte] {
	return func(yield func(name, value []byte) bool) {
		items := v.items()
		items.Between(from, to, func(item *keyspace.Record) bool { return yield(item.Key[1:], v.call.bytes(item)) })
	}
}

func (v *registeredValue) Backwards(from, to int) iter.Seq2[[]byte, []byte] {
	return func(yield func(name, value []byte) bool) {
		items := v.items()
		items.Backwards(from, to, func(item *keyspace.Record) bool { return yield(item.Key[1:], v.call.bytes(item)) })
	}
}

func (v *registeredValue) SetItem(name, value []byte) {
	v.editItems().Put(&keyspace.Record{Kind: keyspace.String, Key: v.keyOf(name), Short: value})
	v.checkLength(int(v.ValueBytes()))
}

func (v *registeredValue) RemoveItem(name []byte) (found bool) {
	items := v.items()
	return hasItem(&items, v.keyOf(name)) && v.editItems().Remove(v.keyOf(name))
}

// DUMP and RESTORE.

func (c *call) dumpRegistered(w *rdb.Writer, r *keyspace.Record) {
	var v registeredValue
	t := registry.OfKind(r.Kind)
	v.open(edit{Record: *r, call: c}, t)
	w.Module(t.Name, t.RDBVersion, c.store.maxReplyBytes, func(w *rdb.ModuleWriter) { t.Save(&v, w) })
}

func (c *call) registeredPayloadBytes(r *keyspace.Record) int {
	var v registeredValue
	t := registry.OfKind(r.Kind)
	v.open(edit{Record: *r, call: c}, t)
	return payloadFrameBytes + rdb.ModuleBytes(func(w *rdb.ModuleWriter) { t.Save(&v, w) })
}

// restoredRegistered is restored for the type of a module. The new value has no key yet.
func (c *call) restoredRegistered(payload *rdb.Value) (r keyspace.Record, ok bool) {
	t := registry.Named(payload.Module)
	if t == nil {
		return r, false
	}
	var v registeredValue
	v.open(edit{call: c}, t)
	v.isRestored = true
	err := payload.ReadModule(func(r *rdb.ModuleReader) { t.Load(r, &v) })
	return v.Record, err == nil && !v.isEmpty()
}
