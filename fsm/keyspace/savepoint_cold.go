package keyspace

import (
	"bufio"
	"encoding/binary"
	"io"
	"slices"

	"github.com/cespare/xxhash/v2"

	"redoubt/internal/bigbytes"
)

// After a clone, each change copies pages and nodes, and most of these cannot be spilled. So a Space that has no room
// for a second copy spills its journal instead. The format is never stored: these bytes are garbage after the entry.
//
// A value that only the journal has is written as a thin image. Any other stays in memory, and is written as its
// position in journal.refs. So is each value that has changed in place, because its undo needs that very object.
// A large value gets no image while the journal keeps its pages in memory, because its undo would need them twice.
// Only the image of a flushed database may have such pages. The caller must have room for them.

// run is a part of a journal in Values: a stream of oldKeys or of oldValues, the newest first.
type run struct {
	count  int
	blocks []runBlock
	// addresses is a second stream. It has those addresses of the current entry that the changes contain.
	addresses []runBlock
}

type runBlock struct {
	address Address
	hash    uint64
}

// eachAddress visits the blocks of the run, and the values of the current entry that its undo needs.
func (r *run) eachAddress(d *disk, visit func(Address)) {
	for _, b := range slices.Concat(r.blocks, r.addresses) {
		visit(b.address)
	}
	in := bufio.NewReader(&runStream{disk: d, blocks: r.addresses})
	for {
		offset, err := binary.ReadUvarint(in)
		if err == io.EOF {
			return
		}
		visit(Address{must(offset, err), int(must(binary.ReadUvarint(in)))})
	}
}

// savedForm says how a run has the value of a record.
type savedForm = uint64

const (
	savedShort savedForm = iota
	savedStub
	savedRef
	savedBlob
	savedItems
)

// spillJournal moves the changes since the newest savepoint to Values.
func (s *Space) spillJournal() {
	j, w := &s.journal, &runWriter{space: s}
	j.addRefs()
	j.values = spillRuns(w, j.values, j.firstValue) // they come first, because they say what has changed in place
	j.keys = spillRuns(w, j.keys, j.firstKey)
	j.hasSpilled, j.isRefused = true, w.isFull
	if !w.isFull {
		j.firstKey, j.firstValue, j.size, j.heldBytes = len(j.keys), len(j.values), 0, 0
		j.bytes = nil
	}
}

// addRefs adds the large values that older changes keep in memory, also those of outer savepoints. A later deletion of
// such a value then writes no image. The undo would decode that image into a second copy.
func (j *journal) addRefs() {
	for i := range j.keys {
		if old := &j.keys[i]; !old.isDropped && !old.record.takesLittleMemory() {
			j.refTo(old.record.largeValue())
		}
	}
}

// refTo returns the position of a value in refs, and adds it if necessary.
func (j *journal) refTo(value any) int {
	if j.refs == nil {
		j.refPositions = map[any]int{}
	}
	position, found := j.refPositions[value]
	if !found {
		position = len(j.refs)
		j.refs, j.refPositions[value] = append(j.refs, value), position
	}
	return position
}

// change is an oldKey or an oldValue.
type change[T any] interface {
	*T
	spilled() **run
	writeTo(w *runWriter)
	readFrom(in *runReader)
	restore(s *Space)
}

// spillRuns replaces the changes from a position on by runs, as far as there is room.
func spillRuns[T any, P change[T]](w *runWriter, all []T, from int) []T {
	kept := all[:from]
	for rest := all[from:]; len(rest) > 0; {
		n := 0
		for n < len(rest) && *P(&rest[n]).spilled() == nil { // an inner savepoint may have left runs
			n++
		}
		changes := rest[:max(n, 1)]
		rest = rest[len(changes):]
		if n > 0 {
			changes = writeRun[T, P](w, changes)
		}
		kept = append(kept, changes...)
	}
	clear(all[len(kept):])
	return kept
}

// writeRun returns one run in place of the changes. Without room it returns the changes.
func writeRun[T any, P change[T]](w *runWriter, changes []T) []T {
	w.run = &run{count: len(changes)}
	for i := len(changes) - 1; i >= 0 && !w.isFull; i-- {
		P(&changes[i]).writeTo(w)
		w.flush(blockBytes)
	}
	w.flush(1)
	if w.isFull {
		return changes
	}
	changes[0] = *new(T)
	*P(&changes[0]).spilled() = w.run
	return changes[:1]
}

