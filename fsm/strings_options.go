package fsm

import (
	"math"

	"redoubt/resp"
)

// stringOptions are the options of SET, MSETEX and GETEX.
type stringOptions struct {
	nx, xx, get, keepTTL, persist bool
	// expire is the argument of EX, PX, EXAT or PXAT; nil: none was given.
	expire    []byte
	form      expiryForm
	condition stringCondition
}

// The options that a command accepts in addition to EX, PX, EXAT and PXAT.
type optionSet uint8

const (
	setOptions    optionSet = iota // NX, XX, KEEPTTL, GET, conditionWords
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
