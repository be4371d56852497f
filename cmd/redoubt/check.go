package main

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"redoubt/admin/check"
	"redoubt/admin/transfer"
)

const checkUsage = `Say what would fail or differ if redoubt took the place of a running Redis.

Usage: redoubt check --from HOST:PORT [--json]
       redoubt check --from redis://[USER:PASSWORD@]HOST:PORT

It reads the statistics of commands, the settings, users, modules and functions of a Redis or
Valkey, and a sample of its keys. It changes nothing there, and needs no node. It also says how
much memory and disk a node needs, and what the server has not shown. The password can also
be in REDOUBT_FROM_PASSWORD in the environment.

` + redisURLUsage + `
Exit code 0: nothing that was seen would fail or differ. 5: something would fail. 6: something
would only differ. 1: the server could not be checked. 2: wrong usage.
`

// The exit codes of check for its verdicts.
const (
	exitWouldFail   = 5
	exitWouldDiffer = 6
)

type checkCommand struct {
	From    string        `placeholder:"HOST:PORT|URL" help:"A running Redis or Valkey."`
	Sample  int           `placeholder:"N" default:"10000" help:"Number of keys to look at."`
	Notes   bool          `help:"Also show differences in rare cases, and settings without effect."`
	JSON    bool          `help:"Print JSON for scripts, with findings, notes, unseen and node."`
	Timeout time.Duration `placeholder:"DURATION" default:"10s" help:"Maximum time to wait for a reply."`
}

func (c *checkCommand) run(ctx context.Context, stdout, _ io.Writer) error {
	switch {
	case c.From == "":
		return wrongUsage("check needs --from, the address of a running Redis")
	case c.Sample <= 0 || c.Timeout <= 0:
		return wrongUsage("--sample and --timeout must be more than 0")
	case !strings.Contains(c.From, "://"):
		c.From = "redis://" + c.From
	}
	source, err := parseSource(c.From)
	if err != nil {
		return failure{exitUsage, err}
	}
	conn, err := transfer.NewServer(ctx, source.Servers(c.Timeout)).Dial(source.Addr)
	if err != nil {
		return fmt.Errorf("%s: %w", source.Addr, err)
	}
	defer conn.Close()
	report, err := check.Run(conn, int64(c.Sample))
	if err != nil {
		return fmt.Errorf("%s: %w", source.Addr, err)
	}
	if c.JSON {
		err = writeIndented(stdout, report)
	} else {
		_, err = io.WriteString(stdout, report.Text(c.Notes))
	}
	switch {
	case err != nil:
		return err
	case report.Count(check.Fails) > 0:
		return failure{code: exitWouldFail}
	case report.Count(check.Differs) > 0:
		return failure{code: exitWouldDiffer}
	}
	return nil
}
