package index

import (
	"cmp"
	"iter"
	"math/bits"
)

// tree is a sorted map that never changes. A changed copy shares all nodes with it, except those on one path. nil is
// the empty tree.
//
// It is a weight-balanced tree (Hirai and Yamamoto, 2011). Its shape depends on the order of the changes, so a restart
// gives it another one. No count of steps may depend on the shape.
type tree[K cmp.Ordered, V comparable] struct {
	key         K
	value       V
	left, right *tree[K, V]
	size        int
}

func (t *tree[K, V]) len() int {
	if t == nil {
		return 0
	}
	return t.size
}

// depth estimates the number of nodes on a path.
func (t *tree[K, V]) depth() int { return bits.Len(uint(t.len())) }

// get returns the zero value for a missing key.
func (t *tree[K, V]) get(key K) (value V) {
	for t != nil {
		switch {
		case key == t.key:
			return t.value
		case key < t.key:
			t = t.left
		default:
			t = t.right
		}
	}
	return value
}

// getBytes is get without the copy that a conversion of the key would make.
func getBytes[V comparable](t *tree[string, V], key []byte) (value V) {
	for t != nil {
		switch {
		case string(key) == t.key:
			return t.value
		case string(key) < t.key:
			t = t.left
		default:
			t = t.right
		}
	}
	return value
}

// all ascends.
func (t *tree[K, V]) all() iter.Seq2[K, V] {
	return func(yield func(K, V) bool) { t.walk(yield) }
}

func (t *tree[K, V]) walk(yield func(K, V) bool) (goesOn bool) {
	return t == nil || t.left.walk(yield) && yield(t.key, t.value) && t.right.walk(yield)
}

// with returns a copy in which a key has a value. The zero value removes the key.
func (t *tree[K, V]) with(key K, value V) *tree[K, V] {
	var zero V
	switch {
	case t == nil && value == zero:
		return nil
	case t == nil:
		return &tree[K, V]{key: key, value: value, size: 1}
	case key < t.key:
		return t.balanced(t.left.with(key, value), t.right)
	case key > t.key:
		return t.balanced(t.left, t.right.with(key, value))
	case value != zero:
		return &tree[K, V]{key, value, t.left, t.right, t.size}
	case t.right == nil:
		return t.left
	}
	next := t.right
	for next.left != nil {
		next = next.left
	}
	return next.balanced(t.left, t.right.with(next.key, zero))
}

// balanced is like above, but rotates if one child is too heavy. The children must have been in balance one change ago.
func (t *tree[K, V]) balanced(left, right *tree[K, V]) *tree[K, V] {
	const maxRatio, singleRotationRatio = 3, 2
	switch {
	case right.weight() > maxRatio*left.weight():
		inner, outer := right.left, right.right
		if inner.weight() < singleRotationRatio*outer.weight() {
			return right.above(t.above(left, inner), outer)
		}
		return inner.above(t.above(left, inner.left), right.above(inner.right, outer))
	case left.weight() > maxRatio*right.weight():
		inner, outer := left.right, left.left
		if inner.weight() < singleRotationRatio*outer.weight() {
			return left.above(outer, t.above(inner, right))
		}
		return inner.above(left.above(outer, inner.left), t.above(inner.right, right))
	}
	return t.above(left, right)
}

func (t *tree[K, V]) weight() int { return t.len() + 1 }

// above returns a copy of the node t with other children.
func (t *tree[K, V]) above(left, right *tree[K, V]) *tree[K, V] {
	return &tree[K, V]{t.key, t.value, left, right, left.len() + 1 + right.len()}
}
