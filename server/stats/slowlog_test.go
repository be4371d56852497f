package stats

import (
	"bytes"
	"runtime"
	"testing"
	"time"
)

// A slow command may come while the node makes many short strings. Its texts must not keep their spans.
func TestTheSlowLogKeepsFewSpans(t *testing.T) {
	const commands, spanBytes = 128, 8 << 10
	var args [][]byte
	for n := 32; n <= maxSlowArgBytes; n += 16 { // one of each size class
		args = append(args, bytes.Repeat([]byte("x"), n))
	}
	log := Slowlog{MaxBytes: 1 << 20}
	before := spansInUseBytes()
	var garbage [][]byte
	for range commands {
		log.Add(args, time.Second, "127.0.0.1:1", "name", commands)
		for _, arg := range args {
			for range spanBytes / len(arg) {
				garbage = append(garbage, bytes.Clone(arg))
			}
		}
	}
	runtime.KeepAlive(garbage)
	if kept := spansInUseBytes() - before; kept > 2*commands*spanBytes {
		t.Errorf("%d commands keep %d KB", log.Len(), kept>>10)
	}
	runtime.KeepAlive(&log)
}

func spansInUseBytes() int64 {
	var memory runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&memory)
	return int64(memory.HeapInuse)
}
