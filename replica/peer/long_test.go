package peer

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"reflect"
	"runtime"
	"strings"
	"testing"

	"redoubt/internal/heap"
	"redoubt/raft"
	"redoubt/replica/memory"
)

func randomBytes(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{byte(n)}).Read(b)
	return b
}

// The sender writes a long entry from where it is. The receiver needs one buffer for it, and a small one
// before that.
func TestLongEntryIsAllocatedOnce(t *testing.T) {
	n1, n2 := start(t, "n1", "", nil), start(t, "n2", "", nil)
	n1.dials(t, n2)
	data := randomBytes(30 << 20)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	n1.Send(appendOf(n2, 1, data))
	m := receive(t, n2.messages)
	runtime.ReadMemStats(&after)
	if !bytes.Equal(m.Entries[0].Data, data) {
		t.Error("the entry has changed on its way")
	}
	if n := after.TotalAlloc - before.TotalAlloc; n > uint64(len(data))*5/4 {
		t.Errorf("both nodes together allocated %d bytes for an entry of %d", n, len(data))
	}
}

func TestLongAndShortEntriesKeepTheirOrder(t *testing.T) {
	t.Parallel()
	n1, n2 := start(t, "n1", "", nil), start(t, "n2", "", nil)
	n1.dials(t, n2)
	var sent [][]raft.Entry
	for _, sizes := range [][]int{{1}, {flushBytes}, {flushBytes + 1}, {2}, {3, 300_000, 300_001, 4}, {5}} {
		m := appendOf(n2, 1, nil)
		m.Entries = nil
		for i, size := range sizes {
			m.Entries = append(m.Entries, raft.Entry{Index: uint64(i + 1), Term: 1, Data: randomBytes(size)})
		}
		sent = append(sent, m.Entries)
		n1.Send(m)
	}
	for i, want := range sent {
		if !reflect.DeepEqual(receive(t, n2.messages).Entries, want) {
			t.Errorf("message %d has other entries than were sent", i)
		}
	}
}

// fullRuntime is a process without free memory.
type fullRuntime struct{}

func (fullRuntime) Usage() heap.Usage      { return heap.Usage{UsedBytes: 1 << 40, NeededBytes: 1 << 40} }
func (fullRuntime) Collect()               {}
func (fullRuntime) AfterCollection(func()) {}
func (fullRuntime) SetLimit(int64)         {}

func TestOnlyOneMessageWithinThePlanPassesAFullHeap(t *testing.T) {
	transport := &Transport{config: Config{Heap: memory.NewHeap(115<<20, fullRuntime{})}}
	first, second := transport.allocator(&inbound{}), transport.allocator(&inbound{})
	for _, step := range []struct {
		name     string
		allocate func(int, int) []byte
		bytes    int
		gets     bool
	}{
		{"longer than any entry", first, 64 << 20, false},
		{"the first", first, 1 << 20, true},
		{"it grows", first, 8 << 20, true},
		{"another one", second, 1 << 20, false},
		{"a short one", second, 1 << 10, true},
	} {
		if gets := step.allocate(step.bytes, step.bytes) != nil; gets != step.gets {
			t.Errorf("%s: it gets memory is %t", step.name, gets)
		}
	}
}

func forwardOf(to raft.NodeID, data []byte) Message {
	return Message{Message: raft.Message{To: to}, Replica: ReplicaMessage{Type: MsgForward, Data: [][]byte{data}}}
}

func TestOnlyAnAppendMayHaveAnyLength(t *testing.T) {
	t.Parallel()
	limit := func(c *Config) { c.MaxMessageBytes, c.QueueBytes = 10<<10, 10<<10 }
	n1, n2 := start(t, "n1", "", limit), start(t, "n2", "", limit)
	n1.dials(t, n2)
	data := randomBytes(1 << 20)
	if n1.Send(forwardOf("n2", data)) {
		t.Error("a long message that is no append is queued")
	}
	if !n1.Send(appendOf(n2, 1, data)) {
		t.Fatal("the append is dropped")
	}
	if m := receive(t, n2.messages); !bytes.Equal(m.Entries[0].Data, data) {
		t.Error("the entry has changed on its way")
	}
}

func TestAWrongLengthGetsMemoryOnlyForWhatArrives(t *testing.T) {
	const sentBytes = 5 << 20
	for _, length := range []int{1 << 31, 1 << 32, 1 << 50, anyBytes, math.MaxInt} {
		head := fmt.Sprintf("$%d\r\n", length)
		in := io.MultiReader(strings.NewReader(head), bytes.NewReader(make([]byte, sentBytes)))
		f := newFrameReader(in, readBufferBytes)
		f.allocate = func(bytes, wholeBytes int) []byte {
			if bytes > growth*sentBytes {
				t.Fatalf("a length of %d gets %d bytes", length, bytes)
			}
			return allocate(bytes, wholeBytes)
		}
		if _, err := f.bulk(anyBytes); !errors.Is(err, io.ErrUnexpectedEOF) && !errors.Is(err, errProtocol) {
			t.Errorf("a length of %d: %v", length, err)
		}
	}
}