// setLargeValue takes a result of largeValue.
func (r *Record) setLargeValue(value any) {
	r.Long, _ = value.(*Blob)
	r.Items, _ = value.(*Items)
}

// restoreAll undoes changes, the newest first.
func restoreAll[T any, P change[T]](s *Space, all []T) {
	for i := range slices.Backward(all) {
		if old := P(&all[i]); *old.spilled() == nil {
			old.restore(s)
		} else {
			restoreRun[T, P](s, *old.spilled())
		}
		clear(all[i : i+1])
		s.Sweep()
	}
}

func restoreRun[T any, P change[T]](s *Space, r *run) {
	stream := bufio.NewReader(&runStream{disk: s.disk, blocks: r.blocks})
	in := &runReader{reader{r: stream, space: s, db: -1, isThin: true}}
	old := P(new(T))
	for range r.count {
		old.readFrom(in)
		old.restore(s)
		*old = *new(T)
		s.Sweep()
	}
}

func (old *oldKey) spilled() **run   { return &old.run }
func (old *oldValue) spilled() **run { return &old.run }

func (old *oldKey) writeTo(w *runWriter) {
	w.numbers(uint64(old.db), uint64(old.otherDB), uint64(old.place))
	w.record(&old.record, old.isDropped && !w.space.journal.copies[old.record.largeValue()])
	w.tree(old.flushed)
}

func (old *oldKey) readFrom(in *runReader) {
	old.db, old.otherDB, old.place = int(in.number()), int(in.number()), Place(in.number())
	in.record(&old.record)
	old.flushed = in.tree(form{})
}

func (old *oldValue) writeTo(w *runWriter) {
	w.numbers(uint64(old.undo), uint64(old.place), uint64(old.position), uint64(old.length), old.order)
	w.flag(old.hadIndex)
	w.ref(old.items)
	isShared := old.undo == restoreItems && w.space.journal.copies[old.items]
	w.record(&old.record, old.undo != restoreBytes && !isShared)
}

func (old *oldValue) readFrom(in *runReader) {
	old.undo, old.place = undoKind(in.number()), uint32(in.number())
	old.position, old.length, old.order = int(in.number()), int(in.number()), in.number()
	old.hadIndex = in.flag()
	old.items, _ = in.ref().(*Items)
	if old.undo == restoreItems { // the image needs their memory
		old.items.tree, old.items.members = newTree(), nil
	}
	in.record(&old.record)
}

type runWriter struct {
	space     *Space
	run       *run
	buffer    []byte
	addresses []byte // the buffer for run.addresses
	isFull    bool   // Values has no room
}

// flush moves each buffer to Values if it has at least minBytes.
func (w *runWriter) flush(minBytes int) {
	if len(w.buffer) >= minBytes {
		w.run.blocks, w.buffer = w.appendBlocks(w.run.blocks, w.buffer), w.buffer[:0]
	}
	if len(w.addresses) >= minBytes {
		w.run.addresses, w.addresses = w.appendBlocks(w.run.addresses, w.addresses), w.addresses[:0]
	}
}

func (w *runWriter) appendBlocks(blocks []runBlock, buffer []byte) []runBlock {
	for b := range slices.Chunk(buffer, maxStubLength) {
		a, ok := w.space.append(b)
		if !ok {
			w.isFull = true
			break
		}
		w.space.disk.values.Forget(a)
		blocks = append(blocks, runBlock{a, xxhash.Sum64(b)})
	}
	return blocks
}

// keep protects an address in the run from sweeps.
func (w *runWriter) keep(a Address) {
	if w.space.disk.appended.offsets.contains(a) {
		w.addresses = binary.AppendUvarint(w.addresses, a.Offset)
		w.addresses = binary.AppendUvarint(w.addresses, uint64(a.Length))
	}
}

func (w *runWriter) numbers(all ...uint64) {
	for _, n := range all {
		w.buffer = binary.AppendUvarint(w.buffer, n)
	}
}

func (w *runWriter) flag(isSet bool) {
	if isSet {
		w.numbers(1)
	} else {
		w.numbers(0)
	}
}

