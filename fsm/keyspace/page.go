package keyspace

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
)

// page stores records in one block of memory. It contains no pointers, so Go's garbage
// collector does not scan it.
//
//	offset  size
//	     0     2  number of records; bit 15 is set if they have no places
//	     2     2  size of all records at the end of the page, including dead bytes
//	     4     2  dead bytes: the size of records that were replaced or removed
//	     6     6  for each record, in order: distance of its first byte from the end of
//	              the page 2, place 4. Some collections have no places (form.hasPlaces).
//	              free space
//	              encoded records
//
// Distances are measured from the end. So a page can grow by copying its two halves unchanged.
type page []byte

const (
	pageHead  = 6
	placeless = 1 << 15
	// maxPage is the size above which a page is split. Two records of the largest size fit into
	// it, so a page that must be split has at least two records.
	maxPage = 4096
)

func (p page) count() int {
	if len(p) == 0 {
		return 0
	}
	return int(binary.LittleEndian.Uint16(p) &^ placeless)
}
func (p page) used() int { return int(binary.LittleEndian.Uint16(p[2:])) }
func (p page) dead() int { return int(binary.LittleEndian.Uint16(p[4:])) }

func (p page) setCount(n int) {
	binary.LittleEndian.PutUint16(p, binary.LittleEndian.Uint16(p)&placeless|uint16(n))
}
func (p page) setUsed(n int) { binary.LittleEndian.PutUint16(p[2:], uint16(n)) }
func (p page) setDead(n int) { binary.LittleEndian.PutUint16(p[4:], uint16(n)) }

// begin initialises an empty page.
func (p page) begin(hasPlaces bool) {
	p[1] = 0
	if !hasPlaces {
		p[1] = placeless >> 8
	}
}

func (p page) hasPlaces() bool { return p[1]&(placeless>>8) == 0 }

// index returns the offset of the index entry of record i. For i = count it is the end of the
// index.
func (p page) index(i int) int { return pageHead + i*p.entry() }

// entry returns the size of an index entry.
func (p page) entry() int { return entryOf(p.hasPlaces()) }

func entryOf(hasPlaces bool) int {
	if hasPlaces {
		return 6
	}
	return 2
}

func (p page) place(i int) uint32 {
	if !p.hasPlaces() {
		return 0
	}
	return binary.LittleEndian.Uint32(p[pageHead+i*6+2:])
}

func (p page) distance(i int) int { return int(binary.LittleEndian.Uint16(p[p.index(i):])) }

// record returns the page from the first byte of record i on.
func (p page) record(i int) []byte { return p[len(p)-p.distance(i):] }

func (p page) setIndex(i int, place uint32, distance int) {
	e := p[p.index(i):]
	binary.LittleEndian.PutUint16(e, uint16(distance))
	if p.hasPlaces() {
		binary.LittleEndian.PutUint32(e[2:], place)
	}
}

func (p page) free() int {
	if len(p) == 0 {
		return 0
	}
	return len(p) - p.index(p.count()) - p.used()
}

// newPage returns an empty page of at least size bytes. It uses all the bytes that the
// allocator provides for this size.
func newPage(size int) page {
	b := slices.Grow([]byte(nil), size)
	return b[:cap(b)]
}

// leaf is a page together with the large values of its records.
type leaf struct {
	page  page
	large *[]large // nil: none
	made  uint64   // generation in which the leaf was created, see generations
}

func (l *leaf) larges() []large {
	if l.large == nil {
		return nil
	}
	return *l.large
}

// largeOf returns the large value that an encoded record refers to.
func (l *leaf) largeOf(b []byte, at layout) *large {
	return &(*l.large)[binary.LittleEndian.Uint16(b[at.value:])]
}

// hasLarge reports whether any record is large. Removed large records leave gaps in larges.
func (l *leaf) hasLarge() bool {
	return l.gaps() < len(l.larges())
}

// gaps returns how many of the large values were removed.
func (l *leaf) gaps() (n int) {
	all := l.larges()
	for i := range all {
		if all[i].isGap() {
			n++
		}
	}
	return n
}

// appendLarge appends a large value and returns its position.
func (l *leaf) appendLarge(big large) int {
	all := append(l.larges(), big)
	l.large = &all
	return len(all) - 1
}

