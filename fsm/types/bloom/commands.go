package bloom

import (
	"fmt"
	"slices"

	"redoubt/fsm/command"
	"redoubt/fsm/datatype"
	"redoubt/resp"
)

// The texts of errors are those of RedisBloom.
const (
	errFull     = "ERR non scaling filter is full"
	errNotFound = "ERR not found"
	errExists   = "ERR item exists"
	errTooLarge = "ERR Insufficient memory to create filter"
)

const (
	maxCapacity  = 1 << 30
	maxExpansion = 1 << 15
	maxErrorRate = 0.25 // a higher one is lowered to it
)

// settings describe a new filter.
type settings struct {
	errorRate           float64
	capacity, expansion int64
	isNonScaling        bool
}

func defaults() settings { return settings{errorRate: 0.01, capacity: 100, expansion: 2} }

// create writes an empty filter.
func (s settings) create(c datatype.Call, e datatype.Edit) head {
	h := head{options: exactSize | wideHashes, expansion: uint32(s.expansion)}
	errorRate := min(s.errorRate, maxErrorRate)
	if s.isNonScaling || s.expansion == 0 {
		h.options |= nonScaling
	} else {
		errorRate /= 2 // the later layers share the other half
	}
	c.RefuseIf(errorRate == 0, "ERR could not create filter")
	c.Count(newLayerSteps)
	h, ok := h.withLayer(uint64(s.capacity), errorRate)
	c.RefuseIf(!ok, errTooLarge)
	h.write(e)
	return h
}

// newLayerSteps is the cost of a logarithm.
const newLayerSteps = 20

// reserve ignores unknown options, as RedisBloom does.
func reserve(c datatype.Call) {
	args, s := c.Args(), defaults()
	c.RefuseIf(len(args) > 7, resp.WrongArity("bf.reserve"))
	s.errorRate = c.Float(args[2], "ERR bad error rate")
	c.RefuseIf(s.errorRate <= 0 || s.errorRate >= 1, "ERR error rate must be in the range (0.000000, 1.000000)")
	s.capacity = c.Integer(args[3], "ERR bad capacity")
	c.RefuseIf(s.capacity < 1 || s.capacity > maxCapacity, "ERR capacity must be in the range [1, 1073741824]")

	options := args[4:]
	s.isNonScaling = indexOf(options, "nonscaling") >= 0
	if i := indexOf(options, "expansion"); i >= 0 {
		c.RefuseIf(i+1 == len(options), "ERR no expansion")
		s.expansion = c.Integer(options[i+1], "ERR bad expansion")
		c.RefuseIf(s.expansion != 0 && s.isNonScaling, "Nonscaling filters cannot expand")
		c.RefuseIf(s.expansion < 0 || s.expansion > maxExpansion, "ERR expansion must be in the range [0, 32768]")
	}
	e := c.Edit(args[1])
	c.RefuseIf(e.Exists(), errExists)
	s.create(c, e)
	c.OK()
}

func indexOf(args [][]byte, option string) int {
	return slices.IndexFunc(args, func(arg []byte) bool { return command.OptionIs(arg, option) })
}

func add(c datatype.Call) {
	args := c.Args()
	reply(c, addItems(c, c.Edit(args[1]), defaults(), args[2:])[0])
}

func addMany(c datatype.Call) {
	args := c.Args()
	replyAll(c, addItems(c, c.Edit(args[1]), defaults(), args[2:]))
}

func insert(c datatype.Call) {
	s, mayCreate, items := insertOptions(c)
	e := c.Edit(c.Args()[1])
	c.RefuseIf(!e.Exists() && !mayCreate, errNotFound)
	replyAll(c, addItems(c, e, s, items))
}

func insertOptions(c datatype.Call) (s settings, mayCreate bool, items [][]byte) {
	s, mayCreate = defaults(), true
	args := c.Args()[2:]
	next := func() (arg []byte) {
		c.RefuseIf(len(args) == 0, resp.WrongArity("bf.insert"))
		arg, args = args[0], args[1:]
		return arg
	}
	for {
		switch option := next(); {
		case command.OptionIs(option, "items"):
			items = args
			next()
			return s, mayCreate, items
		case command.OptionIs(option, "error"):
			s.errorRate = c.Float(next(), "Bad error rate")
			c.RefuseIf(s.errorRate <= 0 || s.errorRate >= 1, "Bad error rate")
		case command.OptionIs(option, "capacity"):
			s.capacity = c.Integer(next(), "Bad capacity")
			c.RefuseIf(s.capacity < 1 || s.capacity > maxCapacity, "Bad capacity")
		case command.OptionIs(option, "expansion"):
			s.expansion = c.Integer(next(), "Bad expansion")
			c.RefuseIf(s.expansion < 0 || s.expansion > maxExpansion, "Bad expansion")
		case command.OptionIs(option, "nocreate"):
			mayCreate = false
		case command.OptionIs(option, "nonscaling"):
			s.isNonScaling = true
		default:
			c.Refuse("Unknown argument received")
		}
	}
}