func (w *runWriter) bytes(b []byte) {
	w.numbers(uint64(len(b)))
	for part := range slices.Chunk(b, blockBytes) { // a key may have megabytes
		w.buffer = append(w.buffer, part...)
		w.flush(blockBytes)
	}
}

func (w *runWriter) ref(value any) { w.numbers(uint64(w.space.journal.refTo(value))) }

func (w *runWriter) record(r *Record, isDropped bool) {
	w.numbers(uint64(r.Kind), uint64(r.Encoding), r.Version, uint64(r.ExpireAt))
	w.bytes(r.Key)
	w.bytes(r.Short)
	value := r.largeValue()
	_, hasRef := w.space.journal.refPositions[value]
	switch {
	case r.isStub:
		w.numbers(savedStub)
		w.keep(stub(r.Short).address())
	case value == nil:
		w.numbers(savedShort)
	case hasRef || !isDropped:
		w.numbers(savedRef)
		w.ref(value)
		if isDropped { // the account may have taken it for free
			w.space.take(min(r.largeMemoryBytes(), maxStubLength))
		}
	case r.Long != nil:
		w.numbers(savedBlob)
		w.image(task{large: &large{blob: r.Long}})
	default:
		w.numbers(savedItems)
		w.numbers(uint64(r.Items.imageByte()), r.Items.order)
		w.tree(&r.Items.tree)
		w.tree(r.Items.members)
	}
}

// tree also takes nil.
func (w *runWriter) tree(t *tree) {
	w.flag(t != nil)
	if t == nil {
		return
	}
	if t.root.count > 0 {
		w.image(task{tree: &t.root, items: true})
	}
	w.numbers(imageItemsEnd)
}

func (w *runWriter) image(of task) {
	m := Image{space: w.space, todo: []task{of}, ended: true, isThin: true}
	for last := false; !last && !w.isFull; {
		w.buffer, last, _ = m.Next(w.buffer, maxPage) // it checks nothing and reads nothing
		for _, a := range m.Omitted() {
			w.keep(a)
		}
		w.flush(blockBytes)
	}
}

// runStream reads and checks the blocks of a run.
type runStream struct {
	disk   *disk
	blocks []runBlock
	rest   []byte
}

func (r *runStream) Read(p []byte) (int, error) {
	if len(r.rest) == 0 {
		if len(r.blocks) == 0 {
			return 0, io.EOF
		}
		defer r.disk.scanning()()
		b := r.blocks[0]
		r.rest, r.blocks = r.disk.read(b.address), r.blocks[1:]
		if xxhash.Sum64(r.rest) != b.hash {
			r.disk.damaged(b.address)
		}
		r.disk.space.leaveGarbage(int64(len(r.rest)))
	}
	n := copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

// runReader is the opposite of runWriter.
type runReader struct{ reader }

// must is for bytes that have passed their check, so an error is a bug.
func must[T any](value T, err error) T {
	if err != nil {
		panic("keyspace: the journal cannot be decoded: " + err.Error())
	}
	return value
}

func (in *runReader) number() uint64 { return must(binary.ReadUvarint(in.r)) }
func (in *runReader) flag() bool     { return in.number() == 1 }
func (in *runReader) bytes() []byte  { return must(bigbytes.Read(in.r, in.number())) }
func (in *runReader) ref() any       { return in.space.journal.refs[in.number()] }

func (in *runReader) record(r *Record) {
	r.Kind, r.Encoding = Kind(in.number()), Encoding(in.number())
	r.Version, r.ExpireAt = in.number(), int64(in.number())
	r.Key, r.Short = in.bytes(), in.bytes()
	switch in.number() {
	case savedStub:
		r.isStub = true
	case savedRef:
		r.setLargeValue(in.ref())
	case savedBlob:
		r.Long = must(in.large(true)).blob
	case savedItems:
		r.Items = in.collection()
	}
}

func (in *runReader) collection() *Items {
	f := formOfImage(byte(in.number()))
	it := &Items{form: f, space: in.space, made: in.space.current, order: in.number()}
	it.tree = *in.tree(f)
	it.members = in.tree(form{kind: Hash})
	return it
}

// tree reads a database if f is zero.
func (in *runReader) tree(f form) *tree {
	if !in.flag() {
		return nil
	}
	t := f.emptyTree()
	t.isDatabase = f.kind == Missing
	must(in.pages(&t, f))
	return &t
}
