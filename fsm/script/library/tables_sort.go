package library

import "redoubt/fsm/script/lua"

func tableSort(c *lua.Call) {
	t := c.Table(1)
	s := sorter{c: c, t: t}
	if !c.Arg(2).IsNil() {
		s.less = c.Function(2)
	}
	s.sort(1, t.Len())
}

// sorter is Lua's quicksort, step by step. A script can see the order of equal elements and the
// calls of its comparison function, so both must be the same as in Lua.
type sorter struct {
	c    *lua.Call
	t    *lua.Table
	less lua.Value // nil for the operator <
}

func (s *sorter) isLess(a, b lua.Value) bool {
	s.c.Machine().Charge(1)
	if s.less.IsNil() {
		return s.c.Less(a, b)
	}
	return s.c.Call(s.less, a, b).Truth()
}

// order swaps t[i] and t[j] if they are in the wrong order.
func (s *sorter) order(i, j int) {
	if a, b := s.t.GetInt(i), s.t.GetInt(j); s.isLess(b, a) {
		s.t.SetInt(i, b)
		s.t.SetInt(j, a)
	}
}

func (s *sorter) swap(i, j int) {
	a, b := s.t.GetInt(i), s.t.GetInt(j)
	s.t.SetInt(i, b)
	s.t.SetInt(j, a)
}

// sort sorts t[low] to t[high]. It recurses only for the smaller part, so its depth is small.
func (s *sorter) sort(low, high int) {
	for low < high {
		s.order(low, high)
		if high-low == 1 {
			return
		}
		middle := (low + high) / 2
		if a, b := s.t.GetInt(middle), s.t.GetInt(low); s.isLess(a, b) {
			s.t.SetInt(middle, b)
			s.t.SetInt(low, a)
		} else {
			s.order(middle, high)
		}
		if high-low == 2 {
			return
		}
		middle = s.partition(low, high, middle)
		if middle-low < high-middle {
			s.sort(low, middle-1)
			low = middle + 1
		} else {
			s.sort(middle+1, high)
			high = middle - 1
		}
	}
}

// partition moves all elements less than the pivot before it, and returns the new index of the
// pivot.
func (s *sorter) partition(low, high, middle int) int {
	pivot := s.t.GetInt(middle)
	s.swap(middle, high-1)
	i, j := low, high-1
	for {
		for i++; s.isLess(s.t.GetInt(i), pivot); i++ {
			if i > high {
				s.c.Errorf("invalid order function for sorting")
			}
		}
		for j--; s.isLess(pivot, s.t.GetInt(j)); j-- {
			if j < low {
				s.c.Errorf("invalid order function for sorting")
			}
		}
		if j < i {
			s.swap(high-1, i)
			return i
		}
		s.swap(i, j)
	}
}
