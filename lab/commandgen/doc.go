// Package commandgen makes random commands from their syntax, for the simulator and for tests that compare redoubt with
// another implementation. A new command takes part as soon as it has a row in the command table. If an argument has a
// new name, makers (values.go) may need a new line.
package commandgen
