package resp

import (
	"bytes"
	"io"
	"math/rand/v2"
	"runtime"
	"testing"
)

// echoReader returns a Reader of one ECHO for each length. The value of the request i is echoValue(i, lengths[i]).
func echoReader(lengths []int, maxReadBytes func() int) *Reader {
	var input []byte
	for i, length := range lengths {
		input = AppendBulk(AppendBulkString(AppendArray(input, 2), "ECHO"), echoValue(i, length))
	}
	return NewReader(NewGuard(partReader{bytes.NewReader(input), maxReadBytes}, DefaultLimits()))
}

func echoValue(i, length int) []byte { return bytes.Repeat([]byte{byte(i)}, length) }

type partReader struct {
	io.Reader
	maxBytes func() int
}

func (r partReader) Read(p []byte) (int, error) { return r.Reader.Read(p[:min(len(p), r.maxBytes())]) }

func TestLargeRequestsLeaveLittleGarbage(t *testing.T) {
	const requests = 100
	for _, length := range []int{40_000, 100_000, 240_000} {
		lengths := make([]int, requests)
		for i := range lengths {
			lengths[i] = length
		}
		r := echoReader(lengths, func() int { return length })
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for range requests {
			if _, err := r.ReadPipeline(1, 1); err != nil {
				t.Fatal(err)
			}
			r.Done(true)
		}
		runtime.ReadMemStats(&after)
		if each := int(after.TotalAlloc-before.TotalAlloc) / requests; each > length/4 {
			t.Errorf("a request of %d bytes allocates %d", length, each)
		}
		if r.BufferBytes() < length {
			t.Errorf("the reader counts %d bytes after requests of %d", r.BufferBytes(), length)
		}
		r.Release()
		if r.BufferBytes() > minBufferBytes {
			t.Errorf("an idle reader keeps %d bytes after requests of %d", r.BufferBytes(), length)
		}
	}
}

// The test poisons each spare, so a byte that is still needed there changes.
func TestNothingElseRefersToTheSpare(t *testing.T) {
	seed := rand.Uint64()
	t.Log("seed", seed)
	rng := rand.New(rand.NewPCG(seed, 0))
	lengths := make([]int, 250)
	for i := range lengths {
		lengths[i] = rng.IntN([]int{100, 70_000, 150_000, 600_000}[rng.IntN(4)])
	}
	r := echoReader(lengths, func() int { return 1 + rng.IntN(200_000) })
	kept := map[int][]byte{}
	for i, length := range lengths {
		commands, err := r.ReadPipeline(1, 1)
		if err != nil || !bytes.Equal(commands[0][1], echoValue(i, length)) {
			t.Fatalf("request %d is %.20q, %v", i, commands, err)
		}
		isUnused := rng.IntN(5) > 0
		if r.TakeLong() != nil || !isUnused { // the log keeps a long argument also after Done(true)
			kept[i] = commands[0][1]
		}
		r.Done(isUnused)
		spare := r.guard.spare[:cap(r.guard.spare)]
		copy(spare, echoValue(255, len(spare)))
	}
	for i, value := range kept {
		if !bytes.Equal(value, echoValue(i, lengths[i])) {
			t.Errorf("request %d with %d bytes was overwritten", i, lengths[i])
		}
	}
}
