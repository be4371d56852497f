package partition

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"fmt"
	"iter"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"redoubt/fsm/search/vector"
	"redoubt/internal/slow"
)

// sortedItems implements Items.
type sortedItems struct {
	names, values [][]byte
	walked        int
}

func (*sortedItems) Count(int)    {}
func (*sortedItems) Allocate(int) {}

func (s *sortedItems) find(name []byte) (int, bool) {
	return slices.BinarySearchFunc(s.names, name, bytes.Compare)
}

func (s *sortedItems) Rank(name []byte) int {
	at, _ := s.find(name)
	return at
}

func (s *sortedItems) Item(name []byte) ([]byte, bool) {
	if at, found := s.find(name); found {
		return s.values[at], true
	}
	return nil, false
}

func (s *sortedItems) Items(from, to int) iter.Seq2[[]byte, []byte] {
	return func(yield func(name, value []byte) bool) {
		for i := from; i < to && yield(s.names[i], s.values[i]); i++ {
			s.walked++
		}
	}
}

func (s *sortedItems) SetItem(name, value []byte) {
	if at, found := s.find(name); found {
		s.values[at] = slices.Clone(value)
	} else {
		s.names, s.values = slices.Insert(s.names, at, slices.Clone(name)), slices.Insert(s.values, at, slices.Clone(value))
	}
}

func (s *sortedItems) RemoveItem(name []byte) bool {
	at, found := s.find(name)
	if found {
		s.names, s.values = slices.Delete(s.names, at, at+1), slices.Delete(s.values, at, at+1)
	}
	return found
}

// model is an index with its vectors.
type model struct {
	*Index
	stored *sortedItems
	blobs  map[Label][]byte
	reads  int
}

func newModel(space vector.Space) *model {
	stored := &sortedItems{}
	return &model{Index: Open(stored, space), stored: stored, blobs: map[Label][]byte{}}
}

func (m *model) blobOf(elements []float64) (blob []byte) {
	for _, x := range elements {
		blob = m.space.AppendElement(blob, x)
	}
	return blob
}

func (m *model) set(l Label, blob []byte) {
	m.Remove(l)
	m.Add(l, blob)
	m.blobs[l] = blob
}

func (m *model) drainSome() {
	m.Drain(func(labels []Label) iter.Seq[[]byte] {
		return func(yield func([]byte) bool) {
			for i := 0; i < len(labels) && yield(m.blobs[labels[i]]); i++ {
				m.reads++
			}
		}
	})
}

func (m *model) drainAll() {
	for m.IsDraining() {
		m.drainSome()
	}
}

// check compares each posting with its home and its vector.
func (m *model) check(t *testing.T) {
	t.Helper()
	postings, slots := 0, map[number]int{}
	for name, block := range m.items.Items(m.span(blockItem)) {
		p := numberAt(name)
		if !bytes.Equal(name, m.blockName(p, slots[p])) || slots[p]%m.blockSlots != 0 || len(block) == 0 {
			t.Fatalf("partition %d has a gap after %d slots", p, slots[p])
		}
		for posting := range slices.Chunk(block, m.postingBytes) {
			l, want := labelOf(posting), m.emptyPosting(labelOf(posting))
			if blob := m.blobs[l]; p >= firstRegular {
				want = m.encode(l, m.rotate(blob, m.space.Length(blob)), m.centreOfPartition(p))
			}
			home, _ := m.items.Item(homeName(l))
			if at, slot := homeOf(home); at != p || slot != slots[p] || !bytes.Equal(posting, want) {
				t.Fatalf("%v is in slot %d of %d, and has another home or a wrong code", l, slots[p], p)
			}
			postings++
			slots[p]++
		}
	}
	if postings != len(m.blobs) || m.Len() != postings {
		t.Fatalf("%d vectors have %d postings and %d homes", len(m.blobs), postings, m.Len())
	}
}

// distances returns those of the k nearest of some IDs.
func (m *model) distances(query []byte, k int, isWanted func(id uint64) bool) []float64 {
	q, least := m.space.NewQuery(query), map[uint64]float64{}
	for l, blob := range m.blobs {
		if known, isKnown := least[l.ID]; isWanted(l.ID) {
			least[l.ID] = vector.Ordered(q.Measure(blob))
			if isKnown {
				least[l.ID] = min(known, least[l.ID])
			}
		}
	}
	return slices.Sorted(maps.Values(least))[:min(k, len(least))]
}

