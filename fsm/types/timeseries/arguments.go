package timeseries

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"redoubt/fsm/command"
	"redoubt/fsm/datatype"
	"redoubt/resp"
)

const (
	errNoKey        = "ERR TSDB: the key does not exist"
	errTimestamp    = "ERR TSDB: invalid timestamp"
	errNegativeTime = "ERR TSDB: invalid timestamp, must be a nonnegative integer"
)

func existing(c datatype.Call, key []byte) *series {
	v := c.Read(key)
	c.RefuseIf(!v.Exists(), errNoKey)
	return opened(v)
}

// arguments are those that a command has not read yet.
type arguments struct {
	datatype.Call
	rest [][]byte
}

// option reads the next argument if it is this word.
func (a *arguments) option(name string) bool {
	found := len(a.rest) > 0 && command.OptionIs(a.rest[0], name)
	if found {
		a.rest = a.rest[1:]
	}
	return found
}

// Each of the next methods refuses the command with errText if its argument is missing or wrong.

func (a *arguments) next(errText string) (arg []byte) {
	a.RefuseIf(len(a.rest) == 0, errText)
	arg, a.rest = a.rest[0], a.rest[1:]
	return arg
}

func (a *arguments) integer(errText string) int64 { return a.Integer(a.next(errText), errText) }
func (a *arguments) float(errText string) float64 { return a.Float(a.next(errText), errText) }

func (a *arguments) time(errText string) int64 {
	ms := a.integer(errText)
	a.RefuseIf(ms < 0, errText)
	return ms
}

// oneOf returns the position of the argument among words.
func (a *arguments) oneOf(errText string, words ...string) int {
	arg := a.next(errText)
	i := slices.IndexFunc(words, func(word string) bool { return word != "" && command.OptionIs(arg, word) })
	a.RefuseIf(i < 0, errText)
	return i
}

func (a *arguments) refuseArityIf(isWrong bool) {
	if isWrong {
		a.Refuse(resp.WrongArity(strings.ToLower(string(a.Args()[0]))))
	}
}

// refuseNext is for a word that the module would ignore.
func (a *arguments) refuseNext() {
	a.Refuse(fmt.Sprintf("ERR TSDB: unknown argument %.50q", a.rest[0]))
}

func (a *arguments) aggregation() (_ aggregation, durationMs int64) {
	const errText = "ERR TSDB: Couldn't parse AGGREGATION"
	a.RefuseIf(len(a.rest) < 2, errText)
	durationMs = a.Integer(a.rest[1], errText)
	kind := a.oneOf("ERR TSDB: Unknown aggregation type", aggregationNames...)
	a.RefuseIf(a.integer(errText) <= 0, "ERR TSDB: bucketDuration must be greater than zero")
	return aggregation(kind), durationMs
}

func (a *arguments) policy() policy {
	a.RefuseIf(len(a.rest) == 0, "ERR TSDB: Couldn't parse DUPLICATE_POLICY")
	return policy(a.oneOf("ERR TSDB: Unknown DUPLICATE_POLICY", policyNames...))
}

// span reads two times, or - and +.
func (a *arguments) span() span {
	p := span{0, maxMs}
	if !a.option("-") {
		p.from = a.time("ERR TSDB: wrong fromTimestamp")
	}
	if !a.option("+") {
		p.to = a.time("ERR TSDB: wrong toTimestamp")
	}
	return p
}

// after returns the arguments after the first use of a word.
func (a *arguments) after(word string) (_ arguments, found bool) {
	i := slices.IndexFunc(a.rest, func(arg []byte) bool { return command.OptionIs(arg, word) })
	return arguments{a.Call, a.rest[i+1:]}, i >= 0
}

const (
	defaultChunkSize           = 4096
	minChunkSize, maxChunkSize = 48, 1 << 20
)

