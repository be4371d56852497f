package tdigest

import (
	"cmp"
	"math"
	"slices"

	"redoubt/fsm/command"
	"redoubt/fsm/datatype"
	"redoubt/resp"
)

// The texts of errors are those of RedisBloom.
const (
	errKeyword  = "ERR T-Digest: wrong keyword"
	errOverflow = "ERR T-Digest: overflow detected"
)

const defaultCompression = 100

func existing[V datatype.Value](c datatype.Call, v V) V {
	c.RefuseIf(!v.Exists(), "ERR T-Digest: key does not exist")
	return v
}

func indexOf(args [][]byte, option string) int {
	return slices.IndexFunc(args, func(arg []byte) bool { return command.OptionIs(arg, option) })
}

func parseCompression(c datatype.Call, arg []byte) int64 {
	n := c.Integer(arg, "ERR T-Digest: error parsing compression parameter")
	c.RefuseIf(n <= 0, "ERR T-Digest: compression parameter needs to be a positive integer")
	return n
}

// parseAll parses the arguments after the key.
func parseAll[T any](c datatype.Call, parse func(arg []byte) T) []T {
	args := c.Args()[2:]
	c.Allocate(len(args) * centroidBytes) // no T is larger
	all := make([]T, len(args))
	for i, arg := range args {
		all[i] = parse(arg)
	}
	return all
}

func create(c datatype.Call) {
	args, compression := c.Args(), int64(defaultCompression)
	c.RefuseIf(len(args) != 2 && len(args) != 4, resp.WrongArity("tdigest.create"))
	e := c.Edit(args[1])
	c.RefuseIf(e.Exists(), "ERR T-Digest: key already exists")
	if len(args) == 4 {
		c.RefuseIf(indexOf(args[2:], "compression") < 0, errKeyword)
		compression = parseCompression(c, args[3])
	}
	c.RefuseIf(compression > maxCompression, "ERR T-Digest: allocation failed")
	d := emptyDigest(int(compression))
	d.write(e, 0)
	c.OK()
}

func reset(c datatype.Call) {
	e := existing(c, c.Edit(c.Args()[1]))
	d := emptyDigest(readHead(e).compression)
	d.write(e, 0)
	c.OK()
}

// add reads the stored centroids only if a compression is due.
func add(c datatype.Call) {
	e := existing(c, c.Edit(c.Args()[1]))
	observations := parseAll(c, func(arg []byte) centroid {
		x := c.Float(arg, "ERR T-Digest: error parsing val parameter")
		c.RefuseIf(math.IsInf(x, 0), "ERR T-Digest: val parameter needs to be a finite number")
		return centroid{x, 1}
	})
	d, kept := digest{head: readHead(e)}, centroidCount(e)
	c.RefuseIf(d.weight+float64(len(observations)) > maxWeight, errOverflow)
	if kept+len(observations) >= capacity(d.compression) {
		c.Allocate(e.Len())
		d, kept = readDigest(e), 0
	}
	d.add(c, observations)
	d.write(e, kept)
	c.OK()
}

// merge reads all sources before it changes the destination, which may be one of them.
func merge(c datatype.Call) {
	keys, compression, overrides := mergeArguments(c)
	destination := c.Read(c.Args()[1])
	c.Allocate(16 * len(keys))
	sources := make([]datatype.Value, 0, 1+len(keys))
	if destination.Exists() && !overrides {
		sources = append(sources, destination)
		compression = cmp.Or(compression, int64(readHead(destination).compression))
	}
	highest := 0
	for _, key := range keys {
		v := existing(c, c.Read(key))
		sources = append(sources, v)
		highest = max(highest, readHead(v).compression)
	}
	c.RefuseIf(compression > maxCompression, "ERR T-Digest: allocation of destination digest failed")

	d := emptyDigest(cmp.Or(int(compression), highest))
	for _, v := range sources {
		source := compressed(c, v)
		c.RefuseIf(d.weight+source.weight > maxWeight, errOverflow)
		if source.weight > 0 { // the centroids of a restored digest may lack its ends
			d.include(source.min)
			d.include(source.max)
		}
		d.countAndCompress(c)
		d.add(c, source.centroids)
	}
	e := c.Edit(c.Args()[1])
	d.write(e, 0)
	e.RemoveExpiry() // as in RedisBloom
	c.OK()
}

// mergeArguments returns the compression 0 if there is none. It ignores unknown options beside a known one, as
// RedisBloom does.
func mergeArguments(c datatype.Call) (keys [][]byte, compression int64, overrides bool) {
	n, rest := c.Integer(c.Args()[2], "ERR T-Digest: error parsing numkeys"), c.Args()[3:]
	c.RefuseIf(n <= 0, "ERR T-Digest: numkeys needs to be a positive integer")
	c.RefuseIf(n > int64(len(rest)), resp.WrongArity("tdigest.merge"))
	keys, options := rest[:n], rest[n:]
	if i := indexOf(options, "compression"); i >= 0 {
		c.RefuseIf(i+1 == len(options), resp.WrongArity("tdigest.merge"))
		compression = parseCompression(c, options[i+1])
	}
	overrides = indexOf(options, "override") >= 0
	c.RefuseIf(len(options) > 0 && compression == 0 && !overrides, errKeyword)
	return keys, compression, overrides
}

