package timeseries

import (
	"bytes"
	"encoding/binary"
	"slices"

	"redoubt/fsm/datatype"
	"redoubt/internal/wire"
)

// rule writes one sample for each bucket of its source into a destination, when a later sample closes the bucket.
type rule struct {
	destination []byte
	buckets
	openMs int64 // the start of the open bucket, or noBucket
	accumulator

	// A late sample makes the rule compute its bucket again, but the retention may have removed the beginning of that.
	// passedMs is the time of the last removed sample, or noBucket. passed has the removed samples of its bucket.
	passedMs int64
	passed   accumulator
}

const (
	noBucket  = -1
	ruleBytes = 240
)

func newRule(destination []byte) rule {
	return rule{destination: destination, openMs: noBucket, passedMs: noBucket}
}

// rules returns copies, so they outlast changes.
func (s *series) rules() (all []rule) {
	if !s.hasRules {
		return nil
	}
	item, _ := s.Item(rulesItem)
	s.Allocate(len(item))
	for in := (wire.Decoder{Rest: slices.Clone(item)}); len(in.Rest) > 0; {
		s.Count(2)
		r := rule{destination: in.Sized()}
		for _, n := range r.times() {
			*n = in.Varint()
		}
		r.accumulator = readAccumulator(&in)
		if r.passedMs != noBucket {
			r.passed = readAccumulator(&in)
		}
		all = append(datatype.Grow(s, all, 1, ruleBytes), r)
	}
	return all
}

func (r *rule) times() [4]*int64 {
	return [...]*int64{&r.durationMs, &r.alignMs, &r.openMs, &r.passedMs}
}

func readAccumulator(in *wire.Decoder) (a accumulator) {
	a.previous.ms, a.firstMs, a.lastMs = in.Varint(), in.Varint(), in.Varint()
	a.count, a.kind = in.Uvarint(), aggregation(in.Byte())
	a.isMean, a.hasPrevious = in.Byte() != 0, in.Byte() != 0
	a.main, a.other, a.spread, a.previous.value = readFloat(in), readFloat(in), readFloat(in), readFloat(in)
	return a
}

func appendAccumulator(b []byte, a *accumulator) []byte {
	for _, ms := range [...]int64{a.previous.ms, a.firstMs, a.lastMs} {
		b = binary.AppendVarint(b, ms)
	}
	b = append(binary.AppendUvarint(b, a.count), byte(a.kind), flagIf(a.isMean, 1), flagIf(a.hasPrevious, 1))
	for _, f := range [...]float64{a.main, a.other, a.spread, a.previous.value} {
		b = appendFloat(b, f)
	}
	return b
}

func (s *editor) setRules(all []rule) {
	s.hasRules = len(all) > 0
	if !s.hasRules {
		s.edit.RemoveItem(rulesItem)
		return
	}
	var b []byte
	for i := range all {
		r := &all[i]
		b = wire.AppendSized(datatype.Grow(s, b, ruleBytes+len(r.destination), 1), r.destination)
		for _, n := range r.times() {
			b = binary.AppendVarint(b, *n)
		}
		b = appendAccumulator(b, &r.accumulator)
		if r.passedMs != noBucket {
			b = appendAccumulator(b, &r.passed)
		}
	}
	s.edit.SetItem(rulesItem, b)
}

func ruleTo(rules []rule, destination []byte) int {
	return slices.IndexFunc(rules, func(r rule) bool { return bytes.Equal(r.destination, destination) })
}

// Links. key is the name by which the other series knows this one.

func isLinked(c datatype.Call, key, destination []byte) bool {
	if bytes.Equal(key, destination) {
		return false
	}
	v := c.TryRead(destination)
	return v.Exists() && new(describe(v)).isFedBy(key)
}

// linkedRules leaves out the rules whose destination has gone.
func (s *series) linkedRules(c datatype.Call, key []byte) []rule {
	return slices.DeleteFunc(s.rules(), func(r rule) bool { return !isLinked(c, key, r.destination) })
}

