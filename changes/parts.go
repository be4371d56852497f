package changes

import (
	"cmp"
	"hash/crc32"
	"maps"
	"slices"
	"sort"

	"redoubt/wire"
)

// A frame has all changes of an entry, so it can have any length. A consumer reads it in pages, each
// with a new Reader. So the first reader checks a long frame and divides it into parts, and the feed
// remembers these. Later readers read only the parts that they need.

// partBytes is the approximate size of a part.
const partBytes = 16 << 10

// part is some changes of a frame.
type part struct {
	offset, bytes int64 // in the frame
	checksum      uint32
	last          Position
}

// divide returns the parts of a frame.
func divide(frame []byte) (parts []part, err error) {
	d := wire.Decoder{Rest: frame[headerBytes:]}
	for start := headerBytes; len(d.Rest) > 0; {
		c := decodeChange(&d)
		if d.Failed {
			return nil, errDamaged
		}
		if end := len(frame) - len(d.Rest); end-start >= partBytes || end == len(frame) {
			parts = append(parts, part{int64(start), int64(end - start), crc32.Checksum(frame[start:end], castagnoli), PositionOf(&c)})
			start = end
		}
	}
	return parts, nil
}

// readPart returns the encoded changes of a frame that follow the position of the reader. They may
// begin earlier. end is the position after them.
func (r *Reader) readPart(s *segment, f frame) (changes []byte, end Position, err error) {
	if f.bytes <= 2*partBytes {
		whole, err := r.readWhole(s, f)
		if err != nil {
			return nil, end, err
		}
		return whole[headerBytes:], EndOf(f.to), nil
	}
	parts, err := r.partsOf(s, f)
	if err != nil {
		return nil, end, err
	}
	last := len(parts) - 1
	n := sort.Search(last, func(i int) bool { return parts[i].last.Compare(r.at) > 0 })
	if end = parts[n].last; n == last {
		end = EndOf(f.to)
	}
	changes, err = r.read(f.offset+parts[n].offset, parts[n].bytes, s.bytes)
	if err == nil && crc32.Checksum(changes, castagnoli) != parts[n].checksum {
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

// partsOf returns the parts of a long frame. It reads the frame if no reader has done so yet.
func (r *Reader) partsOf(s *segment, f frame) ([]part, error) {
	if parts := s.parts[f.offset]; parts != nil {
		return parts, nil
	}
	whole, err := r.readWhole(s, f)
	if err != nil {
		return nil, err
	}
	parts, err := divide(whole)
	if err == nil {
		r.remember(f, parts)
	}
	return parts, err
}

// remember stores the parts of a frame with its segment, if the feed still has that.
func (r *Reader) remember(f frame, parts []part) {
	r.feed.mu.Lock()
	defer r.feed.mu.Unlock()
	segments := r.feed.files.segments
	i, found := slices.BinarySearchFunc(segments, r.segment, func(s segment, n uint64) int { return cmp.Compare(s.number, n) })
	if !found || r.opening != r.feed.opening {
		return
	}
	all := map[int64][]part{f.offset: parts}
	maps.Copy(all, segments[i].parts)
	segments[i].parts = all
}
