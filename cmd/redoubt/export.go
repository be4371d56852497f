package main

import (
	"context"
	"fmt"
	"io"

	"redoubt/admin/transfer"
	"redoubt/fsm/rdb"
)

const exportUsage = `Save all data of a cluster as an RDB file for Redis 7.0 and newer.

Usage: redoubt export --to FILE [--for SERVER] [--addr HOST:PORT]

The file has one consistent state from the start of the command: all databases and all
functions. The node continues to serve clients. The data is checked in a temporary file
in TMPDIR, and FILE appears only when it is complete.

Streams with items of a few lengths suit either Redis up to 8.6 and Valkey up to 9.0, or the
newer servers. The command names such keys. Without --for they suit the server that the node
has replaced, or else Redis 8.6.

Exit code 0: the file is complete. 1: it is not, and the last line says why. 2: wrong
usage.
`

type exportCommand struct {
	To  string `placeholder:"FILE" help:"Where to write; - is standard output."`
	For string `placeholder:"SERVER" help:"The server that will load the file, such as redis-7.2 or valkey-9.1."`
	remote
}

func (c *exportCommand) run(ctx context.Context, stdout, stderr io.Writer) error {
	if c.To == "" {
		return wrongUsage("export needs --to FILE")
	}
	o, out := new(liveFlags).options(ctx, false, stdout, stderr)
	o.Source = transfer.NewServer(ctx, c.servers())
	if c.For != "" {
		dialect, err := rdb.DialectFor(c.For)
		if err != nil {
			return failure{exitUsage, fmt.Errorf("--for: %w", err)}
		}
		o.Dialect = &dialect
	}
	if c.To == "-" {
		return out.exit(ctx, transfer.Export(ctx, o, stdout))
	}
	return out.exit(ctx, transfer.ExportFile(ctx, o, c.To))
}
