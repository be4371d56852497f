package fsm

import (
	"encoding/binary"
	"encoding/hex"
	"math"
	"math/big"
	"slices"
	"strconv"

	"github.com/zeebo/xxh3"

	"redoubt/fsm/command"
	"redoubt/fsm/datatype"
	"redoubt/fsm/keyspace"
	"redoubt/resp"
)

// The string commands that read and write whole values.

func get(c *call) {
	r := c.lookupString(c.args[1])
	c.stringOrNull(&r)
}

func (c *call) stringOrNull(r *keyspace.Record) {
	if r.Exists() {
		c.string(r)
	} else {
		c.null()
	}
}

func mget(c *call) {
	c.array(len(c.args) - 1)
	for i := range c.prefetched(1) {
		if r := c.lookup(c.args[i]); r.Kind == keyspace.String {
			c.string(&r)
		} else {
			c.null()
		}
	}
}

func strLen(c *call) { c.int(c.measureString(c.args[1])) }

func set(c *call) {
	key, value, opts := c.args[1], c.args[2], c.stringOptions(c.from(3), setOptions)
	expireAt := c.expiry(opts.expire, opts.form)
	readsValue := opts.get || opts.condition.word != ""
	if !readsValue && !opts.nx && !opts.xx && !opts.keepTTL { // the old key is not needed
		c.setString(key, value, expireAt)
		c.ok()
		return
	}
	var e edit
	if readsValue {
		e = c.editString(key)
	} else {
		e = c.editKey(key)
	}
	sets := opts.allows(e.existed) && c.holds(opts.condition, &e.Record)
	switch {
	case opts.get:
		c.stringOrNull(&e.Record) // copied into the reply before the change
	case sets:
		c.ok()
	default:
		c.null()
	}
	if sets {
		e.replace(value, expireAt, opts.keepTTL)
	}
}

// replace completes the edit of a SET.
func (e *edit) replace(value []byte, expireAt int64, keepTTL bool) {
	if !keepTTL {
		e.ExpireAt = expireAt
	}
	e.setString(value, keyspace.EncodingAuto)
	e.doneSet("set")
	if expireAt != 0 {
		e.emit("expire")
	}
}

func setNX(c *call) {
	e := c.editKey(c.args[1])
	if e.existed {
		c.int(0)
		return
	}
	e.setString(c.args[2], keyspace.EncodingAuto)
	e.done("set")
	c.int(1)
}

func setEx(c *call)  { c.setWithTTL(inSeconds) }
func psetEx(c *call) { c.setWithTTL(inMs) }

func (c *call) setWithTTL(form expiryForm) {
	c.setString(c.args[1], c.args[3], c.expiry(c.args[2], form))
	c.ok()
}

func getSet(c *call) {
	e := c.editString(c.args[1])
	c.stringOrNull(&e.Record)
	e.setString(c.args[2], keyspace.EncodingAuto)
	e.ExpireAt = 0
	e.done("set")
}

func getDel(c *call) {
	e := c.editString(c.args[1])
	c.stringOrNull(&e.Record)
	e.remove()
}

func getEx(c *call) {
	opts := c.stringOptions(c.from(2), getExOptions)
	e := c.editString(c.args[1])
	if !e.existed {
		c.null()
		return
	}
	expireAt := c.expiry(opts.expire, opts.form)
	c.string(&e.Record)
	switch {
	case opts.expire != nil:
		e.expire(expireAt)
	case opts.persist && e.ExpireAt != 0:
		e.ExpireAt = 0
		e.done("persist")
	}
}

func mset(c *call) {
	c.refuseArityIf(len(c.args)%2 == 0)
	c.setAll()
	c.ok()
}

func msetNX(c *call) {
	c.refuseArityIf(len(c.args)%2 == 0)
	for i := 1; i < len(c.args); i += 2 {
		if c.editKey(c.args[i]).existed {
			c.int(0)
			return
		}
	}
	c.setAll()
	c.int(1)
}

func msetEx(c *call) {
	keys := c.atLeast(1, c.args[1], resp.ErrMSetExCount)
	c.refuseIf(keys > math.MaxInt32, resp.ErrMSetExCount)
	c.refuseIf(2*keys > int64(len(c.args)-2), resp.ErrMSetExPairs)
	pairs := c.args[2 : 2+2*keys]
	opts := c.stringOptions(c.from(2+len(pairs)), msetExOptions)
	expireAt := c.expiry(opts.expire, opts.form)
	for i := 0; i < len(pairs) && (opts.nx || opts.xx); i += 2 {
		if !opts.allows(c.editKey(pairs[i]).existed) {
			c.int(0)
			return
		}
	}
	for i := 0; i < len(pairs); i += 2 {
		e := c.editKey(pairs[i])
		e.replace(pairs[i+1], expireAt, opts.keepTTL)
	}
	c.int(1)
}

