package json

import (
	"errors"

	"redoubt/fsm/command"
	"redoubt/fsm/datatype"
	"redoubt/fsm/document"
	"redoubt/resp"
)

// assignment is a write of JSON.SET, JSON.MSET or JSON.MERGE.
type assignment struct {
	key   []byte
	path  *document.Path
	value document.Node

	onlyAdds, onlyReplaces bool // NX and XX
	merges                 bool
}

const assignmentBytes = 160

// parseAssignment reads a key, a path and a value.
func parseAssignment(c datatype.Call, args [][]byte) assignment {
	return assignment{key: args[0], path: parsePath(c, args[1]), value: parseValue(c, args[2])}
}

func set(c datatype.Call) {
	a := parseAssignment(c, c.Args()[1:])
	a.run(c)
}

func merge(c datatype.Call) {
	a := parseAssignment(c, c.Args()[1:])
	a.merges = true
	a.run(c)
}

func (a *assignment) run(c datatype.Call) {
	a.parseOptions(c, c.Args()[4:])
	apply, err := a.prepare(c)
	refuseError(c, err)
	if apply == nil {
		c.Null()
		return
	}
	apply()
	c.OK()
}

func (a *assignment) parseOptions(c datatype.Call, options [][]byte) {
	for ; len(options) > 0; options = options[1:] {
		takesCondition := !a.merges && !a.onlyAdds && !a.onlyReplaces
		switch option := options[0]; {
		case command.OptionIs(option, "NX") && takesCondition:
			a.onlyAdds = true
		case command.OptionIs(option, "XX") && takesCondition:
			a.onlyReplaces = true
		case command.OptionIs(option, "FORMAT") && len(options) > 1:
			options = options[1:]
			c.RefuseIf(string(options[0]) == "BSON", "ERR FORMAT BSON is not supported")
			c.RefuseIf(string(options[0]) != "JSON" && string(options[0]) != "STRING", "ERR wrong format")
		case command.OptionIs(option, "FPHA"):
			c.Refuse("ERR FPHA is not supported")
		default:
			c.Refuse(resp.ErrSyntax)
		}
	}
}

// mset checks all assignments against the documents as they are. Then it prepares each one again, because an earlier
// one may have changed the same key. If that makes it fail, it has no effect.
func mset(c datatype.Call) {
	args := c.Args()
	requireArity(c, len(args)%3 == 1)
	c.Allocate(len(args) / 3 * assignmentBytes)
	assignments := make([]assignment, len(args)/3)
	for i := range assignments {
		assignments[i] = parseAssignment(c, args[1+3*i:])
		_, err := assignments[i].prepare(c)
		refuseError(c, err)
	}
	isComplete := true
	for i := range assignments {
		apply, _ := assignments[i].prepare(c)
		if apply == nil {
			isComplete = false
			continue
		}
		apply()
		c.Propagate(c.Args()[1+3*i : 4+3*i])
	}
	if isComplete {
		c.OK()
	} else {
		c.Null()
	}
}

// prepare changes nothing. It returns the function that does, or nil if the assignment has no place.
func (a *assignment) prepare(c datatype.Call) (apply func(), err error) {
	open := c.Edit
	if a.path.IsRoot() && !a.merges {
		open = c.Replace
	}
	switch e := open(a.key); {
	case !e.Exists() && a.onlyReplaces, e.Exists() && a.onlyAdds && a.path.IsRoot():
		return nil, nil
	case !e.Exists() && !a.path.IsRoot():
		return nil, errors.New(errNotAtRoot)
	case !e.Exists(), a.path.IsRoot() && !a.merges:
		return func() { e.Set(a.value.JSON()) }, nil
	default:
		return a.preparePart(c, document.NewEditor(e))
	}
}

func (a *assignment) preparePart(c datatype.Call, editor *document.Editor) (apply func(), err error) {
	hasPlace := !a.onlyAdds && a.replace(editor)
	if !hasPlace && !a.onlyReplaces {
		hasPlace, err = a.add(c, editor)
	}
	if !hasPlace {
		return nil, err
	}
	if editor.Err() != nil {
		return nil, editor.Err()
	}
	return func() { editor.Apply() }, nil
}

func (a *assignment) replace(editor *document.Editor) (found bool) {
	for n := range a.path.Select(editor.Root()) {
		found = true
		if a.merges {
			editor.Merge(n, a.value)
		} else {
			editor.Replace(n, a.value)
		}
	}
	return found
}

// add makes the last name of the path a new member.
func (a *assignment) add(c datatype.Call, editor *document.Editor) (isAdded bool, err error) {
	if !a.path.IsSingular() {
		//lint:ignore ST1005 the text of Redis
		return false, errors.New("Err wrong static path")
	}
	if _, exists := a.path.First(editor.Root()); exists {
		return false, nil
	}
	parentPath, label := a.path.Split()
	if label == nil {
		return false, errors.New("ERR array index out of range")
	}
	parent, found := parentPath.First(editor.Root())
	if !found || parent.Type() != document.Object {
		return false, nil
	}
	editor.Insert(parent, document.AtEnd, concat(c, []byte("{"), label, a.value.JSON(), []byte("}")))
	return true, nil
}

// setsRoots is SkipsValue for JSON.MSET.
func setsRoots(args [][]byte) bool {
	for i := 2; i < len(args); i += 3 {
		if !document.IsRootPath(args[i]) {
			return false
		}
	}
	return true
}

// namesRoot is SkipsValue for a command with the arguments key [path].
func namesRoot(args [][]byte) bool { return len(args) < 3 || document.IsRootPath(args[2]) }

// del removes the key also if it leaves the root without children, as RedisJSON does.
func del(c datatype.Call) {
	const event = "json.del"
	path := pathAt(c, 2)
	open := c.Edit
	if path.IsRoot() {
		open = c.Replace
	}
	e := open(c.Args()[1])
	e.SetEvent(event)
	switch {
	case !e.Exists():
		c.Int(0)
	case path.IsRoot():
		e.Clear()
		c.Int(1)
	default:
		c.Int(int64(removeSelected(e, path)))
	}
}

func removeSelected(e datatype.Edit, path *document.Path) (removed int) {
	editor := document.NewEditor(e)
	for n := range path.Select(editor.Root()) {
		editor.Remove(n)
	}
	removed = editor.Apply()
	if removed > 0 && document.Root(e, e).IsEmpty() {
		e.Clear()
	}
	return removed
}

// clearValues empties containers, and sets numbers to 0.
func clearValues(c datatype.Call) {
	requireArity(c, len(c.Args()) <= 3)
	path, e := pathAt(c, 2), c.Edit(c.Args()[1])
	c.RefuseIf(!e.Exists(), errNoKey)
	editor := document.NewEditor(e)
	for n := range path.Select(editor.Root()) {
		switch {
		case n.Type() == document.Array && !n.IsEmpty():
			editor.Replace(n, document.Compact(c, []byte("[]")))
		case n.Type() == document.Object && !n.IsEmpty():
			editor.Replace(n, document.Compact(c, []byte("{}")))
		case n.IsNumeric() && n.Float() != 0:
			editor.Replace(n, document.Compact(c, []byte("0")))
		}
	}
	c.Int(int64(editor.Apply()))
}
