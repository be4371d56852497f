package keyspace

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"strconv"

	"github.com/cespare/xxhash/v2"
)

// Kind is the type of a value.
type Kind uint8

// The types of Redis. Snapshots and value files have these numbers, in three bits. All higher numbers are for
// registered types, and take a further byte.
const (
	Missing   Kind = 0 // there is no such key
	String    Kind = 1
	List      Kind = 2
	Set       Kind = 3
	SortedSet Kind = 4
	Hash      Kind = 5
	Stream    Kind = 6

	// coldLeaf is no type. It marks the only record of a cold leaf, see stub.go.
	coldLeaf Kind = 7

	// Pinned is a registered kind whose collections never leave the memory, however small they are.
	// It suits items of which each write changes many at random places, such as the postings of an index.
	Pinned Kind = 255
)

// isBuiltIn reports whether this is a type of Redis.
func (k Kind) isBuiltIn() bool { return String <= k && k <= Stream }

// IsRegistered reports whether a package of its own defines the type. Its values are stored like strings, or with
// EncodingItems like streams.
func (k Kind) IsRegistered() bool { return k > coldLeaf }

// String returns the name that TYPE replies for a type of Redis.
func (k Kind) String() string {
	if k.IsRegistered() {
		return "type " + strconv.Itoa(int(k))
	}
	return [...]string{
		Missing: "none", String: "string", List: "list", Set: "set", SortedSet: "zset", Hash: "hash", Stream: "stream",
	}[k]
}

// Encoding affects the reply of OBJECT ENCODING. It records how the value was created, not how
// it is stored here. Only the encodings in ordered.go also change how it is stored.
type Encoding uint8

const (
	// EncodingAuto is int, embstr or raw, depending on the content: SET, INCR, …
	EncodingAuto Encoding = 0
	// EncodingText is embstr or raw, but never int: INCRBYFLOAT.
	EncodingText Encoding = 1
	// EncodingRaw is always raw: APPEND, SETRANGE, SETBIT.
	EncodingRaw Encoding = 2
	// EncodingLock is EncodingAuto for a string that REDOUBT LOCK has written. See Record.IsLock.
	EncodingLock Encoding = 3
	// EncodingItems means that the value of a registered type is a collection.
	EncodingItems Encoding = 1
)

// Record is a key with its value. The zero Record is a missing key.
type Record struct {
	Kind         Kind
	Encoding     Encoding
	isStub       bool   // Short is a stub; no exported function returns such a record
	mayOverwrite bool   // the stub replaces a value that no command uses
	isCopy       bool   // an edit has copied the large value, because a clone uses it
	wasRead      bool   // Find or Get has read the value that the key had, see recordBytes
	Version      uint64 // changes with every write, for WATCH
	ExpireAt     int64  // the last millisecond of log time at which the key exists; 0: no expiry
	Key          []byte
	// Short or Long is the value of a string. Short may point into a page, so it is valid only
	// until the next change of the Space.
	Short []byte
	Long  *Blob
	// Items is the content of a large collection. The content of a small one is in Short.
	Items *Items

	disk *disk // for the cold blocks of Long
}

// Exists reports whether the key exists.
func (r Record) Exists() bool { return r.Kind != Missing }

// ClearValue makes r a missing record with the same name and expiry.
func (r *Record) ClearValue() { *r = Record{Key: r.Key, ExpireAt: r.ExpireAt, wasRead: r.wasRead} }

// HasBytes reports whether the value is stored like a string, and not as a collection.
func (r *Record) HasBytes() bool {
	return r.Kind == String || r.Kind.IsRegistered() && r.Encoding != EncodingItems
}

// Expired reports whether the key has expired. As in Redis, the key still exists in the
// millisecond of its expiry.
func (r *Record) Expired(nowMs int64) bool { return r.ExpireAt != 0 && nowMs > r.ExpireAt }

// IsLock reports whether the key is a lock. Without its expiry it is an ordinary string.
func (r *Record) IsLock() bool {
	return r.Kind == String && r.Encoding == EncodingLock && r.ExpireAt != 0
}

// Len returns the length of a string in bytes.
func (r *Record) Len() int {
	if r.Long != nil {
		return r.Long.Len()
	}
	return len(r.Short)
}

// maxInline is the maximum length of a key or value inside a page.
const maxInline = 1000

// maxShortBytes returns the maximum length of Record.Short in a page. Only a dense collection passes maxInline.
func (k Kind) maxShortBytes() int {
	if k.mayBeDense() {
		return MaxDenseBytes
	}
	return maxInline
}

