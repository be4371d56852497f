package cuckoo

import (
	"fmt"

	"redoubt/fsm/command"
	"redoubt/fsm/datatype"
	"redoubt/resp"
)

// The texts of errors are those of RedisBloom.
const (
	errFull        = "Filter is full"
	errNotFound    = "ERR not found"
	errExists      = "ERR item exists"
	errBadCapacity = "Bad capacity"
)

// These are the default settings of RedisBloom.
const (
	defaultCapacity   = 1024
	defaultBucketSize = 2
	defaultMaxKicks   = 20
	defaultExpansion  = 1
	// A filter with so many tables refuses each further command that adds. The current one may still add more tables.
	closedAtTables = 32
)

const maxCapacity = 1 << 30

func newHead(capacity, bucketSize, maxKicks, expansion int) head {
	return head{
		tables: 1, buckets: roundUp(capacity / bucketSize),
		bucketSize: bucketSize, maxKicks: maxKicks, expansion: roundUp(expansion),
	}
}

func reserve(c datatype.Call) {
	args := c.Args()
	c.RefuseIf(len(args)%2 == 0, resp.WrongArity("cf.reserve"))
	capacity := int(c.Integer(args[2], errBadCapacity))
	maxKicks := reserveOption(c, "MAXITERATIONS", defaultMaxKicks, 1, maxMaxKicks)
	bucketSize := reserveOption(c, "BUCKETSIZE", defaultBucketSize, 1, maxBucketSize)
	expansion := reserveOption(c, "EXPANSION", defaultExpansion, 0, maxExpansion)
	c.RefuseIf(!isWithin(capacity, 2*bucketSize, maxCapacity),
		"Capacity must be in the range [2 * BUCKETSIZE, 1073741824]")

	e := c.Edit(args[1])
	c.RefuseIf(e.Exists(), errExists)
	h := newHead(capacity, bucketSize, maxKicks, expansion)
	h.write(e)
	c.OK()
}

// reserveOption returns the first value of an option. Unknown options have no effect, as in RedisBloom.
func reserveOption(c datatype.Call, name string, byDefault, least, most int) int {
	for options := c.Args()[3:]; len(options) > 0; options = options[2:] {
		if command.OptionIs(options[0], name) {
			n := int(c.Integer(options[1], "Couldn't parse "+name))
			if !isWithin(n, least, most) {
				c.Refuse(fmt.Sprintf("%s: value must be in the range [%d, %d]", name, least, most))
			}
			return n
		}
	}
	return byDefault
}

// openForAdding returns the filter of the first argument. capacity is for a new one.
func openForAdding(c datatype.Call, capacity int, mayCreate bool) *editor {
	f := newEditor(c, c.Args()[1])
	c.RefuseIf(f.tables >= closedAtTables, "Maximum expansions reached")
	if !f.value.Exists() {
		c.RefuseIf(!mayCreate, errNotFound)
		f.store(newHead(capacity, defaultBucketSize, defaultMaxKicks, defaultExpansion))
	}
	return f
}

func (f *editor) addItem(item []byte, onlyIfNew bool) addResult {
	e := entryOf(f.call, item)
	if onlyIfNew && f.has(e) {
		return wasPresent
	}
	return f.add(e)
}

func add(c datatype.Call)   { addOne(c, false) }
func addNX(c datatype.Call) { addOne(c, true) }

func addOne(c datatype.Call, onlyIfNew bool) {
	f := openForAdding(c, defaultCapacity, true)
	switch result := f.addItem(c.Args()[2], onlyIfNew); result {
	case wasPresent, wasAdded:
		c.Bool(result == wasAdded)
	case isFull:
		c.Error(errFull)
	case cannotGrow:
		c.Error("ERR Insufficient memory")
	}
	f.finish()
}

func insert(c datatype.Call)   { addMany(c, "cf.insert", false) }
func insertNX(c datatype.Call) { addMany(c, "cf.insertnx", true) }

