package vector

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

var (
	types   = []Type{Float32, Float64, Float16, BFloat16, Int8, Uint8}
	metrics = []Metric{L2, IP, Cosine}
	inf     = math.Inf(1)
)

func blobOf(s Space, elements ...float64) (blob []byte) {
	for _, f := range elements {
		blob = s.AppendElement(blob, f)
	}
	return blob
}

func TestNames(t *testing.T) {
	for _, want := range types {
		if got, ok := TypeNamed([]byte(strings.ToLower(want.String()))); !ok || got != want {
			t.Errorf("%v is found as %v, %v", want, got, ok)
		}
	}
	for _, want := range metrics {
		if got, ok := MetricNamed([]byte(want.String())); !ok || got != want {
			t.Errorf("%v is found as %v, %v", want, got, ok)
		}
	}
	for _, name := range []string{"", "L", "LR", "L22"} {
		if _, ok := MetricNamed([]byte(name)); ok {
			t.Errorf("%q is a metric", name)
		}
	}
}

func TestElementsAreRounded(t *testing.T) {
	for _, test := range []struct {
		to      Type
		f, want float64
	}{
		{Float64, 0.1, 0.1},
		{Float32, 0.1, float64(float32(0.1))},
		{Float32, -1e300, -inf},
		{Float16, 0.1, 0.0999755859375},
		{Float16, 2049, 2048},
		{Float16, 2051, 2052},
		{Float16, 65519, 65504},
		{Float16, 65520, inf},
		{Float16, -0x1.1p-25, -0x1p-24},
		{Float16, 0x1p-25, 0},
		{BFloat16, 0.1, 0.10009765625},
		{BFloat16, 257.0000001, 258},
		{BFloat16, 1e300, inf},
		{Int8, -2.5, -2},
		{Int8, -1e300, -128},
		{Uint8, 254.6, 255},
		{Uint8, -1, 0},
		{Uint8, math.NaN(), 0},
	} {
		blob := blobOf(Space{Type: test.to}, test.f)
		if got := test.to.element(blob, 0); got != test.want || len(blob) != test.to.Bytes() {
			t.Errorf("%v as %v is %v in %d bytes, want %v", test.f, test.to, got, len(blob), test.want)
		}
	}
}

func TestShortFloatsKeepTheirBits(t *testing.T) {
	for _, short := range []Type{Float16, BFloat16} {
		for bits := range 1 << 16 {
			blob := binary.LittleEndian.AppendUint16(nil, uint16(bits))
			f := short.element(blob, 0)
			back := blobOf(Space{Type: short}, f)
			if isNaN := math.IsNaN(f) && math.IsNaN(short.element(back, 0)); !isNaN && !bytes.Equal(back, blob) {
				t.Fatalf("the %v %x is %v, which becomes %x", short, blob, f, back)
			}
		}
	}
}

func TestDistances(t *testing.T) {
	for _, test := range []struct {
		space         Space
		query, vector []float64
		want          float64
	}{
		{Space{Int8, L2, 2}, []float64{1, -2}, []float64{4, 2}, 25},
		{Space{Uint8, IP, 2}, []float64{1, 200}, []float64{4, 2}, -403},
		{Space{Float16, Cosine, 2}, []float64{1, 0}, []float64{3, 4}, float64(float32(0.4))},
		{Space{Float64, Cosine, 2}, []float64{1, 0}, []float64{3, 4}, 0.4},
		{Space{Float32, Cosine, 2}, []float64{0.1, 0.7}, []float64{0.1, 0.7}, 0},
		{Space{Float32, Cosine, 2}, []float64{1, 0}, []float64{0, 0}, inf},
		{Space{Float32, L2, 1}, []float64{1e30}, []float64{0}, inf},
		{Space{BFloat16, IP, 1}, []float64{math.NaN()}, []float64{1}, inf},
	} {
		s := test.space
		if got := s.NewQuery(blobOf(s, test.query...)).Distance(blobOf(s, test.vector...)); got != test.want {
			t.Errorf("in %v, %v is %v from %v, want %v", s, test.vector, got, test.query, test.want)
		}
	}
}

