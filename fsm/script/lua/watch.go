package lua

// Watch marks everything that the values reference, directly or indirectly. Touched reports
// later writes to it. Use Watch at the end of phase Load.
func (m *Machine) Watch(values ...Value) {
	w := watcher{worklist{m: m}}
	w.watch(values...)
	for !w.unvisited.isEmpty() {
		w.watchParts(w.unvisited.pop())
	}
}

// Touched reports whether an object that Watch marked was changed since Start.
func (m *Machine) Touched() bool { return m.touched }

type watcher struct{ unvisited worklist }

func (w *watcher) watch(values ...Value) {
	for _, v := range values {
		kind := v.Kind()
		if (kind == KindTable || kind == KindFunction || kind == KindThread) && mark(&(*object)(v.p).guard) {
			w.unvisited.push(v)
		}
	}
}

func (w *watcher) watchParts(v Value) {
	switch v.Kind() {
	case KindTable:
		t := v.table()
		w.watch(t.array...)
		for _, n := range t.nodes[:t.used] {
			w.watch(n.key, n.value)
		}
		if t.meta != nil {
			w.watch(t.meta.Value())
		}
	case KindFunction:
		f := v.function()
		w.watch(f.held...)
		for _, up := range f.captured {
			if mark(&up.guard) {
				w.watch(*up.at)
			}
		}
	default:
		co := v.thread()
		w.watch(co.stack[:co.reach()]...)
	}
}

// mark returns false if the object was marked before.
func mark(g *guard) bool {
	if *g&watched != 0 {
		return false
	}
	*g |= watched
	return true
}
