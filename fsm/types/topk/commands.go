package topk

import (
	"cmp"
	"math"
	"math/bits"
	"slices"

	"redoubt/fsm/command"
	"redoubt/fsm/datatype"
	"redoubt/resp"
)

// The texts of errors are those of RedisBloom, with all their blanks.
const (
	errDecay     = "TopK: invalid decay value. must be '<= 1' & '> 0'"
	errIncrement = "TopK: increment must be an integer greater or equal to 0" +
		"                            and smaller or equal to 100,000"
)

const maxIncrement = 100_000

func isDecay(decay float64) bool { return decay > 0 && decay <= 1 }

func reserve(c datatype.Call) {
	args := c.Args()
	c.RefuseIf(len(args) != 3 && len(args) != 6, resp.WrongArity("topk.reserve"))
	e := c.Edit(args[1])
	c.RefuseIf(e.Exists(), "TopK: key already exists")
	s := settings{k: size(c, args[2], "TopK: invalid k"), width: 8, depth: 7, decay: 0.9}
	if len(args) == 6 {
		s.width = size(c, args[3], "TopK: invalid width")
		s.depth = size(c, args[4], "TopK: invalid depth")
		s.decay = c.Float(args[5], errDecay)
		c.RefuseIf(!isDecay(s.decay), errDecay)
	}
	c.RefuseIf(!s.fits(), "ERR Insufficient memory to create topk data structure")
	c.Allocate(s.buckets().bytes() + s.heap().bytes()) // a sketch without room fails before its first part

	writeHead(e, s, 0)
	s.buckets().fill(e, func(b []byte, _ int) []byte { return bucket{}.appendTo(b) })
	s.heap().fill(e, func(b []byte, i int) []byte { return entry{slot: i}.appendTo(b) })
	c.OK()
}

func size(c datatype.Call, arg []byte, errText string) int {
	n := c.Integer(arg, errText)
	c.RefuseIf(n < 1 || n > math.MaxUint32, errText)
	return int(n)
}

func existing(c datatype.Call, v datatype.Value) sketch {
	c.RefuseIf(!v.Exists(), "TopK: key does not exist")
	return readSketch(v)
}

func read(c datatype.Call) sketch { return existing(c, c.Read(c.Args()[1])) }

func edit(c datatype.Call) editor {
	e := c.Edit(c.Args()[1])
	return editor{existing(c, e), cursor{edit: e}, c}
}

func add(c datatype.Call) {
	s, items := edit(c), c.Args()[2:]
	c.Array(len(items))
	for _, item := range items {
		s.addAndReply(item, 1)
	}
	s.finish()
}

// incrBy counts the items before a wrong increment, as RedisBloom does.
func incrBy(c datatype.Call) {
	pairs := c.Args()[2:]
	c.RefuseIf(len(pairs)%2 != 0, resp.WrongArity("topk.incrby"))
	s := edit(c)
	c.Allocate(4 * len(pairs) / 2)
	increments := make([]uint32, 0, len(pairs)/2)
	for pair := range slices.Chunk(pairs, 2) {
		n, ok := resp.ParseInt(pair[1])
		if !ok || n < 0 || n > maxIncrement {
			break
		}
		increments = append(increments, uint32(n))
	}
	c.Array(min(len(increments)+1, len(pairs)/2))
	for i, increment := range increments {
		s.addAndReply(pairs[2*i], increment)
	}
	if len(increments) < len(pairs)/2 {
		c.Error(errIncrement)
		c.Propagate(c.Args()[1 : 2+2*len(increments)]) // RedisBloom would send an incomplete reply
	}
	if len(increments) > 0 {
		s.finish()
	}
}

func (s *editor) addAndReply(item []byte, increment uint32) {
	if expelled, ok := s.add(item, increment); ok {
		s.call.Bulk(expelled)
	} else {
		s.call.Null()
	}
}

func query(c datatype.Call) {
	s, items := read(c), c.Args()[2:]
	c.Array(len(items))
	for _, item := range items {
		_, isListed := s.find(item, hash(c, item, fingerprintSeed))
		c.Bool(isListed)
	}
}

func count(c datatype.Call) {
	s, items := read(c), c.Args()[2:]
	c.Array(len(items))
	for _, item := range items {
		c.Int(int64(s.estimate(c, item)))
	}
}

// list accepts each abbreviation of its option, as RedisBloom does.
func list(c datatype.Call) {
	const option = "withcount"
	args := c.Args()
	c.RefuseIf(len(args) > 3, resp.WrongArity("topk.list"))
	hasCounts := len(args) == 3
	if hasCounts {
		c.RefuseIf(!command.OptionIs(args[2], option[:min(len(args[2]), len(option))]), "WITHCOUNT keyword expected")
	}
	s := read(c)
	entries := s.ranking(c)
	if hasCounts {
		c.Array(2 * len(entries))
	} else {
		c.Array(len(entries))
	}
	for _, e := range entries {
		c.Bulk(s.nameOf(e))
		if hasCounts {
			c.Int(int64(e.count))
		}
	}
}

// ranking returns the entries that have a count, the highest first.
func (s *sketch) ranking(c datatype.Call) []entry {
	const comparisonsPerStep = 4
	c.Allocate(s.heap().bytes())
	entries := make([]entry, 0, s.k)
	for _, e := range s.entries() {
		if e.count > 0 {
			entries = append(entries, e)
		}
	}
	c.Count(len(entries) * bits.Len(uint(len(entries))) / comparisonsPerStep)
	slices.SortStableFunc(entries, func(a, b entry) int { return cmp.Compare(b.count, a.count) })
	return entries
}

func info(c datatype.Call) {
	s := read(c)
	c.Map(4)
	c.Simple("k")
	c.Int(int64(s.k))
	c.Simple("width")
	c.Int(int64(s.width))
	c.Simple("depth")
	c.Int(int64(s.depth))
	c.Simple("decay")
	c.Double(s.decay)
}