func TestDotEqualsItsPlainTwin(t *testing.T) {
	lengths := []int{2047, 2048, 2049, 2080, 4095, 4096, 4127, MaxDimensions - 1, MaxDimensions}
	for n := range 300 {
		lengths = append(lengths, n)
	}
	random := rand.New(rand.NewPCG(1, 2))
	for name, pair := range map[string]func() (byte, int16){
		"random":  func() (byte, int16) { return byte(random.Uint32()), int16(random.Uint32()) },
		"highest": func() (byte, int16) { return 0x80, math.MinInt16 },
		"lowest":  func() (byte, int16) { return 0x80, math.MaxInt16 },
	} {
		code, query := make([]byte, MaxDimensions), make([]int16, MaxDimensions)
		for i := range code {
			code[i], query[i] = pair()
		}
		for _, n := range lengths {
			code, query := code[MaxDimensions-n:], query[MaxDimensions-n:]
			if got, want := dot(code, query), plainDot(code, query); got != want {
				t.Errorf("%d %s elements give %d, want %d", n, name, got, want)
			}
		}
	}
}

func checkBounds(t rapid.TB, s Space, query, blob []byte) {
	q := s.NewQuery(query)
	plain := s.AppendCode([]byte("head"), blob)[4:]
	for _, code := range [][]byte{plain, s.AppendBestCode([]byte("head"), blob)[4:]} {
		low, high := q.Bounds(code)
		if distance := q.Distance(blob); !(low <= distance && distance <= high) || len(plain) != s.CodeBytes() {
			t.Fatalf("in %v, the distance is %v, and %d bytes bound it by %v and %v", s, distance, len(code), low, high)
		}
	}
}

var oddNumbers = []float64{0, 1, -1, 127, inf, -inf, math.NaN(), 1e300, 1e-300, 5e-324, 3e38, 1e-45, 0x1p200, 0x1p-200}

// oddElements returns elements of a similar size. They may be integers, all equal, or mixed with odd numbers.
func oddElements(random *rand.Rand, n int) []float64 {
	elements := make([]float64, n)
	spread := []int{1, 10, 250}[random.IntN(3)]
	scale, shape := math.Ldexp(1, random.IntN(2*spread)-spread), random.IntN(5)
	for i := range elements {
		switch {
		case shape == 0:
			elements[i] = float64(random.IntN(5) - 2)
		case shape == 1:
			elements[i] = scale * 0.1
		case shape == 2 && random.IntN(n) == 0:
			elements[i] = oddNumbers[random.IntN(len(oddNumbers))]
		case shape == 3 && i == 0:
			elements[i] = scale * 48
		default:
			elements[i] = scale * random.NormFloat64()
		}
	}
	return elements
}

func TestBoundsHold(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		random := rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "seed"), 0))
		n := rapid.SampledFrom([]int{1, 2, 3, 5, 33, 768, MaxDimensions}).Draw(t, "dimensions")
		for range 1 + 3000/(n+2) {
			s := Space{types[random.IntN(len(types))], metrics[random.IntN(len(metrics))], n}
			x := oddElements(random, n)
			blob := blobOf(s, x...)
			checkBounds(t, s, blobOf(s, oddElements(random, n)...), blob)

			// A query in the plane of the vector and its code reaches a bound.
			code := s.AppendCode(nil, blob)
			h := headOf(code)
			share := []float64{0, 1, -1, 1e-9, 100 * random.NormFloat64()}[random.IntN(5)]
			sign := float64(2*random.IntN(2) - 1)
			for i := range x {
				rounded := float64(int8(code[headBytes+i])) * h.reciprocal * h.length
				x[i] = sign * (x[i] + share*(rounded-x[i]))
			}
			checkBounds(t, s, blobOf(s, x...), blob)
		}
	})
}

func FuzzBounds(f *testing.F) {
	for i, element := range types {
		f.Add(uint8(i), uint8(i), blobOf(Space{Type: element}, oddNumbers[:4]...))
		f.Add(uint8(i), uint8(i+1), blobOf(Space{Type: element}, oddNumbers...))
	}
	f.Fuzz(func(t *testing.T, element, metric uint8, blobs []byte) {
		s := Space{Type: types[int(element)%len(types)], Metric: metrics[int(metric)%len(metrics)]}
		s.Dimensions = min(len(blobs)/2/s.Type.Bytes(), MaxDimensions)
		checkBounds(t, s, blobs[:s.BlobBytes()], blobs[len(blobs)-s.BlobBytes():])
	})
}

