package main

import (
	"context"
	"io"

	"redoubt/admin/transfer"
)

const exportUsage = `Save all data of a cluster as an RDB file for Redis 7.0 and newer.

Usage: redoubt export --to FILE [--addr HOST:PORT]

The file has one consistent state from the start of the command: all databases and all
functions. The node continues to serve clients. The data is checked in a temporary file
in TMPDIR, and FILE appears only when it is complete.

Exit code 0: the file is complete. 1: it is not, and the last line says why. 2: wrong
usage.
`

type exportCommand struct {
	To string `placeholder:"FILE" help:"Where to write; - is standard output."`
	remote
}

func (c *exportCommand) run(ctx context.Context, stdout, stderr io.Writer) error {
	if c.To == "" {
		return wrongUsage("export needs --to FILE")
	}
	o, out := new(liveFlags).options(ctx, false, stdout, stderr)
	o.Source = transfer.NewServer(ctx, c.servers())
	if c.To == "-" {
		return out.exit(ctx, transfer.Export(ctx, o, stdout))
	}
	return out.exit(ctx, transfer.ExportFile(ctx, o, c.To))
}
