package chaos

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"redoubt/lab/probe"
	"redoubt/resp"
)

// meters is a workload of time series that last for the whole run. A rule writes the sums of each into a second one.
// A client repeats a sample until it is confirmed, so the time of the last sample determines both series.
type meters struct {
	*notes
	all [meterClients]meter
}

// meter is what a client knows about its series. Nobody else writes it.
type meter struct {
	exists     bool
	lastMs     int64 // of the newest confirmed sample; 0 = none
	isDoubtful bool  // the next sample had an unknown outcome
}

const (
	meterClients = 3
	// These are times of samples. They pass about five times as fast as those of the clock.
	meterStepMs, meterBucketMs = 1000, 10_000
	// No repeated sample is so late that the retention has passed a part of its bucket.
	meterRetentionMs, sumsRetentionMs = 4_000_000, 6_000_000
)

func meterKey(number int) string { return fmt.Sprint("meter:", number) }
func sumsKey(number int) string  { return fmt.Sprint("meter:", number, ":sums") }

// meterValue is a whole number, so that sums are exact.
func meterValue(number int, ms int64) int64 { return (ms*ms + int64(number)) % 9973 }

// createMeter may be repeated in a transaction. Then each command fails and changes nothing.
func createMeter(number int) [][]string {
	key, sums := meterKey(number), sumsKey(number)
	return [][]string{
		words("TS.CREATE %s RETENTION %d DUPLICATE_POLICY LAST LABELS kind meter number %d",
			key, meterRetentionMs, number),
		words("TS.CREATE %s RETENTION %d LABELS kind sums number %d", sums, sumsRetentionMs, number),
		words("TS.CREATERULE %s %s AGGREGATION sum %d", key, sums, meterBucketMs),
	}
}

func addSample(number int, ms int64) []string {
	return words("TS.ADD %s %d %d", meterKey(number), ms, meterValue(number, ms))
}

// words formats a command whose arguments have no spaces.
func words(format string, args ...any) []string { return strings.Fields(fmt.Sprintf(format, args...)) }

func (m *meters) run(ctx context.Context, all clients) {
	all.run(ctx, meterClients, func(c *client) time.Duration {
		own := &m.all[c.number]
		if !own.exists {
			_, out := c.Exchange(probe.ReplyTimeout, probe.Multi(createMeter(c.number)...)...)
			own.exists = m.isAcknowledged(out)
			return probe.RefusedPause
		}
		_, out := c.Command(probe.ReplyTimeout, addSample(c.number, own.lastMs+meterStepMs)...)
		if m.isAcknowledged(out) {
			own.lastMs, own.isDoubtful = own.lastMs+meterStepMs, false
			m.count("samples", 1)
		} else if out.Result == probe.UnknownOutcome {
			own.isDoubtful = true
		}
		if c.rng.IntN(20) == 0 {
			c.Next()
		}
		return between(c.rng, 0, 400*time.Millisecond)
	})
}

func (m *meters) verify(ctx context.Context, c *caller, _ []probe.Operation) error {
	return m.compare(ctx, c.Retry)
}

// compare reads all series, and searches them by their label.
func (m *meters) compare(ctx context.Context, read keyspace) error {
	for number, own := range m.all {
		if !own.exists {
			continue
		}
		keys := []string{meterKey(number), sumsKey(number)}
		replies, err := read(ctx, words("TS.RANGE %s - +", keys[0]), words("TS.RANGE %s - +", keys[1]),
			words("TS.QUERYINDEX number=%d", number))
		if err != nil {
			return fmt.Errorf("reading %s: %w", keys[0], err)
		}
		for i, expected := range []func(int, int64) []reading{expectedSamples, expectedSums} {
			found, want := readings(replies[i]), expected(number, own.lastMs)
			m.count("compared", len(found))
			if own.isDoubtful && slices.Equal(found, expected(number, own.lastMs+meterStepMs)) {
				continue
			}
			if !slices.Equal(found, want) {
				m.mistake("%s has %d samples, and %d are confirmed: %s",
					keys[i], len(found), len(want), firstOtherReading(found, want))
			}
		}
		if found := slices.Sorted(slices.Values(probe.Texts(replies[2]))); !slices.Equal(found, keys) {
			m.mistake("a query for the label of %q finds %q", keys, found)
		}
	}
	return nil
}

// reading is a sample of a time series.
type reading struct {
	ms    int64
	value float64
}

// readings converts a reply to TS.RANGE.
func readings(v resp.Value) (all []reading) {
	for _, pair := range v.Array {
		value, err := strconv.ParseFloat(pair.Array[1].Str, 64)
		if err != nil {
			value = -1 // no sample has it
		}
		all = append(all, reading{pair.Array[0].Int, value})
	}
	return all
}

func expectedSamples(number int, lastMs int64) (all []reading) {
	for ms := max(meterStepMs, lastMs-meterRetentionMs); ms <= lastMs; ms += meterStepMs {
		all = append(all, reading{ms, float64(meterValue(number, ms))})
	}
	return all
}

// expectedSums has the buckets before that of the last sample.
func expectedSums(number int, lastMs int64) (all []reading) {
	closedMs := (lastMs/meterBucketMs - 1) * meterBucketMs
	for startMs := max(0, closedMs-sumsRetentionMs); startMs <= closedMs; startMs += meterBucketMs {
		sum := int64(0)
		for ms := max(meterStepMs, startMs); ms < startMs+meterBucketMs; ms += meterStepMs {
			sum += meterValue(number, ms)
		}
		all = append(all, reading{startMs, float64(sum)})
	}
	return all
}

func firstOtherReading(found, want []reading) string {
	for i := range min(len(found), len(want)) {
		if found[i] != want[i] {
			return fmt.Sprintf("it has %v in place of %v", found[i], want[i])
		}
	}
	return "they differ only at the end"
}
