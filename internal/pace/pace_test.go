package pace

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"redoubt/internal/await"
)

// slowDisk reads one byte in a fixed time.
type slowDisk struct {
	t    *testing.T
	each time.Duration
}

func (d slowDisk) Read([]byte) (int, error) { return 1, await.Time(d.t.Context(), d.each) }

func TestACopyLeavesAFifthOfAnyDisk(t *testing.T) {
	for _, each := range []time.Duration{100 * time.Microsecond, 8 * time.Millisecond, time.Second} {
		synctest.Test(t, func(t *testing.T) {
			const reads = 10_000
			began := time.Now()
			_, err := io.CopyN(io.Discard, Reader(t.Context(), slowDisk{t, each}), reads)
			if share := float64(reads*each) / float64(time.Since(began)); err != nil || share < 0.79 || share > 0.81 {
				t.Errorf("with reads of %v, the copy takes %.2f of the time: %v", each, share, err)
			}
		})
	}
}
