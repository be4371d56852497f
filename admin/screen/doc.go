// Package screen has what `redoubt watch` and `redoubt demo` need to draw on a terminal.
//
//	terminal.go  runs a program: its keys, its work in the background, its frames
//	text.go      styles, numbers, and a frame of a given size
//	row.go       rows of cells with fixed widths
//	bars.go      a curve as bars
//
// A screen uses only the sixteen colours of the terminal's theme, which suit light and dark
// backgrounds. No information may depend on colour alone.
package screen