// large is the part of a record that is stored outside the page, because the key or the value
// is too long. The value is always here, even if only the key is too long.
type large struct {
	key   []byte // nil: the key is in the page
	blob  *Blob
	items *Items // instead of blob
	// Values that the page needs to know about the record, computed when it was written.
	totals  totals
	soonest int64 // earliest expiry of the key and its items
}

// set makes l the large part of r, and computes totals and soonest. oldKey is the long key of a replaced record, or
// nil. No long key ever changes, so the new record can share it.
func (l *large) set(r *Record, oldKey []byte) {
	switch {
	case len(r.Key) <= maxInline:
		l.key = nil
	case bytes.Equal(r.Key, oldKey):
		l.key = oldKey
	default:
		l.key = bytes.Clone(r.Key)
	}
	l.blob, l.items = r.Long, r.Items
	l.note(r)
}

// note computes totals and soonest.
func (l *large) note(r *Record) {
	b := appendRecord(make([]byte, 0, 128), r, 0)
	l.totals, l.soonest = largeTotals(b, l), keyExpiry(b)
	if l.items != nil {
		l.soonest = min(l.soonest, l.items.root.soonest)
	}
}

// made returns the generation of the value.
func (l *large) made() uint64 {
	if l.items != nil {
		return l.items.made
	}
	return l.blob.made
}

// isGap reports whether the record was removed.
func (l *large) isGap() bool { return l.blob == nil && l.items == nil }

// The encoding of a record in a page. The digest of the keyspace is computed from these bytes.
// Invariant: they depend only on the content.
//
//	1  head: bits 0-2 kind, 3-4 encoding, 5 has a version, 6 has an expiry, 7 is large
//	n  length of the key, an unsigned varint
//	n  length of the value, an unsigned varint
//	1  kind, if it is registered; the head has 0 in its place then
//	8  version, if there is one
//	8  expiry, if there is one
//	   key
//	   value; for a large record its position in leaf.large, 2 bytes, or a stub (stub.go)
const (
	headVersion = 1 << 5
	headExpiry  = 1 << 6
	headLarge   = 1 << 7

	headKind = 1<<3 - 1
	headType = headVersion - 1 // kind and encoding
	headLock = byte(String) | byte(EncodingLock)<<3
)

// isKey reports whether an encoded record belongs to a database. Items have no version.
func isKey(b []byte) bool { return b[0]&headVersion != 0 }

// layout contains the offsets of the parts of an encoded record. It has only four fields,
// because Go passes larger structs in memory instead of registers.
type layout struct {
	fixed            int // offset of version and expiry
	key, value, size int
}

func layoutOf(b []byte) (l layout) {
	keyLen, n := uvarint(b, 1)
	valueLen, n := uvarint(b, n)
	if b[0]&headKind == 0 {
		n++
	}
	l.fixed = n
	l.key = n + int(b[0]>>5&1+b[0]>>6&1)*8
	l.value = l.key + keyLen
	l.size = l.value + valueLen
	return l
}

// uvarint decodes a length of at most two bytes at offset at. It returns the offset after it.
func uvarint(b []byte, at int) (value, next int) {
	if b[at] < 0x80 {
		return int(b[at]), at + 1
	}
	return int(b[at]&0x7f) | int(b[at+1])<<7, at + 2
}

// plainItem returns the parts of an encoded record if it is like most items: short, and without an expiry.
func plainItem(b []byte) (key, value []byte, isPlain bool) {
	if b[0] != byte(String) || b[1]|b[2] >= 0x80 {
		return nil, nil, false
	}
	keyEnd := 3 + int(b[1])
	end := keyEnd + int(b[2])
	return b[3:keyEnd:keyEnd], b[keyEnd:end:end], true
}

// decode decodes the record at the beginning of b into r.
func (l *leaf) decode(b []byte, r *Record) {
	at, head := layoutOf(b), b[0]
	r.Kind, r.Encoding, r.Version, r.ExpireAt = Kind(head&headKind), Encoding(head>>3&3), 0, 0
	if r.Kind == 0 {
		r.Kind = Kind(b[at.fixed-1])
	}
	r.Key, r.Short, r.Long = b[at.key:at.value:at.value], b[at.value:at.size:at.size], nil
	r.Items, r.isStub = nil, false
	fixed := b[at.fixed:]
	if head&headVersion != 0 {
		r.Version = binary.LittleEndian.Uint64(fixed)
		fixed = fixed[8:]
	}
	if head&headExpiry != 0 {
		r.ExpireAt = int64(binary.LittleEndian.Uint64(fixed))
	}
	if head&headLarge != 0 {
		r.isStub = len(r.Short) == stubBytes
		if r.isStub {
			return
		}
		big := l.largeOf(b, at)
		if big.key != nil {
			r.Key = big.key
		}
		r.Short, r.Long, r.Items = nil, big.blob, big.items
	}
}

