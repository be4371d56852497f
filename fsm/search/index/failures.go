package index

import (
	"errors"

	"redoubt/fsm/search/schema"
)

// From fieldFailuresLevel on, each field counts its wrong values too. Its item has the form of the head, and its name
// is that of the head with the number of the field.
const fieldFailuresLevel = 7

// fieldError is a wrong value of a field.
type fieldError struct {
	error
	field *schema.Field
}

// FieldStats has only the failures.
func (x *Index) FieldStats(f *schema.Field) Stats {
	return decodeStats(x.item(&x.pinned, fieldItem(headItem, f)))
}

// noteFieldFailure follows the note of the same error in the head.
func (x *Index) noteFieldFailure(err error) {
	if e, ok := errors.AsType[fieldError](err); ok && x.Level >= fieldFailuresLevel {
		h := Stats{Failures: x.FieldStats(e.field).Failures + 1, LastError: x.LastError, LastErrorKey: x.LastErrorKey}
		x.pinned.set(fieldItem(headItem, e.field), h.encode())
	}
}
