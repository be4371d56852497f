package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"redoubt/admin"
	"redoubt/admin/convert"
	"redoubt/server/config"
)

const recoverUsage = `Create a new cluster from one surviving node, when a majority is lost for good.

Usage: redoubt recover --data-dir DIR --id NAME [--announce ADDR]
                       [--compare DIR,…] [--dry-run] [--yes] [--force]

If a majority can still be started, start those nodes instead: then no data is lost.
This command may lose writes that a majority had without this node, and writes that
were never confirmed may appear. It describes this and asks before it changes
anything. Choose the node with the best log; --compare finds it.

The node keeps all its entries and becomes the only member of a new cluster with a
new id. Nodes of the old cluster cannot take part in it. Add them again with empty
data directories and new names.

Exit code 0: recovered, or possible with --dry-run. 1: refused. 2: wrong usage. 4: the
data need redoubt-convert, which is missing. 74: the data is damaged.
`

type recoverCommand struct {
	DataDir  string   `placeholder:"DIR" help:"Data directory of the node, which must not be running."`
	ID       string   `placeholder:"NAME" help:"Name of the node, as a check. n2 also fits n2.3, which has replaced it."`
	Announce string   `placeholder:"ADDR" help:"New address of the node, HOST:PORT[@[BUSHOST:]BUSPORT]." shown:"the address in the log"`
	Compare  []string `placeholder:"DIR,…" repeats:"" help:"Data directories of all other surviving nodes. The command shows which has the best log, and refuses to recover a worse one."`
	DryRun   bool     `help:"Describe everything and change nothing."`
	Yes      bool     `help:"Do not ask."`
	Force    bool     `help:"Recover even if a node of --compare is better, or if all of them are a majority."`
}

func (c *recoverCommand) run(ctx context.Context, stdout, _ io.Writer) (err error) {
	if c.DataDir == "" || c.ID == "" {
		return wrongUsage("recover needs --data-dir and --id")
	}
	r := admin.Recovery{DataDir: c.DataDir, ID: c.ID, Compare: c.Compare, DryRun: c.DryRun, Force: c.Force}
	r.Confirm = func() bool { return c.Yes || isConfirmed(ctx, c.ID, stdout) }
	if c.Announce != "" {
		if r.Addr, r.PeerAddr, err = config.ParseAnnounced(c.Announce); err != nil {
			return wrongUsage("--announce: %w", err)
		}
	}
	err = r.Run(ctx, stdout)
	if code := exitCode(err); code == exitDisk || code == exitFull || errors.As(err, new(*convert.Error)) {
		return failure{code, err}
	}
	return err
}

// isConfirmed asks for the name of the node. Any other answer means no.
func isConfirmed(ctx context.Context, id string, w io.Writer) bool {
	fmt.Fprintf(w, "This cannot be undone. Type %s to continue: ", id)
	defer fmt.Fprintln(w)
	return isAnswer(ctx, linesOf(os.Stdin), id)
}
