package changes

import (
	"cmp"
	"hash/crc32"
	"maps"
	"slices"
	"sort"

	"redoubt/internal/wire"
)

// A frame has all changes of an entry, so it can have any length. A consumer reads it in pages, each
// with a new Reader. So the first reader checks a long frame and divides it into sections, and the feed
// remembers these. Later readers read only the sections that they need.

// sectionBytes is the approximate size of a section.
const sectionBytes = 16 << 10

// section is some changes of a frame.
type section struct {
	offset, bytes int64 // in the frame
	checksum      uint32
	last          Position
}

// divide returns the sections of a frame.
func divide(frame []byte) (sections []section, err error) {
	d := wire.Decoder{Rest: frame[headerBytes:]}
	for start := headerBytes; len(d.Rest) > 0; {
		c := decodeChange(&d, nil)
		if d.Failed {
			return nil, errDamaged
		}
		if end := len(frame) - len(d.Rest); end-start >= sectionBytes || end == len(frame) {
			checksum := crc32.Checksum(frame[start:end], castagnoli)
			sections = append(sections, section{int64(start), int64(end - start), checksum, PositionOf(&c)})
			start = end
		}
	}
	return sections, nil
}

// readSection returns the encoded changes of a frame that follow the position of the reader. They may
// begin earlier. end is the position after them.
func (r *Reader) readSection(s *segment, f frame) (changes []byte, end Position, err error) {
	if f.bytes <= 2*sectionBytes {
		whole, err := r.readWhole(s, f)
		if err != nil {
			return nil, end, err
		}
		return whole[headerBytes:], EndOf(f.to), nil
	}
	sections, err := r.sectionsOf(s, f)
	if err != nil {
		return nil, end, err
	}
	last := len(sections) - 1
	n := sort.Search(last, func(i int) bool { return sections[i].last.Compare(r.at) > 0 })
	end = sections[n].last
	if n == last {
		end = EndOf(f.to)
	}
	changes, err = r.read(f.offset+sections[n].offset, sections[n].bytes, s.bytes)
	if err == nil && crc32.Checksum(changes, castagnoli) != sections[n].checksum {
		err = errDamaged
	}
	return changes, end, err
}

// readWhole reads and checks a frame.
func (r *Reader) readWhole(s *segment, f frame) ([]byte, error) {
	whole, err := r.read(f.offset, f.bytes, s.bytes)
	if err == nil {
		_, err = openFrame(whole)
	}
	return whole, err
}

// sectionsOf returns the sections of a long frame. It reads the frame if no reader has done so yet.
func (r *Reader) sectionsOf(s *segment, f frame) ([]section, error) {
	if sections := s.sections[f.offset]; sections != nil {
		return sections, nil
	}
	whole, err := r.readWhole(s, f)
	if err != nil {
		return nil, err
	}
	sections, err := divide(whole)
	if err == nil {
		r.remember(f, sections)
	}
	return sections, err
}

// remember stores the sections of a frame with its segment, if the feed still has that.
func (r *Reader) remember(f frame, sections []section) {
	r.feed.mu.Lock()
	defer r.feed.mu.Unlock()
	segments := r.feed.files.segments
	i, found := slices.BinarySearchFunc(segments, r.segment, func(s segment, n uint64) int {
		return cmp.Compare(s.number, n)
	})
	if !found || r.opening != r.feed.opening {
		return
	}
	all := map[int64][]section{f.offset: sections}
	maps.Copy(all, segments[i].sections)
	segments[i].sections = all
}
