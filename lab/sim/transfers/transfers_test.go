package transfers

import (
	"flag"
	"os"
	"strings"
	"testing"
)

var (
	firstSeed = flag.Uint64("seed", 1, "first seed")
	seeds     = flag.Uint64("seeds", 0, "number of seeds; with 1, the trace is printed")
)

func TestSeeds(t *testing.T) {
	n := *seeds
	switch {
	case n == 1:
		Run(*firstSeed, os.Stdout)
	case n == 0 && testing.Short():
		n = 50
	case n == 0:
		n = 200
	}
	for seed := *firstSeed; seed < *firstSeed+n; seed++ {
		if err := Run(seed, nil).Violation; err != nil {
			t.Errorf("redoubt sim --transfers --seed %d --trace: %v", seed, err)
		}
	}
}

func TestSameSeedSameRun(t *testing.T) {
	for seed := range uint64(15) {
		var first, second strings.Builder
		traced := Run(seed, &first)
		Run(seed, &second)
		if first.String() != second.String() {
			t.Errorf("seed %d has two different traces", seed)
		}
		if plain := Run(seed, nil); plain.Hash != traced.Hash {
			t.Errorf("seed %d: hash %x without a trace, %x with one", seed, plain.Hash, traced.Hash)
		}
	}
}
