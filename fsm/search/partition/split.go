package partition

import (
	"cmp"
	"encoding/binary"
	"iter"
	"math"
	"slices"
)

// IsDraining reports whether Drain has work.
func (x *Index) IsDraining() bool { return x.count(drainingItem)+x.count(fullItem) > 0 }

// Drain moves some vectors out of a partition that drains. If there is none, it splits one that is full. read yields
// the blobs of labels, in their order. These are sorted.
//
// It comes to an end: only a successor becomes full by it, and that has at most three quarters of its parent.
func (x *Index) Drain(read func(labels []Label) iter.Seq[[]byte]) {
	const movedSlots = 64
	first, end := x.span(drainingItem)
	if first == end {
		x.split(read)
		return
	}
	var d drain
	for name, value := range x.items.Items(first, first+1) {
		d = drainOf(name, value)
	}
	x.move(d, x.take(d.number, movedSlots, read))
}

// drain is a partition that takes no new vectors.
type drain struct {
	number    number
	successor number // the first of two; 0: it dissolves
	slots     int    // that it had when it began to drain
}

func drainOf(name, value []byte) drain {
	tail := value[len(value)-8:]
	return drain{numberAt(name), number(binary.LittleEndian.Uint32(tail)), int(binary.LittleEndian.Uint32(tail[4:]))}
}

// beginDrain does nothing for a partition without a centre, or one that drains already.
func (x *Index) beginDrain(d drain) {
	if value, found := x.items.Item(nameOf(centreItem, d.number)); found {
		value = binary.LittleEndian.AppendUint32(slices.Clone(value), uint32(d.successor))
		x.items.SetItem(nameOf(drainingItem, d.number), binary.LittleEndian.AppendUint32(value, uint32(d.slots)))
		x.items.RemoveItem(nameOf(centreItem, d.number))
	}
}

// noteSize lets a partition split, dissolve or vanish if it has so many postings. The last one does not dissolve.
func (x *Index) noteSize(p number, slots int) {
	switch maxSlots := x.maxSlots(); {
	case p < firstRegular:
	case slots == 0:
		x.items.RemoveItem(nameOf(centreItem, p))
	case slots < maxSlots/8 && x.count(centreItem) > 1:
		x.beginDrain(drain{number: p})
	case slots > maxSlots:
		x.items.SetItem(nameOf(fullItem, p), nil)
	}
}

// split gives the first full partition two successors, and moves the members from which it has made their centres.
//
// It needs their vectors. The signs would give nearly the same means. But the errors of a code are only random if its
// centre does not depend on the signs of the rotation.
func (x *Index) split(read func(labels []Label) iter.Seq[[]byte]) {
	const sampleSlots, minSampleSlots, maxSampleBytes = 288, 32, 2 << 20
	var d drain
	first, _ := x.span(fullItem)
	for name := range x.items.Items(first, first+1) {
		d.number = numberAt(name)
	}
	x.items.RemoveItem(nameOf(fullItem, d.number))
	d.slots = x.slots(d.number)
	if _, hasCentre := x.items.Item(nameOf(centreItem, d.number)); !hasCentre || d.slots <= x.maxSlots() {
		return
	}
	members := x.take(d.number, min(sampleSlots, max(minSampleSlots, maxSampleBytes/(4*x.dimensions))), read)
	a, b := x.twoMeans(members)
	d.successor = x.addCentre(a)
	x.addCentre(b)
	x.beginDrain(d)
	x.move(d, members)
}

// member is a rotated vector on its way to another partition.
type member struct {
	Label
	vector []float32
	side   float32 // for twoMeans
}

// take removes the last blocks of a partition, with about so many postings. Their homes stay.
func (x *Index) take(p number, most int, read func(labels []Label) iter.Seq[[]byte]) (members []member) {
	var labels []Label
	for slots := x.slots(p); slots > 0 && len(labels) < most; {
		name := x.blockName(p, slots-1)
		block, _ := x.items.Item(name)
		for posting := range slices.Chunk(block, x.postingBytes) {
			labels, slots = append(labels, labelOf(posting)), slots-1
		}
		x.items.RemoveItem(name)
	}
	slices.SortFunc(labels, func(a, b Label) int {
		return cmp.Or(cmp.Compare(a.ID, b.ID), cmp.Compare(a.Part, b.Part))
	})
	for blob := range read(labels) {
		x.Allocate(4 * x.dimensions)
		v := slices.Clone(x.rotate(blob, x.space.Length(blob)))
		members = append(members, member{Label: labels[len(members)], vector: v})
	}
	if len(members) < len(labels) {
		panic("partition: a posting has no vector")
	}
	return members
}