// Nodes store codes and compare results, so these must be the same on every processor. Never change this checksum.
func TestBitsAreFrozen(t *testing.T) {
	random := rand.NewPCG(1, 2)
	sum := sha256.New()
	for _, element := range types {
		for _, metric := range metrics {
			s := Space{element, metric, 100}
			var blobs []byte
			for range 2 * s.Dimensions {
				blobs = s.AppendElement(blobs, float64(int16(random.Uint64()))/300)
			}
			q, blob := s.NewQuery(blobs[:s.BlobBytes()]), blobs[s.BlobBytes():]
			code := s.AppendCode(nil, blob)
			low, high := q.Bounds(code)
			fmt.Fprintf(sum, "%x %x %x %x\n", code, low, high, q.Distance(blob))
		}
	}
	const want = "3866c6805f43efa3"
	if got := fmt.Sprintf("%.8x", sum.Sum(nil)); got != want {
		t.Errorf("the checksum is %s, want %s", got, want)
	}
}

// cloud returns vectors around so many centers. Both the centers and the noise have a normal distribution.
func cloud(s Space, vectors, centers int, noise float64) (blobs [][]byte) {
	random := rand.New(rand.NewPCG(1, 2))
	middles := make([]float64, centers*s.Dimensions)
	for i := range middles {
		middles[i] = random.NormFloat64()
	}
	for i := range vectors {
		blob := make([]byte, 0, s.BlobBytes())
		for _, middle := range middles[i%centers*s.Dimensions:][:s.Dimensions] {
			blob = s.AppendElement(blob, middle+noise*random.NormFloat64())
		}
		blobs = append(blobs, blob)
	}
	return blobs
}

// exactDistancesFor10 returns how many blobs a search reads on average, if it goes by rising lower bounds.
// The first blobs are the queries.
func exactDistancesFor10(s Space, blobs [][]byte) int {
	const queries = 5
	var codes [][]byte
	for _, blob := range blobs[queries:] {
		codes = append(codes, s.AppendBestCode(nil, blob))
	}
	total := 0
	for _, query := range blobs[:queries] {
		q := s.NewQuery(query)
		var distances []float64
		for _, blob := range blobs[queries:] {
			distances = append(distances, q.Distance(blob))
		}
		slices.Sort(distances)
		for _, code := range codes {
			if low, _ := q.Bounds(code); low <= distances[9] {
				total++
			}
		}
	}
	return total / queries
}

func TestBoundsAreTight(t *testing.T) {
	s := Space{Type: Float32, Dimensions: 768}
	all := map[string][][]byte{"random": cloud(s, 3000, 1, 1000), "clustered": cloud(s, 3000, 5, 0.5)}
	for _, blob := range cloud(s, 3000, 1, 1000) {
		all["lopsided"] = append(all["lopsided"], append(blobOf(s, 48_000), blob[4:]...))
	}
	for name, blobs := range all {
		for _, s.Metric = range metrics {
			if n := exactDistancesFor10(s, blobs); n > 50 {
				t.Errorf("a search among %s vectors by %v reads %d of them, want at most 50", name, s.Metric, n)
			}
		}
	}
}

func BenchmarkVectorsOf768(b *testing.B) {
	s := Space{Float32, Cosine, 768}
	blobs := cloud(s, 2, 1, 1)
	q, code := s.NewQuery(blobs[0]), s.AppendCode(nil, blobs[1])
	q.Bounds(code) // it rounds the query
	b.Run("Bounds", func(b *testing.B) {
		for b.Loop() {
			q.Bounds(code)
		}
	})
	b.Run("Bounds of 100,000", func(b *testing.B) {
		codes := bytes.Repeat(code, 100_000)
		for b.Loop() {
			for code := range slices.Chunk(codes, len(code)) {
				q.Bounds(code)
			}
		}
	})
	b.Run("plainDot", func(b *testing.B) {
		for b.Loop() {
			plainDot(code[headBytes:], q.plain.integers)
		}
	})
	b.Run("Distance", func(b *testing.B) {
		for b.Loop() {
			q.Distance(blobs[1])
		}
	})
	b.Run("AppendCode", func(b *testing.B) {
		for b.Loop() {
			s.AppendCode(code[:0], blobs[1])
		}
	})
}

// Distance is the number by which a search sorts.
func (q *Query) Distance(blob []byte) float64 { return Ordered(q.Measure(blob)) }
