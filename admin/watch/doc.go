// Package watch is `redoubt watch`: it shows on a terminal what package monitor observes.
//
//	watch.go    the terminal program, on package screen; one screen as text; lines of JSON
//	frame.go    a history → one screen of text
//	columns.go  the table of the members
//
// Only watch.go does I/O. The same history always gives the same screen. An unknown value is shown as a
// dash, never as zero.
package watch
