package valuefile

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"redoubt/wal"
)

// maxSkippedBytes is the largest gap between two values of one read. A disk reads whole pages anyway.
const maxSkippedBytes = 4 << 10

// valuePlace says where one value of ReadMany is.
type valuePlace struct {
	index   int // in the arguments
	file    int
	at, end int64
}

// ReadMany is Read for several values. It reads neighbours at once, and lets the disk work on the others side by side.
func (s *Set) ReadMany(extents []Extent) ([][]byte, error) {
	runs := runsOf(s.writtenPlaces(extents))
	for i := 1; i < len(runs); i++ {
		first, last := runs[i][0], runs[i][len(runs[i])-1]
		if f, ok := s.files[first.file].file.(wal.ReadAheader); ok {
			f.ReadAhead(first.at, last.end-first.at)
		}
	}
	values := make([][]byte, len(extents))
	for _, run := range runs {
		s.readRun(run, extents, values)
	}
	for i, e := range extents {
		if values[i] != nil {
			continue
		}
		var err error
		values[i], err = s.Read(e) // it finds a value that is not written yet, and says what is wrong with others
		if err != nil {
			return nil, err
		}
	}
	return values, nil
}

// writtenPlaces returns the places of those values that are in the files, in the order of the files.
func (s *Set) writtenPlaces(extents []Extent) []valuePlace {
	v, places := s.owner, make([]valuePlace, 0, len(extents))
	v.mu.Lock()
	for index, e := range extents {
		file, at, err := s.locate(e)
		if err == nil && s.files[file].isWritten(e) {
			places = append(places, valuePlace{index, file, at, at + int64(e.stored())})
		}
	}
	v.mu.Unlock()
	slices.SortFunc(places, func(a, b valuePlace) int { return cmp.Or(a.file-b.file, cmp.Compare(a.at, b.at)) })
	return places
}

// runsOf divides sorted places into runs of neighbours.
func runsOf(places []valuePlace) (runs [][]valuePlace) {
	for len(places) > 0 {
		n := 1
		for n < len(places) && places[n].file == places[0].file && places[n].at-places[n-1].end <= maxSkippedBytes {
			n++
		}
		runs, places = append(runs, places[:n]), places[n:]
	}
	return runs
}

// readRun sets the values that one read gets intact. Each has its own memory, so that none keeps all the others.
func (s *Set) readRun(run []valuePlace, extents []Extent, values [][]byte) {
	first := run[0]
	b := make([]byte, run[len(run)-1].end-first.at)
	if n, _ := s.files[first.file].file.ReadAt(b, first.at); n < len(b) {
		return
	}
	for _, p := range run {
		e, stored := extents[p.index], b[p.at-first.at:]
		if binary.LittleEndian.Uint32(stored[e.Length:]) == valueSum(e.Offset, stored[:e.Length]) {
			values[p.index] = bytes.Clone(stored[:e.Length])
		}
	}
}