// addItems creates a missing filter. It ends after an item that finds the filter full.
func addItems(c datatype.Call, e datatype.Edit, s settings, items [][]byte) []addResult {
	h := readHead(e)
	if !e.Exists() {
		h = s.create(c, e)
	}
	c.Allocate(len(items))
	results, itemsBefore := make([]addResult, 0, len(items)), h.items
	for _, item := range items {
		countHash(c, item)
		result := h.add(e, item)
		results = append(results, result)
		if result == isFull {
			break
		}
		if result == cannotGrow {
			c.Count(newLayerSteps + len(h.layers))
		}
	}
	if h.items != itemsBefore {
		h.writeCounts(e)
	}
	return results
}

func countHash(c datatype.Call, item []byte) { c.Count(1 + len(item)/128) }

func replyAll(c datatype.Call, results []addResult) {
	c.Array(len(results))
	for _, result := range results {
		reply(c, result)
	}
}

func reply(c datatype.Call, result addResult) {
	switch result {
	case wasPresent, wasAdded:
		c.Bool(result == wasAdded)
	case isFull:
		c.Error(errFull)
	case cannotGrow:
		c.Error("ERR problem inserting into filter")
	}
}

func exists(c datatype.Call) { replyPresence(c) }

func existMany(c datatype.Call) {
	c.Array(len(c.Args()) - 2)
	replyPresence(c)
}

// replyPresence replies false for a key of another type, as RedisBloom does.
func replyPresence(c datatype.Call) {
	v := c.TryRead(c.Args()[1])
	h := readHead(v)
	for _, item := range c.Args()[2:] {
		countHash(c, item)
		c.Bool(h.has(v, h.hashOf(item)))
	}
}

func card(c datatype.Call) {
	c.Int(int64(readHead(c.Read(c.Args()[1])).items))
}

// existing returns the filter of the first argument.
func existing(c datatype.Call) (datatype.Value, head) {
	v := c.Read(c.Args()[1])
	c.RefuseIf(!v.Exists(), errNotFound)
	return v, readHead(v)
}

// infoField is a part of the reply of BF.INFO.
type infoField struct {
	option, name string
	value        int64
	isNull       bool
}

func (h *head) infoFields() []infoField {
	const headSize, layerSize = 32, 64 // in RedisBloom
	capacity := uint64(0)
	for _, l := range h.layers {
		capacity += l.capacity
	}
	return []infoField{
		{"capacity", "Capacity", int64(capacity), false},
		{"size", "Size", int64(headSize + layerSize*len(h.layers) + h.bitsEnd()), false},
		{"filters", "Number of filters", int64(len(h.layers)), false},
		{"items", "Number of items inserted", int64(h.items), false},
		{"expansion", "Expansion rate", int64(h.expansion), h.options&nonScaling != 0},
	}
}

func info(c datatype.Call) {
	args := c.Args()
	c.RefuseIf(len(args) > 3, resp.WrongArity("bf.info"))
	_, h := existing(c)
	fields := h.infoFields()
	if len(args) == 3 {
		fields = slices.DeleteFunc(fields, func(f infoField) bool { return !command.OptionIs(args[2], f.option) })
		c.RefuseIf(len(fields) == 0, "Invalid information value")
	}
	hasNames := len(args) == 2 || c.IsRESP3()
	if hasNames {
		c.Map(len(fields))
	} else {
		c.Array(1)
	}
	for _, f := range fields {
		if hasNames {
			c.Simple(f.name)
		}
		if f.isNull {
			c.Null()
		} else {
			c.Int(f.value)
		}
	}
}

func debug(c datatype.Call) {
	const lineSteps = 10
	_, h := existing(c)
	hashBits := 32
	if h.options&wideHashes != 0 {
		hashBits = 64
	}
	c.Count(lineSteps * len(h.layers))
	c.Array(1 + len(h.layers))
	c.Bulk(fmt.Appendf(nil, "size:%d", h.items))
	for _, l := range h.layers {
		c.Bulk(fmt.Appendf(nil, "bytes:%d bits:%d hashes:%d hashwidth:%d capacity:%d size:%d ratio:%.6g",
			l.bytes, 8*l.bytes, l.hashes, hashBits, l.capacity, l.items, l.errorRate))
	}
}
