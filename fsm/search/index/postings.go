package index

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"
	"math/bits"
	"slices"

	"redoubt/fsm/search/schema"
	"redoubt/fsm/search/text"
	"redoubt/internal/bigbytes"
)

// A list of postings is sorted by ID, and cut into blocks. Each block is one item, whose name is that of the list and
// the highest ID that the block may have. New documents go to the last block, which has a fixed name.
//
// Invariant: no block is empty. So a list exists if and only if its last block does.

const (
	lastBlock     = 0xff // no ID begins with it
	maxBlockBytes = 128
)

// posting says that a list has a document.
type posting struct {
	id    ID
	count int
}

// appendEscaped appends a term so that it has no zero, and sorts as before.
func appendEscaped(dst, term []byte) []byte {
	dst = bigbytes.Grow(dst, len(term)+2)
	for _, b := range term {
		if b <= 1 {
			dst = append(dst, 1)
			b++
		}
		dst = append(dst, b)
	}
	return dst
}

// appendTerm appends what follows the field in the name of a list.
func appendTerm(dst, term []byte, language text.Language) []byte {
	return append(appendEscaped(dst, term), 0, byte(language))
}

// fieldItemBytes is the length of a result of fieldItem.
const fieldItemBytes = 3

// termOf decodes the name of a block. It appends the term to dst.
func (s *Store) termOf(dst, name []byte) []byte {
	s.borrow(len(name))
	dst = bigbytes.Grow(dst, len(name))
	for i := fieldItemBytes; name[i] != 0; i++ {
		b := name[i]
		if b == 1 {
			i++
			b = name[i] - 1
		}
		dst = append(dst, b)
	}
	return dst
}

// listName returns the name of the list of a term. Only words have a language.
func (s *Store) listName(f *schema.Field, term []byte, language text.Language) []byte {
	const copies = 4 // the names of its blocks follow
	if f.Type != schema.Text {
		language = 0
	}
	s.borrow(copies * len(term))
	return appendTerm(fieldItem(termItem, f), term, language)
}

// appendPostings decodes a block. Each posting is the difference to the ID before, times two. If one is added to that,
// a count follows. Otherwise the count is 1.
func appendPostings(list []posting, block []byte) []posting {
	for id := ID(0); len(block) > 0; {
		head, n := uint64(block[0]), 1
		if head >= 0x80 {
			head, n = binary.Uvarint(block)
		}
		id, block = id+ID(head>>1), block[n:]
		count := uint64(1)
		if head&1 != 0 {
			count, n = binary.Uvarint(block)
			block = block[n:]
		}
		list = append(list, posting{id, int(count)})
	}
	return list
}

func encodeBlock(list []posting) []byte {
	block, last := make([]byte, 0, maxBlockBytes+2*binary.MaxVarintLen64), ID(0)
	for _, p := range list {
		head := uint64(p.id-last) << 1
		if p.count == 1 {
			block = binary.AppendUvarint(block, head)
		} else {
			block = binary.AppendUvarint(binary.AppendUvarint(block, head|1), uint64(p.count))
		}
		last = p.id
	}
	return block
}

// decode returns the postings of a block. They are valid until the next call.
func (x *Index) decode(block []byte) []posting {
	const bytesPerStep = 16
	x.Count(len(block) / bytesPerStep)
	x.block = appendPostings(x.block[:0], block)
	return x.block
}

func positionOf(list []posting, id ID) (position int, found bool) {
	return slices.BinarySearchFunc(list, id, func(p posting, id ID) int { return cmp.Compare(p.id, id) })
}

// blockOf returns the block of a list that has the place for an ID, or nothing if there is no such list. The postings
// are valid until the next decode.
func (x *Index) blockOf(list []byte, id ID) (name []byte, postings []posting) {
	name = append(slices.Clip(list), lastBlock)
	postings = x.decode(x.item(&x.pinned, name))
	if len(postings) == 0 || id >= postings[0].id {
		return name, postings
	}
	block := x.pinned.At(x.pinned.Rank(appendID(slices.Clip(list), id)))
	return slices.Clone(block.Key), x.decode(block.Bytes())
}

