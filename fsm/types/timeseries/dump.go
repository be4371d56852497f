package timeseries

import (
	"encoding/binary"
	"fmt"
	"math"

	"redoubt/fsm/datatype"
	"redoubt/fsm/rdb"
)

// The versions of the RDB form, by what is new in them.
const (
	withEncoding    = 1
	withChunks      = 2
	withPolicy      = 3
	withMean        = 4
	withAlignment   = 6
	withoutResetBit = 7
	withIgnore      = 8
	withNaN         = 9

	rdbVersion = withNaN
)

const uncompressedOption, compressedOption = 1, 2

func saveBool(w *rdb.ModuleWriter, b bool) { w.Unsigned(uint64(flagIf(b, 1))) }

func save(v datatype.Value, w *rdb.ModuleWriter) {
	s, d := opened(v), describe(v)
	length, rules := s.length(), s.rules()
	if w.OmitsLinks() {
		d.source, rules = nil, nil
	}
	w.Text(w.Key())
	w.Unsigned(uint64(s.retentionMs))
	w.Unsigned(uint64(d.chunkSize))
	w.Unsigned(uint64(compressedOption - flagIf(d.isUncompressed, compressedOption-uncompressedOption)))
	w.Unsigned(uint64(s.last.ms))
	w.Double(s.last.value)
	w.Unsigned(uint64(length))
	w.Unsigned(uint64(s.policy))
	saveBool(w, d.source != nil)
	if d.source != nil {
		w.Text(d.source)
	}
	w.Unsigned(uint64(s.ignoredMs))
	w.Double(s.ignoredStep)
	w.Unsigned(uint64(len(d.labels)))
	for _, l := range d.labels {
		w.Text(l.name)
		w.Text(l.value)
	}
	w.Unsigned(uint64(len(rules)))
	for i := range rules {
		rules[i].save(w)
	}
	saveSamples(w, s, &d, length)
}

// saveSamples gives each chunk the same number of samples, because the number of chunks comes first. The module needs
// at least one chunk.
func saveSamples(w *rdb.ModuleWriter, s *series, d *description, length int) {
	const compressedBytes, maxSamples = 4, 4096
	saveChunk, perChunk := saveCompressed, min(int(d.chunkSize)/compressedBytes, maxSamples)
	if d.isUncompressed {
		saveChunk, perChunk = saveUncompressed, min(int(d.chunkSize)/sampleBytes, maxSamples)
	}
	w.Unsigned(uint64(max((length+perChunk-1)/perChunk, 1)))
	chunk := make([]sample, 0, min(length, perChunk))
	for x := range s.between(span{0, maxMs}, false) {
		if len(chunk) == perChunk {
			s.Count(perChunk / 2)
			saveChunk(w, chunk)
			chunk = chunk[:0]
		}
		chunk = append(chunk, x)
	}
	saveChunk(w, chunk)
}

func appendSample(dst []byte, x sample) []byte {
	return appendFloat(binary.LittleEndian.AppendUint64(dst, uint64(x.ms)), x.value)
}

// saveUncompressed leaves room for a sample in an empty chunk, because the module never closes such a one.
func saveUncompressed(w *rdb.ModuleWriter, samples []sample) {
	data := make([]byte, max(len(samples), 1)*sampleBytes)
	for i, x := range samples {
		appendSample(data[:i*sampleBytes], x)
	}
	w.Unsigned(binary.LittleEndian.Uint64(data))
	w.Unsigned(uint64(len(samples)))
	w.Unsigned(uint64(len(data)))
	w.Text(data)
}

func loadUncompressed(r *rdb.ModuleReader, visit func(sample)) {
	_, count, _, data := r.Unsigned(), r.Unsigned(), r.Unsigned(), r.Text()
	r.Require(count <= uint64(len(data)/sampleBytes))
	for i := range int(count) {
		b := data[i*sampleBytes:]
		visit(sample{int64(binary.LittleEndian.Uint64(b)), math.Float64frombits(binary.LittleEndian.Uint64(b[8:]))})
	}
}

func (r *rule) save(w *rdb.ModuleWriter) {
	w.Text(r.destination)
	for _, n := range [...]int64{r.durationMs, r.alignMs, int64(r.kind), r.openMs} {
		w.Unsigned(uint64(n))
	}
	saveBool(w, r.count > 0)
	main, other := r.main, r.other
	if r.count == 0 && r.hasExtremes() {
		main, other = -math.MaxFloat64, math.MaxFloat64
	}
	w.Double(main)
	switch {
	case r.hasExtremes():
		w.Double(other)
	case r.kind == ofFirst:
		saveBool(w, r.count == 0)
	case r.kind == ofAverage:
		w.Double(float64(r.count))
		saveBool(w, r.isMean)
	case r.hasSquares():
		w.Double(other)
		w.Unsigned(r.count)
	case r.kind == ofTimeWeighted:
		w.Unsigned(uint64(r.previous.ms))
		w.Double(r.previous.value)
		bucket := r.of(max(r.openMs, 0))
		for _, ms := range [...]int64{bucket.from, bucket.end(), r.firstMs, r.lastMs} {
			w.Unsigned(uint64(ms))
		}
		saveBool(w, !r.hasPrevious)
		w.Unsigned(r.count)
		saveBool(w, false) // it is not reversed
	}
}

func (a *accumulator) hasExtremes() bool {
	return a.kind == ofMin || a.kind == ofMax || a.kind == ofRange
}
func (a *accumulator) hasSquares() bool { return ofDeviation <= a.kind && a.kind <= ofSampleVariance }

