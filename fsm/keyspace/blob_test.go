package keyspace

import (
	"bytes"
	"math/rand/v2"
	"testing"
)

// TestBlobsShareBlocks changes strings of all lengths while copies and clones of the keyspace
// share their blocks. All must keep their own content.
func TestBlobsShareBlocks(t *testing.T) {
	seed := rand.Uint64()
	rng := rand.New(rand.NewPCG(seed, 1))
	type blob struct {
		record Record
		want   []byte
	}
	for range 300 {
		s := New(1, Secret{})
		start := bytes.Repeat([]byte("s"), maxInline+1+rng.IntN(3*blockBytes/2))
		first := Record{Kind: String}
		s.Write(&first, 0, start)
		blobs, clones := []blob{{first, start}}, []*Space{}
		for range 40 {
			x := &blobs[rng.IntN(len(blobs))]
			switch rng.IntN(8) {
			case 0:
				blobs = append(blobs, blob{s.Copy(&x.record), bytes.Clone(x.want)})
			case 1:
				clones = append(clones, s.Clone())
			default:
				at, b := len(x.want), bytes.Repeat([]byte{byte(rng.Uint32())}, 1+rng.IntN(300))
				if rng.IntN(4) == 0 {
					at = rng.IntN(at + 200)
				}
				s.Write(&x.record, at, b)
				x.want = append(x.want, make([]byte, max(0, at+len(b)-len(x.want)))...)
				copy(x.want[at:], b)
			}
			for i := range blobs {
				if !blobs[i].record.Equals(blobs[i].want) {
					t.Fatalf("seed %d: string %d of %d has another content", seed, i, len(blobs))
				}
			}
		}
		for _, c := range clones {
			c.Release()
		}
	}
}

// LREM and LPOS compare each element of a list.
func TestComparingAShortStringAllocatesNothing(t *testing.T) {
	r, other := Record{Kind: String, Short: []byte("a")}, []byte("b")
	if n := testing.AllocsPerRun(10, func() { r.Equals(other) }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}

// A sketch reads millions of counters in one command, also in blocks that have only zeros.
func TestReadingAFewBytesAllocatesNothing(t *testing.T) {
	s, r, b := New(1, Secret{1, 2}), Record{Kind: String}, make([]byte, 4)
	s.Write(&r, blockBytes, []byte("written"))
	for _, at := range []int{0, blockBytes} {
		if n := testing.AllocsPerRun(10, func() { r.ReadAt(b, at) }); n > 0 {
			t.Errorf("%v allocations at offset %d", n, at)
		}
	}
}