// compressed returns a compressed copy of a value.
func compressed(c datatype.Counter, v datatype.Value) digest {
	c.Allocate(v.Len())
	d := readDigest(v)
	d.countAndCompress(c)
	return d
}

func read(c datatype.Call) datatype.Value { return existing(c, c.Read(c.Args()[1])) }

func minimum(c datatype.Call) {
	h := readHead(read(c))
	c.Double(h.unlessEmpty(h.min))
}

func maximum(c datatype.Call) {
	h := readHead(read(c))
	c.Double(h.unlessEmpty(h.max))
}

func (h *head) unlessEmpty(x float64) float64 {
	if h.weight == 0 {
		return math.NaN()
	}
	return x
}

// estimateEach replies an array with an estimate for each argument after the key.
func estimateEach(c datatype.Call, parse func(arg []byte) float64, reply func(d *digest, x float64)) {
	const centroidsPerStep = 16
	v := read(c)
	arguments := parseAll(c, parse)
	d := compressed(c, v)
	c.Array(len(arguments))
	for _, x := range arguments {
		c.Count(1 + len(d.centroids)/centroidsPerStep)
		reply(&d, x)
	}
}

func isQuantile(q float64) bool { return q >= 0 && q <= 1 }

func quantile(c datatype.Call) {
	parse := func(arg []byte) float64 {
		q := c.Float(arg, "ERR T-Digest: error parsing quantile")
		c.RefuseIf(!isQuantile(q), "ERR T-Digest: quantile should be in [0,1]")
		return q
	}
	estimateEach(c, parse, func(d *digest, q float64) { c.Double(d.quantile(q)) })
}

func cdf(c datatype.Call) {
	parse := func(arg []byte) float64 { return c.Float(arg, "ERR T-Digest: error parsing cdf") }
	estimateEach(c, parse, func(d *digest, x float64) { c.Double(d.cdf(x)) })
}

func rank(c datatype.Call)        { replyRanks(c, (*digest).rank) }
func reverseRank(c datatype.Call) { replyRanks(c, (*digest).reverseRank) }

func replyRanks(c datatype.Call, rankOf func(d *digest, x float64) float64) {
	parse := func(arg []byte) float64 { return c.Float(arg, "ERR T-Digest: error parsing value") }
	estimateEach(c, parse, func(d *digest, x float64) { c.Int(int64(rankOf(d, x))) })
}

func byRank(c datatype.Call)        { replyValues(c, (*digest).byRank) }
func byReverseRank(c datatype.Call) { replyValues(c, (*digest).byReverseRank) }

func replyValues(c datatype.Call, valueOf func(d *digest, rank float64) float64) {
	parse := func(arg []byte) float64 {
		n := c.Integer(arg, "ERR T-Digest: error parsing rank")
		c.RefuseIf(n < 0, "ERR T-Digest: rank needs to be non negative")
		return float64(n)
	}
	estimateEach(c, parse, func(d *digest, rank float64) { c.Double(d.unlessEmpty(valueOf(d, rank))) })
}

func trimmedMean(c datatype.Call) {
	v := read(c)
	low := c.Float(c.Args()[2], "ERR T-Digest: error parsing low_cut_percentile")
	high := c.Float(c.Args()[3], "ERR T-Digest: error parsing high_cut_percentile")
	c.RefuseIf(!isQuantile(low) || !isQuantile(high),
		"ERR T-Digest: low_cut_percentile and high_cut_percentile should be in [0,1]")
	c.RefuseIf(low >= high, "ERR T-Digest: low_cut_percentile should be lower than high_cut_percentile")
	d := compressed(c, v)
	c.Double(d.trimmedMean(low, high))
}

func info(c datatype.Call) {
	const headSize = 80 // in RedisBloom, which allocates the whole capacity
	v := read(c)
	h := readHead(v)
	field := func(name string, value int64) {
		c.Simple(name)
		c.Int(value)
	}
	c.Map(9)
	field("Compression", int64(h.compression))
	field("Capacity", int64(capacity(h.compression)))
	field("Merged nodes", int64(h.merged))
	field("Unmerged nodes", int64(centroidCount(v)-h.merged))
	field("Merged weight", int64(h.mergedWeight))
	field("Unmerged weight", int64(h.weight-h.mergedWeight))
	field("Observations", int64(h.weight))
	field("Total compressions", h.compressions)
	field("Memory usage", int64(headSize+capacity(h.compression)*centroidBytes))
}
