package resp

import (
	"bytes"
	"io"
	"slices"
	"strings"
	"testing"
)

// The caller overwrites all free memory around each long argument. No argument may change, whether it
// was read before or is read later.
func TestMemoryAroundALongArgumentIsFree(t *testing.T) {
	long := strings.Repeat("0123456789", 100_000)
	sent := [][]string{
		{"PING"}, {"SET", "k", long, "EX", "10"}, {"GET", "k"},
		{"SET", long, "v"}, {"HSET", "k", "", "", "f", long}, {"PING"},
		{"MSET", "a", long, "b", long}, {"SET", "k", long[:100_000]}, {"SET", long[:200_000], long},
	}
	var in []byte
	for _, words := range sent {
		in = AppendCommand(in, words...)
	}
	for _, readBytes := range []int{1000, 70_000, len(in)} {
		r := NewReader(NewGuard(&trickle{in, readBytes}, DefaultLimits()))
		var all [][][]byte
		var isolated []int
		for {
			commands, err := r.ReadPipeline(1000, 8<<20)
			if err == io.EOF {
				break
			} else if err != nil {
				t.Fatal(err)
			}
			if p := r.TakeLong(); p != nil {
				if !slices.ContainsFunc(commands[0], p.Is) {
					t.Fatalf("command %d does not have the long argument", len(all))
				}
				isolated = append(isolated, len(all))
				free := bytes.Repeat([]byte("!"), minBufferBytes)
				if p.Surround(append(free, "*3\r\n$3\r\nSET\r\n"...), free) == nil {
					t.Fatalf("command %d has no room around its long argument", len(all))
				}
			}
			all = append(all, commands...)
		}
		// Each of the later arguments would keep much more memory than it has bytes.
		if want := []int{1, 3, 4}; !slices.Equal(isolated, want) {
			t.Errorf("reads of %d bytes: commands %v have a long argument, want %v", readBytes, isolated, want)
		}
		for i, words := range sent {
			if !slices.EqualFunc(all[i], words, func(arg []byte, word string) bool { return string(arg) == word }) {
				t.Errorf("reads of %d bytes: command %d is %.20q, want %.20q", readBytes, i, all[i], words)
			}
		}
	}
}

func TestBufferOfALongArgumentGrowsWithTheBytesThatArrive(t *testing.T) {
	for _, size := range []int{1 << 20, 5_000_000, 30 << 20} {
		in := AppendCommand(nil, "SET", "k", strings.Repeat("v", size))
		g := NewGuard(&trickle{in, 10_000}, DefaultLimits())
		r := NewReader(g)
		allocated := allocatedBy(func() {
			for r.collect(1, 1) == nil && len(r.commands) == 0 && g.fill() == nil {
				if g.BufferBytes() > max(3*g.Buffered(), maxIdleBytes) {
					t.Fatalf("a buffer of %d bytes for %d", g.BufferBytes(), g.Buffered())
				}
			}
			r.take()
		})
		if most := uint64(size*3/2 + 256<<10); allocated > most {
			t.Errorf("%d bytes allocated for an argument of %d, want at most %d", allocated, size, most)
		}
	}
}
