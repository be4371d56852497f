package lua

// iterate executes opIterate, the step of a generic for. It does not call the functions that
// pairs and ipairs return, but does their work itself. For pairs, it remembers the position.
func (m *Machine) iterate(co *thread, i instruction) int {
	at := int(co.frames[len(co.frames)-1].base) + int(i.a())
	r := co.stack[at:]
	f := r[0].AsFunction()
	m.chargeMoves(int(i.c()))
	if f == m.next && f != nil && r[1].isTable() {
		t := r[1].table()
		position := 0
		if control := r[2]; !control.IsNil() {
			position = int(r[3].float())
			if !t.isAt(position, control) {
				position = t.position(control)
			}
		}
		for j := 2; j < int(i.c()); j++ {
			r[4+j] = Nil
		}
		r[4], r[5], position = t.After(position)
		r[3].setNumber(float64(position))
		return 0
	}
	if f == m.ipairsStep && r[1].isTable() && r[2].isNumber() {
		n := int(r[2].float()) + 1
		for j := 2; j < int(i.c()); j++ {
			r[4+j] = Nil
		}
		r[4], r[5] = Nil, r[1].table().GetInt(n)
		if !r[5].IsNil() {
			r[4].setNumber(float64(n))
		}
		return 0
	}
	copy(r[4:7], r[:3])
	return m.call(co, at+4, 2, int(i.c()))
}

// isAt reports whether the key is the one before a position that after returned.
func (t *Table) isAt(position int, key Value) bool {
	if position <= 0 {
		return false
	}
	if position <= len(t.array) {
		return key.isNumber() && key.float() == float64(position)
	}
	position -= len(t.array)
	return position <= int(t.used) && t.nodes[position-1].key == key
}
