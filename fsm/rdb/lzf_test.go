package rdb

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"testing"

	"redoubt/internal/slow"
)

// randomCompressed returns a string of at least minBytes, and its encoding with LZF.
func randomCompressed(random *rand.Rand, minBytes int) (text, encoded []byte) {
	var packed []byte
	for len(text) < minBytes {
		if len(text) == 0 || random.IntN(20) == 0 {
			n := 1 + random.IntN(32)
			for range n {
				text = append(text, byte(random.Uint32()))
			}
			packed = append(append(packed, byte(n-1)), text[len(text)-n:]...)
			continue
		}
		back, n := random.IntN(min(len(text), maxDistanceBytes)), 9+random.IntN(256)
		packed = append(packed, 7<<5|byte(back>>8), byte(n-9), byte(back))
		for range n {
			text = append(text, text[len(text)-1-back])
		}
	}
	var w Writer
	w.byte(encodedText | textLZF)
	w.number(uint64(len(packed)))
	w.number(uint64(len(text)))
	return text, append(w.b, packed...)
}

func TestAStringOfAnyLengthIsReadInChunks(t *testing.T) {
	slow.Test(t)
	seed := rand.Uint64()
	t.Log("seed", seed)
	random := rand.New(rand.NewPCG(seed, 0))
	for _, minBytes := range []int{1, 300, 20_000, 12 << 20} {
		text, compressed := randomCompressed(random, minBytes)
		var plain Writer
		plain.Text(text)
		for _, encoded := range [][]byte{plain.b, compressed} {
			f, _ := OpenFile(bytes.NewReader(sealFile("\x00\x01k" + string(encoded))))
			f.SetLimits(Limits{ItemBytes: 1 << 20})
			e, err := f.Next()
			if err != nil || e.Long() != (len(text) > maxUnpackedBytes) {
				t.Fatalf("%d bytes in %d: %v, or long is wrong", len(text), len(encoded), err)
			}
			chunkBytes, rest := 1+random.IntN(min(2*len(text), 100_000)), text
			err = e.Value.Chunks(chunkBytes, func(chunk []byte) {
				n := min(chunkBytes, len(rest))
				if n == 0 || !bytes.Equal(chunk, rest[:n]) || cap(f.in.window.b) > 4<<20 {
					t.Fatalf("%d bytes before the end: a wrong chunk, or a window of %d", len(rest), cap(f.in.window.b))
				}
				rest = rest[n:]
			})
			if err != nil || len(rest) > 0 {
				t.Errorf("%d bytes in %d: %d are missing, %v", len(text), len(encoded), len(rest), err)
			}
		}
	}
}

func TestAnItemThatIsTooLongIsRefusedBeforeItIsRead(t *testing.T) {
	text, compressed := randomCompressed(rand.New(rand.NewPCG(1, 0)), 12<<20)
	var plain Writer
	plain.Text(text)
	for _, encoded := range [][]byte{plain.b, compressed} {
		f, _ := OpenFile(bytes.NewReader(sealFile("\x01\x01k\x01" + string(encoded))))
		f.SetLimits(Limits{ItemBytes: int64(len(text)) - 1})
		e, _ := f.Next()
		if err := e.Value.Items(func(Item) {}); !errors.Is(err, ErrNoMemory) || cap(f.in.window.b) > 4<<20 {
			t.Errorf("got %v with a window of %d bytes", err, cap(f.in.window.b))
		}
	}
}
