package bigbytes

// Padded is a long slice with free memory before and after it. Nothing else refers to the free
// memory. A nil *Padded has no slice.
type Padded struct {
	block    []byte
	from, to int
}

// NewPadded returns block[from:to], which is not empty. It takes ownership of the rest of block.
func NewPadded(block []byte, from, to int) *Padded { return &Padded{block, from, to} }

// Is reports whether b is the slice of p, and not only equal to it.
func (p *Padded) Is(b []byte) bool {
	return p != nil && len(b) > 0 && len(b) == p.to-p.from && &b[0] == &p.block[p.from]
}

// Surround returns before, the slice and after in one piece, without a copy of the slice. The slice is
// then a part of the result, so nobody may change it any more. Surround returns nil if there is not
// enough free memory. It succeeds only once: afterwards p has no slice.
func (p *Padded) Surround(before, after []byte) []byte {
	from, to := p.from-len(before), p.to+len(after)
	if p.block == nil || from < 0 || to > len(p.block) {
		return nil
	}
	all := p.block[from:to:to]
	Copy(all, before)
	Copy(p.block[p.to:], after)
	*p = Padded{}
	return all
}