func (l *leaf) key(i int) []byte {
	b := l.page.record(i)
	if key, _, isPlain := plainItem(b); isPlain {
		return key
	}
	at := layoutOf(b)
	if holdsLarge(b) {
		if key := l.largeOf(b, at).key; key != nil {
			return key
		}
	}
	return b[at.key:at.value]
}

// outsidePage returns a key that stays valid when its page changes.
func outsidePage(key []byte) []byte {
	if len(key) > maxInline {
		return key
	}
	return append([]byte{}, key...)
}

// compare compares the position of record i with that of (place, key).
func (l *leaf) compare(i int, place uint32, key []byte) int {
	if p := l.page.place(i); p != place {
		return cmp.Compare(p, place)
	}
	return bytes.Compare(l.key(i), key)
}

// seek returns the position of the first record that is not before (place, key), and whether it
// is the record of key.
func (l *leaf) seek(place uint32, key []byte) (i int, found bool) {
	n := l.page.count()
	i = l.page.seek(place)
	if i == n || l.page.place(i) != place {
		return i, false
	}
	if bytes.Equal(l.key(i), key) { // most places have only one key
		return i, true
	}
	for end := n; i < end; {
		middle := (i + end) / 2
		switch order := l.compare(middle, place, key); {
		case order < 0:
			i = middle + 1
		case order > 0:
			end = middle
		default:
			return middle, true
		}
	}
	return i, false
}

// seek returns the position of the first record whose place is at least place. It gallops from a guess, so that uneven
// places, such as scores, cost no more than two binary searches.
func (p page) seek(place uint32) int {
	n := p.count()
	if n == 0 || place == 0 {
		return 0
	}
	placeAt := func(i int) uint32 { return binary.LittleEndian.Uint32(p[pageHead+i*6+2:]) }
	low, high := 0, n-1
	switch {
	case !p.hasPlaces() || place > placeAt(high):
		return n
	case place <= placeAt(low):
		return 0
	}
	i := guessPosition(place, placeAt(low), placeAt(high), low, high)
	for step := 1; high-low > 1; step *= 2 { // placeAt(low) < place ≤ placeAt(high)
		if placeAt(i) < place {
			low, i = i, i+step
		} else {
			high, i = i, i-step
		}
		if i <= low || i >= high {
			i = (low + high) / 2
		}
	}
	return high
}

// excerpt returns a new leaf with the records from ≤ i < to and with spare bytes of free space.
func (l *leaf) excerpt(g *generations, from, to, spare int) leaf {
	size := pageHead + spare
	if from == 0 && to > 0 && to == l.page.count() {
		size = l.live() + spare
	} else {
		for i := from; i < to; i++ {
			size += l.page.entry() + layoutOf(l.page.record(i)).size
		}
	}
	next := leaf{page: newPage(size), made: g.current}
	next.appendFrom(l, from, to)
	g.leaveGarbage(int64(size + 2*largeBytes*len(next.larges())))
	return next
}

// compactPage returns a copy of the page without free space and dead bytes.
func (l *leaf) compactPage() page {
	compact := leaf{page: make(page, l.live())}
	compact.appendFrom(l, 0, l.page.count())
	return compact.page
}

// appendFrom appends the records from ≤ i < to of o. Their places must be after those in l, and
// l must have room for them.
func (l *leaf) appendFrom(o *leaf, from, to int) {
	p, n, used := l.page, l.page.count(), l.page.used()
	if n == 0 && from < to {
		p.begin(o.page.hasPlaces())
	}
	var index []byte // of the new records
	if from < to {
		index = p[p.index(n):p.index(n+to-from)]
		copy(index, o.page[o.page.index(from):])
	}
	for ; len(index) > 0; index = index[p.entry():] {
		b := o.page[len(o.page)-int(binary.LittleEndian.Uint16(index)):]
		at := layoutOf(b)
		used += at.size
		copy(p[len(p)-used:], b[:at.size])
		if holdsLarge(b) {
			ref := l.appendLarge(*o.largeOf(b, at))
			binary.LittleEndian.PutUint16(p[len(p)-used+at.value:], uint16(ref))
		}
		binary.LittleEndian.PutUint16(index, uint16(used))
	}
	p.setCount(n + to - from)
	p.setUsed(used)
	if l.large != nil {
		*l.large = fitted(*l.large, 0)
	}
}

