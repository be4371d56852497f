package lua

// worklist is a stack of the objects that a walk must still visit. A table can add millions at once. So the stack asks
// for its memory, and grows in chunks: a growing slice would leave four times its size as garbage.
type worklist struct {
	m      *Machine
	chunks []*[chunkValues]Value
	length int
}

const chunkValues = 256

func (w *worklist) isEmpty() bool { return w.length == 0 }

func (w *worklist) push(v Value) {
	if w.length == len(w.chunks)*chunkValues {
		w.m.askFor(chunkValues * valueBytes)
		w.chunks = append(w.chunks, new([chunkValues]Value))
	}
	w.chunks[w.length/chunkValues][w.length%chunkValues] = v
	w.length++
}

func (w *worklist) pop() Value {
	w.length--
	return w.chunks[w.length/chunkValues][w.length%chunkValues]
}
