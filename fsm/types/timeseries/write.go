package timeseries

import (
	"cmp"
	"math"
	"slices"
	"strconv"

	"redoubt/fsm/command"
	"redoubt/fsm/datatype"
	"redoubt/resp"
)

// configured returns the parts of a new series.
func configured(options arguments) (settings, description) {
	s, d := settings{policy: block}, description{chunkSize: defaultChunkSize}
	options.configure(&s, &d)
	return s, d
}

// begin stores a new series, apart from its head.
func (s *editor) begin(options arguments) {
	var d description
	s.settings, d = configured(options)
	d.save(s.edit)
}

func create(c datatype.Call) {
	settings, d := configured(arguments{c, c.Args()[2:]})
	e, ok := c.TryEdit(c.Args()[1])
	c.RefuseIf(!ok || e.Exists(), "ERR TSDB: key already exists")
	s := editorOf(e)
	s.settings = settings
	d.save(e)
	s.save()
	c.OK()
}

func editExisting(c datatype.Call) *editor {
	e := c.Edit(c.Args()[1])
	c.RefuseIf(!e.Exists(), errNoKey)
	return editorOf(e)
}

func alter(c datatype.Call) {
	s := editExisting(c)
	options, settings, d := arguments{c, c.Args()[2:]}, s.settings, describe(s)
	isUncompressed := d.isUncompressed
	if options.configure(&settings, &d) {
		c.Relabel(c.Args()[1])
	}
	d.isUncompressed = isUncompressed // it never changes
	d.save(s.edit)
	if settings.retentionMs == 0 || settings.retentionMs > s.retentionMs {
		s.purge()
	}
	s.settings = settings
	s.trim()
	s.save()
	c.OK()
}

func isNow(arg []byte) bool { return len(arg) == 1 && arg[0] == '*' }

// parseSample returns the text of an error, or "".
func parseSample(c datatype.Call, time, value []byte) (x sample, errText string) {
	var ok bool
	if x.value, ok = parseValue(c, value); !ok {
		return x, "ERR TSDB: invalid value"
	}
	x.ms, errText = parseTime(c, time)
	return x, errText
}

func parseTime(c datatype.Call, arg []byte) (ms int64, errText string) {
	switch ms, ok := resp.ParseInt(arg); {
	case isNow(arg):
		return c.DateMs(), ""
	case !ok:
		return 0, errTimestamp
	case ms < 0:
		return 0, errNegativeTime
	default:
		return ms, ""
	}
}

// add stores a sample, and replies. It ends the edit. fed has the arguments for the feed; nil: those of the client.
func (s *editor) add(c datatype.Call, key []byte, x sample, p policy, fed [][]byte) {
	isLast := x.ms > s.last.ms || s.isEmpty()
	switch {
	case x.ms < s.firstKeptMs():
		c.Error("ERR TSDB: Timestamp is older than retention")
		return
	case s.ignores(x, p):
		c.Int(s.last.ms)
		return
	case !s.put(x, p):
		c.Error("ERR TSDB: Error at upsert, update is not supported when DUPLICATE_POLICY is set to BLOCK mode, " +
			"or either current or new value is NaN and DUPLICATE_POLICY is MAX/MIN/SUM")
		return
	}
	updates := s.compact(c, key, x.ms, func(r *rule) update {
		if isLast {
			return r.appended(x)
		}
		return update{removed: nothing, samples: r.recompute(&s.series, span{x.ms, x.ms})}
	})
	s.save()
	if fed != nil {
		c.Propagate(fed)
	}
	apply(c, updates)
	c.Int(x.ms)
}

// withTime returns a copy of the arguments that has a time in place of those from ≤ i < to.
func withTime(c datatype.Call, args [][]byte, from, to int, ms int64) [][]byte {
	const argumentBytes = 24
	c.Allocate(len(args) * argumentBytes)
	return slices.Concat(args[:from], [][]byte{strconv.AppendInt(nil, ms, 10)}, args[to:])
}

const errOtherType = "ERR TSDB: the key is not a TSDB key"

