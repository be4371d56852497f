package cuckoo

import (
	"bytes"

	"redoubt/fsm/datatype"
	"redoubt/fsm/murmur"
)

// free is the content of a slot without a fingerprint.
const free = 0

// entry is what a filter knows of an item. The low bits of the hash choose its first bucket.
type entry struct {
	hash        uint64
	fingerprint byte
}

func entryOf(c datatype.Call, item []byte) entry {
	c.Count(1 + len(item)/128)
	hash := murmur.Sum64(item, 0)
	return entry{hash, byte(hash%255 + 1)}
}

// otherHash chooses the second bucket. From there, the same step leads back to the first one.
func (e entry) otherHash() uint64 { return e.hash ^ uint64(e.fingerprint)*0x5bd1e995 }

// filter reads a value.
type filter struct {
	head
	value  datatype.Value
	buffer [maxBucketSize]byte
}

// bucket returns the slots of a bucket. They are valid until the next call.
func (f *filter) bucket(at int) []byte {
	f.value.ReadAt(f.buffer[:f.bucketSize], at)
	return f.buffer[:f.bucketSize]
}

// findInBucket returns the offset of the first slot that has a content.
func (f *filter) findInBucket(table int, hash uint64, content byte) (at int, found bool) {
	at = f.bucketAt(table, hash)
	slot := bytes.IndexByte(f.bucket(at), content)
	return at + slot, slot >= 0
}

// findInTable searches both buckets of an entry.
func (f *filter) findInTable(table int, e entry, content byte) (at int, found bool) {
	at, found = f.findInBucket(table, e.hash, content)
	if found {
		return at, true
	}
	return f.findInBucket(table, e.otherHash(), content)
}

// find searches all tables, newest first.
func (f *filter) find(e entry, content byte) (at int, found bool) {
	for table := f.tables - 1; table >= 0 && !found; table-- {
		at, found = f.findInTable(table, e, content)
	}
	return at, found
}

func (f *filter) has(e entry) bool {
	_, found := f.find(e, e.fingerprint)
	return found
}

// count counts a fingerprint twice if its two buckets are the same, as RedisBloom does.
func (f *filter) count(e entry) (n int) {
	for table := range f.tables {
		for _, hash := range [...]uint64{e.hash, e.otherHash()} {
			n += bytes.Count(f.bucket(f.bucketAt(table, hash)), []byte{e.fingerprint})
		}
	}
	return n
}
