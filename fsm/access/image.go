package access

import (
	"encoding/binary"
	"io"
)

const pageBytes = 8 * pageCells

// IsLFU reports whether the cells have counters.
func (t *Table) IsLFU() bool { return t.rules.IsLFU }

// WriteImage writes what ReadImage reads: 1 for LFU or else 0, and all cells, little endian. Both work page by page,
// because a full node has no memory for a copy of the table.
func (t *Table) WriteImage(w io.Writer) error {
	b := make([]byte, 1, pageBytes)
	if t.rules.IsLFU {
		b[0] = 1
	}
	if _, err := w.Write(b); err != nil {
		return err
	}
	for _, p := range t.pages {
		b = b[:0]
		for i := range pageCells {
			b = binary.LittleEndian.AppendUint64(b, uint64(p[i/bucketCells][i%bucketCells]))
		}
		if _, err := w.Write(b); err != nil {
			return err
		}
	}
	return nil
}

// ReadImage returns the table of an image. Any cells are valid.
func ReadImage(r io.Reader) (*Table, error) {
	b := make([]byte, pageBytes)
	if _, err := io.ReadFull(r, b[:1]); err != nil {
		return nil, err
	}
	t := &Table{rules: Rules{IsLFU: b[0] == 1}}
	for {
		if _, err := io.ReadFull(r, b); err == io.EOF {
			return t, nil
		} else if err != nil {
			return nil, err
		}
		t.addPageFrom(b)
	}
}

func (t *Table) addPageFrom(cells []byte) {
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