func loadTime(r *rdb.ModuleReader) int64 {
	ms := int64(r.Unsigned())
	r.Require(ms >= 0)
	return ms
}

func loadRule(r *rdb.ModuleReader, text func() []byte) rule {
	u := newRule(text())
	u.durationMs = loadTime(r)
	if r.Version >= withAlignment {
		u.alignMs = loadTime(r)
	}
	kind := r.Unsigned()
	u.kind, u.openMs = aggregation(kind), int64(r.Unsigned())
	r.Require(u.durationMs > 0 && kind > 0 && kind <= uint64(ofCountAll) && u.openMs >= noBucket)
	hasSamples := r.Version < withNaN || r.Unsigned() != 0
	u.load(r)
	if !hasSamples || u.count == 0 || u.openMs == noBucket {
		u.accumulator = accumulator{kind: u.kind, previous: u.previous, hasPrevious: u.hasPrevious}
	}
	return u
}

func (a *accumulator) load(r *rdb.ModuleReader) {
	a.main, a.count = r.Double(), 1
	switch {
	case a.hasExtremes():
		a.other = r.Double()
		if r.Version < withAlignment {
			r.Text()
		}
	case a.kind == ofAverage:
		count := r.Double()
		r.Require(count >= 0 && count <= 1<<53)
		a.count, a.isMean = uint64(count), r.Version >= withMean && r.Unsigned() != 0
	case a.hasSquares():
		a.other, a.count = r.Double(), r.Unsigned()
		a.spread = a.varianceOfSums() * float64(a.count)
	case a.kind == ofTimeWeighted:
		a.previous = sample{loadTime(r), r.Double()}
		_, _, a.firstMs, a.lastMs = r.Unsigned(), r.Unsigned(), loadTime(r), loadTime(r)
		a.hasPrevious, a.count = r.Unsigned() == 0, r.Unsigned()
		r.Unsigned()
	case r.Version >= withPolicy && (a.kind == ofFirst || r.Version < withoutResetBit):
		if isReset := r.Unsigned() != 0; isReset && a.kind == ofFirst {
			a.count = 0
		}
	}
}

// saved is the RDB form without its samples.
type saved struct {
	settings
	description
	lastMs int64
	rules  []rule
}

func loadSaved(r *rdb.ModuleReader, c datatype.Counter) (s saved) {
	text := func() []byte {
		b := r.Text()
		c.Count(1)
		c.Allocate(len(b))
		return append([]byte{}, b...)
	}
	r.Require(r.Version <= rdbVersion)
	r.Text() // the name of the key
	s.retentionMs, s.chunkSize = loadTime(r), min(loadTime(r), maxChunkSize)
	s.isUncompressed = r.Version < withEncoding || r.Unsigned()&uncompressedOption != 0
	if r.Version < withChunks { // it is a number of samples
		s.chunkSize *= sampleBytes
	} else {
		s.lastMs, _, _ = loadTime(r), r.Double(), r.Unsigned()
	}
	s.chunkSize = min(max(s.chunkSize, minChunkSize), maxChunkSize)
	if r.Version >= withPolicy {
		p := r.Unsigned()
		r.Require(p <= uint64(keepSum))
		s.policy = policy(p)
	}
	if r.Version >= withChunks && r.Unsigned() != 0 {
		s.source = text()
	}
	if r.Version >= withIgnore {
		s.ignoredMs, s.ignoredStep = loadTime(r), r.Double()
	}
	for range r.Unsigned() {
		s.labels = append(datatype.Grow(c, s.labels, 1, labelBytes), label{text(), text()})
	}
	for range r.Unsigned() {
		s.rules = append(datatype.Grow(c, s.rules, 1, ruleBytes), loadRule(r, text))
	}
	return s
}

// loadSamples leaves out those that the retention has passed.
func (s *saved) loadSamples(r *rdb.ModuleReader, visit func(sample)) {
	previousMs := int64(-1)
	checked := func(x sample) {
		r.Require(x.ms > previousMs)
		previousMs = x.ms
		if math.IsNaN(x.value) {
			x.value = nan()
		}
		if s.retentionMs == 0 || x.ms >= s.lastMs-s.retentionMs {
			visit(x)
		}
	}
	for range r.Unsigned() {
		switch {
		case r.Version < withChunks:
			checked(sample{loadTime(r), r.Double()})
		case s.isUncompressed:
			loadUncompressed(r, checked)
		default:
			loadCompressed(r, checked)
		}
	}
}

func load(r *rdb.ModuleReader, e datatype.Edit) {
	saved, s := loadSaved(r, e), editorOf(e)
	s.settings = saved.settings
	saved.description.save(e)
	s.setRules(saved.rules)
	saved.loadSamples(r, func(x sample) {
		if s.push(x) {
			e.Count(chunkBytes / 4)
		}
	})
	s.save()
}

// content leaves out the chunks, which differ between servers, and the links, which a DUMP lacks.
func content(r *rdb.ModuleReader, data func([]byte)) (header []byte) {
	s := loadSaved(r, uncounted{})
	var b [sampleBytes]byte
	s.loadSamples(r, func(x sample) { data(appendSample(b[:0], x)) })
	return fmt.Appendf(nil, "%v %v %v %q", s.settings, s.chunkSize, s.isUncompressed, s.labels)
}

func partners(r *rdb.ModuleReader) (keys [][]byte) {
	s := loadSaved(r, uncounted{})
	for _, u := range s.rules {
		keys = append(keys, u.destination)
	}
	if s.source != nil {
		keys = append(keys, s.source)
	}
	return keys
}

type uncounted struct{}

func (uncounted) Count(int)    {}
func (uncounted) Allocate(int) {}