// resize gives the leaf a new page without dead bytes and with room for need more bytes.
func (l *leaf) resize(g *generations, need int) {
	spare := need + max(0, min(l.live()/8+32, maxPage-l.live()-need))
	if l.page.count() == 0 {
		*l = leaf{page: newPage(pageHead + need), made: g.current}
		return
	}
	if l.page.dead() > 0 || l.gaps() > 0 {
		*l = l.excerpt(g, 0, l.page.count(), spare)
		return
	}
	if l.live() > maxPage/2 {
		spare = need // the sizes of the allocator are far apart here, and more would often skip one
	}
	old := l.page
	index := old.index(old.count())
	l.page = newPage(index + old.used() + spare)
	copy(l.page, old[:index])
	copy(l.page[len(l.page)-old.used():], old[len(old)-old.used():])
	if l.large != nil {
		own := slices.Clone(*l.large)
		l.large = &own
	}
	l.made = g.current
	g.leaveGarbage(int64(len(old) + largeBytes*len(l.larges())))
}

// compact resizes a leaf if a quarter of its memory is unused, and more than slackBytes. It reports whether it did.
func (l *leaf) compact(g *generations, slackBytes int) bool {
	deadBytes := l.page.dead() + largeBytes*l.gaps()
	allBytes := len(l.page) + largeBytes*len(l.larges())
	unusedBytes := deadBytes + l.page.free()
	isSparse := deadBytes > allBytes/8 && unusedBytes > max(allBytes/4, slackBytes) // a new page has free space, too
	if isSparse {
		l.resize(g, 0)
	}
	return isSparse
}

// live returns the size of the leaf without free space and dead bytes.
func (l *leaf) live() int {
	if len(l.page) == 0 {
		return 0
	}
	return len(l.page) - l.page.free() - l.page.dead()
}

// put writes a record at position i. If replace is set, it replaces the record there; otherwise
// it inserts. The leaf must have room and must not be frozen.
func (l *leaf) put(i int, replace bool, place uint32, r *Record) {
	ref := uint16(0)
	p, size := l.page, encodedSize(r)
	var oldKey []byte
	if replace {
		old := p.record(i)
		at := layoutOf(old)
		oldKey = l.drop(old, at)
		p.setDead(p.dead() + at.size)
	} else {
		n := p.count()
		copy(p[p.index(i+1):], p[p.index(i):p.index(n)])
		p.setCount(n + 1)
	}
	if r.isLarge() {
		ref = l.addLarge(r, oldKey)
	}
	used := p.used() + size
	appendRecord(p[len(p)-used:len(p)-used], r, ref)
	p.setUsed(used)
	p.setIndex(i, place, used)
}

// overwrite replaces an encoded record by r, which takes size bytes and must pass fitsOver. The leaf must not be frozen.
func (l *leaf) overwrite(old []byte, at layout, r *Record, size int) {
	ref := uint16(0)
	switch {
	case !r.isLarge():
		l.drop(old, at)
	case holdsLarge(old):
		ref = binary.LittleEndian.Uint16(old[at.value:])
		big := &(*l.large)[ref]
		big.set(r, big.key)
	default:
		ref = l.addLarge(r, nil)
	}
	appendRecord(old[:0], r, ref)
	l.page.setDead(l.page.dead() + at.size - size)
}

// widen replaces record i by r, which must pass mayWiden. The records before it in memory move into the free space.
func (p page) widen(i int, r *Record) {
	distance, used := p.distance(i), p.used()
	more := encodedSize(r) - layoutOf(p.record(i)).size
	copy(p[len(p)-used-more:], p[len(p)-used:len(p)-distance])
	for j := range p.count() {
		if d := p.distance(j); d >= distance {
			binary.LittleEndian.PutUint16(p[p.index(j):], uint16(d+more))
		}
	}
	p.setUsed(used + more)
	appendRecord(p.record(i)[:0], r, 0)
}

// mayWiden reports whether r is a dense collection that is longer than record i, and the page has room for the
// difference. Otherwise nearly each new item would need a new page, because few pages have room for a second copy.
func (p page) mayWiden(i int, r *Record) bool {
	if !r.IsDense() || r.isStub {
		return false
	}
	old := p.record(i)
	at := layoutOf(old)
	more := encodedSize(r) - at.size
	return 0 < more && more <= p.free() && old[0]&headLarge == 0 && r.fitsOver(old, at, at.size)
}