// recordAt returns record i.
func (l *leaf) recordAt(i int) (r Record) {
	l.decode(l.page.record(i), &r)
	return r
}

// expiryOf returns the earliest expiry of an encoded record and its items; never: none expires.
func (l *leaf) expiryOf(b []byte) int64 {
	if holdsLarge(b) {
		return l.largeOf(b, layoutOf(b)).soonest
	}
	return keyExpiry(b)
}

// keyExpiry returns the expiry of the key itself.
func keyExpiry(b []byte) int64 {
	if b[0]&headExpiry == 0 {
		return never
	}
	return layoutOf(b).keyExpiry(b)
}

func (at layout) keyExpiry(b []byte) int64 {
	if b[0]&headExpiry == 0 {
		return never
	}
	return int64(binary.LittleEndian.Uint64(b[at.key-8:]))
}

// never is the expiry of keys that do not expire, so that min can be used.
const never = math.MaxInt64

// encodedSize returns the number of bytes that appendRecord appends for r.
func encodedSize(r *Record) int {
	key, value := len(r.Key), len(r.Short)
	if r.isLarge() {
		value = 2
		if key > maxInline {
			key = 0
		}
	}
	n := 3 + key + value
	if key > 0x7f {
		n++
	}
	if value > 0x7f {
		n++
	}
	if r.Kind.IsRegistered() {
		n++
	}
	if r.Version != 0 {
		n += 8
	}
	if r.ExpireAt != 0 {
		n += 8
	}
	return n
}

func (r *Record) isLarge() bool { return r.Long != nil || r.Items != nil || len(r.Key) > maxInline }

// appendRecord appends the encoding of r. For a large record, ref is its position in
// leaf.large.
func appendRecord(dst []byte, r *Record, ref uint16) []byte {
	head := byte(r.Encoding) << 3
	if !r.Kind.IsRegistered() {
		head |= byte(r.Kind)
	}
	if r.Version != 0 {
		head |= headVersion
	}
	if r.ExpireAt != 0 {
		head |= headExpiry
	}
	if r.isStub {
		head |= headLarge
	}
	key, value := r.Key, r.Short
	var position [2]byte
	if r.isLarge() {
		head |= headLarge
		binary.LittleEndian.PutUint16(position[:], ref)
		value = position[:]
		if len(key) > maxInline {
			key = nil
		}
	}
	dst = append(dst, head)
	dst = binary.AppendUvarint(dst, uint64(len(key)))
	dst = binary.AppendUvarint(dst, uint64(len(value)))
	if head&headKind == 0 {
		dst = append(dst, byte(r.Kind))
	}
	if r.Version != 0 {
		dst = binary.LittleEndian.AppendUint64(dst, r.Version)
	}
	if r.ExpireAt != 0 {
		dst = binary.LittleEndian.AppendUint64(dst, uint64(r.ExpireAt))
	}
	dst = append(dst, key...)
	return append(dst, value...)
}

// totals are sums over records. Except for cold, they depend only on the content, so they are the same on all
// nodes.
type totals struct {
	bytes     int64  // estimated memory
	digest    uint64 // sum of the hashes of the records
	expires   int64  // number of records with an expiry, plus oneLock for each lock among them
	expirySum uint64 // sum of these expiries, modulo 2^64
	pinned    int64  // the part of bytes that stays in memory if all values are cold
	// resident is what large records keep in the memory of a collection: their long keys, and their leaves.
	resident int64
	// overhead is memory that stays in use in addition to pinned. The field bytes does not include overhead, because
	// images have frozen the formula for bytes.
	overhead int64
	// longKeys is the memory that is freed when long keys of items become cold (long_keys.go). In a
	// collection, longKeys is a part of resident. In a database, it is a part of pinned.
	longKeys int64
	// shortValues is the other part of pinned that may leave the memory, see minShortBytes.
	shortValues int64
	// structure adds to overhead: the parts of a large record that bytes does not have.
	structure int64
	// unallocated is the part of bytes that takes no memory, and no room in Values. See Blob.unallocatedBytes.
	unallocated int64
	// cold is the part of bytes that is not in memory. In a collection, it is at least 1 for each cold thing. In a
	// database it is only an estimate, because a change that is rolled back may have moved parts of a large value.
	cold int64
}

// contentBytes estimates the memory if nothing is cold.
func (t *totals) contentBytes() int64 { return t.bytes + t.overhead + t.structure - t.unallocated }