// setAll sets the keys of an MSET.
func (c *call) setAll() {
	for i := range c.prefetched(2) {
		c.setString(c.args[i], c.args[i+1], 0)
	}
}

// stringOptions are the options of SET, MSETEX and GETEX.
type stringOptions struct {
	nx, xx, get, keepTTL, persist bool
	// expire is the argument of EX, PX, EXAT or PXAT; nil: none was given.
	expire    []byte
	form      expiryForm
	condition stringCondition
}

// optionSet names the options that a command accepts in addition to EX, PX, EXAT and PXAT.
type optionSet uint8

const (
	setOptions    optionSet = iota // NX, XX, KEEPTTL, GET, command.ConditionWords
	msetExOptions                  // NX, XX, KEEPTTL
	getExOptions                   // PERSIST
)

// stringOptions reads the options of a command. As in Redis, an option may be repeated, and the
// last one is valid. It only detects syntax errors; the method expiry checks the time.
func (c *call) stringOptions(args arguments, set optionSet) (o stringOptions) {
	for len(args) > 0 {
		switch {
		case set != getExOptions && !o.xx && args.option("NX", 0):
			o.nx = true
		case set != getExOptions && !o.nx && args.option("XX", 0):
			o.xx = true
		case set == setOptions && args.option("GET", 0):
			o.get = true
		case set != getExOptions && o.expire == nil && args.option("KEEPTTL", 0):
			o.keepTTL = true
		case set == getExOptions && o.expire == nil && args.option("PERSIST", 0):
			o.persist = true
		case set == setOptions && !o.nx && !o.xx && o.condition.option(&args):
		default:
			form, ok := args.expiryOption()
			conflicts := o.keepTTL || o.persist || o.form.option != "" && o.form != form
			c.refuseIf(!ok || conflicts || len(args) == 0, resp.ErrSyntax)
			o.form, o.expire = form, args.next()
		}
	}
	return o
}

// allows reports whether NX and XX allow to set a key.
func (o *stringOptions) allows(exists bool) bool { return exists && !o.nx || !exists && !o.xx }

// expiry reads the expiry of a string, and returns it in ms of log time. It is 0 if arg is nil.
func (c *call) expiry(arg []byte, form expiryForm) int64 {
	if arg == nil {
		return 0
	}
	n := c.integer(arg)
	if n <= 0 || n > math.MaxInt64/form.unitMs || !form.isDate && n*form.unitMs > math.MaxInt64-c.now {
		c.refuse(resp.InvalidExpire(c.spec.Name))
	}
	if form.isDate {
		return c.store.logTime(n * form.unitMs)
	}
	return c.now + n*form.unitMs
}

// Commands that compare a string, or its digest, before they change it.

// stringCondition is one of command.ConditionWords with its argument. The zero value is no condition.
type stringCondition struct {
	word string
	with []byte
}

// option reads a condition. It returns false if args begin with something else. As in Redis, only
// the same word may be repeated.
func (o *stringCondition) option(args *arguments) bool {
	for _, word := range command.ConditionWords {
		if (o.word == "" || o.word == word) && args.option(word, 1) {
			o.word, o.with = word, args.next()
			return true
		}
	}
	return false
}

// holds reports whether a string fulfils the condition. A missing key is equal to nothing.
func (c *call) holds(o stringCondition, r *keyspace.Record) bool {
	switch o.word {
	case "IFEQ", "IFNE":
		return (r.Exists() && r.Equals(o.with)) == (o.word == "IFEQ")
	case "IFDEQ", "IFDNE":
		c.refuseIf(r.Exists() && len(o.with) != digestDigits, resp.ErrDigestLength)
		return (r.Exists() && optionIs(o.with, c.digestOf(r))) == (o.word == "IFDEQ")
	}
	return true
}

const digestDigits = 16

// digestOf returns the XXH3 hash of a string in hexadecimal digits.
func (c *call) digestOf(r *keyspace.Record) string {
	c.countBytes(r.Len())
	var h xxh3.Hasher
	for chunk := range r.Chunks(0, r.Len()) {
		_, _ = h.Write(chunk)
	}
	return hex.EncodeToString(binary.BigEndian.AppendUint64(nil, h.Sum64()))
}

func digest(c *call) {
	if r := c.lookupString(c.args[1]); r.Exists() {
		c.bulkString(c.digestOf(&r))
	} else {
		c.null()
	}
}