// twoMeans divides members into two groups, and returns their encoded centres. Each group has at least 30 %.
func (x *Index) twoMeans(members []member) (a, b []byte) {
	const rounds = 4
	n := len(members)
	a, b = x.centreOfGroup(members[:1]), x.centreOfGroup(members[n/2:n/2+1])
	for range rounds {
		cut := 0
		for i, m := range members {
			members[i].side = distance(m.vector, x.centreOf(a)) - distance(m.vector, x.centreOf(b))
			if members[i].side < 0 {
				cut++
			}
		}
		slices.SortStableFunc(members, func(p, q member) int { return cmp.Compare(p.side, q.side) })
		cut = min(max(cut, n*3/10), n*7/10)
		a, b = x.centreOfGroup(members[:cut]), x.centreOfGroup(members[cut:])
	}
	return a, b
}

func (x *Index) centreOfGroup(group []member) (encoded []byte) {
	x.Count((1 + len(group)) * x.dimensions / 64)
	x.Allocate(8 * x.dimensions)
	mean := slices.Clone(group[0].vector) // sums of the differences to it lose no digits
	sums := make([]float32, len(mean))
	for _, m := range group {
		for i, element := range m.vector[:len(sums)] {
			sums[i] += element - mean[i]
		}
	}
	for i := range mean {
		mean[i] += sums[i] / float32(len(group))
	}
	c, squares := x.centreOf(encodeCentre(mean, 0)), 0.0
	for _, m := range group {
		squares += float64(distance(m.vector, c))
	}
	return encodeCentre(mean, float32(math.Sqrt(squares/float64(len(group)))))
}

// target is a partition that may take the members of one that drains.
type target struct {
	number          number
	centre          centre
	slots, maxSlots int
	postings        []byte  // that it gets
	strayDistance   float32 // the greatest among them
}

// targetsOf returns the successors and the nearest other partitions that do not drain. It adds one if there is none.
func (x *Index) targetsOf(d drain) (targets []target) {
	const neighbours = 32
	middle := x.centreOfPartition(d.number).floats()
	if x.count(centreItem) == 0 {
		x.addCentre(encodeCentre(middle, 0))
	}
	from, to := x.span(centreItem)
	usualSlots, rank := x.maxSlots()*7/8, 0
	for p := range x.sorted(from, to, func(c centre) float32 { return distance(middle, c) }) {
		rank++
		maxSlots := usualSlots
		if d.successor != 0 && (p == d.successor || p == d.successor+1) {
			maxSlots = max(usualSlots, d.slots*3/4)
		} else if rank > neighbours {
			continue
		}
		c := x.centreOfPartition(p)
		targets = append(targets, target{number: p, centre: c, slots: x.slots(p), maxSlots: maxSlots})
	}
	return targets
}

// move gives each member to its nearest target. One that is nearly full comes last: otherwise many equal vectors would
// all go to one partition, which would split again at once. Then it ends the drain if nothing is left.
func (x *Index) move(d drain, members []member) {
	var targets []target
	if len(members) > 0 {
		targets = x.targetsOf(d)
	}
	for _, m := range members {
		x.Count(len(targets) * x.dimensions / 1024)
		var best *target
		least, nearest := math.Inf(1), math.Inf(1)
		for i := range targets {
			t := &targets[i]
			cost := float64(distance(m.vector, t.centre))
			nearest = min(nearest, cost)
			if t.slots+len(t.postings)/x.postingBytes >= t.maxSlots {
				cost = (cost + 1) * math.MaxFloat32
			}
			if cost < least {
				best, least = t, cost
			}
		}
		best.postings = append(best.postings, x.encode(m.Label, m.vector, best.centre)...)
		usual := min(float32(nearest), best.centre.radius*best.centre.radius)
		if far := distance(m.vector, best.centre); far > strayFactor*usual {
			best.strayDistance = max(best.strayDistance, far)
		}
	}
	for _, t := range targets {
		x.widen(t.number, t.strayDistance)
		x.push(t.number, t.slots, t.postings)
	}
	if x.slots(d.number) > 0 {
		return
	}
	x.items.RemoveItem(nameOf(drainingItem, d.number))
	if d.successor != 0 {
		x.noteSize(d.successor, x.slots(d.successor))
		x.noteSize(d.successor+1, x.slots(d.successor+1))
	}
}
