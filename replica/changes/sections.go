package changes

import (
	"hash/crc32"
	"sort"
	"sync"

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

// sectionsOf returns the sections of a long frame. It reads the frame if no reader has done so lately.
func (r *Reader) sectionsOf(s *segment, f frame) ([]section, error) {
	id := frameID{r.opening, s.number, f.offset}
	if sections := r.feed.divided.get(id); sections != nil {
		return sections, nil
	}
	whole, err := r.readWhole(s, f)
	if err != nil {
		return nil, err
	}
	sections, err := divide(whole)
	if err == nil {
		r.feed.divided.put(id, sections)
	}
	return sections, err
}

// frameID names a frame. A file may get other frames when the files are opened again.
type frameID struct {
	opening int
	segment uint64
	offset  int64
}

// maxCachedSections take about a megabyte, and describe 400 MB of frames.
const maxCachedSections = 25_000

// sectionCache has the sections of the long frames that were read last. Readers share them, so they never change.
type sectionCache struct {
	mu       sync.Mutex
	byFrame  map[frameID][]section
	order    []frameID // the oldest first
	sections int
}

func (c *sectionCache) get(id frameID) []section {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.byFrame[id]
}

func (c *sectionCache) put(id frameID, sections []section) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byFrame[id] != nil {
		return
	}
	for len(c.order) > 0 && c.sections+len(sections) > maxCachedSections {
		c.sections -= len(c.byFrame[c.order[0]])
		delete(c.byFrame, c.order[0])
		c.order = c.order[1:]
	}
	if c.byFrame == nil {
		c.byFrame = map[frameID][]section{}
	}
	c.byFrame[id], c.order = sections, append(c.order, id)
	c.sections += len(sections)
}
