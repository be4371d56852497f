package json

import (
	"math"
	"strconv"
	"unicode/utf8"

	"redoubt/fsm/datatype"
	"redoubt/fsm/document"
	"redoubt/fsm/rdb"
)

// The versions of RedisJSON's RDB form.
const (
	versionTree      = 0 // RedisJSON 1: each node is its type and its content
	versionWithIndex = 2 // JSON text, and perhaps two names for a search index
	versionText      = 3
	versionCBOR      = 4
)

// uncounted is the Counter for content, which no node runs, and for save. That only reads pieces, which the engine
// counts.
type uncounted struct{}

func (uncounted) Count(int)    {}
func (uncounted) Allocate(int) {}

func save(v datatype.Value, w *rdb.ModuleWriter) {
	if v.Len() > 0 {
		w.Chunks(v.Len(), v.Chunks(0, v.Len()))
		return
	}
	root := document.Root(uncounted{}, v)
	w.Chunks(root.Size(), root.Chunks())
}

func load(r *rdb.ModuleReader, e datatype.Edit) { e.Set(read(r, e).JSON()) }

// read turns each form into JSON text, and lets Parse check that.
func read(r *rdb.ModuleReader, c datatype.Counter) document.Node {
	t := translator{counter: c, require: r.Require}
	switch r.Version {
	case versionTree:
		t.tree(r, 0)
	case versionWithIndex:
		t.text = r.Text()
		if r.Unsigned() > 0 {
			r.Text()
			r.Text()
		}
	case versionText:
		t.text = r.Text()
	case versionCBOR:
		t.cbor(r.Text())
	}
	root, err := document.Parse(c, t.text)
	r.Require(err == nil)
	return root
}

// translator writes JSON text for another format.
type translator struct {
	counter datatype.Counter
	require func(isValid bool) // does not return for false
	text    []byte
}

func (t *translator) write(text string) { t.text = document.Append(t.counter, t.text, text) }

func (t *translator) string(content []byte) {
	t.require(utf8.Valid(content))
	t.text = document.AppendString(t.counter, t.text, content)
}

func (t *translator) float(f float64) {
	const printSteps = 3
	t.counter.Count(printSteps)
	t.require(!math.IsNaN(f) && !math.IsInf(f, 0))
	t.text = document.Append(t.counter, t.text, document.AppendFloat(make([]byte, 0, 32), f))
}

// container writes two brackets with children between them. child must consume input, because length is not checked.
func (t *translator) container(brackets string, length uint64, depth int, child func()) {
	t.require(depth < document.MaxDepth)
	t.write(brackets[:1])
	for i := range length {
		t.counter.Count(2)
		if i > 0 {
			t.write(",")
		}
		child()
	}
	t.write(brackets[1:])
}

// The types of nodes in versionTree.
const (
	treeNull = 1 << iota
	treeString
	treeNumber
	treeInteger
	treeBoolean
	treeObject
	treeArray
	treeMember
)

func (t *translator) tree(r *rdb.ModuleReader, depth int) {
	switch r.Unsigned() {
	case treeNull:
		t.write("null")
	case treeString:
		t.string(r.Text())
	case treeNumber:
		t.float(r.Double())
	case treeInteger:
		t.write(strconv.FormatInt(int64(r.Unsigned()), 10))
	case treeBoolean:
		digit := r.Text()
		t.require(len(digit) > 0)
		t.write(strconv.FormatBool(digit[0] == '1'))
	case treeObject:
		t.container("{}", r.Unsigned(), depth, func() {
			t.require(r.Unsigned() == treeMember)
			t.string(r.Text())
			t.write(":")
			t.tree(r, depth+1)
		})
	case treeArray:
		t.container("[]", r.Unsigned(), depth, func() { t.tree(r, depth+1) })
	default:
		t.require(false)
	}
}
