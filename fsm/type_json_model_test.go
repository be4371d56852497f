package fsm

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"redoubt/internal/slow"
)

// jsonModel is a JSON value as a plain tree.
type jsonModel struct {
	name     string // of a member
	text     string // of a scalar; [] or {} for a container
	children []*jsonModel
}

func (m *jsonModel) String() string {
	if m.text != "[]" && m.text != "{}" {
		return m.text
	}
	var parts []string
	for _, child := range m.children {
		if m.text == "{}" {
			parts = append(parts, strconv.Quote(child.name)+":"+child.String())
		} else {
			parts = append(parts, child.String())
		}
	}
	return m.text[:1] + strings.Join(parts, ",") + m.text[1:]
}

func (m *jsonModel) copyAs(name string) *jsonModel {
	c := &jsonModel{name: name, text: m.text}
	for _, child := range m.children {
		c.children = append(c.children, child.copyAs(child.name))
	}
	return c
}

func (m *jsonModel) member(name string) *jsonModel {
	if i := slices.IndexFunc(m.children, func(c *jsonModel) bool { return c.name == name }); i >= 0 {
		return m.children[i]
	}
	return nil
}

func (m *jsonModel) descendants() (all []*jsonModel) {
	for _, child := range m.children {
		all = append(append(all, child), child.descendants()...)
	}
	return all
}

func (m *jsonModel) remove(node *jsonModel) {
	m.children = slices.DeleteFunc(m.children, func(c *jsonModel) bool { return c == node })
	for _, child := range m.children {
		child.remove(node)
	}
}

// merge follows RFC 7396.
func (m *jsonModel) merge(patch *jsonModel) {
	if patch.text != "{}" {
		*m = *patch.copyAs(m.name)
		return
	}
	if m.text != "{}" {
		m.text, m.children = "{}", nil
	}
	for _, p := range patch.children {
		if p.text == "null" {
			m.remove(m.member(p.name))
			continue
		}
		if m.member(p.name) == nil {
			m.children = append(m.children, &jsonModel{name: p.name})
		}
		m.member(p.name).merge(p)
	}
}

