package valuefile

import (
	"cmp"
	"slices"

	"redoubt/wal"
)

// One pass over a state finds passValues, or 1/passFraction of its values if that is more. This bounds its memory.
const passValues, passFraction = 1 << 18, 4

// EachValue visits the values of a state, until visit fails.
type EachValue func(visit func(Extent) error) error

// survey finds the values that a state needs of some files. Its methods return ErrReaderEnded after isStopped has
// returned true.
type survey struct {
	values    EachValue
	counted   int       // values
	uses      []fileUse // ascending; the files get no more values
	isStopped func() bool
}

func surveyOf(snapshot wal.SnapshotFile, isStopped func() bool) survey {
	return survey{
		values:    func(visit func(Extent) error) error { return eachOmitted(snapshot, visit) },
		isStopped: isStopped,
	}
}

// fileUse says how much of a file a snapshot needs.
type fileUse struct {
	*valueFile
	liveBytes int64
	values    int
	isChosen  bool
}

// count sets the figures of the uses.
func (s *survey) count() error {
	if len(s.uses) == 0 { // all data are in memory, and the pass would read them all
		return nil
	}
	return s.eachValue(s.uses, func(i int, e Extent) {
		s.uses[i].liveBytes += int64(e.stored())
		s.uses[i].values++
		s.counted++
	})
}

func (s *survey) dropEmpty() {
	s.uses = slices.DeleteFunc(s.uses, func(u fileUse) bool { return u.values == 0 })
}

// nextPass removes as many of the first uses as one pass can serve. It returns them, and the values of the chosen ones.
func (s *survey) nextPass() (uses []fileUse, extents [][]Extent, err error) {
	n, values, maxValues := 0, 0, max(passValues, s.counted/passFraction)
	for ; n < len(s.uses) && (values == 0 || values+s.uses[n].values <= maxValues); n++ {
		if s.uses[n].isChosen {
			values += s.uses[n].values
		}
	}
	uses, s.uses = s.uses[:n], s.uses[n:]
	if values == 0 {
		return nil, nil, nil
	}
	extents = make([][]Extent, n)
	for i, u := range uses {
		if u.isChosen {
			extents[i] = make([]Extent, 0, u.values)
		}
	}
	err = s.eachValue(uses, func(i int, e Extent) {
		if uses[i].isChosen {
			extents[i] = append(extents[i], e)
		}
	})
	return uses, extents, err
}

// eachValue visits the values that are in the range of some files.
func (s *survey) eachValue(uses []fileUse, visit func(i int, e Extent)) error {
	var firsts []uint64
	for _, u := range uses {
		firsts = append(firsts, u.first)
	}
	return s.values(func(e Extent) error {
		if i := lastAtMost(firsts, e.Offset); i >= 0 && e.Offset < uses[i].end {
			visit(i, e)
		}
		if s.isStopped() {
			return ErrReaderEnded
		}
		return nil
	})
}

// inFileOrder sorts extents, and leaves each one once. Copies of a key share their values.
func inFileOrder(extents []Extent) []Extent {
	slices.SortFunc(extents, func(a, b Extent) int { return cmp.Compare(a.Offset, b.Offset) })
	return slices.Compact(extents)
}
