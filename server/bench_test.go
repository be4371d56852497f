package server

import (
	"fmt"
	"io"
	"math"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// BenchmarkPipeline measures a connection that sends 16 commands at a time; one
// operation is one command. The client allocates nothing.
func BenchmarkPipeline(b *testing.B) {
	for _, c := range []struct{ name, command, reply string }{
		{"PING", "*1\r\n$4\r\nPING\r\n", "+PONG\r\n"},
		{"GET", "*2\r\n$3\r\nGET\r\n$3\r\nkey\r\n", "$5\r\nvalue\r\n"},
		{"SET", "*3\r\n$3\r\nSET\r\n$3\r\nkey\r\n$5\r\nvalue\r\n", "+OK\r\n"},
	} {
		b.Run(c.name, func(b *testing.B) {
			const depth = 16
			w := dial(b, "tcp", start(b, nil).addr)
			w.do(b, "SET key value")
			send := strings.Repeat(c.command, depth)
			got := make([]byte, depth*len(c.reply))
			b.ReportAllocs()
			b.ResetTimer()
			for n := 0; n < b.N; n += depth {
				w.send(b, send)
				if _, err := io.ReadFull(w.r, got); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// A pipeline costs few allocations and readings of the clock, however long it is. The
// test takes the least of many tries, because ticks of the node allocate too.
func TestCostOfAPipeline(t *testing.T) {
	in := start(t, nil)
	var readings atomic.Uint64
	in.mu.Lock()
	in.now = func() time.Time { readings.Add(1); return time.Now() }
	in.mu.Unlock()
	w := dial(t, "tcp", in.addr)
	for _, test := range []struct {
		command, reply string
		maxAllocations uint64
	}{
		{"*3\r\n$3\r\nSET\r\n$3\r\nkey\r\n$5\r\nvalue\r\n", "+OK\r\n", 12},
		{"*2\r\n$3\r\nGET\r\n$3\r\nkey\r\n", "$5\r\nvalue\r\n", 6},
	} {
		for _, length := range []int{1, 64} {
			request, replies := []byte(strings.Repeat(test.command, length)), make([]byte, length*len(test.reply))
			allocations, looks := uint64(math.MaxUint64), uint64(math.MaxUint64)
			for range 50 {
				var before, after runtime.MemStats
				readings.Store(0)
				runtime.ReadMemStats(&before)
				if _, err := w.Write(request); err != nil {
					t.Fatal(err)
				}
				if _, err := io.ReadFull(w.r, replies); err != nil {
					t.Fatal(err)
				}
				runtime.ReadMemStats(&after)
				allocations, looks = min(allocations, after.Mallocs-before.Mallocs), min(looks, readings.Load())
			}
			if allocations > test.maxAllocations || looks > 2 {
				t.Errorf("%d times %q: %d allocations and %d readings of the clock, want at most %d and 2",
					length, test.command, allocations, looks, test.maxAllocations)
			}
		}
	}
}

func TestEachCommandOfAMixedPipelineIsCounted(t *testing.T) {
	t.Parallel()
	w := dial(t, "tcp", start(t, nil).addr)
	w.do(t, "SET k v")
	fail := []string{"HLEN", "LLEN", "SCARD", "ZCARD", "XLEN", "INCR"}
	succeed := []string{"GET", "STRLEN", "TYPE", "EXISTS", "TTL", "PTTL"}
	var pipeline []string
	for range 3 {
		for i := range fail {
			pipeline = append(pipeline, fail[i]+" k", succeed[i]+" k", "NOSUCH")
		}
	}
	w.do(t, pipeline...)
	info := w.do(t, "INFO commandstats")
	for failed, names := range map[int][]string{3: fail, 0: succeed} {
		for _, name := range names {
			_, line, _ := strings.Cut(info, "cmdstat_"+strings.ToLower(name)+":")
			line, _, _ = strings.Cut(line, "\r")
			if !strings.HasPrefix(line, "calls=3,") || !strings.HasSuffix(line, fmt.Sprint("failed_calls=", failed)) {
				t.Errorf("%s has %q, want 3 calls of which %d have failed", name, line, failed)
			}
		}
	}
}

// Later pipelines overwrite the memory of earlier ones. That must not change what a node has kept.
func TestArgumentsOutliveTheirPipeline(t *testing.T) {
	t.Parallel()
	in := start(t, nil)
	w, waits, other := dial(t, "tcp", in.addr), dial(t, "tcp", in.addr), dial(t, "tcp", in.addr)
	waits.send(t, "GET k\r\nXREAD BLOCK 0 STREAMS stream 0\r\n")
	waits.reply(t)
	overwrite := "EXISTS " + strings.Repeat("x", 200)
	for _, step := range [][2]string{
		{"CONFIG SET slowlog-log-slower-than 0", "OK"},
		{"CLIENT SETNAME name", "OK"},
		{"SET key value", "OK"},
		{"GET key", "value"},
		{"CONFIG SET slowlog-log-slower-than -1", "OK"},
		{"SLOWLOG GET", "GET\r\n$3\r\nkey"},
		{`EVAL_RO "return 'script'" 0`, "script"},
		{`EVAL_RO "return 'script'" 0`, "script"},
		{"WATCH key", "OK"},
		{"MULTI", "OK"},
		{"APPEND key 2", "QUEUED"},
		{"GET key", "QUEUED"},
		{"EXEC", "value2"},
		{"CLIENT GETNAME", "name"},
		{"XADD stream 1-1 field value", "1-1"},
	} {
		if got := w.do(t, step[0]); !strings.Contains(got, step[1]) {
			t.Errorf("%s: got %.300q, want %q in it", step[0], got, step[1])
		}
		other.do(t, overwrite)
	}
	if got := waits.reply(t); !strings.Contains(got, "stream") || !strings.Contains(got, "field") {
		t.Errorf("XREAD has got %q", got)
	}
}
