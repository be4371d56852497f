package json

import (
	"bytes"
	"math"
	"slices"
	"strconv"

	"redoubt/fsm/document"
	"redoubt/fsm/rdb"
)

// content passes a text that is the same for equal documents, whichever server has stored them, and in whichever form.
func content(r *rdb.ModuleReader, data func([]byte)) (header []byte) {
	writeCanonical(read(r, uncounted{}), data)
	return nil
}

func writeCanonical(n document.Node, write func([]byte)) {
	switch {
	case n.IsContainer():
		writeCanonicalContainer(n, write)
	case n.Type() == document.Number:
		write(canonicalNumber(n.Float()))
	default:
		write(n.JSON())
	}
}

// writeCanonicalContainer sorts members, because Redis may fill the place of a deleted one with the last one.
func writeCanonicalContainer(n document.Node, write func([]byte)) {
	isObject := n.Type() == document.Object
	brackets, children := []byte("[,]"), n.Children()
	if isObject {
		byName := func(a, b document.Node) int { return bytes.Compare(a.Name(), b.Name()) }
		brackets, children = []byte("{,}"), slices.Values(slices.SortedFunc(children, byName))
	}
	write(brackets[:1])
	for child := range children {
		if isObject {
			write(document.AppendString(uncounted{}, nil, child.Name()))
		}
		writeCanonical(child, write)
		write(brackets[1:2])
	}
	write(brackets[2:])
}

// canonicalNumber writes a whole number as an integer, because an array of Redis may have one type for all its numbers.
// It rounds the others, because the parser of Redis does not always find the nearest double.
func canonicalNumber(f float64) []byte {
	const maxExactInteger, digits = 1 << 53, 7
	if f == math.Trunc(f) && math.Abs(f) <= maxExactInteger {
		return strconv.AppendInt(nil, int64(f), 10)
	}
	return strconv.AppendFloat(nil, f, 'g', digits, 64)
}
