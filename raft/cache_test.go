package raft

import (
	"math/rand/v2"
	"testing"
)

// TestCacheKnowsEvictedTerms compares a cache with a complete log while entries are appended,
// replaced, evicted and compacted.
func TestCacheKnowsEvictedTerms(t *testing.T) {
	for seed := range uint64(300) {
		rng := rand.New(rand.NewPCG(seed, 5))
		base, baseTerm := rng.Uint64N(3), rng.Uint64N(2)
		l := newCache(base, baseTerm, rng.IntN(3000))
		all := []Entry{{Index: base, Term: baseTerm}} // the first is the entry before the log
		for range 200 {
			last := all[len(all)-1]
			switch k := rng.IntN(len(all)); rng.IntN(8) {
			default:
				e := Entry{Index: last.Index + 1, Term: last.Term + rng.Uint64N(5)/4, Data: make([]byte, rng.IntN(50))}
				l.append(&e)
				all = append(all, e)
			case 0:
				l.evict(all[k].Index)
			case 1:
				if all[k].Index > l.evicted {
					l.truncate(all[k].Index)
					all = all[:k]
				}
			case 2:
				if k < 10 {
					l.compact(all[k].Index)
					all = all[k:]
				}
			}
			compareCache(t, &l, all, rng)
		}
	}
}

func compareCache(t *testing.T, l *cache, all []Entry, rng *rand.Rand) {
	t.Helper()
	base, last := all[0], all[len(all)-1]
	if l.base() != base.Index || l.last() != last.Index || l.lastTerm() != last.Term || l.bytes != sizeOf(l.entries) {
		t.Fatalf("from %d to %d/t%d, want %d to %d/t%d", l.base(), l.last(), l.lastTerm(), base.Index, last.Index, last.Term)
	}
	if size, about := sizeOf(all[1:]), l.maxBytes/runsPerCache+50+entryOverheadBytes; l.size() < size || l.size() > size+about {
		t.Fatalf("size %d, is %d", l.size(), size)
	}
	for _, e := range all {
		if !l.matches(e.Index, e.Term) || l.matches(e.Index, e.Term+1) {
			t.Fatalf("entry %d has another term than %d", e.Index, e.Term)
		}
	}
	if l.matches(last.Index+1, last.Term) || base.Index > 0 && l.matches(base.Index-1, base.Term) {
		t.Fatal("there is an entry outside of the log")
	}
	i, term := base.Index+rng.Uint64N(uint64(len(all))+2), rng.Uint64N(last.Term+2)
	want := all[min(i-base.Index, uint64(len(all)-1))]
	for want.Term > term && want.Index > base.Index {
		want = all[want.Index-base.Index-1]
	}
	if index, t2 := l.lastNotAfter(i, term); index != want.Index || t2 != want.Term {
		t.Fatalf("last entry up to %d that is not after term %d: %d/t%d, want %d/t%d", i, term, index, t2, want.Index, want.Term)
	}
}

func TestALongLogTakesLittleMemory(t *testing.T) {
	const entries, entriesPerTerm = 10 * manyRuns, 1001
	l, data := newCache(0, 0, DefaultCacheBytes), make([]byte, 10_000-entryOverheadBytes)
	for i := uint64(1); i <= entries; i++ {
		l.append(&Entry{Index: i, Term: i / entriesPerTerm, Data: data})
		l.evict(i)
	}
	if len(l.runs) > manyRuns || l.bytesBetween(entries-1000, entries) != 1000*10_000 {
		t.Errorf("%d runs; the newest 1000 entries have %d bytes", len(l.runs), l.bytesBetween(entries-1000, entries))
	}
	for i := uint64(1); i <= entries; i++ {
		term, _ := l.term(i)
		if missingBytes := int(i)*10_000 - l.bytesBetween(0, i); term != i/entriesPerTerm || missingBytes > l.size()/4000 {
			t.Fatalf("entry %d has term %d, and its position lacks %d bytes", i, term, missingBytes)
		}
	}
}
