package keyspace

import (
	"bufio"
	"bytes"
	"fmt"
	"math/rand/v2"
	"runtime"
	"runtime/debug"
	"testing"
	"time"
)

func numbered(dst []byte, n int) []byte { return fmt.Appendf(dst[:0], "key:%012d", n) }

func filled(keys int, value []byte) *Space {
	s := New(1, Secret{1, 2})
	var key []byte
	for i := range keys {
		key = numbered(key, i)
		s.Put(0, s.Place(key), &Record{Kind: String, Version: uint64(i + 1), Key: key, Short: value})
	}
	return s
}

func BenchmarkMemoryPerKey(b *testing.B) {
	defer debug.SetGCPercent(debug.SetGCPercent(25))
	for _, keys := range []int{500_000, 5_000_000} {
		b.Run(fmt.Sprint(keys), func(b *testing.B) {
			for b.Loop() {
				began := time.Now()
				s := filled(keys, []byte("0123456789abcdef"))
				took := time.Since(began)
				runtime.GC()
				var m runtime.MemStats
				runtime.ReadMemStats(&m)
				b.ReportMetric(float64(m.HeapAlloc)/float64(keys), "heapB/key")
				b.ReportMetric(float64(m.Sys-m.HeapReleased)/float64(keys), "sysB/key")
				b.ReportMetric(float64(s.Bytes())/float64(keys), "estimatedB/key")
				b.ReportMetric(float64(took.Nanoseconds())/float64(keys), "putns/key")
				runtime.KeepAlive(s)
			}
		})
	}
}

func BenchmarkGet(b *testing.B) {
	for _, keys := range []int{1000, 100_000, 1_000_000} {
		s := filled(keys, make([]byte, 64))
		random := rand.New(rand.NewPCG(1, 2))
		key, n := []byte("key:000000000000"), 0
		b.Run(fmt.Sprint(keys), func(b *testing.B) {
			for b.Loop() {
				x := random.IntN(keys)
				for i := 15; i > 8; i-- {
					key[i] = byte('0' + x%10)
					x /= 10
				}
				var r Record
				s.Get(0, s.Place(key), key, &r)
				n += len(r.Short)
			}
		})
	}
}

func BenchmarkPut(b *testing.B) {
	for _, keys := range []int{1000, 100_000, 1_000_000} {
		s := filled(keys, make([]byte, 64))
		random := rand.New(rand.NewPCG(1, 2))
		key, value := []byte("key:000000000000"), make([]byte, 64)
		b.Run(fmt.Sprint(keys), func(b *testing.B) {
			for b.Loop() {
				x := random.IntN(keys)
				for i := 15; i > 8; i-- {
					key[i] = byte('0' + x%10)
					x /= 10
				}
				s.Put(0, s.Place(key), &Record{Kind: String, Version: 5, Key: key, Short: value})
			}
		})
	}
}

func BenchmarkRead(b *testing.B) {
	const keys = 1_000_000
	s := filled(keys, []byte("0123456789abcdef"))
	image := imageOf(s.Clone(), 1<<30)
	for b.Loop() {
		if _, err := Read(bufio.NewReader(bytes.NewReader(image)), 1, s.secret); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/keys, "ns/key")
}

// BenchmarkSmallCollections measures the memory of hashes and lists with ten elements, which
// are stored inside the records of their keys.
func BenchmarkSmallCollections(b *testing.B) {
	const keys = 200_000
	for name, parts := range map[string]int{"hash": 20, "list": 10} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				var before, after runtime.MemStats
				runtime.GC()
				runtime.ReadMemStats(&before)
				s := New(1, Secret{1, 2})
				var key, value []byte
				for i := range keys {
					key, value = numbered(key, i), value[:0]
					for part := range parts {
						value = append(value, 8)
						value = fmt.Appendf(value, "%08d", i+part)
					}
					s.Put(0, s.Place(key), &Record{Kind: String, Version: uint64(i + 1), Key: key, Short: value})
				}
				runtime.GC()
				runtime.ReadMemStats(&after)
				b.ReportMetric(float64(after.HeapAlloc-before.HeapAlloc)/keys, "heapB/key")
				runtime.KeepAlive(s)
			}
		})
	}
}
