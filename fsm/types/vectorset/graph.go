package vectorset

import (
	"cmp"
	"iter"
	"math"
	"slices"

	"redoubt/fsm/datatype"
	"redoubt/fsm/murmur"
)

// graph has the links that Redis needs in its RDB form (HNSW; Malkov and Yashunin, 2016). It lives only while that
// form is written.
//
// The index cannot give these links. Those between nearest neighbours never leave a cluster, and they would depend on
// the history of the value. So the nodes are added in a shuffled order, and the early ones get the long links. No link
// is ever removed, so all are reciprocal.
type graph struct {
	datatype.Counter
	format
	points []point     // by node
	nodes  []int32     // in the order of the IDs
	layers [][][]int32 // the links of each node; a layer has the first quarter of the nodes of the one below

	// Memory for one walk.
	visits []int32 // by node, the last walk that has met it
	walk   int32
	beam   []stop
}

// stop is a node that a walk has met.
type stop struct {
	node     int32
	distance float32
	isLeft   bool // its links have been followed
}

func (s stop) compare(distance float32) int { return cmp.Compare(s.distance, distance) }

const (
	newLinks  = 16  // of a new node in each of its layers
	mostLinks = 128 // a node with so many is not chosen
	beamWidth = 64
)

// canLink reports whether Save builds a graph.
func (s set) canLink() bool {
	const (
		distancesPerNode = 1200
		maxSteps         = 100_000_000 // about 10 s, in which an export sends nothing; its client waits for 30 s
	)
	size := s.count(elementItem)
	steps := size * distancesPerNode * s.distanceSteps()
	return steps <= maxSteps && s.CanAfford(steps, s.graphBytes(size))
}

func (f format) graphBytes(size int) int {
	const nodeBytes = 400 // its links with their spare room, and its places in the lists
	return size * (nodeBytes + f.codeBytes())
}

// newGraph copies the codes of the points.
func newGraph(c datatype.Counter, f format, size int, points iter.Seq[point]) *graph {
	c.Allocate(f.graphBytes(size))
	g := &graph{Counter: c, format: f, points: make([]point, size), visits: make([]int32, size)}
	g.nodes = make([]int32, size)
	for i := range g.nodes {
		j := murmur.Sum64(nil, uint64(i)) % uint64(i+1)
		g.nodes[i], g.nodes[j] = g.nodes[j], int32(i)
	}
	rank, codes := 0, make([]byte, 0, size*f.codeBytes())
	for p := range points {
		codes = append(codes, p.code...)
		p.code = codes[len(codes)-len(p.code):]
		g.points[g.nodes[rank]] = p
		rank++
	}
	for n := size; n > 0; n /= 4 {
		g.layers = append(g.layers, make([][]int32, n))
	}
	for node := 1; node < size; node++ {
		nearest := int32(0)
		for _, layer := range slices.Backward(g.layers) {
			if node < len(layer) {
				nearest = g.approach(layer, int32(node), nearest, beamWidth)
				g.link(layer, int32(node))
			} else {
				nearest = g.approach(layer, int32(node), nearest, 1)
			}
		}
	}
	return g
}

func (g *graph) between(a, b int32) float32 {
	g.Count(g.distanceSteps())
	if d := g.distance(g.points[a], g.points[b]); !math.IsNaN(float64(d)) {
		return d
	}
	return math.MaxFloat32
}

// approach walks from a node towards the target. It leaves the nearest nodes in the beam, and returns the first.
func (g *graph) approach(layer [][]int32, target, from int32, width int) int32 {
	g.walk++
	g.visits[from], g.beam = g.walk, append(g.beam[:0], stop{node: from, distance: g.between(target, from)})
	for next := 0; next < len(g.beam); next++ {
		if g.beam[next].isLeft {
			continue
		}
		g.beam[next].isLeft = true
		for _, node := range layer[g.beam[next].node] {
			if g.visits[node] == g.walk {
				continue
			}
			g.visits[node] = g.walk
			d := g.between(target, node)
			if len(g.beam) == width && d >= g.beam[width-1].distance {
				continue
			}
			at, _ := slices.BinarySearchFunc(g.beam, d, stop.compare)
			g.beam = slices.Insert(g.beam[:min(len(g.beam), width-1)], at, stop{node: node, distance: d})
			next = min(next, at-1)
		}
	}
	return g.beam[0].node
}

// link joins a node with some of the beam. It prefers those in new directions, which no earlier link is nearer to.
func (g *graph) link(layer [][]int32, node int32) {
	chosen := make([]int32, 0, 2*newLinks)
	for _, needsNewDirection := range []bool{true, false} {
		for _, s := range g.beam {
			isNearer := func(other int32) bool { return g.between(other, s.node) <= s.distance }
			if len(chosen) < newLinks && len(layer[s.node]) < mostLinks && !slices.Contains(chosen, s.node) &&
				(!needsNewDirection || !slices.ContainsFunc(chosen, isNearer)) {
				chosen = append(chosen, s.node)
			}
		}
	}
	if len(chosen) == 0 { // very many vectors are equal
		chosen = append(chosen, node-1)
	}
	layer[node] = chosen
	for _, other := range chosen {
		layer[other] = append(layer[other], node)
	}
}

// appendLinks appends what Redis calls the parameters of a node, all but the last. IDs begin at 1. They have Redis's
// first version, for which it finds the worst link of each node by itself.
func (g *graph) appendLinks(numbers []uint64, rank, m int) []uint64 {
	node, top := int(g.nodes[rank]), 0
	for top+1 < len(g.layers) && node < len(g.layers[top+1]) {
		top++
	}
	numbers = append(numbers, uint64(node)+1, uint64(top))
	for _, layer := range g.layers[:top+1] {
		numbers = append(numbers, uint64(len(layer[node])), uint64(max(len(layer[node]), m)))
		for _, other := range layer[node] {
			numbers = append(numbers, uint64(other)+1)
		}
	}
	return numbers
}
