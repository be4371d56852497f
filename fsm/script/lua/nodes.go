package lua

import "math/bits"

// node is a key that is not in the array part, with its value. A node is also the bucket of a
// hash: first is the beginning of that bucket's chain. Nodes are numbered from 1.
type node struct {
	key, value Value
	hash       uint32
	next       int32 // the next node of its chain, or 0
	first      int32 // of the chain for the hash that equals the place of this node
}

const nodeBytes = 48

// freeSteps is the number of keys in one chain that a search passes without a charge. Longer
// chains do not occur by accident: someone has chosen the keys to produce them.
const freeSteps = 8

// freeKeyBytes is the longest key that is hashed and compared without a charge.
const freeKeyBytes = 256

// getString looks up a key whose hash is known.
func (t *Table) getString(key Value, hash uint32) Value {
	if n := t.findString(key, hash); n != nil {
		return n.value
	}
	return Nil
}

func (t *Table) findString(key Value, hash uint32) *node {
	nodes := t.nodes
	if len(nodes) == 0 {
		return nil
	}
	steps := 0
	for at := nodes[int(hash)&(len(nodes)-1)].first; at != 0; {
		n := &nodes[at-1]
		if n.hash == hash && n.key.bits == key.bits {
			if n.key.p == key.p {
				return n
			}
			if len(key.str()) > freeKeyBytes { // nobody has paid for the hash of a constant
				t.m.ChargeScan(len(key.str()))
			}
			if n.key.str() == key.str() {
				return n
			}
		}
		at = n.next
		steps++
		if steps > freeSteps {
			t.m.chargeCollision()
		}
	}
	return nil
}

func (t *Table) find(key Value, hash uint32) *node {
	if at := t.findNumber(key, hash); at > 0 {
		return &t.nodes[at-1]
	}
	return nil
}

// findNumber returns the number of the key's node, or 0.
func (t *Table) findNumber(key Value, hash uint32) int {
	nodes := t.nodes
	if len(nodes) == 0 {
		return 0
	}
	steps := 0
	for at := nodes[int(hash)&(len(nodes)-1)].first; at != 0; {
		n := &nodes[at-1]
		if n.hash == hash && RawEqual(n.key, key) {
			return int(at)
		}
		if s, isString := key.AsString(); isString && n.hash == hash { // a script can make hashes collide
			t.m.chargeMoves(len(s) / 16)
		}
		at = n.next
		steps++
		if steps > freeSteps {
			t.m.chargeCollision()
		}
	}
	return 0
}

// setHashed sets a key that does not belong to the array part.
func (t *Table) setHashed(key Value, hash uint32, value Value) {
	if n := t.find(key, hash); n != nil {
		n.value = value
	} else if !value.IsNil() {
		t.insert(key, hash, value)
	}
}

// insert adds a key that is not in the table yet.
func (t *Table) insert(key Value, hash uint32, value Value) {
	if int(t.used) == len(t.nodes) {
		t.rehash()
	}
	t.link(key, hash, value)
}

func (t *Table) link(key Value, hash uint32, value Value) {
	chain := &t.nodes[int(hash)&(len(t.nodes)-1)]
	n := &t.nodes[t.used]
	t.used++
	n.key, n.value, n.hash, n.next = key, value, hash, chain.first
	chain.first = t.used
	t.numeric = t.numeric || key.isNumber()
}

// rehash removes the nodes whose value is nil. It makes room for 50% more nodes than are left.
func (t *Table) rehash() {
	live := 0
	for i := range t.nodes {
		if !t.nodes[i].value.IsNil() {
			live++
		}
	}
	t.resizeNodes(max(4, 1<<bits.Len(uint(live+live/2))))
}

func (t *Table) resizeNodes(size int) {
	if size > maxLength {
		t.m.fail("table overflow")
	}
	t.m.Alloc(size * nodeBytes)
	old := t.nodes
	t.nodes, t.used, t.numeric = t.m.spares.nodes.make(size), 0, false
	for i := range old {
		if n := &old[i]; !n.value.IsNil() {
			t.link(n.key, n.hash, n.value)
		}
	}
}