// feedingRule returns the rule that has this series as its destination, or nil.
func (d *description) feedingRule(c datatype.Call, key []byte) *rule {
	if d.source == nil || d.isFedBy(key) {
		return nil
	}
	if v := c.TryRead(d.source); v.Exists() {
		rules := opened(v).rules()
		if i := ruleTo(rules, key); i >= 0 {
			return &rules[i]
		}
	}
	return nil
}

// latest returns the open bucket of the rule that feeds the series.
func (s *series) latest(c datatype.Call, key []byte) (_ sample, found bool) {
	r := new(describe(s)).feedingRule(c, key)
	if r == nil || r.count == 0 {
		return sample{}, false
	}
	return sample{r.openMs, r.value()}, true
}

func setSource(c datatype.Call, key, source []byte, event string) {
	e := c.Edit(key)
	d := describe(e)
	d.source = source
	d.save(e)
	e.SetEvent(event)
}

func setRules(c datatype.Call, key []byte, rules []rule, event string) {
	s := editorOf(c.Edit(key))
	s.setRules(rules)
	s.save()
	s.edit.SetEvent(event)
}

// relinkEvent has no keyspace notification, because Redis sends none.
const relinkEvent = "ts.relink"

// renamed gives the new name of a series to its partners. It drops the other names, because they might fit now.
func renamed(c datatype.Call, from, to []byte) {
	s := opened(c.Read(to))
	d, hadRules := describe(s), s.hasRules
	rules, isFed := s.linkedRules(c, from), !d.isFedBy(to) && d.feedingRule(c, from) != nil
	rules = slices.DeleteFunc(rules, func(r rule) bool { return bytes.Equal(r.destination, to) })
	if hadRules {
		setRules(c, to, rules, relinkEvent)
	}
	for _, r := range rules {
		setSource(c, r.destination, to, relinkEvent)
	}
	if isFed {
		rules = slices.DeleteFunc(opened(c.Read(d.source)).rules(), func(r rule) bool {
			return bytes.Equal(r.destination, to)
		})
		rules[ruleTo(rules, from)].destination = to
		setRules(c, d.source, rules, relinkEvent)
	} else if d.source != nil {
		setSource(c, to, nil, relinkEvent)
	}
}

// Commands.

func createRule(c datatype.Call) {
	args := arguments{c, c.Args()[3:]}
	from, to := c.Args()[1], c.Args()[2]
	args.refuseArityIf(len(args.rest) > 4 || !args.option("aggregation"))
	r := newRule(to)
	r.kind, r.durationMs = args.aggregation()
	if len(args.rest) > 0 {
		r.alignMs = args.time("ERR TSDB: Couldn't parse alignTimestamp")
	}
	c.RefuseIf(bytes.Equal(from, to), "ERR TSDB: the source key and destination key should be different")
	source := existing(c, from)
	isFed := func(s *series, key []byte) bool { return new(describe(s)).feedingRule(c, key) != nil }
	c.RefuseIf(isFed(source, from), "ERR TSDB: the source key already has a source rule")
	destination := existing(c, to)
	c.RefuseIf(len(destination.linkedRules(c, to)) > 0, "ERR TSDB: the destination key already has a dst rule")
	c.RefuseIf(isFed(destination, to), "ERR TSDB: the destination key already has a src rule")
	purged := editorOf(c.Edit(from))
	purged.purge() // the new rule must not see what the retention has passed
	purged.save()
	setRules(c, from, append(existing(c, from).linkedRules(c, from), r), "ts.createrule:src")
	setSource(c, to, from, "ts.createrule:dest")
	c.OK()
}

func deleteRule(c datatype.Call) {
	from, to := c.Args()[1], c.Args()[2]
	rules := existing(c, from).linkedRules(c, from)
	i := ruleTo(rules, to)
	c.RefuseIf(i < 0, "ERR TSDB: compaction rule does not exist")
	setRules(c, from, slices.Delete(rules, i, i+1), "ts.deleterule:src")
	setSource(c, to, nil, "ts.deleterule:dest")
	c.OK()
}
