package partition

import (
	"encoding/binary"
	"iter"
	"math"
	"slices"

	"redoubt/fsm/search/vector"
)

// Items is a map of bytes, sorted by name. What it returns is valid until its next change.
type Items interface {
	vector.Counter
	Item(name []byte) (value []byte, found bool)
	// Rank returns the number of items before a name.
	Rank(name []byte) int
	// Items yields those at the positions from ≤ i < to.
	Items(from, to int) iter.Seq2[[]byte, []byte]
	SetItem(name, value []byte)
	RemoveItem(name []byte) (found bool)
}

// The first byte of the name of an item.
const (
	fullItem     = 0
	centreItem   = 1
	drainingItem = 2
	blockItem    = 3
	homeItem     = 4
)

// Index reads and changes the items of one index. It keeps nothing of them.
type Index struct {
	vector.Counter
	items Items
	space vector.Space

	dimensions               int // after the rotation
	postingBytes, blockSlots int
	rotated                  []float32 // memory for one vector
}

// Open takes no items for an empty index.
func Open(items Items, space vector.Space) *Index {
	const maxBlockBytes = 980 // so a block stays within a page of the tree. A scan pays much for each item.
	x := &Index{Counter: items, items: items, space: space, dimensions: space.RotatedDimensions()}
	x.postingBytes = signsAt + x.dimensions/8
	x.blockSlots = max(1, maxBlockBytes/x.postingBytes)
	return x
}

// number names a partition.
type number uint32

func nameOf(tag byte, p number) []byte {
	return binary.BigEndian.AppendUint32(append(make([]byte, 0, 9), tag), uint32(p))
}

func numberAt(name []byte) number { return number(binary.BigEndian.Uint32(name[1:])) }

func (x *Index) blockName(p number, slot int) []byte {
	return binary.BigEndian.AppendUint32(nameOf(blockItem, p), uint32(slot/x.blockSlots))
}

func homeName(l Label) []byte {
	name := binary.BigEndian.AppendUint16(append(make([]byte, 0, 11), homeItem), uint16(l.ID>>32))
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(name, uint32(l.ID)), l.Part)
}

func homeOf(value []byte) (p number, slot int) {
	return number(binary.LittleEndian.Uint32(value)), int(binary.LittleEndian.Uint32(value[4:]))
}

func (x *Index) setHome(posting []byte, p number, slot int) {
	home := binary.LittleEndian.AppendUint32(make([]byte, 0, 8), uint32(p))
	x.items.SetItem(homeName(labelOf(posting)), binary.LittleEndian.AppendUint32(home, uint32(slot)))
}

// span returns the positions of the items with a tag.
func (x *Index) span(tag byte) (from, to int) {
	return x.items.Rank([]byte{tag}), x.items.Rank([]byte{tag + 1})
}

func (x *Index) count(tag byte) int {
	from, to := x.span(tag)
	return to - from
}

// Len returns the number of vectors.
func (x *Index) Len() int { return x.count(homeItem) }

// maxSlots returns the size at which a partition splits. It grows with the index, because each insert compares its
// vector with all centres.
func (x *Index) maxSlots() int { return max(256, int(math.Sqrt(float64(x.Len())))) }

func (x *Index) blocks(p number) iter.Seq2[[]byte, []byte] {
	return x.items.Items(x.items.Rank(nameOf(blockItem, p)), x.items.Rank(nameOf(blockItem, p+1)))
}

// slots returns the number of postings in a partition.
func (x *Index) slots(p number) int {
	end := x.items.Rank(nameOf(blockItem, p+1))
	for name, block := range x.items.Items(max(end-1, 0), end) {
		if name[0] == blockItem && numberAt(name) == p {
			return int(binary.BigEndian.Uint32(name[5:]))*x.blockSlots + len(block)/x.postingBytes
		}
	}
	return 0
}

// centreOfPartition also finds that of one that drains. It must exist.
func (x *Index) centreOfPartition(p number) centre {
	value, found := x.items.Item(nameOf(centreItem, p))
	if !found {
		value, _ = x.items.Item(nameOf(drainingItem, p))
	}
	return x.centreOf(value)
}

