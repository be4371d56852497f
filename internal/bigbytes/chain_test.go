package bigbytes

import (
	"bytes"
	"hash/crc32"
	"math/rand/v2"
	"testing"
)

func randomBytes(rng *rand.Rand, n int) []byte {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{byte(rng.Uint32())}).Read(b)
	return b
}

func TestChainEqualsItsSlicesJoined(t *testing.T) {
	sizes := []int{0, 1, 100, maxBytes, maxBytes + 1, maxBytes + 7}
	var c Chain
	for seed := range uint64(30) {
		rng := rand.New(rand.NewPCG(seed, 1))
		c.Reset()
		var want []byte
		offsets := []int{0}
		for range rng.IntN(6) {
			b := randomBytes(rng, sizes[rng.IntN(len(sizes))])
			c.Append(b)
			want = append(want, b...)
			offsets = append(offsets, len(want), max(len(want)-1, 0), rng.IntN(len(want)+1))
		}
		if c.Len() != len(want) || !bytes.Equal(c.Joined(), want) {
			t.Fatalf("seed %d: the chain has %d bytes; they are not the %d that were appended", seed, c.Len(), len(want))
		}
		for _, at := range offsets {
			if b := c.At(at); !bytes.HasPrefix(want[at:], b) || (len(b) == 0) != (at == len(want)) {
				t.Fatalf("seed %d: wrong bytes at %d of %d", seed, at, len(want))
			}
			if got, sum := c.Checksum(7, crc32.IEEETable, at), crc32.Update(7, crc32.IEEETable, want[at:]); got != sum {
				t.Fatalf("seed %d: checksum %x from %d on, want %x", seed, got, at, sum)
			}
		}
	}
}

func TestChainCopiesOnlyShortSlices(t *testing.T) {
	short, long := make([]byte, maxBytes), make([]byte, maxBytes+1)
	var c Chain
	c.Append(short)
	c.Append(long)
	if &c.At(0)[0] == &short[0] || &c.At(len(short))[0] != &long[0] {
		t.Error("the chain must copy the short slice and refer to the long one")
	}
}

func TestTowardAllocatesLittleBeforeTheLastBuffer(t *testing.T) {
	const first = 1000
	for _, factor := range []int{3, 8} {
		for need := first + 1; need < 1<<30; need += need/7 + 1 {
			earlier := 0
			for size := first; size != need; {
				next := NextCapacity(need, factor*size, factor)
				if next <= size || next > factor*size || next > need {
					t.Fatalf("%d bytes follow %d on the way to %d", next, size, need)
				}
				earlier, size = earlier+size, next
			}
			if most := need/(factor-1) + 2*first; earlier > most {
				t.Fatalf("%d bytes of buffers before one of %d, want at most %d", earlier, need, most)
			}
		}
	}
}
