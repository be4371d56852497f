package check

import (
	"slices"
	"strings"
)

// Missing is a row of commands that redoubt does not have. A container includes all of its subcommands.
type Missing struct{ Commands, Why string }

// MissingCommands has those of Redis 8.6. The caller must not change it.
var MissingCommands = []Missing{
	{"debug", "For tests of Redis itself, which refuses it by default, too."},
	{"pfdebug pfselftest", "For tests of Redis's own HyperLogLogs."},
	{"module|load module|loadex module|unload", "A node loads no code. JSON, search and the filters are built in."},
	{"restore-asking trimslots cluster|migration cluster|syncslots cluster|slot-stats",
		"For the slots that the nodes of a Redis Cluster share out. Here each node has all slots."},
}

// whyMissing returns the reason with a space before it, or "".
func whyMissing(name string) string {
	container, _, _ := strings.Cut(name, "|")
	for _, row := range MissingCommands {
		if names := strings.Fields(row.Commands); slices.Contains(names, name) || slices.Contains(names, container) {
			return " " + row.Why
		}
	}
	return ""
}
