package lua

import "slices"

// Watch marks everything that the values reference, directly or indirectly. Touched reports
// later writes to it. Use Watch at the end of phase Load.
func (m *Machine) Watch(values ...Value) {
	queue := slices.Clone(values)
	for len(queue) > 0 {
		last := len(queue) - 1
		queue = watch(queue[last], queue[:last])
	}
}

// Touched reports whether an object that Watch marked was changed since Start.
func (m *Machine) Touched() bool { return m.touched }

// watch marks v. If v was not marked before, it appends the values that v references to queue.
func watch(v Value, queue []Value) []Value {
	switch v.Kind() {
	case KindTable:
		if t := v.table(); mark(&t.guard) {
			queue = append(queue, t.array...)
			for _, n := range t.nodes[:t.used] {
				queue = append(queue, n.key, n.value)
			}
			if t.meta != nil {
				queue = append(queue, t.meta.Value())
			}
		}
	case KindFunction:
		if f := v.function(); mark(&f.guard) {
			queue = append(queue, f.held...)
			for _, up := range f.captured {
				if mark(&up.guard) {
					queue = append(queue, *up.at)
				}
			}
		}
	case KindThread:
		if co := v.thread(); mark(&co.guard) {
			queue = append(queue, co.stack[:co.reach()]...)
		}
	}
	return queue
}

// mark returns false if the object was marked before.
func mark(g *guard) bool {
	if *g&watched != 0 {
		return false
	}
	*g |= watched
	return true
}
