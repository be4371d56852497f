package fsm

import "testing"

// BenchmarkEval compares scripts with the commands that they run.
func BenchmarkEval(b *testing.B) {
	for _, test := range []struct {
		name  string
		words []string
	}{
		{"plain SET", []string{"SET", "key", value16}},
		{"nothing", []string{"EVAL", "return 1", "0"}},
		{"GET and SET", []string{"EVAL", "local v = redis.call('GET', KEYS[1]); redis.call('SET', KEYS[1], ARGV[1]); return v", "1", "key", value16}},
		{"loop of 1000", []string{"EVAL", "local n = 0; for i = 1, 1000 do n = n + i end; return n", "0"}},
	} {
		b.Run(test.name, func(b *testing.B) {
			s := filled(10_000)
			entry := entryOf(1, 1, commandIn(0, test.words...))
			var out []byte
			b.ReportAllocs()
			for b.Loop() {
				out = s.Apply(s.Index()+1, entry, out[:0])
			}
		})
	}
}
