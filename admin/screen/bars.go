package screen

import (
	"math"
	"strings"
)

// blocks fill a cell from the bottom in steps of one eighth.
var blocks = []rune(" ▁▂▃▄▅▆▇█")

// Bars draws the newest points of a curve on a scale from 0 to most, with one point per column. The
// newest is on the right. An unknown point (NaN) is empty, and zero stands for a point that is 0.
func Bars(curve []float64, most float64, width, height int, zero rune) []string {
	curve = Last(curve, width)
	lines := make([]string, height)
	for row := range lines {
		below := 8 * (height - 1 - row) // eighths of a line
		line := []rune(strings.Repeat(" ", max(0, width-len(curve))))
		for _, v := range curve {
			cell := ' '
			if v > 0 {
				eighths := max(1, int(math.Round(v/most*float64(8*height))))
				cell = blocks[min(max(eighths-below, 0), 8)]
			} else if v == 0 && below == 0 {
				cell = zero
			}
			line = append(line, cell)
		}
		lines[row] = string(line)
	}
	return lines
}

// Highest returns the largest of the newest width points of all curves, or NaN if none is known.
func Highest(width int, curves ...[]float64) float64 {
	most := math.NaN()
	for _, curve := range curves {
		for _, v := range Last(curve, width) {
			if v > most || math.IsNaN(most) {
				most = v
			}
		}
	}
	return most
}
