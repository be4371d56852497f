package keyspace

import (
	"encoding/binary"
	"slices"

	"github.com/cespare/xxhash/v2"
)

// A journal that is full takes a clone, and then each change copies a page of keys. These pages cannot be spilled. So
// in a large Space, one script that changes all keys would need twice the memory. There the journal writes saved keys
// to Values instead. That is possible for each record that its page has as a whole, also for one with a stub.

// keyBlock has saved keys, the oldest first. Each is a database 2, a place 4, and an encoded record.
type keyBlock struct {
	epoch   uint64 // of the journal; a block belongs to one savepoint
	bytes   []byte // nil: they are at the address
	address Address
	hash    uint64
}

const keyHeadBytes = 6

// savesInBlocks reports whether a key goes into a keyBlock. old is as for saveKey.
func (s *Space) savesInBlocks(key, old []byte) bool {
	d := s.disk
	isDue := d.isSpilling && s.journal.size > s.journalLimitBytes()/4 || d.budget.SpillsAll
	return isDue && len(key) <= maxInline && (old == nil || !holdsLarge(old))
}

func (s *Space) saveInBlock(db int, place Place, key, old []byte) {
	j := &s.journal
	b := j.openBlock()
	before := len(b.bytes)
	b.bytes = binary.LittleEndian.AppendUint16(b.bytes, uint16(db))
	b.bytes = binary.LittleEndian.AppendUint32(b.bytes, uint32(place))
	if old == nil {
		b.bytes = appendRecord(b.bytes, &Record{Key: key}, 0)
	} else {
		b.bytes = append(b.bytes, old[:layoutOf(old).size]...)
	}
	j.size += len(b.bytes) - before
	if len(b.bytes) < blockBytes && !s.disk.budget.SpillsAll {
		return
	}
	a, ok := s.disk.values.Append(b.bytes)
	if !ok {
		b.epoch = 0 // it stays in memory, and the next key begins another
		return
	}
	s.disk.values.Forget(a)
	j.size -= len(b.bytes)
	b.bytes, b.address, b.hash = nil, a, xxhash.Sum64(b.bytes)
}

// openBlock returns the block at the end of the journal.
func (j *journal) openBlock() *keyBlock {
	if n := len(j.keys); n > 0 {
		if b := j.keys[n-1].block; b != nil && b.epoch == j.epoch && b.bytes != nil {
			return b
		}
	}
	b := &keyBlock{epoch: j.epoch}
	j.keys = append(j.keys, oldKey{block: b})
	j.size += savedBytes
	return b
}

// restoreBlock restores the keys of a block, the newest first.
func (s *Space) restoreBlock(b *keyBlock) {
	rest := b.bytes
	if rest == nil {
		rest = s.disk.read(b.address)
		if xxhash.Sum64(rest) != b.hash {
			s.disk.damaged(b.address)
		}
	}
	var keys []oldKey
	for len(rest) > 0 {
		old := oldKey{db: int(binary.LittleEndian.Uint16(rest)), place: Place(binary.LittleEndian.Uint32(rest[2:]))}
		encoded := rest[keyHeadBytes:]
		new(leaf).decode(encoded, &old.record)
		keys, rest = append(keys, old), encoded[layoutOf(encoded).size:]
	}
	for _, old := range slices.Backward(keys) {
		s.restoreKey(&old)
	}
}
