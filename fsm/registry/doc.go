// Package registry has the table of all commands.
package registry
