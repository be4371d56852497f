package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"time"

	"redoubt/transfer"
)

const exportUsage = `Save all data of a cluster as an RDB file for Redis 7.0 and newer.

Usage: redoubt export --to FILE [--addr HOST:PORT]

The file has one consistent state from the start of the command: all databases and all
functions. The node continues to serve clients. The data is checked in a temporary file
in TMPDIR, and FILE appears only when it is complete.

  --to FILE           where to write; - is standard output
` + remoteUsage + `
Exit code 0: the file is complete. 1: it is not, and the last line says why. 2: wrong
usage.
`

func runExport(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	const timeout = 30 * time.Second
	var t remote
	f := flag.NewFlagSet("export", flag.ContinueOnError)
	f.SetOutput(io.Discard)
	t.flags(f, timeout)
	to := f.String("to", "", "")
	if code, done := parseRemote(f, &t, args, fmt.Sprintf(exportUsage, "any member, or several", timeout), stdout, stderr); done {
		return code
	}
	if *to == "" {
		return usageError(stderr, "export needs --to FILE", "redoubt help export")
	}
	o, out := new(liveFlags).options(ctx, false, stdout, stderr)
	o.Source = transfer.NewServer(ctx, t.servers())
	if *to == "-" {
		return out.exit(ctx, transfer.Export(ctx, o, stdout))
	}
	return out.exit(ctx, transfer.ExportFile(ctx, o, *to))
}
