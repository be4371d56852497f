package json

import (
	"redoubt/fsm/datatype"
	"redoubt/fsm/document"
)

// This file has what the commands share: they select nodes, and reply for each one.

// nodeBytes is the memory of a node in a list.
const nodeBytes = 112

// rootOf returns the document of a key.
func rootOf(c datatype.Call, key []byte) (root document.Node, found bool) {
	v := c.Read(key)
	if !v.Exists() {
		return root, false
	}
	return document.Root(c, v), true
}

// replyEach replies an array with one part for each selected node.
func replyEach(c datatype.Call, path *document.Path, root document.Node, reply func(document.Node)) {
	var nodes []document.Node
	for n := range path.Select(root) {
		nodes = append(datatype.Grow(c, nodes, 1, nodeBytes), n)
	}
	c.Array(len(nodes))
	for _, n := range nodes {
		reply(n)
	}
}

// replySelected is replyEach, but replies only for the first node of a legacy path. That node must exist.
func replySelected(c datatype.Call, path *document.Path, root document.Node, reply func(document.Node)) {
	if !path.IsLegacy() {
		replyEach(c, path, root, reply)
		return
	}
	n, found := path.First(root)
	c.RefuseIf(!found, errNoPath)
	reply(n)
}

// query describes a read of nodes of one type. Each of its errors is a text, or empty for the reply null.
type query struct {
	of document.Type
	// errNoKey is for a JSONPath, and the others are for a legacy path.
	errNoKey, errLegacyNoKey, errNoPath, errType string
}

// run executes a command with the arguments key [path].
func (q query) run(c datatype.Call, reply func(document.Node)) {
	path := pathAt(c, 2)
	root, found := rootOf(c, c.Args()[1])
	switch {
	case !found && path.IsLegacy():
		nullOr(c, q.errLegacyNoKey)
	case !found:
		nullOr(c, q.errNoKey)
	case path.IsLegacy():
		q.replyFirst(c, path, root, reply)
	default:
		replyEach(c, path, root, func(n document.Node) {
			if n.Type() == q.of {
				reply(n)
			} else {
				c.Null()
			}
		})
	}
}

func (q query) replyFirst(c datatype.Call, path *document.Path, root document.Node, reply func(document.Node)) {
	switch n, found := path.First(root); {
	case !found:
		nullOr(c, q.errNoPath)
	case n.Type() != q.of:
		nullOr(c, q.errType)
	default:
		reply(n)
	}
}

func nullOr(c datatype.Call, errText string) {
	c.RefuseIf(errText != "", errText)
	c.Null()
}

// update is a write to the nodes that a path selects. It has a result of the type R for each one that fits.
type update[R any] struct {
	*document.Editor
	c       datatype.Call
	path    *document.Path
	results []*R // nil for a node that does not fit
}

// newUpdate records the changes of the command's key. change returns the result for a node that fits.
func newUpdate[R any](
	c datatype.Call, path *document.Path, fits func(document.Node) bool, change func(*document.Editor, document.Node) R,
) *update[R] {
	const pointerBytes = 8
	e := c.Edit(c.Args()[1])
	c.RefuseIf(!e.Exists(), errNoKey)
	u := &update[R]{Editor: document.NewEditor(e), c: c, path: path}
	for n := range path.Select(u.Root()) {
		var result *R
		if fits(n) {
			c.Allocate(nodeBytes)
			result = new(change(u.Editor, n))
		}
		u.results = append(datatype.Grow(c, u.results, 1, pointerBytes), result)
	}
	refuseError(c, u.Err())
	return u
}

func is(t document.Type) func(document.Node) bool {
	return func(n document.Node) bool { return n.Type() == t }
}

// finish replies in the shape that the path asks for, and applies the changes. errNone is for a legacy path that
// selects no node that fits.
func (u *update[R]) finish(errNone string, reply func(R)) {
	if u.path.IsLegacy() {
		reply(u.last(errNone))
	} else {
		u.replyAll(reply)
	}
	u.Apply()
}

func (u *update[R]) last(errNone string) R {
	var last *R
	for _, result := range u.results {
		if result != nil {
			last = result
		}
	}
	u.c.RefuseIf(last == nil, errNone)
	return *last
}

func (u *update[R]) replyAll(reply func(R)) {
	u.c.Array(len(u.results))
	for _, result := range u.results {
		if result == nil {
			u.c.Null()
		} else {
			reply(*result)
		}
	}
}