// post adds a posting, or changes its count. It reports whether the list is new.
func (x *Index) post(list []byte, p posting) (isNew bool) {
	name, postings := x.blockOf(list, p.id)
	isNew = len(postings) == 0
	at, found := positionOf(postings, p.id)
	if found {
		postings[at] = p
	} else {
		postings = slices.Insert(postings, at, p)
		x.block = postings
	}
	block := encodeBlock(postings)
	if len(block) > maxBlockBytes {
		cut := len(postings) / 2
		if at == len(postings)-1 { // later postings will not come before this one, so the first part stays full
			cut = at
		}
		x.pinned.set(appendID(slices.Clip(list), postings[cut-1].id), encodeBlock(postings[:cut]))
		block = encodeBlock(postings[cut:])
	}
	x.pinned.set(name, block)
	return isNew
}

// unpost removes a posting that exists. It reports whether the list is gone.
func (x *Index) unpost(list []byte, id ID) (isGone bool) {
	name, postings := x.blockOf(list, id)
	at, found := positionOf(postings, id)
	if !found {
		panic("index: a row has a term without a posting")
	}
	if len(postings) > 1 {
		x.pinned.set(name, encodeBlock(slices.Delete(postings, at, at+1)))
		return false
	}
	if len(name) == len(list)+idBytes {
		x.pinned.Remove(name)
		return false
	}
	before := x.pinned.At(x.pinned.Rank(name) - 1) // the head comes before all lists
	if !bytes.HasPrefix(before.Key, list) {
		x.pinned.Remove(name)
		return true
	}
	nameBefore, block := slices.Clone(before.Key), slices.Clone(before.Bytes())
	x.pinned.Remove(nameBefore)
	x.pinned.set(name, block)
	return false
}

// listOf returns the name of the list that a block of a term belongs to.
func listOf(name []byte) []byte {
	const endBytes = 2 // a zero, and the language
	return name[:fieldItemBytes+bytes.IndexByte(name[fieldItemBytes:], 0)+endBytes]
}

// probe calls visit for those of the ascending ids that a list has. It reads only their blocks.
func (x *Index) probe(list []byte, ids []ID, visit func(position, count int)) {
	const idsPerStep = 16
	x.Count(len(ids) / idsPerStep)
	x.borrow(len(list))
	name := append(make([]byte, 0, len(list)+idBytes), list...)
	for i := 0; i < len(ids); {
		position := x.pinned.Rank(appendID(name, ids[i]))
		if position == x.pinned.Len() {
			return
		}
		block := x.pinned.At(position)
		if !bytes.HasPrefix(block.Key, list) {
			return
		}
		highest := ID(math.MaxUint64)
		if block.Key[len(list)] != lastBlock {
			highest = idAt(block.Key[len(list):])
		}
		for postings := x.decode(block.Bytes()); i < len(ids) && ids[i] <= highest; i++ {
			for len(postings) > 0 && postings[0].id < ids[i] {
				postings = postings[1:]
			}
			if len(postings) > 0 && postings[0].id == ids[i] {
				visit(i, postings[0].count)
			}
		}
	}
}

// borrow asks for memory that is garbage a moment later. Only a long value needs that.
func (s *Store) borrow(bytes int) {
	const minBytes = 16 << 10
	if bytes >= minBytes {
		s.Allocate(bytes + minBytes) // Go rounds a long slice up
	}
}

// countSort counts the sorting of n things.
func (s *Store) countSort(n int) {
	const comparisonsPerStep = 8
	s.Count(n * bits.Len(uint(n)) / comparisonsPerStep)
}

// grown returns a list with room for more elements, and counts its memory.
func grown[T any](allocate func(bytes int), list []T, more, elementBytes int) []T {
	if len(list)+more <= cap(list) {
		return list
	}
	capacity := len(list) + max(more, len(list)/2, 8)
	allocate((capacity - cap(list)) * 2 * elementBytes) // the old list is garbage for a while
	return append(make([]T, 0, capacity), list...)
}

// The memory of an element of a list.
const idSize, postingSize = 8, 16
