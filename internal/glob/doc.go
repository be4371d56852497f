// Package glob implements the patterns of Redis's KEYS command.
package glob
