// Package command describes commands, and executes nothing.
//
// A Spec is a row of the Table: the name, class, flags, keys, syntax and documentation of a command. Each
// file table_*.go has the rows of one group. Package registry has the one Table that redoubt uses.
// Table.Resolve finds the row for the arguments of a client, and Spec.Keys finds their keys.
//
// Package fsm executes the commands of the classes Read and Write (fsm/handlers.go). Package server answers
// those of the class Session. Both bind their functions to the rows by name, once. What they must know
// about a command stands in its row, and not in a list of names.
//
// Invariant: the table never changes after it was built. Numbers of rows are not stored anywhere.
package command