func delEx(c *call) {
	c.refuseArityIf(len(c.args) != 2 && len(c.args) != 4)
	e := c.edit(c.args[1])
	var o stringCondition
	if args := c.from(2); e.existed && len(args) > 0 { // for a missing key, Redis does not check the condition
		c.refuseIf(e.Kind != keyspace.String, resp.ErrConditionType)
		c.refuseIf(!o.option(&args), resp.ErrCondition)
	}
	c.deleteIf(&e, o)
}

func delIfEq(c *call) {
	e := c.editString(c.args[1])
	c.deleteIf(&e, stringCondition{"IFEQ", c.args[2]})
}

// deleteIf removes a key that fulfils a condition, and replies whether it did.
func (c *call) deleteIf(e *edit, o stringCondition) {
	removes := e.existed && c.holds(o, &e.Record)
	if removes {
		e.remove()
	}
	c.bool(removes)
}

func incr(c *call) { c.add(1) }
func decr(c *call) { c.add(-1) }

func incrBy(c *call) { c.add(c.integer(c.args[2])) }

func decrBy(c *call) {
	by := c.integer(c.args[2])
	c.refuseIf(by == math.MinInt64, resp.ErrDecrOverflow) // it cannot be negated
	c.add(-by)
}

// add adds to the integer at the first key and replies the sum.
func (c *call) add(by int64) {
	e, n := c.editString(c.args[1]), by
	if e.existed {
		n = c.sum(c.integer(numberText(&e.Record)), by)
	}
	c.int(n)
	e.setString(strconv.AppendInt(c.digits[:0], n, 10), keyspace.EncodingAuto)
	e.done("incrby")
}

// sum refuses an overflow.
func (c *call) sum(n, by int64) int64 {
	c.refuseIf(by < 0 && n < math.MinInt64-by || by > 0 && n > math.MaxInt64-by, resp.ErrOverflow)
	return n + by
}

func incrByFloat(c *call) {
	e, old := c.editString(c.args[1]), newLongDouble()
	if e.existed {
		old = c.longDoubleOr(numberText(&e.Record), resp.ErrNotFloat)
	}
	text := c.longDoubleSum(old, c.longDoubleOr(c.args[2], resp.ErrNotFloat))
	c.bulk(text)
	e.setString(text, keyspace.EncodingText)
	e.doneSet("incrbyfloat")
}

// longDoubleOr reads a long double. It counts the work to read the number and to print a sum. This
// work grows with the square of the exponent.
func (c *call) longDoubleOr(b []byte, errText string) *big.Float {
	f, ok := parseLongDouble(b)
	exponent := longDoubleMaxExp // a number may be refused because of its exponent
	if ok {
		exponent = f.MantExp(nil)
	}
	c.count(20 + len(b) + exponent*exponent/(1<<13))
	c.refuseIf(!ok, errText)
	return f
}

// longDoubleSum adds by to f and returns the text of the sum. It refuses an infinite sum.
func (c *call) longDoubleSum(f, by *big.Float) []byte {
	c.refuseIf(f.IsInf() || by.IsInf() || exceedsLongDouble(f.Add(f, by)), resp.ErrNaNOrInfinity)
	return formatLongDouble(f)
}

// numberText returns a string that must be a number. If it is too long for that, the result is
// empty.
func numberText(r *keyspace.Record) []byte {
	if r.Len() > longDoubleMaxText {
		return nil
	}
	return r.Bytes()
}

// getRange implements GETRANGE and SUBSTR.
func getRange(c *call) {
	start, end := c.integer(c.args[2]), c.integer(c.args[3])
	r := c.lookupString(c.args[1])
	if !r.Exists() || datatype.IsReversedFromEnd(start, end) {
		c.bulk(nil)
		return
	}
	from, to := datatype.ClampRange(start, end, int64(r.Len()))
	c.stringRange(&r, int(from), int(to))
}

func appendValue(c *call) {
	e, value := c.editString(c.args[1]), c.args[2]
	if e.existed {
		e.writeWithinLimit(int64(e.Len()), value)
	} else {
		e.setString(value, keyspace.EncodingAuto)
	}
	length := e.Len()
	e.done("append")
	c.int(int64(length))
}

func setRange(c *call) {
	offset, value := c.integer(c.args[2]), c.args[3]
	c.refuseIf(offset < 0, resp.ErrOffset)
	e := c.editString(c.args[1])
	if len(value) > 0 {
		e.writeWithinLimit(offset, value)
		e.done("setrange")
	}
	c.int(int64(e.Len()))
}

// writeWithinLimit is write. It refuses a string that would be longer than a bulk string may be.
func (e *edit) writeWithinLimit(at int64, b []byte) {
	e.call.refuseIf(int64(len(b)) > int64(e.call.store.maxBulkBytes)-at, resp.ErrStringTooLong)
	e.write(int(at), b)
}

// lcsOptions are the options of LCS.
type lcsOptions struct {
	length, idx, withMatchLen bool
	minMatchLen               int64
}

