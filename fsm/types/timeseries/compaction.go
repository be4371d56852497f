package timeseries

import "redoubt/fsm/datatype"

// update is what a change of the source means for a destination. It waits, because only one edit can be open.
type update struct {
	destination []byte
	removed     span
	samples     []sample
	isClosing   bool // a later sample has closed the bucket, so the destination may ignore its value
}

var nothing = span{0, -1}

// compact lets each rule follow a change of the source that begins at fromMs. It drops a rule that has an update but no
// destination.
func (s *editor) compact(c datatype.Call, key []byte, fromMs int64, follow func(*rule) update) (updates []update) {
	if !s.hasRules {
		return nil
	}
	rules := s.rules()
	kept := rules[:0]
	for i := range rules {
		if r := &rules[i]; fromMs <= r.passedMs { // the retention has grown, and the user writes the past anew
			r.passedMs, r.passed = noBucket, accumulator{}
		}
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

// removed follows the removal of a span, which ends no later than the sample that was the last one.
func (r *rule) removed(s *series, p span) update {
	u := update{removed: span{r.of(p.from).from, r.of(p.to).to}, samples: r.recompute(s, p)}
	if !s.isEmpty() {
		u.removed.from = min(u.removed.from, r.of(s.last.ms).from) // a closed bucket may open again
	}
	return u
}

// recompute follows a change of a span, at whose ends samples may remain. It returns the samples of the closed buckets.
func (r *rule) recompute(s *series, changed span) (samples []sample) {
	s = s.stored()
	times, done := []int64{changed.from, changed.to}, nothing
	if r.kind == ofTimeWeighted { // its lines reach into the buckets of both neighbours
		if x, found := r.before(s, changed.from); found {
			times = append([]int64{x.ms}, times...)
		}
		if x, found := s.after(changed.to); found {
			times = append(times, x.ms)
		}
	}
	for _, ms := range times {
		switch bucket := r.of(ms); {
		case s.isEmpty():
			r.openMs, r.accumulator = noBucket, accumulator{kind: r.kind}
		case bucket.to >= s.last.ms:
			open := r.of(s.last.ms)
			r.openMs, r.accumulator = open.from, r.accumulate(s, open)
			return samples
		case bucket != done:
			samples, done = r.appendResult(samples, s, bucket), bucket
		}
	}
	return samples
}

// before is series.before, but it also knows the last number that the retention has removed.
func (r *rule) before(s *series, ms int64) (_ sample, found bool) {
	if x, found := s.before(ms); found {
		return x, true
	}
	return r.passed.previous, r.passed.count > 0 && r.passed.previous.ms < ms
}

// accumulate takes a bucket, or its beginning.
func (r *rule) accumulate(s *series, part span) accumulator {
	a := accumulator{kind: r.kind}
	switch {
	case part.has(r.passedMs):
		a = r.passed
	case a.kind == ofTimeWeighted:
		a.previous, a.hasPrevious = r.before(s, part.from)
	}
	for x := range s.between(part, false) {
		a.add(x, part.from)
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

// pass must precede the removal of the oldest samples, up to a time that the retention has passed.
func (s *editor) pass(toMs int64) {
	if !s.hasRules {
		return
	}
	stored, rules := s.stored(), s.rules()
	for last := range stored.between(span{0, toMs}, true) {
		for i := range rules {
			r := &rules[i]
			r.passed, r.passedMs = r.accumulate(stored, span{r.of(last.ms).from, last.ms}), last.ms
		}
		break
	}
	s.setRules(rules)
}