// recall returns the share of the k nearest that are among the candidates, and the number of these.
func (m *model) recall(r Request, k int) (share float64, candidates int) {
	c, isCandidate := vector.NewCandidates(m, k), map[uint64]bool{}
	m.Nearest(r, c)
	for _, candidate := range c.ByLow() {
		isCandidate[candidate.ID] = true
	}
	want := m.distances(r.Blob, k, func(id uint64) bool { return r.Accepts == nil || r.Accepts(id) })
	if len(want) == 0 {
		return 1, len(isCandidate)
	}
	got := m.distances(r.Blob, k, func(id uint64) bool { return isCandidate[id] })
	got = slices.DeleteFunc(got, func(d float64) bool { return d > want[len(want)-1] })
	return float64(len(got)) / float64(len(want)), len(isCandidate)
}

func newRandom(t *testing.T) *rand.Rand {
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	return rand.New(rand.NewPCG(seed, 0))
}

func normal(rng *rand.Rand, n int, deviation float64) []float64 {
	v := make([]float64, n)
	for i := range v {
		v[i] = deviation * rng.NormFloat64()
	}
	return v
}

func TestKernelsEqualTheirPlainTwins(t *testing.T) {
	rng := newRandom(t)
	for _, n := range []int{256, 768, vector.MaxDimensions} {
		x := Open(nil, vector.Space{Dimensions: n})
		v, middle, signs := make([]float32, n), make([]float32, n), make([]byte, n/8+40)
		for i := range v {
			v[i], middle[i], signs[i/8] = float32(rng.NormFloat64()), float32(rng.NormFloat64()), byte(rng.Uint32())
		}
		c := x.centreOf(encodeCentre(middle, 0))
		if got, want := distance(v, c), plainDistance(v, c); got != want {
			t.Errorf("%d dimensions: the distance is %v, want %v", n, got, want)
		}
		for _, factor := range []float32{0, 30, 1e4} {
			got, want := make([]int8, n), make([]int8, n)
			difference(got, v, c, factor)
			plainDifference(want, v, c, factor)
			var gotSums, wantSums [3]int32
			signSums(gotSums[:], signs, []int32{0, 7, 40}, want)
			plainSignSums(wantSums[:], signs, []int32{0, 7, 40}, want)
			if !slices.Equal(got, want) || gotSums != wantSums {
				t.Errorf("%d dimensions, factor %v: the differences are not equal, or %v is not %v", n, factor, gotSums, wantSums)
			}
		}
	}
}

// Any vectors are added and removed, while partitions drain slowly or not at all.
func TestEachVectorKeepsOneRightPosting(t *testing.T) {
	rng := newRandom(t)
	oddNumbers := []float64{0, math.NaN(), math.Inf(1), 1e30, 1e-30}
	for metric := range vector.Metric(3) {
		m := newModel(vector.Space{Type: vector.Type(rng.IntN(6)), Metric: metric, Dimensions: 1 + rng.IntN(20)})
		elements := func() []float64 {
			if rng.IntN(30) == 0 {
				return slices.Repeat([]float64{oddNumbers[rng.IntN(len(oddNumbers))]}, m.space.Dimensions)
			}
			return normal(rng, m.space.Dimensions, 30)
		}
		for phase := range 8 {
			drains := rng.IntN(3)
			for range 1000 {
				l := Label{1<<47 + rng.Uint64N(600), rng.Uint32N(3)}
				if _, has := m.blobs[l]; phase%4 < 2 {
					m.set(l, m.blobOf(elements()))
				} else {
					delete(m.blobs, l)
					if m.Remove(l) != has {
						t.Fatalf("Remove does not say %t", has)
					}
				}
				if rng.IntN(100) < drains && m.IsDraining() {
					m.drainSome()
				}
			}
			m.check(t)
			for range 5 {
				if share, _ := m.recall(Request{Blob: m.blobOf(elements())}, 1+rng.IntN(20)); share < 1 {
					t.Fatalf("in %v, a small index finds only %v of the nearest", m.space, share)
				}
			}
		}
		for l := range m.blobs {
			m.Remove(l)
		}
		m.drainAll()
		if len(m.stored.names) > 0 {
			t.Errorf("%d items stay", len(m.stored.names))
		}
	}
}

