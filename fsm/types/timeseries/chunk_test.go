package timeseries

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"
	"strconv"
	"testing"

	"redoubt/fsm/rdb"
)

// FuzzChunksKeepEachBit takes samples through our form and through both forms of the module.
func FuzzChunksKeepEachBit(f *testing.F) {
	var seed []byte
	for i, value := range []float64{
		0, math.Copysign(0, -1), 1, 21.3, 21.35, 1e-9, 1.0 / 3, 1.0 / 3, nan(), math.Inf(-1), 1 << 53,
		1 - 1<<53, 1<<53 - 1, math.MaxFloat64, 5e-324, 7,
	} {
		seed = appendSample(seed, sample{1 << (i * 7 % 16 * 4), value})
	}
	f.Add(seed)
	f.Fuzz(func(t *testing.T, b []byte) {
		var samples []sample
		for lastMs := int64(-1); len(b) >= sampleBytes && lastMs < maxMs; b = b[sampleBytes:] {
			lastMs = plus(lastMs+1, int64(binary.LittleEndian.Uint64(b)>>1))
			value := math.Float64frombits(binary.LittleEndian.Uint64(b[8:]))
			if math.IsNaN(value) {
				value = nan()
			}
			samples = append(samples, sample{lastMs, value})
		}
		for name, got := range map[string][]sample{
			"ours":         slices.Collect(decode(encode(samples))),
			"compressed":   throughPayload(t, samples, saveCompressed, loadCompressed),
			"uncompressed": throughPayload(t, samples, saveUncompressed, loadUncompressed),
		} {
			isEqual := func(a, b sample) bool { return a.ms == b.ms && isSame(a.value, b.value) }
			if !slices.EqualFunc(got, samples, isEqual) {
				t.Errorf("%s: %v, want %v", name, got, samples)
			}
		}
	})
}

func throughPayload(
	t *testing.T, samples []sample, save func(*rdb.ModuleWriter, []sample), load func(*rdb.ModuleReader, func(sample)),
) (got []sample) {
	var w rdb.Writer
	w.Module("TSDB-TYPE", rdbVersion, math.MaxInt, func(w *rdb.ModuleWriter) { save(w, samples) })
	v, _ := rdb.Open(w.Payload(), math.MaxInt32)
	if err := v.ReadModule(func(r *rdb.ModuleReader) { load(r, func(x sample) { got = append(got, x) }) }); err != nil {
		t.Fatal(err)
	}
	return got
}

func TestTheBitsOfACompressedChunk(t *testing.T) {
	g := newGorilla(nil, sample{100, 2})
	g.append(sample{105, 2}) // 1 0 10100, then 0
	g.append(sample{110, 3}) // 0, then 1 1 00110 000000 1
	if want := []byte{0b00010101, 0b01100110, 0b01000000}; !bytes.Equal(g.data, want) || g.at != 23 {
		t.Errorf("%d bits %08b, want %08b", g.at, g.data, want)
	}
}

func FuzzMatchersHaveANameAndSortedValues(f *testing.F) {
	for _, text := range []string{"a=b", "a!=(c,b,b)", "a=", "a!=", "=b", "a=(", "a=()", "a=(,)", "a"} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		m, ok := parseMatcher(uncounted{}, text)
		if !ok {
			return
		}
		for _, value := range m.values {
			if len(m.name) == 0 || len(value) == 0 || m.matches([]label{{m.name, value}}) == m.isNegated {
				t.Errorf("%q gives %+v", text, m)
			}
		}
	})
}

func TestValuesHaveTheTextsOfTheModule(t *testing.T) {
	for value, want := range map[float64]string{
		0: "0", -3: "-3", 15.0001: "15.0001", 0.25: "2.5E-1", 1e20: "1E20", -1e-100: "-1E-100", math.NaN(): "NaN",
		math.MaxFloat64: "1.7976931348623157E308",
	} {
		if got := format(value); got != want {
			t.Errorf("%v is %s, want %s", value, got, want)
		}
	}
}

func FuzzShortDecimalsAreThoseOfStrconv(f *testing.F) {
	for _, text := range []string{
		"0", "21.3", "007.50", "1.", ".", "1.2.3", "0.123456789", "0.1234567891", "999999999999999", "",
	} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		want, err := strconv.ParseFloat(text, 64)
		if got, ok := parseShortDecimal([]byte(text)); ok && (err != nil || got != want) {
			t.Errorf("%q is %v, want %v, %v", text, got, want, err)
		}
	})
}
