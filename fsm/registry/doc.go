// Package registry lists the data types that have a package of their own (see package datatype). It builds the table
// of all commands from them, and from the rows of package command.
package registry
