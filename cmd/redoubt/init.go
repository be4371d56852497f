package main

import (
	"context"
	"fmt"
	"io"

	"redoubt/node"
)

const initUsage = `Let nodes that have --init-addr start a new, empty cluster.

Usage: redoubt init [--name value]…

Give it the settings of any node of --cluster. It listens at the port of --init-addr,
and ends when a member is ready. If a member has data, no new cluster starts.

Exit code 0: the cluster runs. 1: an error. 2: a setting is wrong.
`

type initCommand struct{ nodeFlags }

func (c *initCommand) run(ctx context.Context, stdout, _ io.Writer) error {
	if c.InitAddr == "" {
		return wrongUsage("init needs --init-addr: without it, nodes start a new cluster by themselves")
	}
	fmt.Fprintln(stdout, "waiting until a member is ready")
	if err := node.Init(ctx, &c.Settings); err != nil {
		return err
	}
	fmt.Fprintln(stdout, "the cluster runs")
	return nil
}