func add(c datatype.Call) {
	args := c.Args()
	x, errText := parseSample(c, args[2], args[3])
	c.RefuseIf(errText != "", errText)
	e, ok := c.TryEdit(args[1])
	c.RefuseIf(!ok, errOtherType)
	var fed [][]byte
	if isNow(args[2]) {
		fed = withTime(c, args[1:], 1, 2, x.ms)
	}
	options, p := arguments{c, args[4:]}, noPolicy
	if !e.Exists() {
		s := editorOf(e)
		s.begin(options)
		s.add(c, args[1], x, s.policy, fed)
		return
	}
	if option, found := options.after("on_duplicate"); found {
		p = option.policy()
	}
	addToExisting(c, e, args[1], x, p, fed)
}

// addToExisting is editor.add, but noPolicy stands for that of the series.
func addToExisting(c datatype.Call, e datatype.Edit, key []byte, x sample, p policy, fed [][]byte) {
	if !addToHead(e, x) {
		s := editorOf(e)
		s.add(c, key, x, cmp.Or(p, s.policy), fed)
		return
	}
	if fed != nil {
		c.Propagate(fed)
	}
	c.Int(x.ms)
}

// addMany gives each sample to the feed by itself, and only if it was stored.
func addMany(c datatype.Call) {
	args := arguments{c, c.Args()[1:]}
	args.refuseArityIf(len(args.rest)%3 != 0)
	c.Array(len(args.rest) / 3)
	for part := range slices.Chunk(args.rest, 3) {
		x, errText := parseSample(c, part[1], part[2])
		if errText != "" {
			c.Error(errText)
			continue
		}
		e, ok := c.TryEdit(part[0])
		if !ok || !e.Exists() {
			c.Error(errOtherType)
			continue
		}
		if isNow(part[1]) {
			part = withTime(c, part, 1, 2, x.ms)
		}
		e.SetEvent("ts.add")
		addToExisting(c, e, part[0], x, noPolicy, part)
	}
}

func increase(c datatype.Call) { addToLast(c, 1) }
func decrease(c datatype.Call) { addToLast(c, -1) }

func addToLast(c datatype.Call, sign float64) {
	args := c.Args()
	s, options := editorOf(c.Edit(args[1])), arguments{c, args[3:]}
	x := sample{c.DateMs(), s.last.value + float64(sign*c.Float(args[2], "ERR TSDB: invalid increase/decrease value"))}
	var fed [][]byte
	option, found := options.after("timestamp")
	at := len(args) - 1 - len(option.rest)
	isLabels := func(arg []byte) bool { return command.OptionIs(arg, "labels") }
	switch {
	case found && !option.option("*"):
		x.ms = option.time(errTimestamp)
	case found && !slices.ContainsFunc(args[3:at], isLabels):
		fed = withTime(c, args[1:], at, at+1, x.ms)
	default: // a label keeps its value, and the first TIMESTAMP counts
		fed = slices.Insert(withTime(c, args[1:], 2, 2, x.ms), 2, []byte("TIMESTAMP"))
	}
	c.RefuseIf(x.ms < s.last.ms, "TSDB: timestamp must be equal to or higher than the maximum existing timestamp")
	c.RefuseIf(math.IsNaN(s.last.value), "ERR TSDB: cannot increment/decrement NaN value")
	if !s.Exists() {
		s.begin(options)
	}
	s.add(c, args[1], x, keepLast, fed)
}

func del(c datatype.Call) {
	key, p := c.Args()[1], (&arguments{c, c.Args()[2:]}).span()
	s := editExisting(c)
	if s.firstKeptMs() > 0 {
		for _, r := range s.linkedRules(c, key) {
			c.RefuseIf(r.of(p.from).from < s.firstKeptMs(), "ERR TSDB: When a series has compactions, "+
				"deleting samples or compaction buckets beyond the series retention period is not possible")
		}
	}
	hasSample, lastMs := false, s.last.ms
	for range s.between(p, false) {
		hasSample = true
		break
	}
	if !hasSample {
		c.Int(0)
		return
	}
	p.to = min(p.to, lastMs)
	c.Int(int64(s.remove(p)))
	updates := s.compact(c, key, p.from, func(r *rule) update { return r.removed(&s.series, p) })
	s.save()
	apply(c, updates)
}