func addMany(c datatype.Call, name string, onlyIfNew bool) {
	capacity, mayCreate, items := insertOptions(c)
	c.RefuseIf(len(items) == 0, resp.WrongArity(name))
	f := openForAdding(c, capacity, mayCreate)
	c.Array(len(items))
	for _, item := range items {
		switch result := f.addItem(item, onlyIfNew); {
		case c.IsRESP3() && !onlyIfNew: // CF.INSERTNX has three results, so it always replies integers
			c.Bool(result == wasAdded)
		case result == wasAdded:
			c.Int(1)
		case result == wasPresent:
			c.Int(0)
		default:
			c.Int(-1)
		}
	}
	f.finish()
}

// insertOptions returns no items if the arguments end before them.
func insertOptions(c datatype.Call) (capacity int, mayCreate bool, items [][]byte) {
	capacity, mayCreate = defaultCapacity, true
	for args := c.Args()[2:]; len(args) > 0; args = args[1:] {
		switch {
		case command.OptionIs(args[0], "items"):
			return capacity, mayCreate, args[1:]
		case command.OptionIs(args[0], "nocreate"):
			mayCreate = false
		case !command.OptionIs(args[0], "capacity"):
			c.Refuse("Unknown argument received")
		case len(args) > 1:
			args = args[1:]
			capacity = int(c.Integer(args[0], errBadCapacity))
			c.RefuseIf(!isWithin(capacity, 2*defaultBucketSize, maxCapacity),
				"Capacity must be in the range [cf-bucket-size * 2, 1073741824]")
		}
	}
	return capacity, mayCreate, nil
}

// editExisting replies errText also for a key of another type, as RedisBloom does.
func editExisting(c datatype.Call, errText string) *editor {
	key := c.Args()[1]
	c.RefuseIf(!c.TryRead(key).Exists(), errText)
	return newEditor(c, key)
}

func del(c datatype.Call) {
	f := editExisting(c, "Not found")
	c.Bool(f.remove(entryOf(c, c.Args()[2])))
	f.finish()
}

func compact(c datatype.Call) {
	f := editExisting(c, "Cuckoo filter was not found")
	f.compact(true)
	f.finish()
	c.OK()
}

// filterOrEmpty takes a key of another type for an empty filter, as RedisBloom does.
func filterOrEmpty(c datatype.Call) *filter {
	v := c.TryRead(c.Args()[1])
	return &filter{head: readHead(v), value: v}
}

func exists(c datatype.Call) {
	c.Bool(filterOrEmpty(c).has(entryOf(c, c.Args()[2])))
}

func existMany(c datatype.Call) {
	f, items := filterOrEmpty(c), c.Args()[2:]
	c.Array(len(items))
	for _, item := range items {
		c.Bool(f.has(entryOf(c, item)))
	}
}

func count(c datatype.Call) {
	c.Int(int64(filterOrEmpty(c).count(entryOf(c, c.Args()[2]))))
}

// existing returns the filter of the first argument.
func existing(c datatype.Call) (datatype.Value, head) {
	v := c.Read(c.Args()[1])
	c.RefuseIf(!v.Exists(), errNotFound)
	return v, readHead(v)
}

func info(c datatype.Call) {
	const headSize, tableSize = 40, 16 // in RedisBloom
	_, h := existing(c)
	field := func(name string, value int) {
		c.Simple(name)
		c.Int(int64(value))
	}
	c.Map(8)
	field("Size", headSize+tableSize*h.tables+h.slotsEnd())
	field("Number of buckets", h.buckets)
	field("Number of filters", h.tables)
	field("Number of items inserted", int(h.items))
	field("Number of items deleted", int(h.deletes))
	field("Bucket size", h.bucketSize)
	field("Expansion rate", h.expansion)
	field("Max iterations", h.maxKicks)
}

func debug(c datatype.Call) {
	const lineSteps = 10
	_, h := existing(c)
	c.Count(lineSteps)
	c.Bulk(fmt.Appendf(nil, "bktsize:%d buckets:%d items:%d deletes:%d filters:%d max_iterations:%d expansion:%d",
		h.bucketSize, h.buckets, h.items, h.deletes, h.tables, h.maxKicks, h.expansion))
}