// memoryBytes estimates what is in memory now.
func (t *totals) memoryBytes() int64 { return t.contentBytes() - t.cold }

func (t totals) withoutCold() totals {
	t.cold = 0
	return t
}

// oneLock lets totals.expires hold two counts: expiries in the low 32 bits, and locks in the high 32 bits.
const oneLock = 1 << 32

func (t *totals) add(o *totals) {
	t.bytes += o.bytes
	t.digest += o.digest
	t.expires += o.expires
	t.expirySum += o.expirySum
	t.pinned += o.pinned
	t.resident += o.resident
	t.overhead += o.overhead
	t.longKeys += o.longKeys
	t.shortValues += o.shortValues
	t.structure += o.structure
	t.unallocated += o.unallocated
	t.cold += o.cold
}

func (t *totals) subtract(o *totals) {
	t.bytes -= o.bytes
	t.digest -= o.digest
	t.expires -= o.expires
	t.expirySum -= o.expirySum
	t.pinned -= o.pinned
	t.resident -= o.resident
	t.overhead -= o.overhead
	t.longKeys -= o.longKeys
	t.shortValues -= o.shortValues
	t.structure -= o.structure
	t.unallocated -= o.unallocated
	t.cold -= o.cold
}

// recordBytes is the memory that a record needs in addition to its encoding: its index entry
// and its share of free space.
const recordBytes = 6

// totalsOf returns the totals of an encoded record.
func (l *leaf) totalsOf(b []byte) totals {
	at := layoutOf(b)
	switch {
	case b[0]&headLarge == 0:
		return smallTotals(b, at)
	case isStub(b):
		return stubTotals(b, at)
	}
	return l.largeOf(b, at).totals
}

// memoryOf estimates the memory of an encoded record of some size.
func memoryOf(size int) int64 { return int64(size + size/8 + recordBytes) }

func smallTotals(b []byte, at layout) (t totals) {
	t.countSmall(b, at, 1)
	return t
}

// countSmall adds an encoded record that is all in its page, or with the sign −1 subtracts it. It returns the memory of
// that record.
func (t *totals) countSmall(b []byte, at layout, sign int64) (bytes int64) {
	bytes, pinned := memoryOf(at.size), at.pinnedBytes(at.size-at.value)
	t.bytes += sign * bytes
	t.pinned += sign * pinned
	if isShortValue(b, at.size-at.value) {
		t.shortValues += sign * (pinned - at.pinnedBytes(stubBytes))
	}
	t.countExpiry(b, at, sign)
	t.digest += uint64(sign) * xxhash.Sum64(b[:at.size])
	return bytes
}

func (t *totals) countExpiry(b []byte, at layout, sign int64) {
	if b[0]&headExpiry != 0 {
		t.expires += sign
		t.expirySum += uint64(sign * at.keyExpiry(b))
		if b[0]&headType == headLock {
			t.expires += sign * oneLock
		}
	}
}

// largeTotals returns the totals of a large record. b is its encoding with position 0.
func largeTotals(b []byte, l *large) totals {
	t := smallTotals(b, layoutOf(b))
	t.bytes += int64(len(l.key))
	t.digest += xxhash.Sum64(l.key) * digestFactor
	if l.items != nil {
		t.bytes += l.items.totals.bytes
		if l.items.needsIndex() {
			t.bytes += l.items.totals.bytes // the index members is as large
		}
		// This differs from the digest of keys with the same content.
		t.digest += (l.items.totals.digest ^ l.items.order ^ digestFactor) * digestFactor
		t.unallocated = l.items.totals.unallocated
	} else {
		t.bytes += l.blob.bytes()
		t.digest += l.blob.digest()
		if l.blob.length > blockBytes || l.key != nil && isKey(b) { // a stub would not know that figure
			t.unallocated = l.blob.unallocatedBytes()
		}
	}
	t.pinned, t.cold = l.pinnedBytes(b, 0), l.coldBytes()
	t.resident = maxPage
	if l.key != nil {
		t.resident += t.pinned
	}
	if l.items != nil && l.items.totals.longKeys > 0 {
		t.longKeys = t.pinned - l.pinnedBytes(b, l.items.totals.longKeys)
	} else if l.fitsColdLeaf() && !isKey(b) {
		t.longKeys = t.resident
	}
	if l.items != nil && !l.fitsStub() {
		t.overhead, t.structure = emptyItemsBytes, l.items.structureBytes()
		if bytes := l.items.totals.bytes; bytes < minColdItemsBytes && !l.items.isPinned {
			t.shortValues = max(0, bytes-minShortItemsBytes)
		}
	} else if l.key != nil && isKey(b) {
		t.structure = largeBytes
	}
	return t
}

