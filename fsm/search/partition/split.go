package partition

import (
	"cmp"
	"encoding/binary"
	"iter"
	"math"
	"slices"

	"redoubt/fsm/search/vector"
)

// split gives a full partition two successors, and lets it drain.
func (x *Index) split(p number) {
	const maxSamples = 320
	var samples [][]byte
	every, slot := 1+x.slots(p)/maxSamples, 0
	for _, block := range x.blocks(p) {
		for posting := range slices.Chunk(block, x.postingBytes) {
			if slot%every == 0 {
				samples = append(samples, posting)
			}
			slot++
		}
	}
	middle := x.centreOfPartition(p).floats()
	a, b := x.twoMeans(samples)
	for i := range middle {
		a[i], b[i] = a[i]+middle[i], b[i]+middle[i]
	}
	successor := x.addCentre(a)
	x.addCentre(b)
	x.beginDrain(p, successor)
}

// twoMeans divides postings into two groups, and returns their means relative to the centre. Each group has at least
// 30 %. The signs stand in for the vectors: their errors cancel in a mean, and no document is read.
func (x *Index) twoMeans(postings [][]byte) (a, b []float32) {
	const rounds = 5
	type member struct {
		posting []byte
		side    float32 // above 0: nearer to b
	}
	n := len(postings)
	members := make([]member, n)
	for i := range members {
		members[i].posting = postings[i]
	}
	mean := func(group []member) []float32 {
		x.Count(len(group) * x.dimensions / 64)
		x.Allocate(8 * x.dimensions)
		sum := make([]float32, x.dimensions)
		for _, m := range group {
			addSigns(sum, m.posting[signsAt:], floatAt(m.posting, factorAt)/float32(len(group)))
		}
		return sum
	}
	a, b = mean(members[:1]), mean(members[n/2:n/2+1])
	direction := make([]int8, x.dimensions)
	for range rounds {
		from, to := x.centreOf(encodeCentre(a)), x.centreOf(encodeCentre(b))
		unit, sum := roundedDifference(direction, b, from, distance(b, from))
		cut := 0
		for i, m := range members {
			product := float32(2*signSum(m.posting[signsAt:], direction)-sum) * unit
			members[i].side = float32(floatAt(m.posting, factorAt)*product) - (to.squares-from.squares)/2
			if members[i].side < 0 {
				cut++
			}
		}
		slices.SortStableFunc(members, func(p, q member) int { return cmp.Compare(p.side, q.side) })
		cut = min(max(cut, n*3/10), n*7/10)
		a, b = mean(members[:cut]), mean(members[cut:])
	}
	return a, b
}

// addSigns adds a magnitude with each of the signs to sum.
func addSigns(sum []float32, signs []byte, magnitude float32) {
	bySign := [2]float32{-magnitude, magnitude}
	for first := 0; first < len(sum); first += vector.GroupDimensions {
		group := (*[vector.GroupDimensions]float32)(sum[first:])
		for j, bits := range (*[lanes]byte)(signs[first/8:]) {
			for b := range 8 {
				group[b*lanes+j] += bySign[bits>>b&1]
			}
		}
	}
}

// beginDrain does nothing for a partition without a centre, or one that drains already.
func (x *Index) beginDrain(p, successor number) {
	if value, found := x.items.Item(nameOf(centreItem, p)); found {
		x.items.SetItem(nameOf(drainingItem, p), binary.LittleEndian.AppendUint32(slices.Clone(value), uint32(successor)))
		x.items.RemoveItem(nameOf(centreItem, p))
	}
}

// dissolveIfSmall takes the number of postings. It keeps the last partition unless that is empty.
func (x *Index) dissolveIfSmall(p number, slots int) {
	if slots == 0 {
		x.items.RemoveItem(nameOf(centreItem, p))
	} else if slots < x.maxSlots()/8 && x.count(centreItem) > 1 {
		x.beginDrain(p, 0)
	}
}

// IsDraining reports whether Drain has work.
func (x *Index) IsDraining() bool { return x.count(drainingItem) > 0 }

// Drain moves some vectors out of a partition that drains. read yields the blobs of labels, in their order. These are
// sorted. Drain splits no partition, so it comes to an end.
func (x *Index) Drain(read func(labels []Label) iter.Seq[[]byte]) {
	const movedSlots = 64
	first, _ := x.span(drainingItem)
	var p, successor number
	var middle []float32
	for name, value := range x.items.Items(first, first+1) {
		p, middle = numberAt(name), x.centreOf(value).floats()
		successor = number(binary.LittleEndian.Uint32(value[len(value)-4:]))
	}
	var labels []Label
	slots := x.slots(p)
	for slots > 0 && len(labels) < movedSlots {
		name := x.blockName(p, slots-1)
		block, _ := x.items.Item(name)
		for posting := range slices.Chunk(block, x.postingBytes) {
			labels, slots = append(labels, labelOf(posting)), slots-1
		}
		x.items.RemoveItem(name)
	}
	if len(labels) > 0 {
		slices.SortFunc(labels, func(a, b Label) int { return cmp.Or(cmp.Compare(a.ID, b.ID), cmp.Compare(a.Part, b.Part)) })
		x.move(labels, read(labels), x.neighbours(middle))
	}
	if slots > 0 {
		return
	}
	x.items.RemoveItem(nameOf(drainingItem, p))
	if successor != 0 {
		x.dissolveIfSmall(successor, x.slots(successor))
		x.dissolveIfSmall(successor+1, x.slots(successor+1))
	}
}

// neighbour is a partition that may take the members of one that drains.
type neighbour struct {
	number   number
	centre   centre
	slots    int
	postings []byte // that it gets
}

// neighbours returns the nearest partitions that do not drain. It adds one if there is none.
func (x *Index) neighbours(v []float32) (list []neighbour) {
	const most = 32
	if x.count(centreItem) == 0 {
		x.addCentre(v)
	}
	from, to := x.span(centreItem)
	for p := range x.byDistance(v, from, to, false) {
		list = append(list, neighbour{number: p, centre: x.centreOfPartition(p), slots: x.slots(p)})
		if len(list) == most {
			break
		}
	}
	return list
}

// move gives each vector to its nearest neighbour. One that is nearly full comes last: otherwise many equal vectors
// would all go to one partition, which would split again at once.
func (x *Index) move(labels []Label, blobs iter.Seq[[]byte], neighbours []neighbour) {
	fullBytes := x.maxSlots() * 7 / 8 * x.postingBytes
	for blob := range blobs {
		v := x.rotate(blob, x.space.Length(blob))
		x.Count(len(neighbours) * x.dimensions / 1024)
		var best *neighbour
		least := math.Inf(1)
		for i := range neighbours {
			n := &neighbours[i]
			d := float64(distance(v, n.centre))
			if n.slots*x.postingBytes+len(n.postings) >= fullBytes {
				d = (d + 1) * math.MaxFloat32
			}
			if d < least {
				best, least = n, d
			}
		}
		best.postings = append(best.postings, x.encode(labels[0], v, best.centre)...)
		labels = labels[1:]
	}
	if len(labels) > 0 {
		panic("partition: a posting has no vector")
	}
	for _, n := range neighbours {
		x.push(n.number, n.slots, n.postings)
	}
}
