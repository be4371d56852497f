package json

import (
	"slices"

	"redoubt/fsm/command"
	"redoubt/fsm/datatype"
	"redoubt/fsm/document"
)

func arrLen(c datatype.Call) {
	q := query{of: document.Array, errNoKey: errNoKey, errNoPath: errNoPath, errType: errNotAnArray}
	q.run(c, func(n document.Node) { c.Int(int64(n.Len())) })
}

// nearest returns the index of the element that is nearest to an index. A negative one counts from the end.
func nearest(index, length int) int {
	if index < 0 {
		index += length
	}
	return max(0, min(index, length-1))
}

func arrIndex(c datatype.Call) {
	requireArity(c, len(c.Args()) <= 6)
	wanted, start, stop := parseValue(c, c.Args()[3]), integerAt(c, 4, 0), integerAt(c, 5, 0)
	q := query{
		of: document.Array, errNoKey: errNoPath, errLegacyNoKey: errNoPath, errNoPath: errNoPath,
		errType: errWrongType + "array",
	}
	q.run(c, func(n document.Node) { c.Int(int64(indexOf(n, wanted, start, stop))) })
}

// indexOf searches before stop. A stop of 0 means the end.
func indexOf(array, wanted document.Node, start, stop int) int {
	length := array.Len()
	if stop <= 0 {
		stop += length
	}
	index := nearest(start, length)
	for element := range array.Range(index, stop) {
		if element.Equal(wanted) {
			return index
		}
		index++
	}
	return -1
}

// parseElements returns an array of values.
func parseElements(c datatype.Call, args [][]byte) document.Node {
	var text []byte
	separator := "["
	for _, arg := range args {
		text = document.Append(c, text, separator)
		text = document.Append(c, text, parseValue(c, arg).JSON())
		separator = ","
	}
	return document.Compact(c, document.Append(c, text, "]"))
}

func arrAppend(c datatype.Call) {
	args := c.Args()[3:]
	path, elements := pathAt(c, 2), parseElements(c, args)
	u := newUpdate(c, path, is(document.Array), func(e *document.Editor, n document.Node) int64 {
		e.Insert(n, document.AtEnd, elements)
		return int64(n.Len() + len(args))
	})
	u.finish(errNotAnArray, c.Int)
}

func arrInsert(c datatype.Call) {
	args := c.Args()[4:]
	path, index, elements := pathAt(c, 2), integerAt(c, 3, 0), parseElements(c, args)
	u := newUpdate(c, path, is(document.Array), func(e *document.Editor, n document.Node) int64 {
		at, length := index, n.Len()
		if at < 0 {
			at += length
		}
		c.RefuseIf(at < 0 || at > length, "ERR index out of bounds")
		e.Insert(n, at, elements)
		return int64(length + len(args))
	})
	u.finish(errNotAnArray, c.Int)
}

func arrPop(c datatype.Call) {
	args, at, format := c.Args(), 2, asText
	hasFormat := len(args) > 3 && command.OptionIs(args[2], "FORMAT")
	if hasFormat {
		at, format = 4, parseFormat(c, args[3], "STRINGS")
	}
	path, index := pathAt(c, at), integerAt(c, at+1, -1)
	c.RefuseIf(path.IsLegacy() && format != asText, "Legacy paths are supported only with FORMAT STRINGS")
	u := newUpdate(c, path, is(document.Array), func(e *document.Editor, n document.Node) *document.Node {
		element, found := n.Child(nearest(index, n.Len()))
		if !found {
			return nil
		}
		e.Remove(element)
		return &element
	})
	p := printer{c: c}
	u.finish(errNotAnArray, func(element *document.Node) {
		if element == nil {
			c.Null()
		} else {
			p.replyAs(format, *element)
		}
	})
	if hasFormat { // a reader of the feed may speak RESP2, which refuses the option
		c.Propagate(slices.Concat(args[1:2], args[at:]))
	}
}

func arrTrim(c datatype.Call) {
	path, start, stop := pathAt(c, 2), integerAt(c, 3, 0), integerAt(c, 4, 0)
	u := newUpdate(c, path, is(document.Array), func(e *document.Editor, n document.Node) int64 {
		length := n.Len()
		from, to := nearest(start, length), nearest(stop, length)+1
		if start >= length || from >= to || length == 0 {
			from, to = 0, 0
		}
		e.RemoveRange(n, 0, from)
		e.RemoveRange(n, to, length)
		return int64(to - from)
	})
	u.finish(errNotAnArray, c.Int)
}
