package main

import (
	"bytes"
	"fmt"
	"strings"

	"redoubt/admin/check"
)

const newerMissing = `
Of later releases, redoubt has only the commands that are listed above. It does not have:

- [Some parts of search](SEARCH.md#what-is-left-out).
- The arrays of Redis 8.8.
- The statistics and the migration of slots: CLUSTER SLOT-STATS and CLUSTER MIGRATION.
`

func writeMissing(b *bytes.Buffer) {
	b.WriteString("\n## What redoubt does not have\n\nThese are all commands of Redis 7.2 that are not above.\n")
	b.WriteString("\n| Command | Why |\n|---|---|\n")
	for _, row := range check.MissingCommands {
		names := strings.Fields(strings.ToUpper(row.Commands))
		for i, name := range names {
			names[i] = "`" + strings.ReplaceAll(name, "|", " ") + "`"
		}
		fmt.Fprintf(b, "| %s | %s |\n", strings.Join(names, ", "), row.Why)
	}
	b.WriteString(newerMissing)
}