// fitsOver reports whether r, which takes size bytes, may overwrite an encoded record. r may point into that record, so
// its key must not move to the right. And a command may still use a value that gets a stub.
func (r *Record) fitsOver(old []byte, at layout, size int) bool {
	gainsField := r.Version != 0 && old[0]&headVersion == 0 || r.ExpireAt != 0 && old[0]&headExpiry == 0 ||
		r.Kind.IsRegistered() && old[0]&headKind != 0
	return size <= at.size && !gainsField && (!r.isStub || r.mayOverwrite || old[0]&headLarge != 0)
}

// addLarge stores the large value of r outside the page and returns its position. For oldKey see large.set.
func (l *leaf) addLarge(r *Record, oldKey []byte) uint16 {
	all, i := l.larges(), 0
	for i < len(all) && !all[i].isGap() {
		i++
	}
	if i == len(all) {
		l.appendLarge(large{})
	}
	(*l.large)[i].set(r, oldKey)
	return uint16(i)
}

// drop removes the large value of an encoded record, if it has one. It returns the key if that is long.
func (l *leaf) drop(b []byte, at layout) (longKey []byte) {
	if holdsLarge(b) {
		big := l.largeOf(b, at)
		longKey, *big = big.key, large{}
	}
	return longKey
}

// remove removes the records from ≤ i < to. The leaf must not be frozen.
func (l *leaf) remove(from, to int) {
	p, n, dead := l.page, l.page.count(), l.page.dead()
	for i := from; i < to; i++ {
		b := p.record(i)
		at := layoutOf(b)
		l.drop(b, at)
		dead += at.size
	}
	copy(p[p.index(from):], p[p.index(to):p.index(n)])
	p.setCount(n - (to - from))
	p.setDead(dead)
}

// soonest returns the earliest expiry and the position of the first record that has it. If no
// record expires, it returns never. The caller knows that none expires before floorMs.
func (l *leaf) soonest(floorMs int64) (at int64, i int) {
	at, i = never, -1
	for n := 0; n < l.page.count() && at > floorMs; n++ {
		if e := l.expiryOf(l.page.record(n)); e < at {
			at, i = e, n
		}
	}
	return at, i
}

// check returns an error if the page is malformed. The page is untrusted input, so check must
// run before any other method reads the page.
func (l *leaf) check() error {
	if err := l.page.check(len(l.larges())); err != nil || l.large == nil {
		return err
	}
	for i := range l.page.count() {
		record, big := l.encodedAt(i)
		if big == nil {
			continue
		}
		at := layoutOf(record)
		if err := big.check(at.value - at.key); err != nil {
			return fmt.Errorf("record %d: %w", i, err)
		}
	}
	return nil
}

// check is the part of leaf.check that needs only the number of large values.
func (p page) check(larges int) error {
	if len(p) < pageHead || len(p) > maxPage*2 || p.index(p.count())+p.used() > len(p) || p.dead() > 0 {
		return fmt.Errorf("page of %d bytes with a wrong head", len(p))
	}
	refs, used := 0, 0
	for i := range p.count() {
		distance := p.distance(i)
		if distance <= used || distance > p.used() {
			return fmt.Errorf("record %d begins at a wrong offset", i)
		}
		b := p[len(p)-distance:]
		if err := checkRecord(b); err != nil {
			return fmt.Errorf("record %d: %w", i, err)
		}
		at := layoutOf(b)
		used += at.size
		if distance != used {
			return fmt.Errorf("record %d does not end where the one before begins", i)
		}
		if holdsLarge(b) {
			if int(binary.LittleEndian.Uint16(b[at.value:])) != refs || refs == larges {
				return fmt.Errorf("record %d refers to a value that is not there", i)
			}
			refs++
		}
	}
	if refs != larges || used != p.used() {
		return fmt.Errorf("%d records refer to %d large values and take %d of %d bytes",
			refs, larges, used, p.used())
	}
	return nil
}

// check returns an error if the large value does not need to be outside the page, or if the key
// is stored twice or not at all. inlineKey is the length of the key in the page.
func (l *large) check(inlineKey int) error {
	if (len(l.key) > maxInline) != (l.key != nil) || l.key != nil && inlineKey > 0 {
		return errors.New("its key is stored in the wrong place")
	}
	if l.key == nil && l.blob != nil && l.blob.length <= maxInline {
		return errors.New("it is not large")
	}
	return nil
}
