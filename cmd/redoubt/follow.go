package main

import (
	"context"
	"io"
	"time"

	"redoubt/admin/transfer"
	"redoubt/resp"
)

const followUsage = `Keep another Redis up to date with a cluster, or move to it.

Usage: redoubt follow --to redis://[[USER:]PASSWORD@]HOST[:PORT] [--addr HOST:PORT]
       redoubt follow --to redis://… --cut-over
       redoubt follow --to redis://… --release

The target is Redis 7.0 or newer, Valkey, or another redoubt. An empty target first gets a copy
of all databases and functions, and then every change in order. The nodes must keep their
changes, so set --changes-retention there. No other client should write to the target. The copy
waits in a temporary file in TMPDIR.

The target stores its position in the key redoubt:follow. So you can restart this command, the
target and the nodes at any time, and no change is lost or repeated.

Keys do not expire by themselves at the target. They are deleted there when they expire in the
cluster. Until --release or the end of --cut-over, their expiry is about 1100 years later.

` + redisURLUsage + `
Exit code 0: finished, or stopped by a signal while it only followed. 1: it cannot continue, and
the last line says why. 2: wrong usage. If a node or the target does not answer, the command
waits and says so.
`

const followTimeout = 10 * time.Second

type followCommand struct {
	To            string `placeholder:"URL" env:"REDOUBT_FOLLOW_TO" help:"The target. The URL can also be in REDOUBT_FOLLOW_TO, which other users of the machine cannot see."`
	UntilCaughtUp bool   `help:"Stop when the target has all writes from before the start of this command."`
	Release       bool   `help:"Stop following for good: restore the expiry of all keys, and delete the key redoubt:follow. This works without the nodes."`
	liveFlags
	remote
}

func (c *followCommand) run(ctx context.Context, stdout, stderr io.Writer) error {
	url, err := resp.ParseURL(c.To)
	switch {
	case c.To == "":
		return wrongUsage("follow needs --to redis://HOST:PORT")
	case err != nil:
		return failure{exitUsage, err}
	case url.DB != 0:
		return wrongUsage("--to has no database: the target gets all databases")
	case c.Release && (c.UntilCaughtUp || c.Replace.isSet || c.CutOver || len(c.Match) > 0):
		return wrongUsage("--release stands alone")
	case c.UntilCaughtUp && c.CutOver:
		return wrongUsage("--cut-over includes --until-caught-up")
	}
	if err := c.check(); err != nil {
		return err
	}
	o, out := c.options(ctx, false, stdout, stderr)
	o.Source, o.UntilCaughtUp = transfer.NewServer(ctx, c.servers()), c.UntilCaughtUp
	o.Target = transfer.NewServer(ctx, url.Servers(max(c.Timeout, followTimeout)))
	if c.Release {
		return out.exit(ctx, transfer.Release(ctx, o))
	}
	err = transfer.Follow(ctx, o)
	if ctx.Err() != nil && !c.UntilCaughtUp && !c.CutOver {
		out.Say("stopped")
		return nil
	}
	return out.exit(ctx, err)
}