// configure reads the options of a series. As in the module, they count also among the labels, because clients send
// IGNORE there. It reports whether there are new labels.
func (a *arguments) configure(s *settings, d *description) (hasLabels bool) {
	hasLabels = a.skipToLabels()
	if hasLabels {
		labels, _ := a.after("labels")
		d.labels = labels.labels()
	}
	if args, found := a.after("retention"); found {
		s.retentionMs = args.integer("ERR TSDB: Couldn't parse RETENTION")
		a.RefuseIf(s.retentionMs < 0, "TSDB: Couldn't parse RETENTION")
	}
	if args, found := a.after("chunk_size"); found {
		d.chunkSize = args.integer("ERR TSDB: Couldn't parse CHUNK_SIZE")
		a.RefuseIf(d.chunkSize < minChunkSize || d.chunkSize > maxChunkSize || d.chunkSize%8 != 0,
			"ERR TSDB: CHUNK_SIZE value must be a multiple of 8 in the range [48 .. 1048576]")
	}
	if args, found := a.after("encoding"); found {
		a.refuseArityIf(len(args.rest) == 0)
		d.isUncompressed = args.oneOf("ERR TSDB: unknown ENCODING parameter", "compressed", "uncompressed") == 1
	} else {
		_, d.isUncompressed = a.after("uncompressed")
	}
	if args, found := a.after("duplicate_policy"); found {
		s.policy = args.policy()
	}
	if args, found := a.after("ignore"); found {
		const errText = "ERR TSDB: Couldn't parse IGNORE"
		s.ignoredMs, s.ignoredStep = args.integer(errText), args.float(errText)
		a.RefuseIf(s.ignoredMs < 0 || s.ignoredStep < 0, "ERR TSDB: IGNORE arguments cannot be negative")
	}
	return hasLabels
}

// skipToLabels refuses an unknown word before the labels, and reports whether these follow. It reads nothing.
func (a arguments) skipToLabels() bool {
	for len(a.rest) > 0 {
		values := 0
		switch {
		case a.option("labels"):
			return true
		case a.option("ignore"):
			values = 2
		case slices.ContainsFunc([]string{
			"retention", "chunk_size", "encoding", "duplicate_policy", "on_duplicate", "timestamp",
		}, a.option):
			values = 1
		case !a.option("compressed") && !a.option("uncompressed") && !a.option(""):
			a.refuseNext()
		}
		a.rest = a.rest[min(values, len(a.rest)):]
	}
	return false
}

// labels drops a last name without a value, as the module does. IGNORE after the labels leaves one.
func (a *arguments) labels() []label {
	a.Allocate(len(a.rest) / 2 * labelBytes)
	labels := make([]label, len(a.rest)/2)
	for i := range labels {
		l := label{a.rest[2*i], a.rest[2*i+1]}
		a.RefuseIf(len(l.name) == 0 || len(l.value) == 0 || bytes.ContainsAny(l.value, "(),"),
			"ERR TSDB: Couldn't parse LABELS")
		labels[i] = l
	}
	return labels
}

// parseValue takes a decimal number or NaN, but no infinity.
func parseValue(c datatype.Counter, arg []byte) (_ float64, ok bool) {
	if value, isShort := parseShortDecimal(arg); isShort {
		return value, true
	}
	c.Count(1 + len(arg)/16)
	for _, b := range arg {
		if (b < '0' || b > '9') && b != '.' && b != '-' && b != '+' && b != 'e' && b != 'E' {
			return nan(), command.OptionIs(arg, "nan") || command.OptionIs(arg, "-nan") || command.OptionIs(arg, "+nan")
		}
	}
	if len(arg) > 32 { // a shorter copy stays on the stack
		c.Allocate(2 * len(arg))
	}
	value, err := strconv.ParseFloat(string(arg), 64)
	return value, err == nil
}

// parseShortDecimal is exact, because the mantissa and the power of ten are. It is much faster than strconv.
func parseShortDecimal(arg []byte) (_ float64, ok bool) {
	const maxDigits = 15
	mantissa, point := int64(0), len(arg)-1
	for i, b := range arg {
		switch {
		case i < maxDigits && '0' <= b && b <= '9':
			mantissa = 10*mantissa + int64(b-'0')
		case b == '.' && i > 0 && i < point && point == len(arg)-1 && point-i <= maxDecimals:
			point = i
		default:
			return 0, false
		}
	}
	return float64(mantissa) / powerOfTen(uint64(len(arg)-1-point)), len(arg) > 0
}