// push adds postings to a partition that has so many.
func (x *Index) push(p number, slots int, postings []byte) {
	for len(postings) > 0 {
		name := x.blockName(p, slots)
		added := postings[:min(len(postings), (x.blockSlots-slots%x.blockSlots)*x.postingBytes)]
		block, _ := x.items.Item(name)
		x.items.SetItem(name, slices.Concat(block, added))
		for posting := range slices.Chunk(added, x.postingBytes) {
			x.setHome(posting, p, slots)
			slots++
		}
		postings = postings[len(added):]
	}
}

// pop removes the last posting of a partition that has so many. It does not change its home.
func (x *Index) pop(p number, slots int) (posting []byte) {
	name := x.blockName(p, slots-1)
	block, _ := x.items.Item(name)
	block = slices.Clone(block)
	rest := len(block) - x.postingBytes
	if rest == 0 {
		x.items.RemoveItem(name)
	} else {
		x.items.SetItem(name, block[:rest])
	}
	return block[rest:]
}

// Add adds a vector whose label the index does not have.
func (x *Index) Add(l Label, blob []byte) {
	length := x.space.Length(blob)
	if p := x.classOf(length); p != firstRegular {
		x.push(p, x.slots(p), x.emptyPosting(l))
		return
	}
	v := x.rotate(blob, length)
	p, found := x.nearestCentre(v)
	if !found {
		p = x.addCentre(encodeCentre(v, 0))
	}
	slots, c := x.slots(p), x.centreOfPartition(p)
	posting := x.encode(l, v, c)
	if d := distance(v, c); d > strayFactor*float32(c.radius*c.radius) {
		x.widen(p, d)
	}
	x.push(p, slots, posting)
	if slots >= x.maxSlots() {
		x.noteSize(p, slots+1)
	}
}

// A vector is a stray if the square of its distance from its centre is so many times that of the radius, or of the
// distance to a nearer centre that was full. A search would come to it too late.
const strayFactor = 4

// widen lets the radius of a partition that does not drain reach a stray. distance is a square.
func (x *Index) widen(p number, distance float32) {
	value, _ := x.items.Item(nameOf(centreItem, p))
	if radius := float32(math.Sqrt(float64(distance))); radius > floatAt(value, radiusAt) {
		value = slices.Clone(value)
		appendFloat(value[:radiusAt], radius)
		x.items.SetItem(nameOf(centreItem, p), value)
	}
}

// nearestCentre ignores the partitions that drain. Of equal ones it takes the newest, which Drain fills last.
func (x *Index) nearestCentre(v []float32) (p number, found bool) {
	least := float32(math.Inf(1))
	for name, value := range x.items.Items(x.span(centreItem)) {
		if d := distance(v, x.centreOf(value)); d <= least {
			p, least, found = numberAt(name), d, true
		}
	}
	return p, found
}

// addCentre gives the partition a higher number than all others have.
func (x *Index) addCentre(encoded []byte) number {
	p := number(firstRegular)
	for _, tag := range []byte{centreItem, drainingItem} {
		from, to := x.span(tag)
		for name := range x.items.Items(max(from, to-1), to) {
			p = max(p, numberAt(name)+1)
		}
	}
	x.items.SetItem(nameOf(centreItem, p), encoded)
	return p
}

// Remove reports whether the index had the vector. The last posting of its partition fills the gap.
func (x *Index) Remove(l Label) (found bool) {
	home, found := x.items.Item(homeName(l))
	if !found {
		return false
	}
	p, slot := homeOf(home)
	x.items.RemoveItem(homeName(l))
	slots := x.slots(p)
	if last := x.pop(p, slots); slot < slots-1 {
		name := x.blockName(p, slot)
		block, _ := x.items.Item(name)
		block = slices.Clone(block)
		copy(block[slot%x.blockSlots*x.postingBytes:], last)
		x.items.SetItem(name, block)
		x.setHome(last, p, slot)
	}
	x.noteSize(p, slots-1)
	return true
}
