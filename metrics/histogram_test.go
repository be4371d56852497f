package metrics

import (
	"math"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
)

func TestHistogramCountsAsThatOfPrometheus(t *testing.T) {
	for _, classic := range [][]float64{fastSeconds(), slowSeconds(), prometheus.ExponentialBuckets(1, 2, 12)} {
		ours := newHistogram(classic)
		theirs := prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "h", Buckets: classic, NativeHistogramBucketFactor: 1.1, NativeHistogramZeroThreshold: 0x1p-24,
		})
		values := []float64{0, 1e-9, 0x1p-24, 0.5, 0x1p16}
		for _, bound := range classic {
			values = append(values, bound, math.Nextafter(bound, 0), math.Nextafter(bound, math.Inf(1)))
		}
		random := rand.New(rand.NewPCG(1, 2))
		for range 2000 {
			values = append(values, math.Exp2(42*random.Float64()-26))
		}
		for i, value := range values {
			ours.ObserveMany(value, 1+i%3)
			for range 1 + i%3 {
				theirs.Observe(value)
			}
		}
		got, gotSum := countsOf(t, ours.scrape(theirs.Desc()))
		want, wantSum := countsOf(t, theirs)
		if !reflect.DeepEqual(got, want) || math.Abs(gotSum/wantSum-1) > 1e-9 {
			t.Errorf("sum %v, counts %v\nwant %v, %v", gotSum, got, wantSum, want)
		}
	}
}

// countsOf returns the numbers of a histogram, without the way in which they are encoded.
func countsOf(t *testing.T, m prometheus.Metric) (counts map[any]int64, sum float64) {
	t.Helper()
	var out dto.Metric
	if err := m.Write(&out); err != nil {
		t.Fatal(err)
	}
	h := out.GetHistogram()
	counts = map[any]int64{"all": int64(h.GetSampleCount()), "zero": int64(h.GetZeroCount()), "schema": int64(h.GetSchema())}
	for _, b := range h.GetBucket() {
		counts[b.GetUpperBound()] = int64(b.GetCumulativeCount())
	}
	number, count, deltas := int32(0), int64(0), h.GetPositiveDelta()
	for _, span := range h.GetPositiveSpan() {
		number += span.GetOffset()
		for range span.GetLength() {
			count, deltas = count+deltas[0], deltas[1:]
			if count > 0 {
				counts[number] = count
			}
			number++
		}
	}
	return counts, h.GetSampleSum()
}