var jsonNames = []string{"a", "b", "c", "d", "e", "f", "g", "h", "i", "j", `k":\`}

func randomJSON(rng *rand.Rand, depth int) *jsonModel {
	if depth == 0 || rng.IntN(5) == 0 {
		long := strconv.Quote(strings.Repeat("x", rng.IntN(1500)))
		return &jsonModel{text: pickOf(rng, "0", "7", "null", "true", `",]\"{["`, "[]", "{}", long, long)}
	}
	m := &jsonModel{text: pickOf(rng, "[]", "{}")}
	for _, i := range rng.Perm(len(jsonNames))[:rng.IntN(len(jsonNames))] {
		child := randomJSON(rng, depth-1)
		if m.text == "{}" {
			child.name = jsonNames[i]
		}
		m.children = append(m.children, child)
	}
	return m
}

// randomPath returns a path below the root, and the nodes that it selects.
func (m *jsonModel) randomPath(rng *rand.Rand) (path string, nodes []*jsonModel) {
	path, nodes = "$", []*jsonModel{m}
	for range 1 + rng.IntN(3) {
		parent := pickOf(rng, nodes...)
		if len(parent.children) == 0 {
			break
		}
		i := rng.IntN(len(parent.children))
		name, kind := parent.children[i].name, rng.IntN(12)
		step := fmt.Sprintf("[%q]", name)
		selects := func(n *jsonModel) []*jsonModel { return n.children }
		isWanted := func(_ int, child *jsonModel) bool { return child.name == name }
		switch {
		case kind == 0:
			step, isWanted = ".*", func(int, *jsonModel) bool { return true }
		case kind == 1 && name != "" && !strings.Contains(path, ".."):
			step, selects = ".."+step, (*jsonModel).descendants
		case name == "":
			step = fmt.Sprintf("[%d]", i)
			isWanted = func(j int, child *jsonModel) bool { return j == i && child.name == "" }
		}
		var next []*jsonModel
		for _, n := range nodes {
			for j, child := range selects(n) {
				if isWanted(j, child) {
					next = append(next, child)
				}
			}
		}
		path, nodes = path+step, next
	}
	return path, nodes
}

// randomEdit changes the model, and returns the command that does the same, without its key.
func (m *jsonModel) randomEdit(rng *rand.Rand) []string {
	path, nodes := m.randomPath(rng)
	value, i := randomJSON(rng, rng.IntN(3)), rng.IntN(7)
	arrays := slices.DeleteFunc(slices.Clone(nodes), func(n *jsonModel) bool { return n.text != "[]" })
	each := func(nodes []*jsonModel, change func(*jsonModel), words ...string) []string {
		for _, n := range nodes {
			change(n)
		}
		return words
	}
	switch kind := rng.IntN(10); {
	case kind == 0:
		return each(nodes, m.remove, "JSON.DEL", path)
	case kind == 1:
		return each(nodes, func(n *jsonModel) { *n = *value.copyAs(n.name) }, "JSON.SET", path, value.String())
	case kind == 2 && !strings.Contains(path, ".."):
		return each(nodes, func(n *jsonModel) { n.merge(value) }, "JSON.MERGE", path, value.String())
	case kind == 3:
		return each(nodes, func(n *jsonModel) {
			n.children, n.text = nil, strings.ReplaceAll(n.text, "7", "0")
		}, "JSON.CLEAR", path)
	case kind == 4:
		return each(arrays, func(n *jsonModel) {
			n.children = n.children[min(i, len(n.children)):min(i+4, len(n.children))]
		}, "JSON.ARRTRIM", path, fmt.Sprint(i), fmt.Sprint(i+3))
	case kind == 5:
		return each(arrays, func(n *jsonModel) {
			if len(n.children) > 0 {
				n.remove(n.children[min(i, len(n.children)-1)])
			}
		}, "JSON.ARRPOP", path, fmt.Sprint(i))
	case kind <= 7 && len(arrays) > 0:
		for _, n := range arrays {
			i = min(i, len(n.children))
		}
		return each(arrays, func(n *jsonModel) {
			n.children = slices.Insert(n.children, i, value.copyAs(""), &jsonModel{text: "7"})
		}, "JSON.ARRINSERT", path, fmt.Sprint(i), value.String(), "7")
	case kind == 8:
		return each(arrays, func(n *jsonModel) { n.children = append(n.children, value.copyAs("")) },
			"JSON.ARRAPPEND", path, value.String())
	}
	name := pickOf(rng, jsonNames...)
	if m.member(name) == nil {
		m.children = append(m.children, value.copyAs(name))
	}
	return []string{"JSON.SET", fmt.Sprintf("$[%q]", name), value.String(), "NX"}
}

// The key "pieces" gets all edits. The key "text" is written as a whole before each one.
func TestBothFormsOfJSONFollowAModel(t *testing.T) {
	slow.Test(t)
	seed := cmp.Or(*compatSeed, rand.Uint64())
	t.Logf("replay with -compat.seed=%d", seed)
	rng, openedEdits := rand.New(rand.NewPCG(seed, 0)), 0
	for range runsOf(30) {
		s, model := newest(Config{}), &jsonModel{text: "{}"}
		for _, name := range jsonNames[:4] {
			model.children = append(model.children, randomJSON(rng, 3).copyAs(name))
		}
		effects := checkEffectsOf(t, newest(Config{}))
		send := func(words ...string) string {
			defer effects.followAlone(s, commandIn(0, words...))
			return sendJSON(s, words...)
		}
		send("JSON.SET", "pieces", "$", model.String())
		for edits := 0; edits < 60 && len(model.children) > 0; edits++ {
			openedEdits += min(1, itemsOfKey(s, "pieces"))
			send("JSON.SET", "text", "$", model.String())
			edit := model.randomEdit(rng)
			onBoth := func(words ...string) any {
				a := send(slices.Insert(slices.Clone(words), 1, "pieces")...)
				if b := send(slices.Insert(slices.Clone(words), 1, "text")...); a != b || a[0] == '-' {
					t.Fatalf("after %.100q, %.100q replies %.200q and %.200q", edit, words, a, b)
				}
				return decodeReply([]byte(a))
			}
			onBoth(edit...)
			if got := onBoth("JSON.GET"); len(model.children) > 0 && got != model.String() {
				t.Fatalf("%.100q gives\n%s, want\n%s", edit, got, model)
			}
			onBoth("JSON.RESP", edit[1])
		}
		send("JSON.SET", "pieces", "$.*", "0")
		if items := itemsOfKey(s, "pieces"); items > 2+2*len(model.children) {
			t.Fatalf("a document of %d numbers has %d items", len(model.children), items)
		}
		checkStore(t, s)
	}
	if openedEdits == 0 {
		t.Error("no document was opened")
	}
}
