//go:build !unix

package stats

func cpuSeconds() (system, user float64) { return 0, 0 }
