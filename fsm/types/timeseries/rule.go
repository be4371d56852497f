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
}

const (
	noBucket  = -1
	ruleBytes = 144
)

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
		r.count, r.kind = in.Uvarint(), aggregation(in.Byte())
		r.isMean, r.hasPrevious = in.Byte() != 0, in.Byte() != 0
		r.main, r.other, r.previous.value = readFloat(&in), readFloat(&in), readFloat(&in)
		all = append(datatype.Grow(s, all, 1, ruleBytes), r)
	}
	return all
}

func (r *rule) times() [6]*int64 {
	return [...]*int64{&r.durationMs, &r.alignMs, &r.openMs, &r.previous.ms, &r.firstMs, &r.lastMs}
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
		b = append(binary.AppendUvarint(b, r.count), byte(r.kind), flagIf(r.isMean, 1), flagIf(r.hasPrevious, 1))
		b = appendFloat(appendFloat(appendFloat(b, r.main), r.other), r.previous.value)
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

// Compaction.

// update is what a change of the source means for a destination. It waits, because only one edit can be open.
type update struct {
	destination []byte
	removed     span
	samples     []sample
	isClosing   bool // a later sample has closed the bucket, so the destination may ignore its value
}

var nothing = span{0, -1}

// compact lets each rule follow a change of the source. It drops a rule that has an update but no destination.
func (s *editor) compact(c datatype.Call, key []byte, follow func(*rule) update) (updates []update) {
	if !s.hasRules {
		return nil
	}
	rules := s.rules()
	kept := rules[:0]
	for i := range rules {
		if u := follow(&rules[i]); len(u.samples) > 0 || u.removed != nothing {
			u.destination = rules[i].destination
			if !isLinked(c, key, u.destination) {
				continue
			}
			updates = append(datatype.Grow(c, updates, 1, ruleBytes), u)
		}
		kept = append(kept, rules[i])
	}
	s.setRules(kept)
	return updates
}

// apply ends the edit of the source.
func apply(c datatype.Call, updates []update) {
	for _, u := range updates {
		s := editorOf(c.Edit(u.destination))
		s.remove(u.removed)
		for _, x := range u.samples {
			if x.ms >= s.firstKeptMs() && !(u.isClosing && s.ignores(x, keepLast)) {
				s.put(x, keepLast)
			}
		}
		s.save()
		s.edit.SetEvent("ts.add:dest")
	}
}

// appended follows a sample that is later than all others.
func (r *rule) appended(x sample) update {
	u := update{removed: nothing, isClosing: true}
	if startMs := r.of(x.ms).from; startMs > r.openMs {
		if r.count > 0 {
			r.leave(x, r.of(r.openMs).end())
			u.samples = []sample{{r.openMs, r.value()}}
		}
		r.openMs, r.accumulator = startMs, r.following()
	}
	r.add(x, r.openMs)
	return u
}

// inserted follows any other sample.
func (r *rule) inserted(s *series, ms int64) update {
	if bucket := r.of(ms); !bucket.has(s.last.ms) {
		return update{removed: nothing, samples: r.appendResult(nil, s, bucket)}
	}
	r.reopen(s)
	return update{removed: nothing}
}

// removed follows the removal of a span, which ends no later than the sample that was the last one.
func (r *rule) removed(s *series, p span, oldLastMs int64) update {
	first, last, oldOpen := r.of(p.from), r.of(p.to), r.of(oldLastMs)
	u, openMs := update{removed: span{first.from, last.to}}, int64(0)
	if !s.isEmpty() {
		openMs = r.of(s.last.ms).from
		u.removed.from = min(u.removed.from, openMs) // a closed bucket may open again
	}
	if last == oldOpen {
		r.reopen(s)
	}
	for _, bucket := range slices.Compact([]span{first, last}) {
		if bucket.from < openMs {
			u.samples = r.appendResult(u.samples, s, bucket)
		}
	}
	return u
}

// reopen makes the bucket of the last sample the open one.
func (r *rule) reopen(s *series) {
	r.openMs, r.accumulator = noBucket, accumulator{kind: r.kind}
	if !s.isEmpty() {
		bucket := r.of(s.last.ms)
		r.openMs, r.accumulator = bucket.from, r.accumulate(s, bucket)
	}
}

func (r *rule) accumulate(s *series, bucket span) accumulator {
	a := accumulator{kind: r.kind}
	if a.kind == ofTimeWeighted {
		a.previous, a.hasPrevious = s.before(bucket.from)
	}
	for x := range s.between(bucket, false) {
		a.add(x, bucket.from)
	}
	return a
}

// appendResult appends the sample of a closed bucket, if that has one.
func (r *rule) appendResult(samples []sample, s *series, bucket span) []sample {
	a := r.accumulate(s, bucket)
	if a.count == 0 {
		return samples
	}
	if a.kind == ofTimeWeighted {
		if next, found := s.after(bucket.to); found {
			a.leave(next, bucket.end())
		}
	}
	return append(samples, sample{bucket.from, a.value()})
}

// Commands.

func createRule(c datatype.Call) {
	args := arguments{c, c.Args()[3:]}
	from, to := c.Args()[1], c.Args()[2]
	args.refuseArityIf(len(args.rest) > 4 || !args.option("aggregation"))
	r := rule{destination: to, openMs: noBucket}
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
	setRules(c, from, append(source.linkedRules(c, from), r), "ts.createrule:src")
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
