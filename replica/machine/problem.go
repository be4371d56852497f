package machine

import (
	"cmp"
	"slices"
)

// Problem is a state of a node that needs a person. The status page, `redoubt status`, INFO and the
// metric redoubt_problem show it. The log has one line when it begins and one when it ends.
type Problem struct {
	// Name is a constant such as "disk_stalled". docs/PROBLEMS.md lists each name under
	// RedoubtProblem.
	Name string `json:"name"`
	// Text says what is wrong. It may change while the problem lasts.
	Text string `json:"text"`
	// Unready: the node cannot serve clients while the problem lasts.
	Unready bool `json:"unready,omitempty"`
}

// Problems is a list that is sorted by name. It never changes, so goroutines may share it.
type Problems []Problem

func (ps Problems) find(name string) (int, bool) {
	return slices.BinarySearchFunc(ps, name, func(p Problem, name string) int { return cmp.Compare(p.Name, name) })
}

// Has reports whether the list has a problem with this name.
func (ps Problems) Has(name string) bool {
	_, found := ps.find(name)
	return found
}

// Problems returns the current problems of the node.
func (m *Machine) Problems() Problems { return m.problems }

// Raise begins a problem, or updates the one with the same name.
func (m *Machine) Raise(p Problem) {
	switch i, found := m.problems.find(p.Name); {
	case !found:
		m.problems = slices.Concat(m.problems[:i], Problems{p}, m.problems[i:])
	case m.problems[i] != p:
		m.problems = slices.Concat(m.problems[:i], Problems{p}, m.problems[i+1:])
	}
}

// Resolve ends the problem with this name, if there is one.
func (m *Machine) Resolve(name string) {
	if len(m.problems) == 0 {
		return
	}
	if i, found := m.problems.find(name); found {
		m.problems = slices.Concat(m.problems[:i], m.problems[i+1:])
	}
}

// ProblemNoRoomForValues means that the applier waits, because neither the memory nor the disk takes its values.
const ProblemNoRoomForValues = "no_room_for_values"
