package index

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestTreeEqualsAMapAndKeepsItsOldVersions(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	var now *tree[int, int]
	model := map[int]int{}
	for i := range 3000 {
		key, value := random.IntN(300), random.IntN(3)
		if i < 300 { // ascending keys need the most rotations
			key, value = i, 1
		}
		before, modelBefore := now, maps.Clone(model)
		now, model[key] = now.with(key, value), value
		if value == 0 {
			delete(model, key)
		}
		checkTree(t, before, modelBefore)
		checkTree(t, now, model)
	}
}

func checkTree(t *testing.T, got *tree[int, int], want map[int]int) {
	var keys []int
	for key, value := range got.all() {
		keys = append(keys, key)
		if value != want[key] || got.get(key) != value {
			t.Fatalf("%d has the values %d and %d, want %d", key, value, got.get(key), want[key])
		}
	}
	if !slices.Equal(keys, slices.Sorted(maps.Keys(want))) || got.len() != len(want) || !isBalanced(got) {
		t.Fatalf("the tree has %v, want %v; it is balanced: %v", keys, want, isBalanced(got))
	}
}

func isBalanced(t *tree[int, int]) bool {
	if t == nil {
		return true
	}
	left, right := t.left.weight(), t.right.weight()
	return max(left, right) <= 3*min(left, right) && isBalanced(t.left) && isBalanced(t.right)
}
