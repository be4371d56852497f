package access

import (
	"encoding/binary"
	"slices"

	"redoubt/internal/bigbytes"
)

const pageBytes = 8 * pageCells

// IsLFU reports whether the cells have counters.
func (t *Table) IsLFU() bool { return t.rules.IsLFU }

// AppendImage appends what ReadImage reads: 1 for LFU or else 0, and all cells, little endian.
func (t *Table) AppendImage(dst []byte) []byte {
	form := byte(0)
	if t.rules.IsLFU {
		form = 1
	}
	dst = append(bigbytes.Grow(dst, 1+len(t.pages)*pageBytes), form)
	for _, p := range t.pages {
		for b := range p {
			for _, c := range p[b] {
				dst = binary.LittleEndian.AppendUint64(dst, uint64(c))
			}
		}
	}
	return dst
}

// ReadImage returns the table of an image, or nil if its length is wrong. Any cells are valid.
func ReadImage(image []byte) *Table {
	if len(image)%pageBytes != 1 {
		return nil
	}
	t := &Table{rules: Rules{IsLFU: image[0] == 1}}
	for cells := range slices.Chunk(image[1:], pageBytes) {
		p := new(page)
		for i := range pageCells {
			c := cell(binary.LittleEndian.Uint64(cells[8*i:]))
			p[i/bucketCells][i%bucketCells] = c
			if c != 0 {
				t.used++
			}
		}
		t.pages = append(t.pages, p)
	}
	return t
}
