package cms

import (
	"bytes"
	"encoding/binary"
	"slices"

	"redoubt/fsm/command"
	"redoubt/fsm/datatype"
)

const errOverflow = "CMS: MERGE overflow"

// merge computes each piece of the result twice. The first pass only looks for an overflow, which must change nothing.
// A whole result in memory would save that pass, but a sketch may be much larger than the memory for a command.
func merge(c datatype.Call) {
	keys, weights := mergeArguments(c)
	e := c.Edit(c.Args()[1])
	h := headOf(c, e)
	sources := readSources(c, e, keys, weights)

	total := int64(0)
	for _, s := range sources {
		total = addProduct(c, total, s.total, s.weight)
	}
	c.RefuseIf(total < 0, errOverflow)
	m := newMerger(c, sources, min(h.tableBytes(), pieceBytes))
	for at := headBytes; at < e.Len(); at += pieceBytes {
		m.addUp(at)
	}

	h.writeTotal(e, total)
	for at := headBytes; at < e.Len(); at += pieceBytes {
		if piece := m.addUp(at); !bytes.Equal(piece, m.read(e, at)) {
			e.Write(at, piece)
		}
	}
	c.OK()
}

// mergeArguments must come before the first access to a key. With a wrong number of keys, the engine has found no keys,
// and so it has checked no rights.
func mergeArguments(c datatype.Call) (keys, weights [][]byte) {
	count := int(c.Integer(c.Args()[2], "CMS: invalid numkeys"))
	c.RefuseIf(count < 1, "CMS: Number of keys must be positive")
	args := c.Args()[3:]
	i := slices.IndexFunc(args, func(arg []byte) bool { return command.OptionIs(arg, "weights") })
	if i < 0 {
		c.RefuseIf(len(args) != count, "CMS: wrong number of keys")
		return args, nil
	}
	keys, weights = args[:i], args[i+1:]
	c.RefuseIf(len(keys) != count || len(weights) != count, "CMS: wrong number of keys/weights")
	return keys, weights
}

type source struct {
	value         datatype.Value
	total, weight int64
}

func readSources(c datatype.Call, destination datatype.Value, keys, weights [][]byte) []source {
	const sourceBytes = 32
	c.Allocate(sourceBytes * len(keys))
	sources := make([]source, len(keys))
	want := readHead(destination)
	for i, key := range keys {
		weight := int64(1)
		if weights != nil {
			weight = c.Integer(weights[i], "CMS: invalid weight value")
		}
		v := destination // a second value of its key would not survive the first write
		if !bytes.Equal(key, c.Args()[1]) {
			v = c.Read(key)
		}
		h := headOf(c, v)
		c.RefuseIf(h.width != want.width || h.depth != want.depth, "CMS: width/depth is not equal")
		sources[i] = source{v, h.total, weight}
	}
	return sources
}

// addProduct returns sum + n*weight, or refuses an overflow. n is not negative.
func addProduct(c datatype.Call, sum, n, weight int64) int64 {
	product := n * weight
	if n > 0 && product/n != weight || (sum+product > sum) != (product > 0) {
		c.Refuse(errOverflow)
	}
	return sum + product
}

// pieceBytes is how much of a sketch a merger handles at a time.
const pieceBytes = 4 << 10

// merger has the memory for one piece.
type merger struct {
	call          datatype.Call
	sources       []source
	input, output []byte
	sums          []int64 // they may leave the range of a counter until the last source
}

func newMerger(c datatype.Call, sources []source, length int) *merger {
	c.Allocate(4 * length)
	return &merger{c, sources, make([]byte, length), make([]byte, length), make([]int64, length/counterBytes)}
}

// read returns a piece of a sketch, which is valid until the next call.
func (m *merger) read(v datatype.Value, at int) []byte {
	piece := m.input[:min(pieceBytes, v.Len()-at)]
	v.ReadAt(piece, at)
	return piece
}

// addUp returns a piece of the result, which is valid until the next call.
func (m *merger) addUp(at int) []byte {
	const countersPerStep = 16
	sums := m.sums
	clear(sums)
	for _, s := range m.sources {
		counters := m.read(s.value, at)
		sums = sums[:len(counters)/counterBytes]
		m.call.Count(1 + len(sums)/countersPerStep)
		for i := range sums {
			counter := binary.LittleEndian.Uint32(counters[i*counterBytes:])
			sums[i] = addProduct(m.call, sums[i], int64(counter), s.weight)
		}
	}
	m.call.RefuseIf(slices.Min(sums) < 0 || slices.Max(sums) > maxCounter, errOverflow)
	piece := m.output[:0]
	for _, sum := range sums {
		piece = binary.LittleEndian.AppendUint32(piece, uint32(sum))
	}
	return piece
}