// shapes return vectors that have made other indexes slow or wrong.
func shapes(rng *rand.Rand) map[string]func() []float64 {
	clustered := func(dimensions, clusters int, spread, noise float64) func() []float64 {
		centres := normal(rng, clusters*dimensions, spread)
		return func() []float64 {
			v, centre := normal(rng, dimensions, noise), centres[rng.IntN(clusters)*dimensions:]
			for i := range v {
				v[i] += centre[i]
			}
			return v
		}
	}
	usual := clustered(48, 100, 1, 0.7)
	changed := func(change func(v []float64)) func() []float64 {
		return func() []float64 {
			v := usual()
			change(v)
			return v
		}
	}
	return map[string]func() []float64{
		"clusters":                 usual,
		"noise":                    clustered(64, 1, 0, 1),
		"a plane":                  clustered(2, 20, 1, 0.5),
		"tight clusters far apart": clustered(16, 3, 300, 1),
		"one large dimension":      changed(func(v []float64) { v[0] += 48 }),
		"nearly a line":            changed(func(v []float64) { v[0] = 10_000 * rng.Float64() }),
		"noise of unequal lengths": func() []float64 { return normal(rng, 16, math.Exp(rng.NormFloat64())) },
		"unequal lengths": changed(func(v []float64) {
			factor := math.Exp(rng.NormFloat64())
			for i := range v {
				v[i] *= factor
			}
		}),
		"a third are equal": changed(func(v []float64) {
			if rng.IntN(3) == 0 {
				copy(v, slices.Repeat([]float64{1}, len(v)))
			}
		}),
	}
}

func TestRecall(t *testing.T) {
	slow.Test(t)
	const count, queries, k = 12_000, 20, 10
	rng := newRandom(t)
	all := shapes(rng)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		for metric := range vector.Metric(3) {
			m := newModel(vector.Space{Metric: metric, Dimensions: len(all[name]())})
			for id := range uint64(count) {
				m.set(Label{ID: id}, m.blobOf(all[name]()))
				m.drainAll()
			}
			var recall, filtered float64
			var measured []int
			for range queries {
				query := m.blobOf(all[name]())
				share, candidates := m.recall(Request{Blob: query}, k)
				recall, measured = recall+share/queries, append(measured, candidates)
				share, _ = m.recall(Request{Blob: query, Accepts: func(id uint64) bool { return id%20 == 0 }}, k)
				filtered += share / queries
			}
			for id := uint64(0); id < count && metric != vector.IP; id += count / 10 {
				if share, _ := m.recall(Request{Blob: m.blobs[Label{ID: id}]}, 1); share < 1 {
					t.Errorf("%s, %v: vector %d does not find itself", name, metric, id)
				}
			}
			slices.Sort(measured)
			partitions := m.count(centreItem)
			t.Logf("%s, %v: recall %.3f, with a filter %.3f, %d candidates, %d partitions, %d reads",
				name, metric, recall, filtered, measured[queries/4], partitions, m.reads)
			if min(recall, filtered) < 0.9 || measured[queries/4] > count/10 || partitions > count/50 || m.reads > 4*count {
				t.Errorf("%s, %v: that is too little or too much", name, metric)
			}
		}
	}
}

// Odd vectors pull the first centres away from the usual ones. Later centres are nearer to those, but take none of them.
func TestVectorsFindThemselvesAfterOddOnes(t *testing.T) {
	slow.Test(t)
	const count, queries = 5000, 300
	rng := newRandom(t)
	for _, odd := range []struct {
		count, dimensions int
		factor, shift     float64
	}{
		{1, 8, 1000, 0}, {20, 8, 100, 0}, {100, 8, 100, 0}, {100, 8, 10, 0}, {100, 64, 100, 0}, {200, 64, 5, 0},
		{10, 8, 1, 100}, {30, 8, 1, 100}, {60, 64, 1, 20}, {200, 8, 1, 100}, {200, 64, 0.01, 0},
	} {
		for _, batch := range []uint64{1, 300, count} {
			m, centres := newModel(vector.Space{Dimensions: odd.dimensions}), normal(rng, 30*odd.dimensions, 1)
			for id := range uint64(count) {
				v, centre := normal(rng, odd.dimensions, 0.2), centres[rng.IntN(30)*odd.dimensions:]
				for i := range v {
					v[i] += centre[i]
					if id < uint64(odd.count) {
						v[i] = v[i]*odd.factor + odd.shift
					}
				}
				m.set(Label{ID: id}, m.blobOf(v))
				if (id+1)%batch == 0 {
					m.drainAll()
				}
			}
			var missed []uint64
			for id := range uint64(queries) {
				c := vector.NewCandidates(m, 10)
				m.Nearest(Request{Blob: m.blobs[Label{ID: id}]}, c)
				if !slices.ContainsFunc(c.ByLow(), func(c vector.Candidate) bool { return c.ID == id }) {
					missed = append(missed, id)
				}
			}
			if len(missed) > 0 {
				t.Errorf("%+v, in batches of %d: %d are missed, first %d", odd, batch, len(missed), missed[0])
			}
		}
	}
}

