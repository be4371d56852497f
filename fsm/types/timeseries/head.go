package timeseries

import (
	"encoding/binary"
	"math"

	"redoubt/fsm/datatype"
)

// settings are those that a new sample needs.
type settings struct {
	retentionMs int64 // 0: for ever
	policy      policy
	ignoredMs   int64
	ignoredStep float64
}

// head is the item that each new sample changes.
type head struct {
	settings
	hasRules bool
	closed   int // the number of samples in the other chunks
	coder        // of tail
	tail     []byte
}

// The item has the newest chunk, zeros, and these fields. The first eight are little endian.
const (
	atRetention = 8 * iota
	atIgnoredMs
	atIgnoredStep
	atClosed
	atLastMs
	atLastValue
	atInterval
	atMantissa
	atCount
	atDecimals   = atCount + 1
	atFlags      = atCount + 2 // the policy, and hasRulesFlag
	atTailLength = atCount + 3
	fieldsBytes  = atCount + 4

	hasRulesFlag = 0x80

	// The zeros make the chunk a multiple of this. The keyspace changes an item in place if it keeps its length.
	tailStepBytes = 32
)

func (h *head) read(v datatype.Value) {
	item, _ := v.Item(headItem)
	b := (*[fieldsBytes]byte)(item[len(item)-fieldsBytes:])
	number := func(at int) int64 { return int64(binary.LittleEndian.Uint64(b[at:])) }
	h.retentionMs, h.ignoredMs = number(atRetention), number(atIgnoredMs)
	h.ignoredStep, h.closed = math.Float64frombits(uint64(number(atIgnoredStep))), int(number(atClosed))
	h.last = sample{number(atLastMs), math.Float64frombits(uint64(number(atLastValue)))}
	h.intervalMs, h.mantissa = number(atInterval), number(atMantissa)
	h.count, h.decimals = int(b[atCount]), uint64(b[atDecimals])
	h.policy, h.hasRules = policy(b[atFlags]&^hasRulesFlag), b[atFlags]&hasRulesFlag != 0
	h.tail = item[:b[atTailLength]]
}

// own must precede a change. It copies the tail, with room for write and for one more sample after so many bytes.
func (h *head) own(tailBytes int) {
	b := make([]byte, tailBytes+maxEncodedBytes+tailStepBytes+fieldsBytes)
	h.tail = b[:copy(b, h.tail)]
}

func (h *head) write(e datatype.Edit) {
	fieldsAt := (len(h.tail) + tailStepBytes - 1) / tailStepBytes * tailStepBytes
	item := h.tail[:fieldsAt+fieldsBytes]
	clear(item[len(h.tail):fieldsAt])
	b := (*[fieldsBytes]byte)(item[fieldsAt:])
	put := func(at int, n int64) { binary.LittleEndian.PutUint64(b[at:], uint64(n)) }
	put(atRetention, h.retentionMs)
	put(atIgnoredMs, h.ignoredMs)
	put(atIgnoredStep, int64(math.Float64bits(h.ignoredStep)))
	put(atClosed, int64(h.closed))
	put(atLastMs, h.last.ms)
	put(atLastValue, int64(math.Float64bits(h.last.value)))
	put(atInterval, h.intervalMs)
	put(atMantissa, h.mantissa)
	b[atCount], b[atDecimals], b[atTailLength] = byte(h.count), byte(h.decimals), byte(len(h.tail))
	b[atFlags] = byte(h.policy) | flagIf(h.hasRules, hasRulesFlag)
	e.SetItem(headItem, item)
}

func (h *head) isEmpty() bool { return h.count == 0 }

// firstKeptMs returns the earliest time that the retention allows.
func (h *head) firstKeptMs() int64 {
	if h.retentionMs == 0 {
		return 0
	}
	return max(h.last.ms-h.retentionMs, 0)
}

// ignores reports whether a sample is too close to the last one.
func (h *head) ignores(x sample, p policy) bool {
	return p == keepLast && !h.isEmpty() && x.ms >= h.last.ms && x.ms-h.last.ms <= h.ignoredMs &&
		math.Abs(x.value-h.last.value) <= h.ignoredStep
}

// addToHead is the short way for the usual sample, which concerns no other item. It returns false for any other.
func addToHead(e datatype.Edit, x sample) (ok bool) {
	var h head
	h.read(e)
	if h.hasRules || len(h.tail) >= chunkBytes || x.ms-h.last.ms <= h.ignoredMs {
		return false
	}
	h.own(len(h.tail))
	h.tail = h.append(h.tail, x)
	h.write(e)
	return true
}
