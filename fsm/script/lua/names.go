package lua

// failType fails because a value has the wrong type. If the value is in a register of the
// running function, the message contains its name.
func (m *Machine) failType(what string, v Value, at int) {
	if at >= 0 && !m.inGo {
		frames := m.running.frames
		fr := &frames[len(frames)-1]
		if r := at - int(fr.base); fr.f.proto != nil && r >= 0 && r < fr.f.proto.registers {
			if kind, name := m.nameOf(fr.f.proto, r, int(fr.pc)-1); kind != "" {
				m.fail("attempt to %s %s '%s' (a %s value)", what, kind, name, v.Kind())
			}
		}
	}
	m.fail("attempt to %s a %s value", what, v.Kind())
}

// calledAs returns the name by which the running function written in Go was called, and whether
// it was called as a method.
func (m *Machine) calledAs() (name string, isMethod bool) {
	if fr := m.frameAt(1); fr != nil {
		switch i := fr.f.proto.code[fr.pc-1]; i.op() {
		case opCall, opTailCall, opIterate:
			if kind, name := m.nameOf(fr.f.proto, int(i.a()), int(fr.pc)-1); kind != "" {
				return name, kind == "method"
			}
		}
	}
	return "?", false
}

// nameOf returns the name of the variable or field from which the value of a register comes, at
// an instruction. The kind is empty if there is no name.
func (m *Machine) nameOf(p *proto, register, at int) (kind, name string) {
	for {
		m.Charge((at + len(p.locals)) / 8)
		for i := range p.locals {
			if l := &p.locals[i]; l.register == register && l.start <= at && at < l.end {
				return "local", l.name
			}
		}
		at = p.lastSet(register, at)
		if at < 0 {
			return "", ""
		}
		i := p.code[at]
		switch i.op() {
		case opGetGlobal:
			return "global", p.constants[i.d()].str()
		case opGetField:
			return "field", p.constants[i.d()].str()
		case opIndex:
			return "field", "?"
		case opSelf:
			return "method", p.constants[i.d()].str()
		case opGetUp:
			return "upvalue", p.captures[i.b()].name
		case opMove:
			if i.b() < i.a() {
				register = int(i.b())
				continue
			}
		}
		return "", ""
	}
}

// lastSet returns the instruction that set a register, or -1. It reads the code from the start.
// It follows each forward jump that does not go beyond end.
func (p *proto) lastSet(register, end int) int {
	last := -1
	for at := 0; at < end; at++ {
		i := p.code[at]
		if i.sets(register) {
			last = at
		}
		if i.jumps() && i.d() > 0 && at+1+i.d() <= end {
			at += i.d()
		}
	}
	return last
}