// structureBytes is the memory of a collection that does not grow with its items, besides emptyItemsBytes. It assumes
// the worst shape: a tree may have two leaves for each page of its items, and one more.
func (it *Items) structureBytes() (n int64) {
	if it.totals.bytes > maxPage {
		n = rootNodeBytes
	}
	if it.needsIndex() {
		n = 2*n + indexBytes
	}
	if it.root.soonest != never && it.totals.bytes >= minColdItemsBytes { // it must not count more after fields expire
		n = max(n, minShortItemsBytes-it.pinnedBytes(it.totals.longKeys))
	}
	return n
}

// The memory of a large value with cold content, about.
const (
	emptyBlobBytes  = 256
	emptyItemsBytes = 512
	rootNodeBytes   = 256 // with one leaf
	indexBytes      = 192 // of a sorted set, with one leaf
	coldBlockBytes  = 48
	coldItemBytes   = 32 // the share of an item in a cold leaf may exceed a stub by this much
)

// A hash with a field that expires is neither packed nor replaced by a stub. If such a hash is smaller than
// minColdItemsBytes, its leaf is treated like a short value: the leaf leaves the memory only if the pool has no other
// way to make room. If the leaf counted as pinned, deletions of fields could double PinnedBytes.
const (
	minColdItemsBytes  = 5 * minColdBytes
	minShortItemsBytes = 3 * minColdBytes / 2 // such a leaf is long enough to be cold
)

// pinnedBytes returns totals.pinned. b is as for largeTotals. freedBytes of totals.resident do not count.
func (l *large) pinnedBytes(b []byte, freedBytes int64) int64 {
	if l.fitsStub() {
		return layoutOf(b).pinnedBytes(minColdBytes)
	}
	own := memoryOf(len(b)) + int64(len(l.key))
	if l.items == nil {
		return own + l.blob.pinnedBytes()
	}
	return own + l.items.pinnedBytes(freedBytes)
}

func (t *Blob) pinnedBytes() int64 {
	return min(t.bytes(), emptyBlobBytes+coldBlockBytes*int64(t.length/blockBytes))
}

func (it *Items) pinnedBytes(freedBytes int64) int64 {
	t := &it.totals
	if t.bytes < minColdItemsBytes || it.isPinned {
		return t.bytes
	}
	smallItems := max(0, int64(it.Len())-t.resident/maxPage)
	items := min(t.bytes, t.pinned+smallItems*coldItemBytes, t.resident-freedBytes+t.bytes/coldLeafShare)
	if it.needsIndex() {
		items *= 2
	}
	return items
}

func (l *large) coldBytes() int64 {
	if l.items == nil {
		return int64(l.blob.coldBytes)
	}
	return l.items.coldBytes()
}

var errRecord = errors.New("not the encoding of a record")

// checkRecord returns an error if b does not begin with a valid encoded record. b is untrusted
// input.
func checkRecord(b []byte) error {
	if len(b) == 0 {
		return errRecord
	}
	if _, _, _, err := checkLengths(b[1:], Kind(b[0]&headKind).maxShortBytes()); err != nil {
		return err
	}
	at := layoutOf(b)
	if at.size > len(b) || holdsLarge(b) && at.size-at.value != 2 || !hasValidType(b, at) {
		return errRecord
	}
	return nil
}

func hasValidType(b []byte, at layout) bool {
	kind, encoding := Kind(b[0]&headKind), Encoding(b[0]>>3&3)
	if kind == 0 {
		return Kind(b[at.fixed-1]).IsRegistered() && isValidType(Kind(b[at.fixed-1]), encoding, isKey(b))
	}
	return isValidType(kind, encoding, isKey(b))
}

func isValidType(kind Kind, encoding Encoding, hasVersion bool) bool {
	if kind.IsRegistered() {
		return encoding <= EncodingRaw && hasVersion
	}
	return kind.isBuiltIn() && (encoding <= EncodingRaw || encoding == EncodingNumeric && (kind == Set || kind == String))
}

// checkLengths decodes the lengths of a key and a value from untrusted input. It returns the
// offset after them.
func checkLengths(b []byte, maxValueBytes int) (key, value, next int, err error) {
	keyLen, n := binary.Uvarint(b)
	if n <= 0 || n > 2 || keyLen > maxInline {
		return 0, 0, 0, errRecord
	}
	valueLen, m := binary.Uvarint(b[n:])
	if m <= 0 || m > 2 || valueLen > uint64(maxValueBytes) || keyLen+valueLen > MaxDenseBytes {
		return 0, 0, 0, errRecord
	}
	return int(keyLen), int(valueLen), n + m, nil
}
