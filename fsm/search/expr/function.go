package expr

import (
	"math"

	"redoubt/fsm/script/number"
)

// function describes a function that an expression can call.
type function struct {
	minArgs, maxArgs int
	kinds            []Kind // that the first arguments must have
	apply            application
}

type application func(c Counter, args []Value) (Value, error)

// anyKind stands for an argument that may have any kind.
const anyKind = Missing

func (f *function) kindOf(position int) Kind {
	if position < len(f.kinds) {
		return f.kinds[position]
	}
	return anyKind
}

var functions = map[string]*function{
	// These two have their own nodes, because they decide how to evaluate their arguments.
	"exists": {1, 1, nil, nil},
	"case":   {3, 3, nil, nil},

	"abs":         {1, 1, nil, ofNumber(math.Abs)},
	"ceil":        {1, 1, nil, ofNumber(math.Ceil)},
	"floor":       {1, 1, nil, ofNumber(math.Floor)},
	"sqrt":        {1, 1, nil, ofNumber(math.Sqrt)},
	"exp":         {1, 1, nil, ofSeries(number.Exp)},
	"log":         {1, 1, nil, ofSeries(number.Log)},
	"log2":        {1, 1, nil, ofSeries(log2)},
	"to_number":   {1, 1, nil, toNumber},
	"geodistance": {2, 4, nil, geoDistance},

	"upper":      {1, 1, nil, upper},
	"lower":      {1, 1, nil, lower},
	"to_str":     {1, 1, nil, toString},
	"strlen":     {1, 1, []Kind{String}, stringLength},
	"substr":     {3, 3, []Kind{anyKind, Number, Number}, substring},
	"contains":   {2, 2, []Kind{String, String}, occurrences},
	"startswith": {2, 2, []Kind{String, String}, startsWith},
	"format":     {1, math.MaxUint16, []Kind{String}, format},
	"split":      {1, 3, []Kind{String, String, String}, split},

	"timefmt":     {1, 2, []Kind{anyKind, String}, formatTime},
	"parsetime":   {2, 2, []Kind{String, String}, parseTime},
	"minute":      {1, 1, nil, ofDate(func(d date) int64 { return d.unix - d.unix%60 })},
	"hour":        {1, 1, nil, ofDate(func(d date) int64 { return d.unix - d.unix%3600 })},
	"day":         {1, 1, nil, ofDate(func(d date) int64 { return d.unix - d.unix%secondsPerDay })},
	"month":       {1, 1, nil, ofDate(func(d date) int64 { return daysOf(d.year, d.month, 1) * secondsPerDay })},
	"dayofweek":   {1, 1, nil, ofDate(func(d date) int64 { return d.weekday })},
	"dayofmonth":  {1, 1, nil, ofDate(func(d date) int64 { return d.day })},
	"dayofyear":   {1, 1, nil, ofDate(func(d date) int64 { return d.yearDay })},
	"monthofyear": {1, 1, nil, ofDate(func(d date) int64 { return d.month - 1 })},
	"year":        {1, 1, nil, ofDate(func(d date) int64 { return d.year })},
}

// newCall returns the node for a call. It ignores the case of the name.
func newCall(spelling []byte, args []node) (node, error) {
	name := keyword(spelling)
	f := functions[name]
	switch {
	case name == "matched_terms":
		return nil, errMatchedTerms
	case f == nil:
		return nil, errorf("Unknown function name '%s'", excerpt(spelling))
	case f.minArgs == f.maxArgs && len(args) != f.minArgs:
		return nil, errorf("Function '%s' expects %d arguments, but got %d", spelling, f.minArgs, len(args))
	case len(args) < f.minArgs || len(args) > f.maxArgs:
		return nil, errorf("Function '%s' expects between %d and %d arguments, but got %d",
			spelling, f.minArgs, f.maxArgs, len(args))
	case name == "exists":
		return &existence{args[0]}, nil
	case name == "case":
		return &choice{args[0], args[1], args[2]}, nil
	}
	return &call{name, f, args}, nil
}