func (c *call) lcsOptions(args arguments) (o lcsOptions) {
	for len(args) > 0 {
		switch {
		case args.option("IDX", 0):
			o.idx = true
		case args.option("LEN", 0):
			o.length = true
		case args.option("WITHMATCHLEN", 0):
			o.withMatchLen = true
		case args.option("MINMATCHLEN", 1):
			o.minMatchLen = c.integer(args.next())
		default:
			c.refuse(resp.ErrSyntax)
		}
	}
	c.refuseIf(o.length && o.idx, resp.ErrLCSLenAndIdx)
	return o
}

// lcs finds the longest common subsequence of two strings.
func lcs(c *call) {
	a, b := c.lookup(c.args[1]), c.lookup(c.args[2])
	c.refuseIf(a.Exists() && a.Kind != keyspace.String || b.Exists() && b.Kind != keyspace.String, resp.ErrLCSWrongType)
	opts := c.lcsOptions(c.from(3))
	// 4 bytes per cell, as Redis counts. The limit bounds time and memory.
	c.refuseIf(int64(a.Len()+1)*int64(b.Len()+1) > int64(c.store.maxBulkBytes)/4, resp.ErrLCSMemory)
	c.count(a.Len() * b.Len() / 64)
	c.countMemory(4 * (a.Len() + 1) * (b.Len() + 1))
	t := newLCSTable(a.Bytes(), b.Bytes(), c.poll)
	switch {
	case opts.idx:
		c.lcsIndexes(t, opts)
	case opts.length:
		c.int(int64(t.at(a.Len(), b.Len())))
	default:
		c.bulk(t.subsequence())
	}
}

// lcsTable contains the length of the longest common subsequence for each pair of prefixes of a
// and b.
type lcsTable struct {
	a, b  []byte
	cells []uint32 // row by row, (len(a)+1) × (len(b)+1)
}

// lcsPollCells is about two milliseconds of work.
const lcsPollCells = 1 << 20

func newLCSTable(a, b []byte, poll func()) *lcsTable {
	width := len(b) + 1
	t := &lcsTable{a: a, b: b, cells: make([]uint32, (len(a)+1)*width)}
	for i := range a {
		if (i+1)*width%lcsPollCells < width {
			poll()
		}
		above, row := t.cells[i*width:(i+1)*width], t.cells[(i+1)*width:(i+2)*width]
		for j := range b {
			if a[i] == b[j] {
				row[j+1] = above[j] + 1
			} else {
				row[j+1] = max(above[j+1], row[j])
			}
		}
	}
	return t
}

func (t *lcsTable) at(i, j int) uint32 { return t.cells[i*(len(t.b)+1)+j] }

// walk visits the pairs of positions of the subsequence, from the last to the first.
func (t *lcsTable) walk(match func(i, j int)) {
	i, j := len(t.a), len(t.b)
	for i > 0 && j > 0 {
		switch {
		case t.a[i-1] == t.b[j-1]:
			i, j = i-1, j-1
			match(i, j)
		case t.at(i-1, j) > t.at(i, j-1):
			i--
		default:
			j--
		}
	}
}

func (t *lcsTable) subsequence() []byte {
	s := make([]byte, 0, t.at(len(t.a), len(t.b)))
	t.walk(func(i, _ int) { s = append(s, t.a[i]) })
	slices.Reverse(s)
	return s
}

// lcsRun is a part of the subsequence that is contiguous in both strings.
type lcsRun struct{ a, b, length int }

// runs lists the contiguous parts of at least minLength bytes, the last one first.
func (t *lcsTable) runs(c *call, minLength int64) []lcsRun {
	var runs []lcsRun
	t.walk(func(i, j int) {
		if n := len(runs); n > 0 && runs[n-1].a == i+1 && runs[n-1].b == j+1 {
			runs[n-1] = lcsRun{i, j, runs[n-1].length + 1}
		} else {
			runs = collect(c, runs, lcsRun{i, j, 1})
		}
	})
	return slices.DeleteFunc(runs, func(r lcsRun) bool { return int64(r.length) < minLength })
}

func (c *call) lcsIndexes(t *lcsTable, opts lcsOptions) {
	runs := t.runs(c, opts.minMatchLen)
	c.mapHeader(2)
	c.named("matches").array(len(runs))
	for _, r := range runs {
		c.array(2 + countPresent(opts.withMatchLen))
		for _, start := range []int{r.a, r.b} {
			c.array(2)
			c.int(int64(start))
			c.int(int64(start + r.length - 1))
		}
		if opts.withMatchLen {
			c.int(int64(r.length))
		}
	}
	c.named("len").int(int64(t.at(len(t.a), len(t.b))))
}
