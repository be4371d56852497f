package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"redoubt/cli"
	"redoubt/config"
)

const configUsage = `Check or show the settings of a node without starting it.

Usage: redoubt config check [--name value]…
       redoubt config show  [--name value]…

Both accept the settings of "redoubt serve" and read the same environment and file.
check prints "ok" or what is wrong. show lists every setting with its value and the
source of that value.
`

func runConfig(_ context.Context, args []string, stdout, stderr io.Writer) int {
	if len(args) == 0 || args[0] != "check" && args[0] != "show" {
		if len(args) > 0 && (args[0] == "--help" || args[0] == "-h") {
			io.WriteString(stdout, configUsage)
			return exitOK
		}
		return usageError(stderr, "config needs check or show", "redoubt help config")
	}
	c, err := config.Load(args[1:], os.Environ())
	if errors.Is(err, cli.ErrHelp) {
		io.WriteString(stdout, configUsage)
		return exitOK
	}
	if err != nil {
		return usageError(stderr, err, "redoubt help serve")
	}
	if args[0] == "show" {
		c.FitVolume()
		c.Show(stdout)
		return exitOK
	}
	for _, w := range c.Warnings() {
		fmt.Fprintln(stderr, "warning:", w)
	}
	fmt.Fprintln(stdout, "ok")
	return exitOK
}

const serveUsage = `Run one node.

Usage: redoubt serve [--name value]…

Without settings, the node listens on 127.0.0.1:6379 and keeps its data in
./redoubt-data. Each setting can also be an environment variable (--data-dir is
REDOUBT_DATA_DIR) or a line in the file of --config (data-dir /srv/redoubt). A
flag has priority over the environment, and the environment over the file.
"redoubt config show" prints the effective settings and their sources.
`

// writeHelp writes the help text of serve.
func writeHelp(w io.Writer) {
	io.WriteString(w, serveUsage)
	cli.WriteFlags(w, cli.Flags(new(config.Settings)))
}