// One transaction may add any number of vectors before the first of them moves.
func TestDrainCatchesUpWithABulkOfInserts(t *testing.T) {
	slow.Test(t)
	const count = 12_000
	all := shapes(newRandom(t))
	all["equal"] = func() []float64 { return []float64{1, 2} }
	for _, name := range []string{"clusters", "a third are equal", "equal"} {
		m := newModel(vector.Space{Dimensions: len(all[name]())})
		for id := range uint64(count) {
			m.set(Label{ID: id}, m.blobOf(all[name]()))
		}
		m.drainAll()
		m.check(t)
		recall := 0.0
		for range 20 {
			share, _ := m.recall(Request{Blob: m.blobOf(all[name]())}, 10)
			recall += share / 20
		}
		if partitions := m.count(centreItem); recall < 0.9 || partitions < count/300 || partitions > count/50 || m.reads > 15*count {
			t.Errorf("%s: the recall is %.2f, with %d partitions and after %d reads", name, recall, partitions, m.reads)
		}
	}
}

func TestEffortAndFiltersChangeWhatIsScanned(t *testing.T) {
	slow.Test(t)
	rng := newRandom(t)
	next := shapes(rng)["clusters"]
	m := newModel(vector.Space{Metric: vector.Cosine, Dimensions: len(next())})
	for id := range uint64(30_000) {
		m.set(Label{ID: id}, m.blobOf(next()))
		m.drainAll()
	}
	query, few := m.blobOf(next()), []uint64{3, 77, 5000, 29_999}
	walked := func(r Request) int {
		m.stored.walked, r.Blob = 0, query
		if share, _ := m.recall(r, 3); share < 1 {
			t.Errorf("%+v finds %v", r, share)
		}
		return m.stored.walked
	}
	blocks, usual, wide := m.count(blockItem), walked(Request{}), walked(Request{Effort: 500})
	narrow := walked(Request{Accepts: func(id uint64) bool { return slices.Contains(few, id) }, Only: slices.Values(few), OnlyLen: 4})
	if usual > blocks*2/3 || wide < blocks || narrow > 10 {
		t.Errorf("of %d blocks, searches walk %d; with a high effort %d; among four %d", blocks, usual, wide, narrow)
	}
	nearest := m.distances(query, 15_000, func(uint64) bool { return true })
	for _, hits := range []int{1, 100, len(nearest)} {
		isFound, radius := map[uint64]bool{}, nearest[hits-1]
		m.Within(Request{Blob: query}, radius, radius, func(id uint64) { isFound[id] = true })
		got := m.distances(query, hits, func(id uint64) bool { return isFound[id] })
		if within, _ := slices.BinarySearchFunc(got, radius, func(d, r float64) int { return cmp.Or(cmp.Compare(d, r), -1) }); within*100 < hits*98 {
			t.Errorf("a range finds %d of %d", within, hits)
		}
	}
}

// A query must be rotated and read like the codes that an earlier release has stored.
func TestCodesAreFrozen(t *testing.T) {
	hash := sha256.New()
	for _, dimensions := range []int{3, 300, 1536} {
		for metric := range vector.Metric(3) {
			m := newModel(vector.Space{Metric: metric, Dimensions: dimensions})
			for id := range uint64(3) {
				elements := make([]float64, dimensions)
				for i := range elements {
					elements[i] = float64((i*i+7*int(id))%23 - 9)
				}
				m.set(Label{id, 5}, m.blobOf(elements))
			}
			fmt.Fprint(hash, m.stored.names, m.stored.values)
		}
	}
	if got := fmt.Sprintf("%x", hash.Sum(nil)[:8]); got != "ce416b6b7929f550" {
		t.Errorf("the items have the checksum %s", got)
	}
}
