package fsm

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strconv"

	"redoubt/fsm/keyspace"
	"redoubt/fsm/registry"
)

// The index of labels finds the keys of a type with datatype.Type.Labels. Each database that has such keys has one
// pinned collection in the hidden database, with the key labelsPrefix + its number. Its items are:
//
//	0 key        the hashes of the labels that the index has for the key, 8 bytes each
//	1 hash key   nothing
//
// The first kind lets the index follow a key that has gone, or whose value is cold. As with the indexes of search,
// keys.go notes the keys, and the index follows when the command ends. A write of another key pays one comparison.

const labelsPrefix = "l"

const (
	hashesOfKey = 0
	keyOfHash   = 1

	labelHashBytes = 8
)

func labelsKey(db int) []byte { return strconv.AppendInt([]byte(labelsPrefix), int64(db), 10) }

// relabeledKey is one that the index has not followed yet.
type relabeledKey struct {
	db  int
	key []byte
}

// noteLabels is called if a key gets or loses a value of a kind.
func (s *executor) noteLabels(db int, key []byte, kind keyspace.Kind) {
	if !kind.IsRegistered() {
		return
	}
	if t := registry.OfKind(kind); t == nil || t.Labels == nil {
		return
	}
	if n := len(s.relabeled); n == 0 || s.relabeled[n-1].db != db || !bytes.Equal(s.relabeled[n-1].key, key) {
		s.meter.MakeRoom(len(key))
		s.relabeled = append(withRoomFor(s.relabeled, 1, s.room), relabeledKey{db, slices.Clone(key)})
	}
}

// followLabels updates the index. No limit refuses the work for a key that has lost its value, so each can be deleted.
func (s *executor) followLabels() {
	keys := s.relabeled
	s.relabeled = nil
	for _, k := range keys {
		s.indexLabels(k.db, k.key)
		s.meter.Count(0, 0)
	}
}

func (s *executor) indexLabels(db int, key []byte) {
	hashes := s.labelHashes(db, key)
	if m := s.meter; hashes == nil {
		defer func(before bool) { m.onlyCounts = before }(m.onlyCounts)
		m.onlyCounts = true
	}
	s.meter.MakeRoom(3 * len(key))
	r, place := s.labelsOf(db)
	name := append([]byte{hashesOfKey}, key...)
	var item keyspace.Record
	new(s.space.Items(&r)).Get(name, &item)
	old := slices.Clone(item.Bytes())
	if bytes.Equal(old, hashes) {
		return
	}
	s.edited.add(place)
	items := s.space.EditItems(&r, keyspace.Pinned)
	posting := slices.Concat([]byte{keyOfHash}, make([]byte, labelHashBytes), key)
	for hash := range slices.Chunk(old, labelHashBytes) {
		copy(posting[1:], hash)
		items.Remove(posting)
	}
	for hash := range slices.Chunk(hashes, labelHashBytes) {
		copy(posting[1:], hash)
		items.Put(&keyspace.Record{Kind: keyspace.String, Key: posting})
	}
	if hashes == nil {
		items.Remove(name)
	} else {
		items.Put(&keyspace.Record{Kind: keyspace.String, Key: name, Short: hashes})
	}
	if items.Len() == 0 {
		s.removeHidden(r.Key)
	} else {
		s.putHidden(place, &r)
	}
}

// labelHashes returns nil for a key without labels.
func (s *executor) labelHashes(db int, key []byte) (hashes []byte) {
	var v registeredValue
	s.space.Peek(db, key, &v.Record)
	t := registry.OfKind(v.Kind)
	if t == nil || t.Labels == nil {
		return nil
	}
	v.call, v.dataType = &call{store: s}, t
	s.space.Find(db, key, &v.Record)
	t.Labels(&v, func(label []byte) { hashes = s.appendLabelHash(hashes, label) })
	return hashes
}

func (s *executor) appendLabelHash(dst, label []byte) []byte {
	s.meter.Count(1+len(label)/hashedBytes, 0)
	return binary.BigEndian.AppendUint64(dst, s.space.Hash(label))
}

// labelsOf returns the index of a database. It is empty if there is none.
func (s *executor) labelsOf(db int) (r keyspace.Record, place keyspace.Place) {
	key := labelsKey(db)
	place, found := s.space.Find(s.indexDB(), key, &r)
	if !found { // a key needs a version, but nobody can watch this one
		r = keyspace.Record{Kind: keyspace.Pinned, Encoding: keyspace.EncodingItems, Version: 1}
	}
	r.Key = key
	return r, place
}

func (s *executor) dropLabels(db int) { s.removeHidden(labelsKey(db)) }

func (s *executor) swapLabels(a, b int) {
	spare := []byte(labelsPrefix)
	s.moveHidden(labelsKey(a), spare)
	s.moveHidden(labelsKey(b), labelsKey(a))
	s.moveHidden(spare, labelsKey(b))
}

// hiddenKeysOfSearch lists the other keys of the hidden database.
func (s *executor) hiddenKeysOfSearch() (keys [][]byte) {
	s.space.Walk(s.indexDB(), 0, func(_ keyspace.Place, r *keyspace.Record) bool {
		if !bytes.HasPrefix(r.Key, []byte(labelsPrefix)) {
			s.meter.MakeRoom(len(r.Key))
			keys = append(keys, slices.Clone(r.Key))
		}
		return true
	})
	return keys
}

// The methods of datatype.Call.

func (c *registeredCall) Relabel(key []byte) { c.store.noteLabels(c.db, key, c.dataType.Kind) }

// postings returns the positions of the items of a label.
func (c *registeredCall) postings(label []byte) (items keyspace.Items, from, to int) {
	r, _ := c.store.labelsOf(c.db)
	items = c.store.space.Items(&r)
	name := c.store.appendLabelHash([]byte{keyOfHash}, label)
	from, to = items.Rank(name), items.Len()
	if next := binary.BigEndian.Uint64(name[1:]) + 1; next != 0 {
		to = items.Rank(binary.BigEndian.AppendUint64(name[:1], next))
	}
	return items, from, to
}

func (c *registeredCall) CountLabeled(label []byte) int {
	_, from, to := c.postings(label)
	return to - from
}

func (c *registeredCall) Labeled(label []byte) (keys [][]byte) {
	items, from, to := c.postings(label)
	items.Between(from, to, func(item *keyspace.Record) bool {
		if key := item.Key[1+labelHashBytes:]; c.mayRead(key) {
			c.countMemory(sliceHeaderBytes)
			keys = collect(c.call, keys, key)
		}
		return true
	})
	return keys
}

// mayRead reports whether the user may read a key that the command does not name.
func (c *call) mayRead(key []byte) bool {
	if c.store.mayAll(c.user) {
		return true
	}
	users := c.store.users
	isAllowed, comparisons := users.ReadsKey(users.ByID(c.user), aclRequest(c.spec, c.args), key)
	c.count(1 + comparisons/ruleComparisons)
	return isAllowed
}
