package main

import (
	"bytes"
	"fmt"
	"strings"
)

// missing contains the commands of Redis 7.2 that redoubt does not have, with the reasons. A
// container includes all of its subcommands.
var missing = []struct{ commands, why string }{
	{"debug", "Is for tests of Redis itself, which refuses it by default, too."},
	{"pfdebug pfselftest", "Are for tests of Redis's own HyperLogLogs."},
	{"module|load module|loadex module|unload", "A node loads no code. JSON, search and the filters are built in."},
	{"restore-asking", "Moves slots between nodes of a Redis Cluster. Here each node has all slots."},
}

const newerMissing = `
Of later releases, redoubt has only the commands that are listed above. It does not have:

- [Some parts of search](SEARCH.md#what-is-left-out).
- The arrays of Redis 8.8.
- The statistics and the migration of slots: CLUSTER SLOT-STATS and CLUSTER MIGRATION.
`

func writeMissing(b *bytes.Buffer) {
	b.WriteString("\n## What redoubt does not have\n\nThese are all commands of Redis 7.2 that are not above.\n\n| Command | Why |\n|---|---|\n")
	for _, row := range missing {
		names := strings.Fields(strings.ToUpper(row.commands))
		for i, name := range names {
			names[i] = "`" + strings.ReplaceAll(name, "|", " ") + "`"
		}
		fmt.Fprintf(b, "| %s | %s |\n", strings.Join(names, ", "), row.why)
	}
	b.WriteString(newerMissing)
}
