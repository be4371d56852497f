package rdb

// Redis modules have their own types of values. Since Redis 4, each part of such a value begins with its
// type, so a reader without the module can skip it.
const (
	partEnd      = 0
	partSigned   = 1
	partUnsigned = 2
	partFloat    = 3
	partDouble   = 4
	partText     = 5
)

func (r *reader) skipModule() {
	for r.canContinue() {
		switch part := r.number(); part {
		case partEnd:
			return
		case partSigned, partUnsigned:
			r.number()
		case partFloat:
			r.take(4)
		case partDouble:
			r.take(8)
		case partText:
			r.skipText()
		default:
			r.fail("a module's value has a part of unknown type %d", part)
		}
	}
}

// moduleName returns the name of a type. It is in the upper 54 bits of the ID.
func moduleName(id uint64) string {
	const letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
	name := make([]byte, 9)
	for i := range name {
		name[i] = letters[id>>(64-6*(i+1))&63]
	}
	return string(name)
}
