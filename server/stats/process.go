package stats

import (
	"os"
	"strconv"
	"strings"
)

// residentBytes returns the resident memory of the process, or 0 without /proc.
func residentBytes() uint64 {
	text, err := os.ReadFile("/proc/self/statm")
	if err != nil {
		return 0
	}
	fields := strings.Fields(string(text))
	if len(fields) < 2 {
		return 0
	}
	pages, _ := strconv.ParseUint(fields[1], 10, 64) // 0 on errors
	return pages * uint64(os.Getpagesize())
}
