// Package batch has the commands of one pipeline and their outcome. A batch goes from a connection to the machine, from
// there to the applier, and back to the connection. Only one of them has it at a time. The package is pure.
package batch
