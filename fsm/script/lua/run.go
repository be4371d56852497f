package lua

import "math"

// run executes the newest frame, and the calls that it makes, until the frame returns. It
// returns the number of results, or yielded.
//
// This is one long function because the time between two instructions matters. A case that is
// complete continues with the next instruction. All rare cases leave the switch, and finish
// executes them.
//
// Arithmetic does not check the types of its operands. For a value that is not a number, float
// returns a NaN. Then the result is a NaN, which is one of the rare cases.
func (m *Machine) run(co *thread) int {
frames:
	for {
		fr := &co.frames[len(co.frames)-1]
		f := fr.f
		p := f.proto
		code, k := p.code, p.constants
		pc := int(fr.pc)
		r := (*[registers]Value)(co.stack[fr.base:])
		for {
			i := code[pc]
			pc++
			switch i.op() {
			case opMove:
				r[i.a()] = r[i.b()]
				continue
			case opConst:
				r[i.a()] = k[i.d()]
				continue
			case opNil:
				for a := i.a(); a <= i.b(); a++ {
					r[a] = Nil
				}
				m.chargeMoves(int(i.b()) - int(i.a()))
				continue
			case opBool:
				r[i.a()] = Bool(i.b() != 0)
				pc += i.d()
				continue
			case opGetUp:
				r[i.a()] = *f.captured[i.b()].at
				continue
			case opSetUp:
				if up := f.captured[i.b()]; up.guard == 0 {
					*up.at = r[i.a()]
					continue
				}
			case opGetGlobal:
				if v := m.globals.getString(k[i.d()], p.hashes[i.d()]); !v.IsNil() {
					r[i.a()] = v
					continue
				}
			case opGetField:
				if v, ok := m.field(r[i.b()], k[i.d()], p.hashes[i.d()]); ok {
					r[i.a()] = v
					continue
				}
			case opSelf:
				object := r[i.b()]
				if v, ok := m.field(object, k[i.d()], p.hashes[i.d()]); ok {
					r[i.a()+1], r[i.a()] = object, v
					continue
				}
			case opSetField:
				if t := r[i.a()]; t.isTable() && t.table().guard == 0 {
					t := t.table()
					if n := t.findString(k[i.d()], p.hashes[i.d()]); n != nil && !n.value.IsNil() {
						n.value = r[i.b()]
						continue
					} else if n == nil && t.meta == nil && !r[i.b()].IsNil() {
						fr.pc = int32(pc)
						t.absent = 0
						t.insert(k[i.d()], p.hashes[i.d()], r[i.b()])
						continue
					}
				}
			case opIndex:
				if t := r[i.b()]; t.isTable() {
					key, t := r[i.c()], t.table()
					var v Value
					if f := key.float(); key.isNumber() {
						if n := int(f); float64(n) == f && uint(n-1) < uint(len(t.array)) {
							v = t.array[n-1]
						} else {
							v = t.getNumber(f)
						}
					} else {
						v = t.Get(key)
					}
					if !v.IsNil() || t.meta == nil {
						r[i.a()] = v
						continue
					}
				}
			case opSetIndex:
				if t := r[i.a()]; t.isTable() && t.table().guard == 0 {
					if key, t := r[i.b()], t.table(); key.isNumber() {
						f := key.float()
						if n := int(f); float64(n) == f && uint(n-1) < uint(len(t.array)) &&
							(t.meta == nil || !t.array[n-1].IsNil()) {
							t.array[n-1] = r[i.c()]
							continue
						} else if n == len(t.array)+1 && t.meta == nil && float64(n) == f {
							fr.pc = int32(pc)
							t.setIndex(n, r[i.c()])
							continue
						}
					} else if key.isString() {
						if n := t.findString(key, t.hashString(key)); n != nil && !n.value.IsNil() {
							n.value = r[i.c()]
							continue
						}
					}
				}
			case opNewTable:
				fr.pc = int32(pc)
				r[i.a()] = m.NewTable(i.d(), 1<<i.b()>>1).Value()
				continue
			case opClosure:
				fr.pc = int32(pc)
				r[i.a()] = m.closure(co, fr, p.functions[i.d()]).Value()
				continue
			case opAdd:
				if f := r[i.b()].float() + r[i.c()].float(); f == f {
					r[i.a()].setNumber(f)
					continue
				}
			case opSub:
				if f := r[i.b()].float() - r[i.c()].float(); f == f {
					r[i.a()].setNumber(f)
					continue
				}
			case opMul:
				if f := r[i.b()].float() * r[i.c()].float(); f == f {
					r[i.a()].setNumber(f)
					continue
				}
			case opDiv:
				if f := r[i.b()].float() / r[i.c()].float(); f == f {
					r[i.a()].setNumber(f)
					continue
				}
			case opMod:
				if f := modulo(r[i.b()].float(), r[i.c()].float()); f == f {
					r[i.a()].setNumber(f)
					continue
				}
			case opAddK:
				if f := r[i.b()].float() + k[i.d()].float(); f == f {
					r[i.a()].setNumber(f)
					continue
				}
			case opSubK:
				if f := r[i.b()].float() - k[i.d()].float(); f == f {
					r[i.a()].setNumber(f)
					continue
				}
			case opMulK:
				if f := r[i.b()].float() * k[i.d()].float(); f == f {
					r[i.a()].setNumber(f)
					continue
				}
			case opDivK:
				if f := r[i.b()].float() / k[i.d()].float(); f == f {
					r[i.a()].setNumber(f)
					continue
				}
			case opModK:
				if f := modulo(r[i.b()].float(), k[i.d()].float()); f == f {
					r[i.a()].setNumber(f)
					continue
				}
			case opNeg:
				if b := r[i.b()]; b.isNumber() {
					r[i.a()] = Number(-b.float())
					continue
				}
			case opNot:
				r[i.a()] = Bool(!r[i.b()].Truth())
				continue
			case opLen:
				if b := r[i.b()]; b.isTable() {
					r[i.a()].setNumber(float64(b.table().Len()))
					continue
				}
			case opConcat:
				fr.pc = int32(pc)
				if v := m.join(r[i.b() : int(i.c())+1]); !v.IsNil() {
					r[i.a()] = v
					continue
				}
			case opJump:
				pc += m.jump(i.d())
				continue
			case opEqual:
				if b, c := r[i.a()], r[i.b()]; b.bits != c.bits || b.isNumber() || b.bits < tagString+longString {
					if RawEqual(b, c) == (i.c() != 0) {
						pc += m.jump(i.d())
					}
					continue
				}
			case opLess:
				if b, c := r[i.a()], r[i.b()]; b.isNumber() && c.isNumber() {
					if (b.float() < c.float()) == (i.c() != 0) {
						pc += m.jump(i.d())
					}
					continue
				}
			case opLessEqual:
				if b, c := r[i.a()], r[i.b()]; b.isNumber() && c.isNumber() {
					if (b.float() <= c.float()) == (i.c() != 0) {
						pc += m.jump(i.d())
					}
					continue
				}
			case opEqualK:
				if RawEqual(r[i.a()], k[i.b()]) == (i.c() != 0) {
					pc += m.jump(i.d())
				}
				continue
			case opLessK:
				if b := r[i.a()]; b.isNumber() {
					if (b.float() < k[i.b()].float()) == (i.c() != 0) {
						pc += m.jump(i.d())
					}
					continue
				}
			case opLessEqualK:
				if b := r[i.a()]; b.isNumber() {
					if (b.float() <= k[i.b()].float()) == (i.c() != 0) {
						pc += m.jump(i.d())
					}
					continue
				}
			case opMoreK:
				if b := r[i.a()]; b.isNumber() {
					if (b.float() > k[i.b()].float()) == (i.c() != 0) {
						pc += m.jump(i.d())
					}
					continue
				}
			case opMoreEqualK:
				if b := r[i.a()]; b.isNumber() {
					if (b.float() >= k[i.b()].float()) == (i.c() != 0) {
						pc += m.jump(i.d())
					}
					continue
				}
			case opTest:
				if r[i.a()].Truth() == (i.c() != 0) {
					pc += m.jump(i.d())
				}
				continue
			case opTestSet:
				if b := r[i.b()]; b.Truth() == (i.c() != 0) {
					r[i.a()] = b
					pc += m.jump(i.d())
				}
				continue
			case opForLoop:
				a := int(i.a())
				index, step := r[uint8(a)].float()+r[uint8(a+2)].float(), r[uint8(a+2)].float()
				limit := r[uint8(a+1)].float()
				if step > 0 && index <= limit || !(step > 0) && limit <= index {
					pc += i.d()
					r[uint8(a)].bits = ^math.Float64bits(index)
					r[uint8(a+3)].setNumber(index)
					m.instructions += int64(i.d())
					if m.instructions < 0 {
						m.refill()
					}
				}
				continue
			case opIterated:
				if v := r[i.a()+4]; !v.IsNil() {
					r[i.a()+2] = v
					pc += i.d()
					m.loop(i.d())
				}
				continue
			case opCall:
				fr.pc = int32(pc)
				at, count, want := int(fr.base)+int(i.a()), int(i.b())-1, int(i.c())-1
				if f := r[i.a()].AsFunction(); f != nil && f.proto != nil && count >= 0 {
					m.enter(co, f, at, count, want)
				} else if m.call(co, at, count, want) == yielded {
					return yielded
				}
				continue frames
			case opTailCall:
				fr.pc = int32(pc)
				if m.tailCall(co, i) == yielded {
					return yielded
				}
				continue frames
			case opIterate:
				fr.pc = int32(pc)
				if m.iterate(co, i) == yielded {
					return yielded
				}
				continue frames
			case opReturn:
				fr.pc = int32(pc)
				if n, done := m.leave(co, i); done {
					return n
				}
				continue frames
			}
			fr.pc = int32(pc)
			m.finish(co, i)
			continue frames
		}
	}
}
