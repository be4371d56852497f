package timeseries

import (
	"iter"
	"math"
	"strconv"
	"strings"

	"redoubt/fsm/datatype"
)

func forward(c datatype.Call)  { replyRange(c, false) }
func backward(c datatype.Call) { replyRange(c, true) }

func replyRange(c datatype.Call, isReverse bool) {
	key := c.Args()[1]
	s := existing(c, key)
	q := parseQuery(&arguments{c, c.Args()[2:]}, isReverse, func() bool { return false })
	replySamples(c, collect(c, nil, q.result(c, key, s)))
}

// collect reuses the memory of buffer.
func collect(c datatype.Counter, buffer []sample, samples iter.Seq[sample]) []sample {
	buffer = buffer[:0]
	for x := range samples {
		buffer = append(datatype.Grow(c, buffer, 1, sampleBytes), x)
	}
	return buffer
}

func replySamples(c datatype.Call, samples []sample) {
	c.Array(len(samples))
	for _, x := range samples {
		replySample(c, x)
	}
}

func replySample(c datatype.Call, x sample) {
	c.Array(2)
	c.Int(x.ms)
	if c.IsRESP3() {
		c.Double(x.value)
	} else {
		c.Count(2)
		c.Simple(format(x.value))
	}
}

// format returns the text that the module has for a value in RESP2. It writes 0.5 as 5E-1.
func format(value float64) string {
	switch size := math.Abs(value); {
	case math.IsInf(value, 1):
		return "Infinity"
	case math.IsInf(value, -1):
		return "-Infinity"
	case math.IsNaN(value) || size == 0 || 1 <= size && size < 1e16:
		return strconv.FormatFloat(value, 'f', -1, 64)
	}
	digits, exponent, _ := strings.Cut(strconv.FormatFloat(value, 'E', -1, 64), "E")
	return digits + "E" + strings.TrimPrefix(exponent[:1], "+") + strings.TrimPrefix(exponent[1:], "0")
}

func get(c datatype.Call) {
	key, args := c.Args()[1], arguments{c, c.Args()[2:]}
	args.refuseArityIf(len(args.rest) > 1)
	s, isLatest := existing(c, key), args.option("latest")
	c.RefuseIf(len(args.rest) > 0, "ERR TSDB: wrong 3rd argument")
	replyLast(c, key, s, isLatest)
}

func replyLast(c datatype.Call, key []byte, s *series, isLatest bool) {
	if isLatest {
		if x, found := s.latest(c, key); found {
			replySample(c, x)
			return
		}
	}
	if s.isEmpty() {
		c.Array(0)
	} else {
		replySample(c, s.last)
	}
}

// replyEntries begins a map in RESP3. In RESP2 it begins an array, in which replyEntry makes an array for each entry.
func replyEntries(c datatype.Call, entries int) {
	if c.IsRESP3() {
		c.Map(entries)
	} else {
		c.Array(entries)
	}
}

// replyEntry begins an entry with a name and several parts.
func replyEntry(c datatype.Call, name []byte, parts int) {
	if c.IsRESP3() {
		c.Bulk(name)
		c.Array(parts)
	} else {
		c.Array(1 + parts)
		c.Bulk(name)
	}
}

// replyLabels replies null for a label without a value.
func replyLabels(c datatype.Call, labels []label) {
	replyEntries(c, len(labels))
	for _, l := range labels {
		if !c.IsRESP3() {
			c.Array(2)
		}
		c.Bulk(l.name)
		replyOptional(c, l.value)
	}
}

func replyOptional(c datatype.Call, b []byte) {
	if b == nil {
		c.Null()
	} else {
		c.Bulk(b)
	}
}

func info(c datatype.Call) {
	key, args := c.Args()[1], arguments{c, c.Args()[2:]}
	args.refuseArityIf(len(args.rest) > 1)
	s, isDebug := existing(c, key), args.option("debug")
	if len(args.rest) > 0 {
		args.refuseNext()
	}
	d, rules, firstMs := describe(s), s.linkedRules(c, key), int64(0)
	if d.feedingRule(c, key) == nil {
		d.source = nil
	}
	for x := range s.between(span{0, maxMs}, false) {
		firstMs = x.ms
		break
	}
	c.Map(14 + int(flagIf(isDebug, 2)))
	named(c, "totalSamples").Int(int64(s.length()))
	named(c, "memoryUsage").Int(s.MemoryBytes())
	named(c, "firstTimestamp").Int(firstMs)
	named(c, "lastTimestamp").Int(s.last.ms)
	named(c, "retentionTime").Int(s.retentionMs)
	named(c, "chunkCount").Int(int64(s.chunks() + 1))
	named(c, "chunkSize").Int(d.chunkSize)
	named(c, "chunkType").Simple([]string{"compressed", "uncompressed"}[flagIf(d.isUncompressed, 1)])
	named(c, "duplicatePolicy")
	if s.policy == noPolicy {
		c.Null()
	} else {
		c.Simple(policyNames[s.policy])
	}
	replyLabels(named(c, "labels"), d.labels)
	replyOptional(named(c, "sourceKey"), d.source)
	replyEntries(named(c, "rules"), len(rules))
	for _, r := range rules {
		replyEntry(c, r.destination, 3)
		c.Int(r.durationMs)
		c.Simple(strings.ToUpper(aggregationNames[r.kind]))
		c.Int(r.alignMs)
	}
	named(c, "ignoreMaxTimeDiff").Int(s.ignoredMs)
	named(c, "ignoreMaxValDiff").Double(s.ignoredStep)
	if isDebug {
		named(c, "keySelfName").Bulk(key)
		replyChunks(named(c, "Chunks"), s)
	}
}

func named(c datatype.Call, name string) datatype.Call {
	c.Simple(name)
	return c
}

func replyChunks(c datatype.Call, s *series) {
	c.Array(s.chunks() + 1)
	for chunk := range s.chunksOf(span{0, maxMs}, false) {
		s.decoded = s.samplesOf(chunk, s.decoded)
		p, n := span{-1, -1}, len(s.decoded)
		if n > 0 {
			p = span{s.decoded[0].ms, s.decoded[n-1].ms}
		}
		c.Map(5)
		named(c, "startTimestamp").Int(p.from)
		named(c, "endTimestamp").Int(p.to)
		named(c, "samples").Int(int64(n))
		named(c, "size").Int(int64(len(chunk)))
		named(c, "bytesPerSample").Double(float64(len(chunk)) / float64(max(n, 1)))
	}
}
