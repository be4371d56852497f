package main

import (
	"bytes"
	"fmt"
	"strings"

	"redoubt/admin/check"
)

const newerMissing = `
It also lacks [some parts of search](SEARCH.md#what-is-left-out). Of later releases it has only the commands above,
and not the arrays of Redis 8.8.
`

func writeMissing(b *bytes.Buffer) {
	b.WriteString("\n## What redoubt does not have\n\nThese are all commands of Redis 8.6 that are not above.\n")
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
